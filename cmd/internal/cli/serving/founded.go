package serving

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"go.uber.org/zap"

	"convoy/cmd/internal/cli/joining"
	"convoy/digest"
	"convoy/internal/system/platform"
)

// founded is what the folder of --authority knows of a cluster that was founded with it. That folder
// may outlast the founder's data folder. An empty data folder then founds no second cluster.
type founded struct {
	Store   string   `json:"store"` // the founder's data folder
	Name    string   `json:"name"`
	Cluster string   `json:"cluster"`
	Address string   `json:"address"`
	Others  []string `json:"others"` // the addresses of the other members

	path string
}

// foundedPrefix begins the names of the files. The name of a key has no dot.
const foundedPrefix = "founded."

func (f Flags) absoluteStore() string {
	if abs, err := filepath.Abs(f.Store); err == nil {
		return abs
	}
	return f.Store
}

// foundedBefore returns the cluster that a founder with this data folder or this address has, or nil.
// With another folder and another address, it is another founder.
func (f Flags) foundedBefore(address string) (*founded, error) {
	if f.one.authority == "" {
		return nil, nil
	}
	var found *founded
	entries, _ := os.ReadDir(f.one.authority) // openAuthority reports that
	for _, e := range entries {
		if !strings.HasPrefix(e.Name(), foundedPrefix) || filepath.Ext(e.Name()) != ".json" {
			continue
		}
		c := &founded{path: filepath.Join(f.one.authority, e.Name())}
		if err := platform.ReadJSON(c.path, c); err != nil {
			return nil, fmt.Errorf("read which cluster this authority has founded: %w: remove %s; if that cluster still runs, add --join with its address", err, platform.Quote(c.path))
		}
		if c.Cluster == f.cluster && (c.Store == f.absoluteStore() || c.Address == address && found == nil) {
			found = c
		}
	}
	return found, nil
}

// noteFounded writes down the members of the founder's cluster.
func (f Flags) noteFounded(name string, m *joining.Membership, log *zap.Logger) {
	now := founded{Store: f.absoluteStore(), Name: name, Cluster: m.Cluster, Address: m.Advertise}
	now.Others = slices.DeleteFunc(slices.Clone(m.Learned), func(a string) bool { return a == m.Advertise })
	path := filepath.Join(f.one.authority, fmt.Sprintf("%s%.12s.json", foundedPrefix, digest.Of([]byte(now.Store))))
	if before, _ := f.foundedBefore(m.Advertise); before != nil { // a damaged file is replaced
		path = before.path
	}
	text, err := json.MarshalIndent(now, "", "  ")
	if err == nil {
		err = platform.WriteFile(path, append(text, '\n'), 0o600)
	}
	if err != nil && len(now.Others) > 0 {
		log.Warn("after the loss of its data folder, this coordinator would found a second cluster", zap.Error(err),
			zap.String("advice", "let it write the folder of --authority, or add --join with the address of another coordinator"))
	}
}
