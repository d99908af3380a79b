package runmodel

import (
	"context"
	"fmt"
	"slices"

	"convoy/api"
	"convoy/internal/data/setfacts"
	"convoy/internal/evaluate/cautions"
	"convoy/internal/evaluate/scoring"
	"convoy/internal/job/card"
	"convoy/internal/notice"
	"convoy/internal/runs"
	"convoy/internal/system/platform"
)

// Cautions returns what every user of a model must know. All code that uses a model takes them from here. Its
// arguments are those of AdviseCalibration.
func Cautions(ctx context.Context, run runs.Run, t *scoring.Network, name string, best bool) []cautions.Caution {
	if t.IsPublished() {
		return nil
	}
	var found notice.List
	home := runs.Around(t, run)
	if s := statusOfOwn(ctx, home, t); s != nil {
		found = slices.Concat(unfinished(t, s), stale(home, t, s, best), lostByUpdate(ctx, home, s))
	} else {
		found = knownFromFile(t)
	}
	if hasSettledThreshold(t) {
		found = found.Without(cautions.LostThreshold)
	}
	return NamingModel(cautions.Warned(found), t, name, best)
}

// statusOfOwn returns nil unless the run, which may be nil, has trained the network.
func statusOfOwn(ctx context.Context, run runs.Run, t *scoring.Network) *api.JobStatus {
	if run == nil {
		return nil
	}
	s, err := run.Status(ctx)
	if err != nil || !runs.HasTrained(s, t) {
		return nil
	}
	return s
}

// progressOf returns the training steps that a network has had, and those of its whole job.
func progressOf(t *scoring.Network) (done, all int) {
	steps := t.Recipe.Sequence()
	return steps.TrainingBefore(t.Step), steps.TrainingBefore(steps.Len())
}

// isResult reports whether a network is the last or the best checkpoint of a finished job.
func isResult(t *scoring.Network, s *api.JobStatus) bool {
	isBest := s.Best != nil && s.Best.Step == uint64(t.Step) && runs.HasTrained(s, t)
	return s.Phase == api.Phase_PHASE_FINISHED && (s.Digest == t.Digest.String() || isBest)
}

// isOutdated reports whether a job has finished with other weights than those of a network.
func isOutdated(t *scoring.Network, s *api.JobStatus) bool {
	done, all := progressOf(t)
	return s.Phase == api.Phase_PHASE_FINISHED && !isResult(t, s) && done < all
}

// stepOf counts evaluations as steps too, like a job's status and the names of its checkpoints.
func stepOf(t *scoring.Network) string {
	return fmt.Sprintf("step %d of %d", t.Step, t.Recipe.Sequence().ModelStep())
}

func unfinishedAt(t *scoring.Network) notice.Notice {
	return notice.Cautionf(cautions.UnfinishedTraining, "The training of this model is unfinished: it has the weights after %s, which are usually worse than the final ones.", stepOf(t))
}

// unfinished cautions unless the network has had all the training of its job s.
func unfinished(t *scoring.Network, s *api.JobStatus) notice.List {
	switch done, all := progressOf(t); {
	case isResult(t, s) || done == all: // only an evaluation or the folds may be missing
		return nil
	case isOutdated(t, s) && t.Adjusted(): // stale says so
		return nil
	case isOutdated(t, s):
		return notice.List{unfinishedAt(t).Advise("Name its run %s instead, which has finished.", platform.Quote(platform.Operand(s.Job)))}
	}
	return notice.List{unfinishedAt(t).Advise("%s", toFinish(s))}
}

// toFinish says what to do about a job that has not finished.
func toFinish(s *api.JobStatus) string {
	switch job := platform.Operand(s.Job); {
	case s.Phase == api.Phase_PHASE_PAUSED && runs.IsFolder(s.Job):
		return fmt.Sprintf("Finish it with `%s`.", platform.Coordinator("train", "--resume", job))
	case s.Phase == api.Phase_PHASE_PAUSED || s.Phase == api.Phase_PHASE_PAUSING:
		return fmt.Sprintf("Finish it with `%s`.", platform.Coordinator("job", "resume", job))
	case s.Phase.Ended():
		return fmt.Sprintf("Its job has ended as %s: `%s` says more.", s.Phase.Name(), platform.Coordinator("job", "status", job))
	}
	return fmt.Sprintf("Its job is still %s: use the model again when that has finished.", s.Phase.Name())
}

// stale cautions if the network is a calibration of weights that its run has trained on, or if its run has such a
// calibration. It also cautions if only one of the run's last and best checkpoint has a threshold, and the network is
// the other.
func stale(run runs.Run, t *scoring.Network, s *api.JobStatus, best bool) notice.List {
	again := platform.Coordinator(runs.CalibrateArgs(run.ID(), best)...) // it keeps the aim of a threshold
	if t.Adjusted() {
		if !isOutdated(t, s) {
			return nil
		}
		return notice.List{notice.Cautionf(cautions.StaleCalibration, "This calibrated model has the unfinished weights after %s, and its run has trained on since.", stepOf(t)).
			Advise("Calibrate the finished model with `%s`.", again)}
	}
	other := OtherCalibrated(t)
	if other == nil || s.Phase != api.Phase_PHASE_FINISHED || isResult(other, s) && other.Threshold() == nil {
		return nil
	}
	return notice.List{notice.Cautionf(cautions.StaleCalibration, "The calibration in %s belongs to other weights, so this model does not use it.", platform.Quote(other.File)).
		Advise("Calibrate this model with `%s`.", again)}
}

// lostByUpdate returns what was found when a run started from an earlier model.
func lostByUpdate(ctx context.Context, run runs.Run, s *api.JobStatus) notice.List {
	all := setfacts.CautionsOf(s)
	if local := runs.LocalRun(ctx, run.Reader(), run.ID()); local != nil && s.Copies == nil { // a folder stores those facts at its end
		all = local.Notices()
	}
	return all.Named(cautions.LostClasses, cautions.LostThreshold)
}

// knownFromFile returns the cautions of a model outside its run. An export has recorded them. A checkpoint from the
// end of an epoch may be the best one, or that of an early stop, so only one from within an epoch is surely unfinished.
func knownFromFile(t *scoring.Network) notice.List {
	recorded := t.RecordedCautions().Named(cautions.UnfinishedTraining, cautions.StaleCalibration, cautions.LostClasses, cautions.LostThreshold)
	for i := range recorded {
		recorded[i].Weight = notice.Caution
	}
	done, all := progressOf(t)
	withinEpoch := done < all && done%max(1, t.Recipe.Sequence().TrainingPerEpoch()) != 0
	if withinEpoch && len(recorded.Named(cautions.UnfinishedTraining, cautions.StaleCalibration)) == 0 {
		return append(notice.List{unfinishedAt(t)}, recorded...)
	}
	return recorded
}

// hasSettledThreshold reports whether the user has decided on the threshold of a network. A calibration that has
// neither a threshold nor the caution comes from `--threshold 0.5`.
func hasSettledThreshold(t *scoring.Network) bool {
	byUser := (t.Adjusted() || t.CalibratedFile != "") && t.Calibration().FittedOn.Split != card.Folds
	return t.Threshold() != nil || byUser && len(t.RecordedCautions().Named(cautions.LostThreshold)) == 0
}

// RecordCautions keeps those of a network's Cautions in it that also hold for an export. It leaves out their remedies,
// which name folders of this machine.
func RecordCautions(t *scoring.Network, found []cautions.Caution) {
	var kept notice.List
	for _, c := range found {
		aboutAnotherFile := c.Kind == cautions.StaleCalibration && !t.Adjusted()
		if c.IsAboutModel() && !aboutAnotherFile {
			kept = append(kept, c.Notice().Advise(""))
		}
	}
	t.RecordCautions(kept)
}
