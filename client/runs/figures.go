package runs

import (
	"cmp"
	"maps"
	"slices"

	"convoy/api"
	"convoy/internal/lists"
	"convoy/internal/numeric/measure"
	"convoy/internal/target"
)

// Metrics has an evaluation's metrics other than loss and accuracy by name, such as macro_f1.
type Metrics map[string]float64

// MetricsOf converts figures, which may be nil.
func MetricsOf(s *api.Scores) (all Metrics) {
	if measured := s.GetMeasured().GetMetrics(); len(measured) > 0 {
		all = Metrics{}
		for _, m := range measured {
			all[m.Name] = m.Value
		}
	}
	return all
}

func (all Metrics) kind() target.Kind { return target.Measuring(slices.Collect(maps.Keys(all))...) }

// measured is the reverse of MetricsOf.
func (all Metrics) measured() *api.Measured {
	if len(all) == 0 {
		return nil
	}
	m := &api.Measured{}
	for _, name := range target.MetricNames() {
		if value, ok := all[name]; ok {
			m.Metrics = append(m.Metrics, &api.Metric{Name: name, Value: value})
		}
	}
	return m
}

// Probabilities converts multi-label thresholds from logits to probabilities, for text and JSON
// output.
func Probabilities(thresholds []float32) []float64 {
	return lists.Map(thresholds, measure.Probability)
}

// ValidationJSON has the figures of the validation examples. It is empty in a job without them.
type ValidationJSON struct {
	ValidationAccuracy *float64 `json:"validation_accuracy,omitempty"` // 0 to 1
	ValidationLoss     *float64 `json:"validation_loss,omitempty"`
	ValidationTop5     *float64 `json:"validation_top5,omitempty"` // 0 to 1; nil with 5 classes or fewer
	ValidationMetrics  Metrics  `json:"validation_metrics,omitempty"`
}

// validationOf converts figures, which may be nil.
func validationOf(s *api.Scores, withTop5 bool) (v ValidationJSON) {
	v.ValidationLoss, v.ValidationAccuracy, v.ValidationTop5 = fieldsOf(s, withTop5)
	v.ValidationMetrics = MetricsOf(s)
	return v
}

// Validation returns the validation figures, or nil.
func (v ValidationJSON) Validation() *api.Scores {
	return scoresOf(v.ValidationLoss, v.ValidationAccuracy, v.ValidationTop5, v.ValidationMetrics)
}

// Test returns the epoch's test figures. With validation examples, only the last epoch of a job
// that ran to its end has them, and the others return nil.
func (e EpochJSON) Test() *api.Scores {
	return scoresOf(e.TestLoss, e.TestAccuracy, e.TestTop5, e.TestMetrics)
}

// Deciding returns the figures by which epochs are compared.
func (e EpochJSON) Deciding() *api.Scores { return cmp.Or(e.Validation(), e.Test(), &api.Scores{}) }

// fieldsOf returns figures as JSON has them: nil if there are none.
func fieldsOf(s *api.Scores, withTop5 bool) (loss, accuracy, top5 *float64) {
	if s == nil {
		return nil, nil, nil
	}
	if withTop5 && s.Kind().Has(target.Ranking) {
		top5 = &s.Top5
	}
	return &s.Loss, &s.Accuracy, top5
}

func scoresOf(loss, accuracy, top5 *float64, metrics Metrics) *api.Scores {
	if loss == nil || accuracy == nil {
		return nil
	}
	return &api.Scores{Loss: *loss, Accuracy: *accuracy, Top5: *cmp.Or(top5, new(float64)), Measured: metrics.measured()}
}
