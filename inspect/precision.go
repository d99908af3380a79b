package inspect

import (
	"convoy/checkpoint/modelfile"
	"convoy/internal/numeric/measure"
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
		if !t.sameAnswer(a[:n], b[:n]) {
			changed++
		}
	}
	return changed
}

func (t *Trained) sameAnswer(a, b []float32) bool {
	if !t.Several() {
		return measure.Greatest(a) == measure.Greatest(b)
	}
	for class := range a {
		if threshold := t.threshold(class); (a[class] > threshold) != (b[class] > threshold) {
			return false
		}
	}
	return true
}
