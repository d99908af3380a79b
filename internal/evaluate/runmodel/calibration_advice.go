package runmodel

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strconv"

	"convoy/api"
	"convoy/internal/evaluate/cautions"
	"convoy/internal/evaluate/scoring"
	"convoy/internal/formats/rundir"
	"convoy/internal/modelfile"
	"convoy/internal/runs"
	"convoy/internal/system/platform"
	"convoy/internal/target"
	"convoy/job"
)

// CalibrationAdvice is the command that calibrates a network. All messages that advise a
// calibration take it from AdviseCalibration, so none points to a command that would refuse.
type CalibrationAdvice struct {
	Command string
	Remark  string // follows the command in a sentence; it explains FOLDER, or names another way
}

func (a CalibrationAdvice) String() string { return "`" + a.Command + "`" + a.Remark }

// AdviseCalibration looks at what exists for t, a network that Convoy has trained. The user has called it
// name, perhaps with --best. run is nil for a model file that was opened by itself.
func AdviseCalibration(ctx context.Context, run runs.Run, t *scoring.Network, name string, best bool) CalibrationAdvice {
	command := func(flags ...string) string {
		return platform.Coordinator(append(calibrateArgs(t, name, best), flags...)...)
	}
	var s *api.JobStatus
	if run != nil {
		s, _ = run.Status(ctx) // a single file has none
	}
	local := runs.AsLocal(run)
	heldOut := scoring.HoldsOutEnoughToCalibrate(t.Recipe.Data)
	newImages := fmt.Sprintf(", where FOLDER has %d or more labelled images that did not train it", scoring.FewestToCalibrate)
	hasSet := findsItsSet(t, name)
	switch {
	case hasSet && heldOut, foldsCalibrate(local, s, t):
		return CalibrationAdvice{Command: command()}
	case !hasSet && heldOut:
		return CalibrationAdvice{command("--data", "FOLDER"), ", where FOLDER is the data set that trained it"}
	case !t.Kind().Has(target.Probabilities): // it needs its training images, and folds calibrate only classifiers
		if !hasSet {
			return CalibrationAdvice{platform.Coordinator("model", "calibrate", "RUN", "--data", "FOLDER"), newImages + ", and RUN is the folder of its run"}
		}
	case !hasSet:
		return CalibrationAdvice{command("--data", "FOLDER", "--accept", "1"), newImages + "; to mark unfamiliar images too, name the folder of its run instead"}
	case t.Recipe.CrossValidates() && local.AwaitsResume():
		return CalibrationAdvice{platform.Coordinator("train", "--resume", platform.Operand(local.ID())), ", which finishes the folds"}
	case t.Recipe.CrossValidates() && s != nil && !s.GetPhase().Ended():
		newImages += ", or without --data when its folds have finished"
	case t.Recipe.Data.Folds > 0 && local != nil:
		if first := crossValidatedStart(ctx, s); first != "" {
			newImages += ", or cross-validate the longer training with `" + platform.Coordinator("train", "--job", filepath.Join(first, rundir.JobFile), "--epochs", strconv.Itoa(t.Recipe.Epochs)) + "`"
		}
	}
	return CalibrationAdvice{command("--data", "FOLDER"), newImages}
}

// findsItsSet reports whether a command finds t's training images without --data. A model file is opened
// again, because the present command's --data may have supplied them.
func findsItsSet(t *scoring.Network, name string) bool {
	var err error
	if runs.IsFile(name) {
		t, err = scoring.Open(name)
	}
	if err == nil {
		_, err = t.Set()
	}
	return err == nil
}

// calibrateArgs names the network for `model calibrate`, and the file to write.
func calibrateArgs(t *scoring.Network, name string, best bool) []string {
	args := runs.CalibrateArgs(name, best)
	if !runs.IsFolder(name) {
		return args
	}
	if err := t.UnusedCalibration; err != nil && !errors.As(err, &modelfile.OtherWeights{}) && runs.IsFile(filepath.Join(name, rundir.Calibrated)) {
		args = append(args, "--overwrite")
	}
	return args
}

// foldsCalibrate reports whether t is the final model of a cross-validation whose calibration is stored.
// local is nil for a cluster's job.
func foldsCalibrate(local *runs.Local, s *api.JobStatus, t *scoring.Network) bool {
	stored := local == nil || runs.IsFile(filepath.Join(local.ID(), rundir.HeldOut))
	return stored && s.GetDigest() == t.Digest.String() && s.GetCrossValidation().GetTemperature() != 0
}

// crossValidatedStart returns the folder of the cross-validation that a run continues, or "" if that is gone.
func crossValidatedStart(ctx context.Context, s *api.JobStatus) string {
	for seen := map[string]bool{}; ; {
		f, err := job.Parse([]byte(s.GetJobFile()), s.GetJob())
		start := f.Schedule.Start
		if err != nil || seen[start.Run] || start.Run == "" || !rundir.IsRun(start.Run) {
			return ""
		}
		seen[start.Run] = true
		if s, err = runs.Open(start.Run).Status(ctx); err != nil || s.GetDigest() != start.State {
			return ""
		}
		if _, is := runs.CrossValidated(s); is {
			return start.Run
		}
	}
}

// NamingModel returns cautions whose advice calibrates a model that has a name. The other arguments are those of
// AdviseCalibration.
func NamingModel(found []cautions.Caution, t *scoring.Network, name string, best bool) []cautions.Caution {
	// A file outside its run lacks the images to calibrate on.
	if !slices.ContainsFunc(found, func(c cautions.Caution) bool { return c.Kind == cautions.LostThreshold }) || runs.IsFile(name) && !findsItsSet(t, name) {
		return found
	}
	return cautions.WithCalibration(found, calibrateArgs(t, name, best))
}
