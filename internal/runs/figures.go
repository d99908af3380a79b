package runs

import (
	"cmp"
	"maps"
	"math"
	"slices"

	"convoy/api"
	"convoy/internal/lists"
	"convoy/internal/numeric/measure"
	"convoy/internal/target"
)

// Metrics has an evaluation's metrics other than loss and accuracy by name, such as macro_f1.
type Metrics map[string]float64

// MetricsOf converts figures, which may be nil.
func MetricsOf(s *api.Scores) Metrics { return byName(s.GetMeasured().GetMetrics()) }

// BaselinesOf is MetricsOf for the best constant guess. Only regression has one.
func BaselinesOf(s *api.Scores) Metrics { return byName(s.GetMeasured().GetBaselines()) }

func byName(list []*api.Metric) Metrics {
	if len(list) == 0 {
		return nil
	}
	all := Metrics{}
	for _, m := range list {
		all[m.Name] = m.Value
	}
	return all
}

func (all Metrics) kind() target.Kind { return target.Measuring(slices.Collect(maps.Keys(all))...) }

// list is the reverse of byName.
func (all Metrics) list() (list []*api.Metric) {
	for _, name := range target.MetricNames() {
		if value, ok := all[name]; ok {
			list = append(list, &api.Metric{Name: name, Value: value})
		}
	}
	return list
}

// measuredOf is the reverse of MetricsOf, BaselinesOf and TargetsOf.
func measuredOf(metrics, baselines Metrics, targets []TargetJSON) *api.Measured {
	if len(metrics) == 0 {
		return nil
	}
	return &api.Measured{Metrics: metrics.list(), Baselines: baselines.list(), Targets: lists.Map(targets, TargetJSON.message)}
}

// accuracyFor returns an accuracy, or NaN for a kind that has none. JSON has null for NaN, which is read as 0.
func accuracyFor(k target.Kind, accuracy float64) float64 {
	if !k.Measures(measure.Accuracy) {
		return math.NaN()
	}
	return accuracy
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
	// These are as in TestErrorsJSON.
	ValidationBaselines Metrics      `json:"validation_baselines,omitempty"`
	ValidationTargets   []TargetJSON `json:"validation_targets,omitempty"`
}

// validationOf converts figures, which may be nil.
func validationOf(s *api.Scores, withTop5 bool, names map[uint32]string) (v ValidationJSON) {
	v.ValidationLoss, v.ValidationAccuracy, v.ValidationTop5 = fieldsOf(s, withTop5)
	v.ValidationMetrics, v.ValidationBaselines, v.ValidationTargets = MetricsOf(s), BaselinesOf(s), TargetsOf(s, names)
	return v
}

// Validation returns the validation figures, or nil.
func (v ValidationJSON) Validation() *api.Scores {
	return scoresOf(v.ValidationLoss, v.ValidationAccuracy, v.ValidationTop5, measuredOf(v.ValidationMetrics, v.ValidationBaselines, v.ValidationTargets))
}

// Test returns the epoch's test figures. With validation examples, only the last epoch of a job
// that ran to its end has them, and the others return nil.
func (e EpochJSON) Test() *api.Scores {
	return scoresOf(e.TestLoss, e.TestAccuracy, e.TestTop5, e.measured(e.TestMetrics))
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
	if _, ok := s.Metric(measure.Accuracy); ok {
		accuracy = &s.Accuracy
	}
	return &s.Loss, accuracy, top5
}

// scoresOf is the reverse of fieldsOf.
func scoresOf(loss, accuracy, top5 *float64, m *api.Measured) *api.Scores {
	if loss == nil {
		return nil
	}
	s := &api.Scores{Loss: *loss, Top5: *cmp.Or(top5, new(float64)), Measured: m}
	if accuracy != nil && !math.IsNaN(*accuracy) {
		s.Accuracy = *accuracy
	}
	return s
}
