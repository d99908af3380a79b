package state

import (
	"errors"

	"convoy/api"
	"convoy/internal/numeric/measure"
	"convoy/job"
)

// ComputeEvaluationMetrics returns the metrics for the predictions of an evaluation step,
// or nil if the predictions are not valid. thresholds are the decision
// thresholds from the last validation, which only the final test uses. For a
// multi-label dataset, ComputeEvaluationMetrics sorts the examples for each class, which
// can take seconds.
func ComputeEvaluationMetrics(r *job.Recipe, step job.Step, predictions, thresholds []float32) *api.Measured {
	switch form := r.Data.Answers(); {
	case !form.Valid(predictions):
		return nil
	case step.Validation:
		return api.NewMeasured(r.Validated(predictions))
	case step.Final:
		return api.NewMeasured(form.Of(predictions, thresholds))
	default:
		return api.NewMeasured(form.Of(predictions, nil))
	}
}

// ValidateEvaluationMetrics returns an error unless the evaluation metrics m, which may be
// nil, are possible for the given step. The check is needed because the
// gradient's digest does not cover the metrics.
func ValidateEvaluationMetrics(form measure.Form, step job.Step, m *api.Measured) error {
	if m != nil && !step.Evaluation {
		return errors.New("a training step has metrics")
	}
	return m.Check(form, step.Examples)
}
