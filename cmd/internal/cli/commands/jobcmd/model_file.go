package jobcmd

import (
	"bytes"
	"errors"
	"os"

	"github.com/spf13/cobra"

	"convoy/api"
	"convoy/cmd/internal/cli"
	"convoy/cmd/internal/cli/outfile"
	"convoy/cmd/internal/cli/progress"
	"convoy/digest"
	"convoy/internal/evaluate"
	"convoy/internal/evaluate/runmodel"
	"convoy/internal/evaluate/scoring"
	"convoy/internal/modelfile/statefile"
	"convoy/internal/runs"
	"convoy/kernels"
)

// A savedModel describes the file of writeModel.
type savedModel struct {
	status     *api.JobStatus // it has the checkpoint's step
	sha256     string
	calibrated bool
}

// writeModel writes a run's newest or best checkpoint, with the card that the run's name means.
func writeModel(c *cobra.Command, run runs.Run, best bool, file *outfile.File) (saved savedModel, _ error) {
	err := file.Fill(func(to *os.File) (err error) {
		if saved.status, err = run.WriteModel(c.Context(), best, to); err != nil {
			return err
		}
		_, saved.sha256 = saved.status.Checkpoint(best)
		t, err := calibratedModel(c, run, best, to.Name())
		if t == nil || err != nil {
			return err
		}
		saved.calibrated = t.Adjusted()
		saved.sha256, err = replaceCard(to, t)
		return err
	})
	return saved, err
}

// calibratedModel returns the model of a run whose checkpoint has been written to path, or nil if the run has no
// calibration. It reads the weights only if there may be one, because this machine may lack the memory for them.
func calibratedModel(c *cobra.Command, run runs.Run, best bool, path string) (t *scoring.Network, _ error) {
	ctx := c.Context()
	about, err := statefile.About(path)
	isCalibrated := about.Card != nil && about.Card.IsCalibrated() || runs.CalibratedFile(ctx, run, best) != ""
	if err != nil || !isCalibrated && !about.Recipe.CrossValidates() && !about.Recipe.Decision.WantsThreshold() {
		return nil, nil // a cluster of another release may have written a file that this one cannot read
	}
	if runs.AsLocal(run) != nil {
		t, err = runmodel.Open(ctx, run, runmodel.Options{Best: best})
	} else if t, err = scoring.Open(path); err == nil {
		t.File = run.ID()
		err = runmodel.Attach(ctx, run, t, runmodel.Options{})
	}
	if err != nil || t.Digest != about.Digest { // a run that is training may have a newer checkpoint already
		return nil, err
	}
	if t.UnusedCalibration != nil {
		cli.Warn(c, "the model is not calibrated, because "+t.UnusedCalibration.Error())
	}
	err = cli.WithPool(0, func(pool *kernels.Pool) error {
		e := evaluate.Evaluator{Pool: pool, Progress: func(stage, unit string) evaluate.Meter { return progress.Start(c, stage, progress.Unit(unit)) }}
		_, err := e.ReachAim(ctx, evaluate.Model{Network: t, Name: run.ID(), Run: run, Best: best})
		return err
	})
	if err != nil || !t.Adjusted() && t.CalibratedFile == "" {
		return nil, err
	}
	return t, nil
}

// replaceCard gives the checkpoint in a file the card of t, and returns the file's new SHA-256.
func replaceCard(f *os.File, t *scoring.Network) (sha256 string, _ error) {
	c, err := t.Card()
	if err != nil {
		return "", err
	}
	info, err := f.Stat()
	if err != nil {
		return "", err
	}
	var content bytes.Buffer
	if err := statefile.CopyWithCard(&content, f, info.Size(), c); err != nil {
		return "", err
	}
	_, err = f.WriteAt(content.Bytes(), 0)
	return digest.Of(content.Bytes()).String(), errors.Join(err, f.Truncate(int64(content.Len())))
}
