package runmodel

import (
	"context"
	"path/filepath"

	"convoy/internal/evaluate/crossval"
	"convoy/internal/evaluate/scoring"
	"convoy/internal/formats/rundir"
	"convoy/internal/job/card"
	"convoy/internal/runs"
)

// StoreFolds gives the run in dir the calibration of its folds, unless their examples were too few for one, or the
// run has a calibration already.
func StoreFolds(dir string, h *crossval.HeldOut) error {
	if h.Calibration == nil {
		return nil
	}
	t, err := scoring.Open(filepath.Join(dir, rundir.Model))
	if err == nil && !t.Adjusted() {
		err = applyFolds(t, h)
	}
	if err == nil {
		_, err = Store(dir, t)
	}
	return err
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
