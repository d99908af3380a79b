package runs

import (
	"math"
	"testing"
	"time"

	"convoy/api"
	"convoy/job"
)

// With 4 folds, each is three quarters of the final model's work, so the whole is four times that work.
func TestTheProgressOfFolds(t *testing.T) {
	queued := &api.JobStatus{Job: "a", Phase: api.Phase_PHASE_QUEUED, Steps: 100}
	running := func(id string, step uint64, left float64) *api.JobStatus {
		return &api.JobStatus{Job: id, Phase: api.Phase_PHASE_RUNNING, Step: step, Steps: 100, SecondsLeft: left}
	}
	finished := func(fold int) *api.JobStatus {
		return &api.JobStatus{Job: job.FoldID("a", fold), Phase: api.Phase_PHASE_FINISHED, Step: 100, Steps: 100, StartedUnixNanos: 1e9, EndedUnixNanos: 31e9}
	}
	for name, c := range map[string]struct {
		job             *api.JobStatus
		folds           []*api.JobStatus
		trained, number int
		done            float64
		seconds         time.Duration
	}{
		"the first fold":           {queued, []*api.JobStatus{running("a-fold1", 50, 15)}, 0, 1, 0.375 / 4, 145},
		"two folds at a time":      {queued, []*api.JobStatus{running("a-fold1", 50, 15), running("a-fold2", 50, 15)}, 0, 1, 0.75 / 4, 65},
		"a fold without a speed":   {queued, []*api.JobStatus{finished(0), running("a-fold2", 0, 0)}, 1, 2, 0.75 / 4, 130},
		"a paused fold":            {queued, []*api.JobStatus{finished(0), {Job: "a-fold2", Phase: api.Phase_PHASE_PAUSED, Step: 50, Steps: 100}}, 1, 2, 1.125 / 4, 0},
		"no job trains":            {queued, []*api.JobStatus{finished(0)}, 1, 0, 0.75 / 4, 0},
		"the final model, at last": {running("a", 50, 20), []*api.JobStatus{finished(0), finished(1), finished(2), finished(3)}, 4, 0, 3.5 / 4, 20},
	} {
		p := new(WorkMeter).WithFolds(c.job, c.folds, 4)
		if p.Folds != 4 || p.Trained != c.trained || p.Number != c.number || math.Abs(p.Done-c.done) > 1e-9 || p.Left.Round(time.Second) != c.seconds*time.Second {
			t.Errorf("%s: got %+v, want %+v", name, p, c)
		}
	}
}
