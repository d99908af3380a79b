package runs

import (
	"cmp"

	"convoy/api"
)

// ValidationJSON has the figures of the validation examples. It is empty in a job without them.
type ValidationJSON struct {
	ValidationAccuracy *float64 `json:"validation_accuracy,omitempty"` // 0 to 1
	ValidationLoss     *float64 `json:"validation_loss,omitempty"`
	ValidationTop5     *float64 `json:"validation_top5,omitempty"` // 0 to 1; nil with 5 classes or fewer
}

// validationOf converts figures, which may be nil.
func validationOf(s *api.Scores, withTop5 bool) (v ValidationJSON) {
	v.ValidationLoss, v.ValidationAccuracy, v.ValidationTop5 = fieldsOf(s, withTop5)
	return v
}

// Validation returns the validation figures, or nil.
func (v ValidationJSON) Validation() *api.Scores {
	return scoresOf(v.ValidationLoss, v.ValidationAccuracy, v.ValidationTop5)
}

// Test returns the epoch's test figures. With validation examples, only the last epoch of a job
// that ran to its end has them, and the others return nil.
func (e EpochJSON) Test() *api.Scores { return scoresOf(e.TestLoss, e.TestAccuracy, e.TestTop5) }

// Deciding returns the figures by which epochs are compared.
func (e EpochJSON) Deciding() *api.Scores { return cmp.Or(e.Validation(), e.Test(), &api.Scores{}) }

// fieldsOf returns figures as JSON has them: nil if there are none.
func fieldsOf(s *api.Scores, withTop5 bool) (loss, accuracy, top5 *float64) {
	if s == nil {
		return nil, nil, nil
	}
	if withTop5 {
		top5 = &s.Top5
	}
	return &s.Loss, &s.Accuracy, top5
}

func scoresOf(loss, accuracy, top5 *float64) *api.Scores {
	if loss == nil || accuracy == nil {
		return nil
	}
	return &api.Scores{Loss: *loss, Accuracy: *accuracy, Top5: *cmp.Or(top5, new(float64))}
}
