package job

import (
	"fmt"

	"convoy/internal/numeric/measure"
	"convoy/nn"
)

// Evaluation configures test-time augmentation. It says over which views of each test
// example an evaluation averages the network's outputs: see nn.Views.
type Evaluation struct {
	Flip  bool   `json:"flip,omitempty"`
	Shift int    `json:"shift,omitempty"` // pixels of the network's input
	Views string `json:"views,omitempty"` // ViewsAlways, for which a recipe has "", or ViewsLast
}

// These say which evaluations use the views.
const (
	ViewsAlways = "always"
	ViewsLast   = "last" // only that of the last epoch
)

// Views returns the views with which state t is evaluated.
func (r Recipe) Views(t int) nn.Views {
	e := r.Evaluation
	if e.Views == ViewsLast && r.Sequence().TrainingBefore(t) < r.trainingSteps() {
		return nn.Views{}
	}
	return nn.Views{Flip: e.Flip, Shift: e.Shift}
}

// fits returns an error, and its key, if e does not suit the size of the network's input.
func (e Evaluation) fits(height, width int) (key string, err error) {
	if side := min(height, width); e.Shift >= side {
		return "evaluation.shift", fmt.Errorf(hidden, "evaluation.shift", e.Shift, height, width, side)
	}
	return "", nil
}

// These are the values of File.Thresholds.
const (
	ThresholdsSignificant = "significant"
	ThresholdsBest        = "best"
)

// Validated returns the result of a validation's answers, with the thresholds that they choose.
func (r Recipe) Validated(answers []float32) measure.Result {
	if r.Thresholds == ThresholdsSignificant {
		return r.Data.Answers().Choosing(answers)
	}
	return r.Data.Answers().Maximising(answers)
}
