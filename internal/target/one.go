package target

import (
	"sync"

	"convoy/internal/numeric/measure"
)

const maxClasses = 1 << 16

var oneTraits = traits{
	adjective: "single-label", nouns: [2]string{"class", "classes"}, minOutputs: 2, maxOutputs: maxClasses, activation: "softmax",
	losses:  []string{CrossEntropy, SquaredDistance, RBF},
	metrics: []string{measure.Accuracy, measure.Loss, measure.BalancedAccuracy, measure.MacroF1},
	offered: []string{measure.Accuracy, measure.BalancedAccuracy, measure.MacroF1},
	leading: [2]string{measure.Accuracy, measure.Accuracy},
	layout:  measure.Predicted,
	lacks:   map[Feature]string{Thresholds: "leave it out"},
	coder:   one{},
}

type one struct{}

func (one) labels(t Table) int { return t.Outputs }

// everyClass lets the Value of one class do without memory of its own.
var everyClass = sync.OnceValue(func() []int32 {
	all := make([]int32, maxClasses)
	for class := range all {
		all[class] = int32(class)
	}
	return all
})

func (one) value(_ Table, label int) Value {
	if label >= maxClasses { // in a set that is about to be refused
		return Value{Classes: []int32{int32(label)}}
	}
	return Value{Classes: everyClass()[label:][:1:1]}
}

func (one) add(_ *Table, v Value) int { return int(v.Classes[0]) }

func (one) probabilities(d Decoder, scores []float32) []float64 { return d.Temperature.Softmax(scores) }

func (one) best(d Decoder, scores []float32) (best int) {
	for class, score := range scores {
		if score-d.Threshold(class) > scores[best]-d.Threshold(best) {
			best = class
		}
	}
	return best
}

func (o one) decode(d Decoder, scores []float32) Value {
	return Value{Classes: []int32{int32(o.best(d, scores))}}
}

func (o one) put(d Decoder, row []float32, truth Value, scores []float32) {
	measure.PutPredicted(row, int(truth.Classes[0]), o.best(d, scores))
}
