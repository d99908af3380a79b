// Package weights loads pretrained weights for transfer learning, and exports trained networks.
//
// Open reads weights, and Load fits them to a job's network. The result depends on neither
// the seed nor the optimizer, and is bit-identical on every machine. A layer gets weights
// only if their name or their position identifies it, and Load reports everything else.
// docs/reference/weights.md has the rules.
package weights

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"

	"gorgonia.org/tensor"

	"convoy/checkpoint"
	"convoy/data"
	"convoy/internal/evaluate/scoring"
	"convoy/internal/formats/safetensors"
	"convoy/internal/job/card"
	"convoy/internal/job/coding"
	"convoy/internal/jobfacts"
	"convoy/internal/modelfile"
	"convoy/internal/modelfile/statefile"
	"convoy/internal/system/host"
	"convoy/internal/target"
	"convoy/job"
	"convoy/models"
)

// Source holds pretrained weights, and what is known about their training.
type Source struct {
	checkpoint.Weights
	Classes []string // names; nil if they are unknown
	Aliases []string // another name for each class, such as its synset; may be nil
	// Converted is not nil if the weights came with their layers, from the Python package.
	Converted *jobfacts.ModuleConfig
	// Scales is not nil if the weights were trained for regression. Classes then names the targets. Only
	// a checkpoint's outputs are standardised by these scales: an export answers in the user's units.
	Scales []target.Scale

	// A file can have several dictionaries of tensors. Weights is the first.
	key     string
	unusual bool
	others  []checkpoint.Network

	recipe       job.Recipe   // zero if the file is not from Convoy
	files        coding.Files // that it was trained on; zero if they are unknown
	standardised bool         // see Scales
	ownOrder     bool         // Convoy has trained the classifier, with the classes in the order of its data set
	input        job.Input    // zero if it is unknown
	changed      bool         // it is a checkpoint that fails its checks
}

// Open reads the weights of a run's folder, a checkpoint, an export, any other safetensors file, or
// a file of torch.save. If the file has several networks, Load chooses one.
func Open(path string) (*Source, error) {
	// Another program may have changed an export, so its tensors are taken as they are. But training must not
	// start from a head that includes a threshold.
	if h, err := statefile.WithFile(path, safetensors.ReadHeader); err != nil || !statefile.Exported(h.Meta) || modelfile.HasFoldedDecision(h.Meta) {
		t, notOurs := scoring.Open(path)
		if notOurs == nil {
			return sourceOf(t)
		}
		if info, err := os.Stat(path); err == nil && info.IsDir() || errors.As(notOurs, &host.Shortage{}) {
			return nil, notOurs
		}
	}
	networks, err := checkpoint.ReadNetworks(path)
	if err != nil {
		return nil, err
	}
	w := networks[0]
	// Other programs may use the same keys for other things.
	s := &Source{Weights: w.Weights, key: w.Key, unusual: !w.Usual, others: networks[1:], changed: w.Meta["format"] == "convoy"}
	if json.Unmarshal([]byte(w.Meta[card.ClassesKey]), &s.Classes) != nil {
		s.Classes = nil
	}
	if r, err := job.ParseRecipe([]byte(w.Meta[modelfile.RecipeKey])); err == nil {
		if in, err := models.InputOf(r); err == nil {
			s.recipe, s.input, s.ownOrder = r, in, !scoring.IsPublished(r)
		}
		if c, err := card.Read(w.Meta); err == nil && c != nil {
			s.files, s.Scales, s.standardised = c.Input.Files, c.Scales, s.changed
		}
	}
	return s, nil
}

func sourceOf(t *scoring.Network) (*Source, error) {
	p, err := t.Bare(1)
	if err != nil {
		return nil, err
	}
	s := &Source{Weights: checkpoint.Weights{Tensors: tensorsOf(p.Net, p.Params), Ordered: true}, recipe: t.Recipe, ownOrder: !t.IsPublished()}
	s.files, s.Scales, s.standardised = t.TrainedFiles().Files, t.Decoder().Scales, true
	if t.KnowsNames() {
		s.Classes = t.ClassNames()
	}
	s.input, err = models.InputOf(t.Recipe)
	return s, err
}

// Recipe returns the recipe of the weights, if Convoy wrote their file.
func (s *Source) Recipe() (_ job.Recipe, ok bool) { return s.recipe, s.recipe.Model != "" }

// TrainedFiles says what is known about the values in the files that the weights were trained on.
func (s *Source) TrainedFiles() coding.Trained {
	return coding.Trained{Files: s.files, Window: s.recipe.Data.Values.Intensity}
}

func (s *Source) dictionaries() []checkpoint.Network {
	return append([]checkpoint.Network{{Weights: s.Weights, Key: s.key, Usual: !s.unusual}}, s.others...)
}

// check returns an error if a Go program or a file gave tensors that layersIn cannot take.
func (s *Source) check() error {
	for _, d := range s.dictionaries() {
		seen := map[string]bool{}
		for _, t := range d.Tensors {
			if v := t.Value; v == nil || v.Dtype() != tensor.Float32 || v.Dims() == 0 || v.IsMaterializable() {
				return fmt.Errorf("tensor %q: want a contiguous array of float32", t.Name)
			}
			if seen[t.Name] {
				return fmt.Errorf("tensor %q is given twice: save one of them", t.Name)
			}
			seen[t.Name] = true
		}
	}
	return nil
}

// bytes returns the memory of the tensors. s may be nil.
func (s *Source) bytes() (n int64) {
	if s == nil {
		return 0
	}
	for _, d := range s.dictionaries() {
		for _, t := range d.Tensors {
			n += int64(t.Value.MemSize())
		}
	}
	return n
}

// SetManifest tells the source which data set it was trained on.
func (s *Source) SetManifest(m data.Manifest) { s.Classes = scoring.ClassNamesOf(m) }
