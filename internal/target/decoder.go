package target

import (
	"math"
	"slices"

	"convoy/internal/numeric/measure"
)

// A Decoder turns a network's outputs, its scores, into answers.
type Decoder struct {
	Kind        Kind
	Temperature measure.Temperature
	// Thresholds has a score for each class, before the temperature. nil means 0 for all. Several
	// predicts each class whose score is greater. One predicts the class whose score exceeds its
	// threshold by the most, and the first of equal ones.
	Thresholds []float32
	Scales     []Scale // for Numbers: one for each output
}

// Threshold returns the threshold of a class.
func (d Decoder) Threshold(class int) float32 {
	if d.Thresholds == nil {
		return 0
	}
	return d.Thresholds[class]
}

// Shifts returns what another program must subtract from each score, so that the thresholds become 0. It
// returns nil if they are 0 already. A threshold that no score can reach, or that all do, becomes a large finite one.
func (d Decoder) Shifts() []float32 {
	const beyondAllScores = 1 << 20
	if !slices.ContainsFunc(d.Thresholds, func(t float32) bool { return t != 0 }) {
		return nil
	}
	shifts := make([]float32, len(d.Thresholds))
	for i, t := range d.Thresholds {
		shifts[i] = min(max(t, -beyondAllScores), beyondAllScores)
		if math.IsNaN(float64(t)) {
			shifts[i] = beyondAllScores
		}
	}
	return shifts
}

// Probabilities returns the probability of each class, or nil for a kind without classes.
func (d Decoder) Probabilities(scores []float32) []float64 {
	return d.Kind.traits().probabilities(d, scores)
}

// Decode returns the answer.
func (d Decoder) Decode(scores []float32) Value { return d.Kind.traits().decode(d, scores) }

// Put writes an example's row of Kind.Form.
func (d Decoder) Put(row []float32, truth Value, scores []float32) {
	d.Kind.traits().put(d, row, truth, scores)
}
