// Package crossval draws conclusions from the held-out predictions of a k-fold cross-validation: the
// pooled accuracy with its confidence interval, and the examples whose labels are probably wrong.
// It trains nothing, and its results are bit-identical on every machine.
package crossval

import (
	"fmt"
	"math"
	"slices"

	"convoy/internal/numeric/calibration"
	"convoy/internal/target"
)

// Predictions has, for each example, the logits of the fold's model that did not train on it.
type Predictions struct {
	Classes    []string
	MultiLabel bool
	Examples   []Example
}

// An Example is one image with its held-out prediction.
type Example struct {
	File   string // below the data set's folder; "" if it is not known
	Group  string // shared by examples that are not independent, such as a patient's; "" for none
	Fold   int
	Labels []int32   // the given classes: exactly one, unless the set is multi-label
	Logits []float32 // one for each class
}

// Kind returns the kind of the targets.
func (p Predictions) Kind() target.Kind {
	if p.MultiLabel {
		return target.Several
	}
	return target.One
}

// Check returns an error unless the other methods can use p.
func (p Predictions) Check() error {
	if len(p.Classes) < 2 || len(p.Examples) == 0 {
		return fmt.Errorf("held-out predictions of %d classes and %d examples: want at least 2 and 1", len(p.Classes), len(p.Examples))
	}
	unknown := func(class int32) bool { return class < 0 || int(class) >= len(p.Classes) }
	infinite := func(logit float32) bool { return math.IsNaN(float64(logit)) || math.IsInf(float64(logit), 0) }
	for i, e := range p.Examples {
		switch {
		case len(e.Logits) != len(p.Classes):
			return fmt.Errorf("held-out example %d has %d logits for %d classes", i, len(e.Logits), len(p.Classes))
		case slices.ContainsFunc(e.Logits, infinite):
			return fmt.Errorf("held-out example %d has a logit that is not finite", i)
		case !p.MultiLabel && len(e.Labels) != 1:
			return fmt.Errorf("held-out example %d has %d labels, but the set is not multi-label", i, len(e.Labels))
		case slices.ContainsFunc(e.Labels, unknown):
			return fmt.Errorf("held-out example %d has a label that is none of the %d classes", i, len(p.Classes))
		}
	}
	return nil
}

// Temperature returns the temperature that calibrates the held-out predictions.
func (p Predictions) Temperature() calibration.Temperature {
	examples := make([]calibration.Example, len(p.Examples))
	for i, e := range p.Examples {
		examples[i] = calibration.Example{Scores: e.Logits, Classes: e.Labels}
	}
	return calibration.Fit(examples, p.MultiLabel)
}
