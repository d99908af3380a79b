package train

import (
	"context"
	"encoding/json"
	"errors"
	"path/filepath"
	"slices"

	"convoy/api"
	"convoy/internal/evaluate"
	"convoy/internal/evaluate/runmodel"
	"convoy/internal/formats/rundir"
	"convoy/internal/lists"
	"convoy/internal/prepare"
	"convoy/internal/runs"
	"convoy/internal/system/failure"
	"convoy/internal/system/platform"
)

// CrossValidation is the pooled result of a Summary with data.folds. It has Folds, Examples, Accuracy
// (0 to 1) with its 95 % Interval, Metrics by name, the number of Suspects, and the paths
// CalibratedFile, SuspectsFile and SuspectsPicture. A regression has Intervals, Baselines and Targets in place
// of Accuracy and Interval.
type CrossValidation = runs.CrossValidationJSON

// foldJobs returns the jobs that train the folds of the folder's job.
func foldJobs(ctx context.Context, c localCluster) ([]*api.JobStatus, error) {
	jobs, err := c.List(ctx)
	return slices.DeleteFunc(jobs, func(s *api.JobStatus) bool { return !rundir.IsFold(s.GetJob()) }), err
}

// trainFolds resumes the jobs of the folds, if there are any, and follows them until they have finished.
func (r *run) trainFolds(ctx context.Context, c localCluster) error {
	if r.file.Data.Folds == 0 {
		return nil
	}
	jobs, err := foldJobs(ctx, c)
	if err != nil {
		return err
	}
	var before, total int64
	for _, s := range jobs {
		total += int64(s.GetSteps())
		if paused(s) {
			if _, err := c.Resume(ctx, s.GetJob()); err != nil {
				return err
			}
		}
	}
	for _, s := range jobs {
		steps := int64(s.GetSteps())
		err := c.Watch(ctx, s.GetJob(), func(now *api.JobStatus) error {
			s = now
			r.emit(Progress{"training the folds", "steps", before + int64(s.GetStep()), total})
			return nil
		})
		if err == nil {
			err = r.ending(s)
		}
		if err != nil {
			return err
		}
		before += steps
	}
	return nil
}

// pauseFolds saves all jobs that run, and returns the interruption as an error.
func (r *run) pauseFolds(c localCluster) error {
	jobs, err := c.List(c.life)
	open := &api.SweepRecord{Trials: lists.Map(jobs, func(s *api.JobStatus) *api.Trial { return &api.Trial{Job: s.GetJob()} })}
	saved := "which are saved"
	if err != nil || pauseTrials(c.life, c.Client, open) != nil {
		saved = "which keep their newest checkpoints"
	}
	return failure.Interruptedf("interrupted during the folds, %s: continue with `%s`", saved, r.resumeOnSameDevice(r.Dir))
}

const predicting = "predicting the held-out images"

// showEvaluation reports the progress of the folds' evaluation until it ends. crossValidate reports a failure.
func (r *run) showEvaluation(ctx context.Context, c localCluster, s *api.JobStatus) {
	_, _ = c.HeldOut(ctx, s.GetJob(), func(done int) {
		r.emit(Progress{predicting, "folds", int64(done), int64(r.file.Data.Folds)})
	})
}

// crossValidate writes the files that follow from the folds of a finished job, and adds their
// figures to its status. It returns s for a job without folds.
func (r *run) crossValidate(ctx context.Context, c localCluster, s *api.JobStatus) (*api.JobStatus, error) {
	h, err := runs.HeldOut(ctx, c.Client, s, func(done, total int) {
		r.emit(Progress{predicting, "folds", int64(done), int64(total)})
	})
	if err != nil && c.interrupted(ctx) {
		return nil, failure.Interruptedf("interrupted before the folds were evaluated; the model is saved: continue with `%s`", r.resumeOnSameDevice(r.Dir))
	}
	if h == nil || err != nil {
		return s, err
	}
	r.emit(Progress{predicting, "folds", int64(h.Folds), int64(h.Folds)})
	open, _ := prepare.Unconfirmed(c.life, s.GetJobFile(), h.Predictions().Suspects())
	content, err := json.Marshal(h)
	if err == nil {
		err = errors.Join(platform.WriteFile(filepath.Join(r.Dir, rundir.HeldOut), content, 0o666), evaluate.WriteSuspects(c.life, c.Client, s, h, open, r.Dir))
	}
	if err != nil {
		return nil, err
	}
	err = runmodel.StoreFolds(r.Dir, h)
	s = runs.WithFolds(s, h)
	s.CrossValidation.Suspects = uint32(len(open))
	return s, err
}
