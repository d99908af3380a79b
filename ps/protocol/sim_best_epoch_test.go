package protocol

import (
	"bytes"
	"time"

	"convoy/job"
	"convoy/ps/wire"
	"convoy/test/toyjob"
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
func (v *invariants) best(r *simDriver) {
	sim, j, file := v.sim, r.job, r.record.BestCheckpoint
	if file != nil && !bytes.Equal(file.Sha256, j.truth[file.Step].digest[:]) {
		sim.violated("I8: the best checkpoint is not the file of state %d", file.Step)
	}
	lost := int(file.GetStep()) != j.bestStep()
	v.lostBest = v.lostBest || lost
	if lost && majorityOf(r.members, func(id string) bool { return !r.at(id).mayLackBest }) {
		sim.violated("I8: the best checkpoint is of state %d, want %d", file.GetStep(), j.bestStep())
	}
}

// electWithoutBest has a replica pass over the best state. Each leader that proposes that state's
// record dies, until the last checkpoint is recorded. Then that replica is elected, and gets no
// acks for a moment.
func electWithoutBest(sim *simulation) {
	late := sim.replicas[sim.rng.IntN(len(sim.replicas))]
	var keepAway func()
	keepAway = func() {
		if sim.mostAdvanced() < len(sim.truth)-1 {
			late.crash(20 * time.Millisecond)
			sim.after(time.Millisecond, keepAway)
		}
	}
	keepAway()
	sim.inject = func(p *process, a any) bool {
		if e, _ := a.(Propose); int(e.Entry.GetCheckpointRecord().GetStep()) != sim.bestStep() {
			return false
		}
		if p.downtime = time.Second; int(sim.replica(p.id).fsm.Job(sim.id).Checkpoint.GetStep()) == len(sim.truth)-1 {
			sim.occurred, sim.inject = 1, nil
			sim.cutNATS(&late.process, 200*time.Millisecond, true, false)
			sim.after(5*time.Millisecond, func() { sim.campaign(late) })
		}
		return true
	}
}

// dieAtTest kills the first leader that publishes the final test.
func dieAtTest(sim *simulation) {
	sim.inject = func(p *process, a any) bool {
		if send, _ := a.(wire.Send); send.Message.ClosingRow() == nil || int(send.Message.ClosingRow().Step) != sim.seq.ModelStep() {
			return false
		}
		sim.occurred, sim.inject, p.downtime = 1, nil, time.Second
		return true
	}
}

// passOverModel kills each follower as it begins to write the model. It returns with the leader's state.
func passOverModel(sim *simulation) {
	died := map[string]bool{}
	sim.inject = func(p *process, a any) bool {
		if w, _ := a.(WriteCheckpoint); w.Step != sim.seq.ModelStep() || died[p.id] || sim.leader() == sim.replica(p.id) {
			return false
		}
		sim.occurred, died[p.id], p.downtime = 1, true, 20*time.Millisecond
		return true
	}
}
