package runmodel

import (
	"context"

	"convoy/internal/evaluate/crossval"
	"convoy/internal/evaluate/scoring"
	"convoy/internal/job/card"
	"convoy/internal/runs"
)

// CalibratedModel returns the file of the final model, whose checkpoint is in path, with its
// calibration. It returns nil if the examples were too few for one.
func CalibratedModel(h *crossval.HeldOut, path string) ([]byte, error) {
	if h.Calibration == nil {
		return nil, nil
	}
	t, err := scoring.Open(path)
	if err == nil {
		err = applyFolds(t, h)
	}
	if err != nil {
		return nil, err
	}
	content, _, err := t.Export(scoring.Safetensors)
	return content, err
}

// CalibrateByFolds gives the model of a finished cross-validation its calibration, also on a cluster,
// which stores no calibrated file. It does nothing for other runs.
func CalibrateByFolds(ctx context.Context, run runs.Run, t *scoring.Network) error {
	h, err := runs.HeldOutOf(ctx, run, t)
	if err != nil || h == nil || h.Calibration == nil {
		return err
	}
	return applyFolds(t, h)
}

// applyFolds gives a network the calibration and the thresholds that its folds have found.
func applyFolds(t *scoring.Network, h *crossval.HeldOut) error {
	c, err := card.DecodeCalibration(h.Calibration)
	t.SetCalibration(c)
	if t.LacksThresholds() && h.Thresholds != nil {
		t.SetChosenThresholds(h.Thresholds, c.FittedOn)
	}
	return err
}
