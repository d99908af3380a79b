package card

import (
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"

	"convoy/internal/lists"
	"convoy/internal/target"
)

// sigmoid is the activation of a multi-label model.
const sigmoid = "sigmoid"

// output is the value of OutputKey. Earlier releases refuse other activations than softmax and sigmoid, and
// Logits beside a softmax. So they never give such a model's images other answers.
type output struct {
	Activation  string         `json:"activation"`
	Independent bool           `json:"independent"`
	Classes     int            `json:"classes"`
	Thresholds  []float64      `json:"thresholds,omitempty"`
	Logits      []float32      `json:"logit_thresholds,omitempty"` // the same before temperature and sigmoid, without rounding
	Default     bool           `json:"default_thresholds,omitempty"`
	ChosenOn    Examples       `json:"thresholds_chosen_on,omitzero"`
	Positive    *int           `json:"positive,omitempty"`
	Sensitivity float64        `json:"wanted_sensitivity,omitempty"`
	Scales      []target.Scale `json:"scales,omitempty"`
	Ranges      []target.Range `json:"ranges,omitempty"`
}

func (c *Card) output() output {
	out := output{
		Activation: c.Kind().Activation(), Independent: c.Several, Classes: c.Outputs, Thresholds: Cutoffs(c.Decoder(), c.Outputs),
		ChosenOn: c.ChosenOn, Positive: c.Positive, Sensitivity: c.WantedSensitivity, Scales: c.Scales, Ranges: c.Ranges,
	}
	for class := range out.Thresholds {
		logit := orUnreachable(c.Decoder().Threshold(class))
		out.Logits = append(out.Logits, min(max(logit, -math.MaxFloat32), math.MaxFloat32)) // JSON has no infinity
	}
	out.Default = out.Logits != nil && c.Thresholds == nil
	return out
}

// orUnreachable replaces NaN, which no score exceeds, by a number.
func orUnreachable(logit float32) float32 {
	if math.IsNaN(float64(logit)) {
		return math.MaxFloat32
	}
	return logit
}

// card is the inverse of Card.output.
func (out output) card() (*Card, error) {
	c := &Card{Outputs: out.Classes, Several: out.Activation == sigmoid, ChosenOn: out.ChosenOn, Positive: out.Positive, WantedSensitivity: out.Sensitivity, Scales: out.Scales, Ranges: out.Ranges}
	if !out.Default {
		c.Thresholds = out.Logits
	}
	switch known := lists.Map(target.Kinds, target.Kind.Activation); {
	case !slices.Contains(known, out.Activation):
		return nil, fmt.Errorf("%s has the activation %.40q, want %s", OutputKey, out.Activation, strings.Join(known, " or "))
	case out.Activation != c.Kind().Activation():
		return nil, fmt.Errorf("%s has the activation %s, but %d scales", OutputKey, out.Activation, len(c.Scales))
	}
	return c, nil
}

// Cutoffs returns the probability above which a decoder answers each of its classes. It returns nil if
// the answer is the most probable class, or a number.
func Cutoffs(d target.Decoder, classes int) (cutoffs []float64) {
	if d.Thresholds == nil && !d.Kind.Has(target.Thresholds) {
		return nil
	}
	for class := range classes {
		logit := orUnreachable(d.Threshold(class))
		if Binary(d.Kind, classes) { // a softmax of two is the sigmoid of their difference
			logit -= d.Threshold(1 - class)
		}
		cutoffs = append(cutoffs, d.Temperature.Sigmoid(logit))
	}
	return cutoffs
}

// Binary reports whether a model answers one of two classes. Only such a model has a positive class.
func Binary(kind target.Kind, classes int) bool { return kind.Has(target.Ranking) && classes == 2 }

// DecisionThresholds returns the probability above which a multi-label model predicts each class,
// and nil for other models.
func (c *Card) DecisionThresholds() []float64 {
	if !c.Kind().Has(target.Thresholds) {
		return nil
	}
	return Cutoffs(c.Decoder(), c.Outputs)
}

func (c *Card) checkOutput() error {
	kind := c.Kind()
	outputs := fmt.Sprintf("%d %s", c.Outputs, kind.Noun(c.Outputs))
	switch {
	case c.Outputs < 1 || c.Outputs > kind.MaxOutputs():
		return fmt.Errorf("%s has %s, want 1 to %d", OutputKey, outputs, kind.MaxOutputs())
	case c.Classes != nil && len(c.Classes) != c.Outputs:
		return fmt.Errorf("%d names for %s", len(c.Classes), outputs)
	case c.Positive != nil && !Binary(kind, c.Outputs):
		return fmt.Errorf("a positive class for a %s model of %s", kind.Adjective(), outputs)
	case c.Thresholds != nil && c.Positive == nil && !kind.Has(target.Thresholds):
		return errors.New("thresholds for a network without several labels or a positive class")
	case c.Thresholds != nil && len(c.Thresholds) != c.Outputs:
		return fmt.Errorf("%d thresholds for %s", len(c.Thresholds), outputs)
	case c.Scales != nil && kind.Has(target.Classes), c.Scales != nil && len(c.Scales) != c.Outputs:
		return fmt.Errorf("%d scales for %s", len(c.Scales), outputs)
	}
	if c.Positive != nil && !slices.Contains([]int{0, 1}, *c.Positive) {
		return fmt.Errorf("%s.positive: %d, want 0 or 1", OutputKey, *c.Positive)
	}
	if c.WantedSensitivity < 0 || c.WantedSensitivity >= 1 {
		return fmt.Errorf("%s.wanted_sensitivity: %v, want a share between 0 and 1", OutputKey, c.WantedSensitivity)
	}
	for _, s := range c.Scales {
		if err := s.Check(); err != nil {
			return fmt.Errorf("%s.scales has %w", OutputKey, err)
		}
	}
	if err := target.CheckRanges(c.Ranges, len(c.Scales)); err != nil {
		return fmt.Errorf("%s has %w", OutputKey, err)
	}
	return nil
}
