package inspect

import (
	"slices"

	"convoy/checkpoint/modelfile"
	"convoy/nn"
)

// Precision returns the network's own precision, as modelfile.PrecisionOf names it.
func (t *Trained) Precision() string { return modelfile.PrecisionOf(t.Recipe) }

// netIn returns the network in another precision. It returns t.Net for "" and for its own.
func (t *Trained) netIn(precision string) (*nn.Net, error) {
	if precision == t.Precision() {
		return t.Net, nil
	}
	m, err := modelfile.Model{Recipe: t.Recipe, Net: t.Net}.InPrecision(precision)
	return m.Net, err
}

// changedAnswers counts the examples for which two lists of scores give different classes, or
// different sets of labels.
func (t *Trained) changedAnswers(a, b []float32) (changed int) {
	for n := len(t.names); len(a) > 0; a, b = a[n:], b[n:] {
		if !slices.Equal(t.predicted(a[:n]), t.predicted(b[:n])) {
			changed++
		}
	}
	return changed
}
