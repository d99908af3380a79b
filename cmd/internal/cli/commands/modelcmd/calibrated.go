package modelcmd

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"

	"convoy/client/runs"
	"convoy/cmd/internal/cli"
	"convoy/internal/formats/rundir"
	"convoy/internal/system/failure"
	"convoy/internal/system/platform"
	"convoy/internal/target"
	"convoy/internal/text"
	"convoy/scoring"
)

// CalibratedJSON is part of the result of each command that can be given a calibrated run.
type CalibratedJSON struct {
	CalibratedFile string `json:"calibrated_file,omitempty"`
}

// nameCalibrated tells the user about a calibrated copy of a run's network. The command still uses
// the network itself, because a run's name always means the same scores.
func (f *networkFlags) nameCalibrated(c *cobra.Command, t *scoring.Network, run runs.Run, name string) (j CalibratedJSON) {
	lack := "this model is not calibrated"
	suffices := (*scoring.Network).Adjusted
	if f.wantsUnfamiliar {
		lack = "this model cannot tell unfamiliar images, so all go to its classes"
		suffices = func(t *scoring.Network) bool { return t.Calibration().MaxDistance > 0 }
	}
	if f.published.backbone || f.calibrates || suffices(t) || !t.Kind().Has(target.Probabilities) {
		return j
	}
	if run == nil || t.IsPublished() {
		note(c, text.If(f.wantsUnfamiliar, lack+": that needs a model which you have trained and calibrated"))
		return j
	}
	switch calibrated, err := run.Calibrated(t.Digest); {
	case calibrated != nil && calibrated.Rule() != "" && t.Rule() == "":
		j.CalibratedFile = calibrated.File
		note(c, fmt.Sprintf("%s, and it answers the more probable class: %s answers %s; name that file instead%s",
			lack, platform.Quote(platform.Operand(calibrated.File)), calibrated.Rule(), text.If(f.best, ", without --best")))
	case calibrated != nil && suffices(calibrated):
		j.CalibratedFile = calibrated.File
		note(c, lack+": to use its calibration, name "+platform.Quote(platform.Operand(calibrated.File))+" instead"+text.If(f.best, ", without --best"))
	case err != nil && !errors.Is(err, runs.ErrOtherWeights):
		note(c, fmt.Sprintf("%s%v: write it again with %v", text.If(f.wantsUnfamiliar, lack+", and "), err, f.advice(c, t, run, name)))
	case !f.best && calibratedByFolds(c.Context(), run):
		note(c, lack+": to use the calibration of its folds, name the calibrated file that `"+platform.Coordinator("job", "model", run.ID())+"` writes")
	case f.wantsUnfamiliar:
		note(c, fmt.Sprintf("%s: write a model that can with %v", lack, f.advice(c, t, run, name)))
	}
	return j
}

func (f *networkFlags) advice(c *cobra.Command, t *scoring.Network, run runs.Run, name string) runs.CalibrationAdvice {
	return runs.AdviseCalibration(c.Context(), run, t, name, f.best)
}

// calibratedByFolds reports whether a run is a cluster's job whose folds have calibrated its model.
func calibratedByFolds(ctx context.Context, run runs.Run) bool {
	s, err := run.Status(ctx)
	return err == nil && !runs.IsFolder(run.ID()) && s.GetCrossValidation().GetTemperature() != 0
}

// finds reports whether the commands that are given the run will name this file.
func (s subject) finds(t *scoring.Network, path string) bool {
	if s.run == nil {
		return false
	}
	found, _ := s.run.Calibrated(t.Digest) // an error is about another file
	return found != nil && samePlace(found.File, path)
}

// suggest prints the commands that use a new calibrated file. They go to stderr, because programs may
// read the result.
func (f *calibrateFlags) suggest(c *cobra.Command, t *scoring.Network, s subject, name, file, format string) {
	found := s.finds(t, file)
	if !found {
		note(c, "commands that are given "+platform.Quote(name)+" do not know of this file, nor does the web UI: always name the file")
	}
	if f.out.Output == cli.JSON {
		return
	}
	next := cli.WhatNext(&cli.Printer{To: c.ErrOrStderr()}) // like a note, it may get lost
	next.Predict(file)
	next.Explain(file)
	stem := strings.TrimSuffix(file, filepath.Ext(file))
	if found && runs.IsFolder(name) {
		stem, _ = filepath.Abs(name) // "." has no name of its own
		if !f.best {
			next.Add("try photos in the web UI", "job", "web", platform.Operand(name))
		}
	}
	next.Serve(file)
	if format != scoring.ONNX {
		next.Export(file, stem, t.Net.Input().C)
	}
}

// notYetCalibrated returns an error if a name is a run's calibrated file that does not exist. The
// manual uses that name, and users may skip the step that writes it.
func (f *networkFlags) notYetCalibrated(c *cobra.Command, name string) error {
	dir := filepath.Dir(name)
	if filepath.Base(name) != rundir.Calibrated || rundir.Exists(name) || !runs.Resumable(dir) {
		return nil
	}
	return f.cluster.WithRun(c, dir, func(run runs.Run) error {
		t, err := f.open(c, run)
		if err != nil {
			return failure.Usagef("%s does not exist, and %w", platform.Quote(name), err)
		}
		if !t.Kind().Has(target.Probabilities) {
			return failure.Usagef("%s does not exist, because a %s model has no calibration: name %s", platform.Quote(name), t.Kind().Adjective(), platform.Quote(dir))
		}
		return failure.Usagef("%s does not exist: write it with %v; or name %s for the model without a calibration",
			platform.Quote(name), f.advice(c, t, run, dir), platform.Quote(dir))
	})
}
