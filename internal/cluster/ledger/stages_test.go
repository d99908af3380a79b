package ledger

import (
	"testing"

	"convoy/api"
	"convoy/job"
)

// A head that has stopped improving must not end the job before the other layers have trained.
func TestPatienceCountsInTheLastStage(t *testing.T) {
	r := job.Recipe{
		Data: job.Data{Train: 2, Test: 2}, Epochs: 9, Batch: 1,
		EarlyStop: job.EarlyStop{Metric: job.MetricAccuracy, Patience: 2}, Stages: []job.Stage{{Epochs: 4}, {}},
	}
	var s *api.Standing
	for step := range r.Sequence().Len() {
		s = BestEpochStatusAfter(s, &api.StepRow{Step: uint64(step), Correct: 1, Examples: 2}, &r, "")
	}
	if want := uint64(6 * r.Sequence().PerEpoch()); s.GetStopStep() != want {
		t.Errorf("it stops at step %d, want %d", s.GetStopStep(), want)
	}
}
