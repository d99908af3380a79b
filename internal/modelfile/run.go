package modelfile

import (
	"cmp"
	"errors"
	"fmt"
	"path/filepath"

	"convoy/digest"
	"convoy/internal/formats/rundir"
	"convoy/internal/formats/safetensors"
	"convoy/internal/job/card"
	"convoy/internal/modelfile/statefile"
	"convoy/internal/text/printable"
)

// This file finds the calibration of a checkpoint that lies in a run's folder.
//
// `model calibrate` writes the calibration into the card of the run's model file, and exports the result as
// rundir.Calibrated. That export alone has it for an unfinished run, whose checkpoints belong to the training, and
// for a run of an earlier release. So the card of an export with the same weights replaces a checkpoint's own.

// ErrAwaitsThreshold is the error for a checkpoint that would answer without the threshold which its job asks for.
var ErrAwaitsThreshold = errors.New("its job asks for a decision threshold, which this checkpoint does not have yet: save the model with `coordinator job model`")

// RunCalibration is what a run's calibrated file says about one of the run's checkpoints.
type RunCalibration struct {
	// CalibratedFile is the path of the file if it has the checkpoint's weights, and otherwise "".
	CalibratedFile string
	// UnusedCalibration says why the checkpoint has no calibration although its run has one, and is otherwise nil.
	UnusedCalibration error
}

// OtherWeights is the UnusedCalibration for a file that belongs to another checkpoint, such as an earlier one or
// the best.
type OtherWeights struct{ File string }

func (e OtherWeights) Error() string {
	return printable.Text(e.File) + " was calibrated for another checkpoint"
}

// FindCalibration looks in the run around a checkpoint's path for the calibration of the state with a digest. It
// reads only headers. The card is nil if there is none.
func FindCalibration(checkpoint string, state digest.Sum) (_ *card.Card, found RunCalibration) {
	dirs := rundir.FoldersSharingModels(rundir.RunOf(checkpoint))
	for i, dir := range dirs {
		path := filepath.Join(dir, rundir.Calibrated)
		if !rundir.Exists(path) {
			continue
		}
		c, err := calibratedCard(path, state)
		if err == nil {
			return c, RunCalibration{CalibratedFile: path}
		}
		// The calibration in a sweep's folder, or in that of another trial, is usually another trial's.
		if isOwn := i == 0 && !rundir.IsSweep(dir); isOwn || !errors.As(err, &OtherWeights{}) && rundir.IsSweep(dir) {
			found.UnusedCalibration = cmp.Or(found.UnusedCalibration, err)
		}
	}
	return nil, found
}

// IsCalibration reports whether a file is the calibrated export of any state.
func IsCalibration(path string) bool {
	_, err := calibratedCard(path, digest.Sum{})
	return err == nil || errors.As(err, &OtherWeights{})
}

// IsCalibrationOf reports whether a file is the calibrated export of the state with a digest.
func IsCalibrationOf(path string, state digest.Sum) bool {
	_, err := calibratedCard(path, state)
	return err == nil
}

func calibratedCard(path string, state digest.Sum) (*card.Card, error) {
	var m *Export
	h, err := statefile.WithFile(path, safetensors.ReadHeader)
	if err == nil {
		m, err = described(h.Meta)
	}
	switch {
	case err != nil:
		return nil, fmt.Errorf("%s cannot be read", printable.Text(path))
	case !m.Card.IsCalibrated() && m.Card.Positive == nil:
		return nil, fmt.Errorf("%s has no calibration", printable.Text(path))
	case m.Digest != state:
		return nil, OtherWeights{path}
	}
	return m.Card, nil
}

// UseRunCalibration gives a model that was read from a path the calibration of its run, if the path is that of a
// run's checkpoint.
func (m *Model) UseRunCalibration(path string) RunCalibration {
	c, found := FindCalibration(path, m.Digest)
	if m.Card = cmp.Or(c, m.Card); m.Card != nil && m.Card.IsCalibrated() {
		found.UnusedCalibration = nil
	}
	return found
}

// FinishedModel returns the model file of the run or the sweep in a folder. It refuses a run that is unfinished, and
// one whose calibration the model cannot use.
func FinishedModel(dir string) (string, error) {
	path := filepath.Join(dir, rundir.Model)
	switch exists := rundir.Exists(path); {
	case !exists && (rundir.IsRun(dir) || rundir.IsSweep(dir)):
		return "", errors.New("its training is unfinished: finish it with `coordinator train --resume`, or name the file of one of its checkpoints")
	case !exists:
		return "", fmt.Errorf("it is a folder without %s: name the folder of a run, or a model's file", rundir.Model)
	}
	about, err := statefile.About(path)
	if err != nil {
		return path, nil // reading the file says what it is
	}
	if err := (&Model{Digest: about.Digest, Card: about.Card}).UseRunCalibration(path).UnusedCalibration; err != nil {
		return "", fmt.Errorf("%w: run `coordinator model calibrate` again, or name %s for the model without a calibration", err, printable.Text(path))
	}
	return path, nil
}
