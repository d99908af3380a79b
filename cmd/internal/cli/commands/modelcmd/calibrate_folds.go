package modelcmd

import (
	"errors"

	"github.com/spf13/cobra"

	"convoy/client/runs"
	"convoy/internal/system/failure"
	"convoy/internal/system/platform"
	"convoy/internal/text"
	"convoy/job/card"
	"convoy/scoring"
)

// byFolds gives a network that has trained on all images the calibration of its folds. A cluster has no
// calibrated file for it, and a run's may have been deleted.
func (f *calibrateFlags) byFolds(c *cobra.Command, t *scoring.Network, s subject, name string) (r CalibrationJSON, err error) {
	t.SetCalibration(card.Calibration{})
	s.run = runAround(t, s.run)
	if s.run != nil {
		err = runs.CalibrateByFolds(c.Context(), s.run, t)
	}
	fit := t.Calibration()
	switch {
	case err != nil && !errors.Is(err, failure.ErrUsage): // the advice covers a missing file
		return r, err
	case fit.Temperature == 0:
		return r, failure.Usagef("all images of %s trained the network, and no folds have calibrated these weights%s: run %v", t.Recipe.Data.Name,
			text.If(!t.Recipe.CrossValidates(), ", because the run continues another"), f.advice(c, t, s.run, name))
	case fit.Accept != f.accept:
		return r, failure.Usagef("--accept %v: the folds of %s have chosen the threshold for %v: leave out --accept, or name new images with --data", f.accept, platform.Quote(name), fit.Accept)
	}
	r.Data, r.Split, r.Examples = t.Recipe.Data.Name, fit.FittedOn.Split, fit.FittedOn.Count
	if t.Positive() != nil {
		h, err := runs.HeldOutOf(c.Context(), s.run, t)
		if err != nil {
			return r, err
		}
		r.scored = h.Scored(fit.FittedOn)
		r.scored.Examples = h.Amended(s.set).Scored(fit.FittedOn).Examples
	}
	r.Cautions = s.cautions(c, runs.Caution.IsLeak)
	return r, nil
}
