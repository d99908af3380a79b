package target

import (
	"convoy/internal/lists"
	"convoy/internal/numeric/measure"
)

var severalTraits = traits{
	adjective: "multi-label", nouns: [2]string{"class", "classes"}, minOutputs: 2, maxOutputs: maxClasses, activation: "sigmoid",
	losses:  []string{BinaryCrossEntropy},
	metrics: []string{measure.Accuracy, measure.Loss, measure.MeanAP, measure.MicroF1, measure.MacroF1},
	offered: []string{measure.MeanAP, measure.MacroF1},
	leading: [2]string{measure.MeanAP, measure.MeanAP},
	layout:  measure.Scores,
	lacks: map[Feature]string{
		Ranking: "an image has any number of classes, so leave it out",
		OwnLoss: "absent classes need negative outputs, so take a network that ends in a linear layer, such as resnet18",
	},
	coder: several{},
}

type several struct{}

func (several) labels(t Table) int { return len(t.Sets) }

func (several) value(t Table, label int) Value { return Value{Classes: t.Sets[label]} }

func (several) add(t *Table, v Value) int {
	t.Sets = append(t.Sets, append([]int32{}, v.Classes...))
	return len(t.Sets) - 1
}

func (several) probabilities(d Decoder, scores []float32) []float64 {
	return lists.Map(scores, d.Temperature.Sigmoid)
}

func (several) decode(d Decoder, scores []float32) (v Value) {
	for class, score := range scores {
		if score > d.Threshold(class) {
			v.Classes = append(v.Classes, int32(class))
		}
	}
	return v
}

func (several) put(_ Decoder, row []float32, truth Value, scores []float32) {
	measure.PutScores(row, truth.Classes, scores)
}
