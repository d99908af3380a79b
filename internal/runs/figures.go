package runs

import (
	"cmp"
	"math"

	"convoy/api"
	"convoy/internal/evaluate/scoring"
	"convoy/internal/numeric/measure"
	"convoy/internal/target"
)

// accuracyFor returns an accuracy, or NaN for a kind that has none. JSON has null for NaN, which is read as 0.
func accuracyFor(k target.Kind, accuracy float64) float64 {
	if !k.Measures(measure.Accuracy) {
		return math.NaN()
	}
	return accuracy
}

// ValidationJSON has the figures of the validation examples. It is empty in a job without them.
type ValidationJSON struct {
	ValidationAccuracy *float64        `json:"validation_accuracy,omitempty"` // 0 to 1
	ValidationLoss     *float64        `json:"validation_loss,omitempty"`
	ValidationTop5     *float64        `json:"validation_top5,omitempty"` // 0 to 1; nil with 5 classes or fewer
	ValidationMetrics  scoring.Metrics `json:"validation_metrics,omitempty"`
	// These are as in TestErrorsJSON.
	ValidationBaselines scoring.Metrics      `json:"validation_baselines,omitempty"`
	ValidationTargets   []scoring.TargetJSON `json:"validation_targets,omitempty"`
}

// validationOf converts figures, which may be nil.
func validationOf(s *api.Scores, withTop5 bool, names map[uint32]string) (v ValidationJSON) {
	v.ValidationLoss, v.ValidationAccuracy, v.ValidationTop5 = fieldsOf(s, withTop5)
	v.ValidationMetrics, v.ValidationBaselines, v.ValidationTargets = scoring.MetricsOf(s), scoring.BaselinesOf(s), scoring.TargetsOf(s, names)
	return v
}

// Validation returns the validation figures, or nil.
func (v ValidationJSON) Validation() *api.Scores {
	return scoresOf(v.ValidationLoss, v.ValidationAccuracy, v.ValidationTop5, scoring.MeasuredOf(v.ValidationMetrics, v.ValidationBaselines, v.ValidationTargets))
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

// TestErrorsJSON has the test figures that only regression has.
type TestErrorsJSON struct {
	TestBaselines scoring.Metrics      `json:"test_baselines,omitempty"` // the metrics of the best constant guess
	TestTargets   []scoring.TargetJSON `json:"test_targets,omitempty"`   // the first eight
}

func testErrorsOf(s *api.Scores, names map[uint32]string) TestErrorsJSON {
	return TestErrorsJSON{scoring.BaselinesOf(s), scoring.TargetsOf(s, names)}
}

// measured is the reverse of testErrorsOf and MetricsOf.
func (j TestErrorsJSON) measured(metrics scoring.Metrics) *api.Measured {
	return scoring.MeasuredOf(metrics, j.TestBaselines, j.TestTargets)
}
