package state

import (
	"errors"

	"convoy/api"
	"convoy/internal/numeric/measure"
	"convoy/job"
)

// ComputeMetrics returns the metrics of an evaluation's answers, or nil if the answers are not valid.
// thresholds are those of the last validation, which only the final test uses. For a multi-label
// set it sorts the examples for each class, which can take seconds.
func ComputeMetrics(r *job.Recipe, step job.Step, answers, thresholds []float32) *api.Measured {
	switch form := r.Data.Answers(); {
	case !form.Valid(answers):
		return nil
	case step.Validation:
		return api.NewMeasured(r.Validated(answers))
	case step.Final:
		return api.NewMeasured(form.Of(answers, thresholds))
	default:
		return api.NewMeasured(form.Of(answers, nil))
	}
}

// CheckMetrics returns an error unless m, which may be nil, can be that of a step. No digest of a
// gradient covers it.
func CheckMetrics(form measure.Form, step job.Step, m *api.Measured) error {
	if m != nil && !step.Evaluation {
		return errors.New("a training step has metrics")
	}
	return m.Check(form, step.Examples)
}
