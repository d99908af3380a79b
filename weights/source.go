// Package weights starts jobs from given weights, and exports trained networks.
//
// Open reads weights, and Load fits them to a job's network. The result depends on neither
// the seed nor the optimizer, and has the same bits on every machine. A layer gets weights
// only if their name or their place identifies it, and Load reports everything else.
// docs/guides/fine-tune.md has the rules.
package weights

import (
	"encoding/json"
	"errors"
	"os"

	"convoy/checkpoint"
	"convoy/data"
	"convoy/internal/inspect"
	"convoy/internal/system/host"
	"convoy/job"
	"convoy/models"
)

// Source is weights, and what is known about their training.
type Source struct {
	checkpoint.Weights
	Classes []string // names; nil if they are unknown

	input   job.Input // zero if it is unknown
	changed bool      // it is a checkpoint that fails its checks
}

// Keys of the metadata of exported files. Their values are JSON.
const (
	recipeKey  = "recipe"
	classesKey = "classes"
	inputKey   = "input"
)

// Open reads the weights of a run's folder, a checkpoint, any other safetensors file, or a
// file of torch.save.
func Open(path string) (*Source, error) {
	t, notOurs := inspect.Open(path)
	if notOurs == nil {
		return sourceOf(t)
	}
	if info, err := os.Stat(path); err == nil && info.IsDir() || errors.As(notOurs, &host.Shortage{}) {
		return nil, notOurs
	}
	w, err := checkpoint.ReadWeights(path)
	if err != nil {
		return nil, err
	}
	// Other programs may use the same keys for other things.
	s := &Source{Weights: w, changed: w.Meta["format"] == "convoy"}
	if json.Unmarshal([]byte(w.Meta[classesKey]), &s.Classes) != nil {
		s.Classes = nil
	}
	if r, err := job.ParseRecipe([]byte(w.Meta[recipeKey])); err == nil {
		if in, err := models.InputOf(r); err == nil {
			s.input = in
		}
	}
	return s, nil
}

func sourceOf(t *inspect.Trained) (*Source, error) {
	p, err := predictorOf(t, 1)
	if err != nil {
		return nil, err
	}
	s := &Source{Weights: checkpoint.Weights{Tensors: tensorsOf(p.net, p.params), Ordered: true}}
	if t.Manifest() != nil {
		s.Classes = t.ClassNames()
	}
	s.input, err = models.InputOf(t.Recipe)
	return s, err
}

// bytes returns the memory of the tensors. s may be nil.
func (s *Source) bytes() (n int64) {
	if s == nil {
		return 0
	}
	for _, t := range s.Tensors {
		n += int64(t.Value.MemSize())
	}
	return n
}

// SetManifest tells the source which data set it was trained on.
func (s *Source) SetManifest(m data.Manifest) { s.Classes = inspect.ClassNamesOf(m) }
