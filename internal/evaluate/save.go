package evaluate

import (
	"bytes"
	"context"
	"errors"
	"os"

	"convoy/api"
	"convoy/digest"
	"convoy/internal/evaluate/runmodel"
	"convoy/internal/evaluate/scoring"
	"convoy/internal/modelfile/statefile"
	"convoy/internal/runs"
)

// A SavedModel describes the file that SaveModel has written.
type SavedModel struct {
	Status     *api.JobStatus // it has the checkpoint's step
	SHA256     string
	Calibrated bool
	Warning    string // why the model lacks its run's calibration, or ""
}

// SaveModel writes a run's newest or best checkpoint to a file, with the card that the run's name means.
//
// It reads the weights into memory only if the run may have a calibration. If reserve is not nil, that part runs
// inside a call of reserve, which may refuse it.
func (e Evaluator) SaveModel(ctx context.Context, run runs.Run, best bool, to *os.File, reserve func(work func() error) error) (saved SavedModel, err error) {
	if saved.Status, err = run.WriteModel(ctx, best, to); err != nil {
		return saved, err
	}
	_, saved.SHA256 = saved.Status.Checkpoint(best)
	about, err := statefile.About(to.Name())
	isCalibrated := about.Card != nil && about.Card.IsCalibrated() || runs.CalibratedFile(ctx, run, best) != ""
	if err != nil || !isCalibrated && !about.Recipe.CrossValidates() && !about.Recipe.Decision.WantsThreshold() {
		return saved, nil // a cluster of another release may have written a file that this one cannot read
	}
	calibrate := func() error { return e.addCalibration(ctx, run, best, to, about.Digest, &saved) }
	if reserve == nil {
		err = calibrate()
	} else {
		err = reserve(calibrate)
	}
	return saved, err
}

// addCalibration gives the checkpoint in a file the calibration of its run, if that has one. state is the digest of
// the checkpoint's state.
func (e Evaluator) addCalibration(ctx context.Context, run runs.Run, best bool, f *os.File, state digest.Sum, saved *SavedModel) (err error) {
	var t *scoring.Network
	if runs.AsLocal(run) != nil {
		t, err = runmodel.Open(ctx, run, runmodel.Options{Best: best})
	} else if t, err = scoring.Open(f.Name()); err == nil {
		t.File = run.ID()
		err = runmodel.Attach(ctx, run, t, runmodel.Options{})
	}
	if err != nil || t.Digest != state { // a run that is training may have a newer checkpoint already
		return err
	}
	if t.UnusedCalibration != nil {
		saved.Warning = "the model is not calibrated, because " + t.UnusedCalibration.Error()
	}
	_, err = e.ReachAim(ctx, Model{Network: t, Name: run.ID(), Run: run, Best: best})
	if err != nil || !t.Adjusted() && t.CalibratedFile == "" {
		return err
	}
	saved.Calibrated = t.Adjusted()
	saved.SHA256, err = replaceCard(f, t)
	return err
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
	const cardBytes = 1 << 20 // room for a longer card, so that the buffer does not grow to twice its size
	content := bytes.NewBuffer(make([]byte, 0, info.Size()+cardBytes))
	if err := statefile.CopyWithCard(content, f, info.Size(), c); err != nil {
		return "", err
	}
	_, err = f.WriteAt(content.Bytes(), 0)
	return digest.Of(content.Bytes()).String(), errors.Join(err, f.Truncate(int64(content.Len())))
}
