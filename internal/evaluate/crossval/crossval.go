// Package crossval computes the held-out predictions of a k-fold cross-validation (folds.go), and draws
// conclusions from them: the pooled metrics with a confidence interval, and the examples whose labels
// are probably wrong. Its results are bit-identical on every machine.
package crossval

import (
	"errors"
	"fmt"
	"math"
	"slices"

	"convoy/internal/lists"
	"convoy/internal/numeric/measure"
	"convoy/internal/target"
)

// Predictions has, for each example, the logits of the fold's model that did not train on it.
type Predictions struct {
	Classes  []string       // or the names of numeric targets
	Decoder  target.Decoder // for the logits of all folds
	Examples []Example
}

// An Example is one image with its held-out prediction.
type Example struct {
	File   string    `json:"file,omitempty"`        // below the data set's folder; "" if it is not known
	Group  string    `json:"group,omitempty"`       // shared by examples that are not independent, such as a patient's; "" for none
	Fold   int       `json:"fold"`                  // from 1
	Labels []int32   `json:"labels"`                // the given classes: exactly one, unless the set is multi-label
	Values []float64 `json:"true_values,omitempty"` // the given value of each numeric target
	Logits []float32 `json:"logits"`                // one for each class
}

// Kind returns the kind of the targets.
func (p Predictions) Kind() target.Kind { return p.Decoder.Kind }

// Check returns an error unless the other methods can use p.
func (p Predictions) Check() error {
	if err := errors.Join(append(lists.Map(p.Decoder.Scales, target.Scale.Check), p.Kind().Check())...); err != nil {
		return fmt.Errorf("held-out predictions with %w", err)
	}
	if fewest := p.Kind().MinOutputs(); len(p.Classes) < fewest || len(p.Examples) == 0 {
		return fmt.Errorf("held-out predictions of %d %s and %d examples: want at least %d and 1", len(p.Classes), p.Kind().Noun(0), len(p.Examples), fewest)
	}
	infinite := func(logit float32) bool { return math.IsNaN(float64(logit)) || math.IsInf(float64(logit), 0) }
	for i, e := range p.Examples {
		switch {
		case len(e.Logits) != len(p.Classes):
			return fmt.Errorf("held-out example %d has %d logits for %d classes", i, len(e.Logits), len(p.Classes))
		case slices.ContainsFunc(e.Logits, infinite):
			return fmt.Errorf("held-out example %d has a logit that is not finite", i)
		}
		if err := p.judge().check(p, e); err != nil {
			return fmt.Errorf("held-out example %d %w", i, err)
		}
	}
	return nil
}

// Temperature returns the temperature that calibrates the held-out predictions.
func (p Predictions) Temperature() measure.Temperature {
	examples := make([]measure.CalibrationExample, len(p.Examples))
	for i, e := range p.Examples {
		examples[i] = measure.CalibrationExample{Scores: e.Logits, Classes: e.Labels}
	}
	return measure.FitTemperature(examples, !p.Kind().Has(target.Ranking))
}
