package scoring

import (
	"math"
	"slices"

	"convoy/internal/modelfile"
	"convoy/nn"
)

// Precision returns the network's own precision, as modelfile.PrecisionOf names it.
func (t *Network) Precision() string { return modelfile.PrecisionOf(t.Recipe) }

// netIn returns the network in another precision. It returns t.Net for "" and for its own.
func (t *Network) netIn(precision string) (*nn.Net, error) {
	if precision == "" || precision == t.Precision() {
		return t.Net, nil
	}
	m, err := modelfile.Model{Recipe: t.Recipe, Net: t.Net}.InPrecision(precision)
	if err != nil {
		return nil, err
	}
	return m.Net.On(t.device, t.deviceNote), nil
}

// changedAnswers counts the examples for which two lists of scores give different answers. It raises each
// of shifts to the largest change of that numeric target.
func (t *Network) changedAnswers(a, b []float32, shifts []float64) (changed int) {
	d := t.Decoder()
	for n := len(t.names); len(a) > 0; a, b = a[n:], b[n:] {
		first, second := d.Decode(a[:n]), d.Decode(b[:n])
		changed += oneIf(!slices.Equal(first.Classes, second.Classes) || !slices.Equal(first.Numbers, second.Numbers))
		for i, value := range first.Numbers {
			shifts[i] = max(shifts[i], math.Abs(second.Numbers[i]-value))
		}
	}
	return changed
}
