package crossval

import (
	"slices"

	"convoy/internal/numeric/measure"
	"convoy/internal/target"
)

// Pooled has the metrics of all held-out predictions together.
type Pooled struct {
	Examples, Correct int
	Accuracy          float64 // if multi-label, the exact match ratio at probabilities of one half
	// Low and High are the 95 % confidence interval for the accuracy, on new images, of a model
	// that is trained on all examples.
	Low, High float64
	// Metrics has balanced accuracy and macro F1, or for a multi-label set mAP, micro and macro F1.
	Metrics []measure.Value
}

// Pooled evaluates the predictions of all folds as one set.
func (p Predictions) Pooled() Pooled {
	form := p.Kind().Form(len(p.Classes))
	answers := make([]float32, len(p.Examples)*form.Row())
	r := Pooled{Examples: len(p.Examples)}
	for i, e := range p.Examples {
		target.Decoder{Kind: p.Kind()}.Put(answers[i*form.Row():], target.Value{Classes: e.Labels}, e.Logits)
		if p.correct(e) {
			r.Correct++
		}
	}
	r.Accuracy, r.Metrics = float64(r.Correct)/float64(r.Examples), form.Of(answers, nil).Values()
	r.Low, r.High = p.interval(r.Accuracy)
	return r
}

func (p Predictions) correct(e Example) bool {
	if !p.MultiLabel {
		return measure.Greatest(e.Logits) == int(e.Labels[0])
	}
	for class, logit := range e.Logits {
		if (logit > 0) != slices.Contains(e.Labels, int32(class)) {
			return false
		}
	}
	return true
}
