package evaluate

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"convoy/internal/evaluate/cautions"
	"convoy/internal/evaluate/runmodel"
	"convoy/internal/evaluate/scoring"
	"convoy/internal/modelfile"
	"convoy/internal/runs"
	"convoy/internal/system/failure"
	"convoy/internal/system/platform"
	"convoy/internal/target"
	"convoy/internal/text"
)

// ReachAim calibrates a model whose job asks for a threshold that it does not have yet, on the held-out images of
// its own data set. It returns nil for any other model. `train` stores the result in the run. A cluster stores no
// calibration, so each user of its job repeats this one, with the same result.
func (e Evaluator) ReachAim(ctx context.Context, m Model) (*Calibration, error) {
	t := m.Network
	if !t.AwaitsThreshold() {
		return nil, nil
	}
	set, err := t.Set()
	if err != nil {
		cause := text.If(!runs.IsFile(m.Name), fmt.Sprintf(" (%v)", err))
		return nil, failure.Usagef("the job of %s asks for a decision threshold, but its held-out images are not available%s: name its run or its job, or choose the threshold with %v",
			platform.Quote(m.Name), cause, m.CalibrationAdvice(ctx))
	}
	m.Images, e.Notify = nil, nil
	if scoring.HoldsOutEnoughToCalibrate(t.Recipe.Data) || t.Recipe.Decision.Sensitivity != 0 {
		m.Images = set // without the corrections that were made since
	}
	return e.Calibrate(ctx, m, CalibrateOptions{Accept: DefaultAccept})
}

// CalibrationNote says why the model has no calibration although its run has one. If wantsUnfamiliar is true, it
// also says so if the model cannot mark unfamiliar images. It is "" if there is nothing to say.
func (m Model) CalibrationNote(ctx context.Context, wantsUnfamiliar bool) string {
	t, lack := m.Network, "this model is not calibrated"
	if wantsUnfamiliar {
		lack = "this model cannot tell unfamiliar images, so all go to its classes"
	}
	if !t.Kind().Has(target.Probabilities) {
		lack = "this model does not mark unfamiliar images"
	}
	switch unused := t.UnusedCalibration; {
	case t.Calibration().MaxDistance > 0:
		return ""
	case m.Run == nil || t.IsPublished():
		return text.If(wantsUnfamiliar, lack+": that needs a model which you have trained and calibrated")
	case unused != nil && !errors.As(unused, &modelfile.OtherWeights{}):
		return fmt.Sprintf("%s, because %v: calibrate it with %v", lack, unused, m.CalibrationAdvice(ctx))
	case wantsUnfamiliar:
		return fmt.Sprintf("%s: calibrate it with %v", lack, m.CalibrationAdvice(ctx))
	case unused != nil && !slices.ContainsFunc(m.Cautions(ctx), func(c cautions.Caution) bool { return c.Kind == cautions.StaleCalibration }):
		return fmt.Sprintf("%s, because %v", lack, unused)
	}
	return ""
}

// CheckDeployable returns an error unless the model may be exported or served: see runmodel.CheckDeployable.
func (m Model) CheckDeployable(ctx context.Context) error {
	return runmodel.CheckDeployable(ctx, m.Run, m.Network, m.Name, m.Best)
}
