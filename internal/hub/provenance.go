package hub

import (
	"encoding/json"
	"path/filepath"

	"convoy/digest"
	"convoy/internal/formats/safetensors"
	"convoy/internal/job/card"
	"convoy/internal/modelfile/statefile"
)

// A Provenance says which model an exported folder has, so that a later export can tell what it would replace.
type Provenance struct {
	State string    `json:"-"` // the digest of the exported state
	Rule  card.Rule `json:"rule"`
	// Checksums has the SHA-256 of each file beside the weights, by name. Earlier releases wrote none.
	Checksums map[string]string `json:"sha256"`
}

// These keys in the metadata of the weights hold a Provenance. sourceKey is not the key of an exported file's
// digest, because the tensors are not that state's.
const (
	sourceKey     = "convoy_digest"
	provenanceKey = "convoy_export"
)

func provenanceOf(state digest.Sum, rule card.Rule, files map[string][]byte) Provenance {
	p := Provenance{State: state.String(), Rule: rule, Checksums: map[string]string{}}
	for name, content := range files {
		p.Checksums[name] = digest.Of(content).String()
	}
	return p
}

func (p Provenance) metadata() (map[string]string, error) {
	text, err := json.Marshal(p)
	return map[string]string{sourceKey: p.State, provenanceKey: string(text)}, err
}

// ReadProvenance returns false unless a folder has the weights of an Export.
func ReadProvenance(folder string) (p Provenance, found bool) {
	h, err := statefile.WithFile(filepath.Join(folder, WeightsFile), safetensors.ReadHeader)
	if err != nil {
		return p, false
	}
	_ = json.Unmarshal([]byte(h.Meta[provenanceKey]), &p) // earlier releases wrote only the state
	p.State = h.Meta[sourceKey]
	return p, p.State != ""
}
