package job

import (
	"cmp"
	"fmt"

	"github.com/goccy/go-yaml/ast"
)

// These are the values of File.Sampling.
const (
	SamplingUniform     = "uniform"     // an epoch has each example once; a recipe has "" for it
	SamplingBalanced    = "balanced"    // each class gets an equal share of an epoch
	SamplingSequential  = "sequential"  // each epoch has the examples in the data set's order
	SamplingReplacement = "replacement" // independent draws, in which all examples are equally likely
	SamplingWeighted    = "weighted"    // independent draws of a class by ClassShares, and then of one of its examples
)

var samplings = []string{SamplingUniform, SamplingBalanced, SamplingSequential, SamplingReplacement, SamplingWeighted}

// SamplesClasses reports whether the sampling needs the labels of all training examples.
func (r Recipe) SamplesClasses() bool { return samplesClasses(r.Sampling) }

func samplesClasses(sampling string) bool {
	return sampling == SamplingBalanced || sampling == SamplingWeighted
}

// checkSampling checks the keys of sampling against the others, and returns the one that is wrong.
func (f File) checkSampling() (key string, err error) {
	sampling := cmp.Or(f.Sampling, SamplingUniform)
	switch {
	case len(f.ClassShares) > 0 && sampling != SamplingWeighted:
		return "class_shares", fmt.Errorf("class_shares is for sampling weighted, not %s: change the sampling or leave it out", sampling)
	case f.Data.Window == 0:
	case samplesClasses(sampling):
		return "sampling", fmt.Errorf("sampling %s draws from all examples, but data.window holds only some: take class_weights balanced instead, or leave out the window", sampling)
	case sampling != SamplingUniform:
		return "sampling", fmt.Errorf("data.window is for sampling uniform, not %s: leave out one of them", sampling)
	}
	return "", nil
}

// fixedOrder returns the setting that gives each epoch an order with one position for each training example, or "".
// epoch_examples then takes the beginning of that order.
func (f File) fixedOrder() string {
	switch {
	case f.Data.Window > 0:
		return "data.window"
	case f.Sampling == SamplingBalanced, f.Sampling == SamplingSequential:
		return "sampling " + f.Sampling
	}
	return ""
}

func (f File) fitsEpochExamples(d Data) error {
	if f.fixedOrder() != "" && f.EpochExamples > d.Train {
		return fmt.Errorf("epoch_examples %d: with %s, an epoch has at most the %d training examples: give fewer, or leave it out", f.EpochExamples, f.fixedOrder(), d.Train)
	}
	return nil
}

func setClassShares(f *File, n ast.Node) error {
	list, ok := n.(*ast.SequenceNode)
	if !ok {
		return fmt.Errorf("%s: want a number for each class, such as [1, 3]", describe("class_shares", n))
	}
	f.ClassShares = nil
	for i, v := range list.Values {
		share, err := realNumber(fmt.Sprintf("class_shares[%d]", i), v)
		if err != nil {
			return err
		}
		f.ClassShares = append(f.ClassShares, share)
	}
	return nil
}

func checkClassShares(f *File) error {
	if n := len(f.ClassShares); n > maxWeighted {
		return fmt.Errorf("class_shares has %d numbers, and the limit is %d: leave it out to draw all classes equally often", n, maxWeighted)
	}
	for class, share := range f.ClassShares {
		if share <= 0 || !finite(share) {
			return fmt.Errorf("class_shares[%d] %v: want a finite number above 0", class, share)
		}
	}
	return nil
}
