package protocol

import (
	"bytes"
	"strings"
	"testing"

	"convoy/internal/test/toyjob"
	"convoy/job"
)

// simStops are rules for early stopping, and the epoch after which they stop the toy job.
var simStops = []struct {
	rule  job.EarlyStop
	after int
}{
	{job.EarlyStop{Metric: job.MetricLoss, Patience: 1}, 3},
	{job.EarlyStop{Metric: job.MetricLoss, Patience: 2}, 6},
	{job.EarlyStop{Metric: job.MetricLoss, Patience: 2, MinDelta: 0.5}, 4},
	{job.EarlyStop{Metric: job.MetricAccuracy, Patience: 4}, 5},
}

// epochs is how many the job must run.
func (j *simJob) epochs() int {
	for _, s := range simStops {
		if s.rule == j.recipe.EarlyStop {
			return min(s.after, j.recipe.Epochs)
		}
	}
	return j.recipe.Epochs
}

// bestStep is the first state with the least test loss.
func (j *simJob) bestStep() int {
	best := 0
	for e := range j.epochs() {
		if toyjob.TestLoss(e) < toyjob.TestLoss(best) {
			best = e
		}
	}
	return (best + 1) * j.recipe.Sequence().PerEpoch()
}

// best is I8, when a leader finishes the job.
func (v *invariants) best(r *simShell) {
	sim, j, file := v.sim, r.job, r.record.BestCheckpoint
	if file != nil && !bytes.Equal(file.Sha256, j.truth[file.Step].digest[:]) {
		sim.violated("I8: the best checkpoint is not the file of state %d", file.Step)
	}
	lost := int(file.GetStep()) != j.bestStep()
	v.lostBest = v.lostBest || lost
	if lost && !majorityOf(r.members, func(id string) bool { return r.at(id).mayLackBest }) {
		sim.violated("I8: the best checkpoint is of state %d, want %d", file.GetStep(), j.bestStep())
	}
}

// In this run a replica that lacks the best state's file is elected just before the job's end. If
// the simulation changes, look for another seed that fails with hastyEnd.
func TestANewLeaderWaitsForTheBestCheckpoint(t *testing.T) {
	const seed = 30483
	if failure, _ := (scenario{jobs: randomJobs}).check(seed, silent); failure != "" {
		t.Error(failure)
	}
	if failure, _ := (scenario{jobs: randomJobs, rules: rules{hastyEnd: true}}).check(seed, silent); !strings.Contains(failure, "I8: ") {
		t.Errorf("without the rule: %q, want a violation of I8", failure)
	}
}
