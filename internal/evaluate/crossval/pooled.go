package crossval

import (
	"convoy/internal/numeric/measure"
	"convoy/internal/target"
)

// Pooled has the metrics of all held-out predictions together.
type Pooled struct {
	Examples, Correct int
	Accuracy          float64 // if multi-label, the exact match ratio; 0 for regression
	// Low and High are the 95 % confidence interval for the accuracy, on new images, of a model
	// that is trained on all examples. For regression they bound the leading metric, and are 0 if the
	// examples give no interval.
	Low, High float64
	measure.Result
}

// Pooled evaluates the predictions of all folds as one set.
func (p Predictions) Pooled() Pooled {
	form := p.Kind().Form(len(p.Classes))
	answers := make([]float32, len(p.Examples)*form.Row())
	for i, e := range p.Examples {
		p.Decoder.Put(answers[i*form.Row():], target.Value{Classes: e.Labels, Numbers: e.Values}, e.Logits)
	}
	r := Pooled{Examples: len(p.Examples), Result: form.Of(answers, p.Decoder.Thresholds)}
	p.judge().summarise(p, &r)
	return r
}
