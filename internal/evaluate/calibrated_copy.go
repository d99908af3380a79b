package evaluate

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"convoy/internal/evaluate/cautions"
	"convoy/internal/evaluate/scoring"
	"convoy/internal/runs"
	"convoy/internal/system/platform"
	"convoy/internal/target"
	"convoy/internal/text"
)

// CalibratedCopy returns the file of a calibrated copy of a run's network, and a note that tells the user about it.
// Both may be empty. Commands still use the network itself, because a run's name always means the same scores.
// If wantsUnfamiliar is true, the copy must be able to mark unfamiliar images.
func (m Model) CalibratedCopy(ctx context.Context, wantsUnfamiliar bool) (file, note string) {
	t, lack, suffices := m.Network, "this model is not calibrated", (*scoring.Network).Adjusted
	if wantsUnfamiliar {
		lack = "this model cannot tell unfamiliar images, so all go to its classes"
		suffices = func(t *scoring.Network) bool { return t.Calibration().MaxDistance > 0 }
	}
	if !t.Kind().Has(target.Probabilities) {
		lack = "this model does not mark unfamiliar images"
	}
	if suffices(t) {
		return "", ""
	}
	if m.Run == nil || t.IsPublished() {
		return "", text.If(wantsUnfamiliar, lack+": that needs a model which you have trained and calibrated")
	}
	switch calibrated, err := m.Run.Calibrated(t.Digest); {
	case calibrated != nil && calibrated.Rule() != "" && t.Rule() == "":
		return calibrated.File, fmt.Sprintf("%s, and it answers the more probable class: %s answers %s; name that file instead%s",
			lack, platform.Quote(platform.Operand(calibrated.File)), calibrated.Rule(), text.If(m.Best, ", without --best"))
	case calibrated != nil && suffices(calibrated):
		return calibrated.File, lack + ": to use its calibration, name " + platform.Quote(platform.Operand(calibrated.File)) + " instead" + text.If(m.Best, ", without --best")
	case errors.As(err, &runs.OtherWeights{}) && !wantsUnfamiliar:
		isSaid := slices.ContainsFunc(m.Cautions(ctx), func(c cautions.Caution) bool { return c.Kind == cautions.StaleCalibration })
		return "", text.If(!isSaid, fmt.Sprintf("%s, because %v", lack, err))
	case err != nil && !errors.As(err, &runs.OtherWeights{}):
		return "", fmt.Sprintf("%s%v: write it again with %v", text.If(wantsUnfamiliar, lack+", and "), err, m.CalibrationAdvice(ctx))
	case m.isCalibratedByFolds(ctx):
		return "", lack + ": to use the calibration of its folds, name the calibrated file that `" + platform.Coordinator("job", "model", m.Run.ID()) + "` writes"
	case wantsUnfamiliar:
		return "", fmt.Sprintf("%s: write a model that can with %v", lack, m.CalibrationAdvice(ctx))
	}
	return "", ""
}

// isCalibratedByFolds reports whether the model is the last one of a cluster's job, whose folds have calibrated it.
func (m Model) isCalibratedByFolds(ctx context.Context) bool {
	return !m.Best && m.status(ctx).GetCrossValidation().GetTemperature() != 0 && !runs.IsFolder(m.Run.ID())
}
