package runmodel

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"

	"convoy/api"
	"convoy/internal/evaluate/scoring"
	"convoy/internal/formats/rundir"
	"convoy/internal/modelfile"
	"convoy/internal/runs"
	"convoy/internal/system/failure"
	"convoy/internal/system/platform"
)

// CheckDeployable returns an error if a model is not the finished one of its run, or lacks the run's calibration.
// A user who names the file of a checkpoint gets that checkpoint. The arguments are those of AdviseCalibration.
func CheckDeployable(ctx context.Context, run runs.Run, t *scoring.Network, name string, best bool) error {
	home, s := unlessChosen(ctx, run, t, name)
	if s == nil {
		return nil
	}
	if err := checkFinished(t, s); err != nil {
		return err
	}
	if found := stale(home, t, s, best); found != nil {
		return failure.Usagef("%s %s %s", found[0].Text, found[0].Remedy, toChoose(t, s))
	}
	if unused := t.UnusedCalibration; unused != nil && !errors.As(unused, &modelfile.OtherWeights{}) {
		return failure.Usagef("This model may lack its threshold, because %v. Calibrate it with %v. %s", unused, AdviseCalibration(ctx, run, t, name, best), toChoose(t, s))
	}
	return nil
}

// CheckFinished is CheckDeployable for a model that is about to be calibrated.
func CheckFinished(ctx context.Context, run runs.Run, t *scoring.Network, name string) error {
	if _, s := unlessChosen(ctx, run, t, name); s != nil {
		return checkFinished(t, s)
	}
	return nil
}

// unlessChosen returns the run that has trained a network, and its status. The status is nil if the user has named
// the network's checkpoint, or a file outside its run.
func unlessChosen(ctx context.Context, run runs.Run, t *scoring.Network, name string) (runs.Run, *api.JobStatus) {
	if namesCheckpoint := filepath.Clean(name) == t.File && runs.IsFile(name) && !scoring.IsExport(name); namesCheckpoint || t.IsPublished() {
		return nil, nil
	}
	home := runs.Around(t, run)
	return home, statusOfOwn(ctx, home, t)
}

func checkFinished(t *scoring.Network, s *api.JobStatus) error {
	if s.Phase == api.Phase_PHASE_FINISHED {
		return nil
	}
	return failure.Usagef("The training of %s is unfinished: this model has the weights after %s. %s %s", platform.Quote(s.Job), stepOf(t), toFinish(s), toChoose(t, s))
}

// toChoose says how the user can deploy a network in spite of a refusal.
func toChoose(t *scoring.Network, s *api.JobStatus) string {
	const purpose = "To use these weights as they are"
	switch {
	case !runs.IsFile(t.File):
		return fmt.Sprintf("%s, save them with `%s`, and name that file.", purpose, platform.Coordinator("job", "model", platform.Operand(s.Job)))
	case !scoring.IsExport(t.File):
		return fmt.Sprintf("%s, name their checkpoint %s.", purpose, platform.Quote(t.File))
	}
	job, err := rundir.OnlyJob(s.Job)
	if checkpoint := rundir.CheckpointAt(job, t.Step); err == nil && rundir.Exists(checkpoint) {
		return fmt.Sprintf("%s, name their checkpoint %s.", purpose, platform.Quote(checkpoint))
	}
	return purpose + ", copy their file out of the run's folder."
}
