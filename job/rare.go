package job

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/goccy/go-yaml/ast"

	"convoy/internal/text"
)

// ClassWeights says how much each class counts in the training loss, to correct for imbalanced
// classes. With the zero value, all count the same.
type ClassWeights struct {
	// Balanced derives the weights from the number of examples of each class.
	Balanced bool `json:"balanced,omitempty"`
	// ByName gives them instead. Classes that it leaves out have the weight 1.
	ByName map[string]float32 `json:"by_name,omitempty"`
	// InOrder has one for each class instead. A resolved job has ByName in its place.
	InOrder []float32 `json:"-"`
}

// These are the keywords that class_weights accepts.
const (
	ClassWeightsNone     = "none"
	ClassWeightsBalanced = "balanced"
)

// These limits keep losses finite, and a written job file readable.
const (
	maxClassWeight    = 1e6
	maxWeighted       = 1000
	maxClassWeightLen = 32 << 10
)

// IsZero reports whether all classes count the same.
func (w ClassWeights) IsZero() bool { return !w.Balanced && len(w.ByName)+len(w.InOrder) == 0 }

// String returns the value as a job file writes it.
func (w ClassWeights) String() string {
	switch {
	case w.IsZero():
		return ClassWeightsNone
	case w.Balanced:
		return ClassWeightsBalanced
	case len(w.InOrder) > 0:
		return weightList(w.InOrder)
	}
	var entries []string
	for _, name := range slices.Sorted(maps.Keys(w.ByName)) {
		entries = append(entries, uncounted(quoted(name), 0)+": "+short(w.ByName[name]))
	}
	return "{" + strings.Join(entries, ", ") + "}"
}

// CheckNames returns an error if w names a class that is not among classes.
func (w ClassWeights) CheckNames(classes []string) error {
	for _, name := range slices.Sorted(maps.Keys(w.ByName)) {
		if slices.Contains(classes, name) {
			continue
		}
		if near := text.ClosestWord(name, classes); near != "" {
			return fmt.Errorf("class_weights: the data set has no class %q: did you mean %q?", clip(name), near)
		}
		return fmt.Errorf("class_weights: the data set has no class %q: name its classes, such as %q", clip(name), classes[0])
	}
	return nil
}

func setClassWeights(f *File, n ast.Node) error {
	entries, _ := entriesOf(n)
	if word := scalar(n); word == ClassWeightsNone || word == ClassWeightsBalanced {
		f.ClassWeights = ClassWeights{Balanced: word == ClassWeightsBalanced}
		return nil
	}
	if list, ok := n.(*ast.SequenceNode); ok && len(list.Values) > 0 {
		weights, err := weightsIn("class_weights", n)
		f.ClassWeights = ClassWeights{InOrder: weights}
		return err
	}
	if len(entries) == 0 {
		return fmt.Errorf("%s: want none, balanced, or classes with their weights such as {cat: 10, dog: 1}", describe("class_weights", n))
	}
	byName := map[string]float32{}
	for _, e := range entries {
		name, ok := textIn(e.Key)
		if !ok {
			return within{e.Key, fmt.Errorf("%s: want a class's name; put it in quotes", describe("a key of class_weights", e.Key))}
		}
		if _, twice := byName[name]; twice {
			return within{e.Key, fmt.Errorf("class_weights gives class %q twice: remove one", clip(name))}
		}
		weight, err := realNumber(fmt.Sprintf("the weight of class %q", clip(name)), e.Value)
		if err != nil {
			return within{e.Key, err}
		}
		byName[name] = weight
	}
	f.ClassWeights = ClassWeights{ByName: byName}
	return nil
}

func checkClassWeights(f *File) error {
	w := f.ClassWeights
	switch {
	case w.Balanced && len(w.ByName) > 0:
		return errors.New("class_weights are balanced and given by name: choose one")
	case slices.ContainsFunc(w.InOrder, func(v float32) bool { return !(v >= 1/maxClassWeight && v <= maxClassWeight) }):
		return fmt.Errorf("class_weights %s: want %g to %g", clip(w.String()), 1/maxClassWeight, maxClassWeight)
	case len(w.ByName) > maxWeighted || len(w.String()) > maxClassWeightLen:
		return fmt.Errorf("class_weights names %d classes in %d bytes, the limits are %d and %d: leave out those with the weight 1, or take balanced",
			len(w.ByName), len(w.String()), maxWeighted, maxClassWeightLen)
	}
	for _, name := range slices.Sorted(maps.Keys(w.ByName)) {
		if !printable(name) {
			return fmt.Errorf("class_weights: %q is not a class's name: want UTF-8 without control characters", clip(name))
		}
		if v := w.ByName[name]; !(v >= 1/maxClassWeight && v <= maxClassWeight) {
			return fmt.Errorf("class_weights: class %q has the weight %v: want %g to %g", clip(name), v, 1/maxClassWeight, maxClassWeight)
		}
	}
	return nil
}

// balances reports whether the job favours some classes.
func (f File) balances() bool { return !f.ClassWeights.IsZero() || f.Sampling == SamplingBalanced }
