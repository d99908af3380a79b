package worker

import (
	"time"

	"convoy/api"
	"convoy/internal/numeric/tree"
	"convoy/ps/wire"
)

// A workPlan is the leader's assignment of micro-batches to this worker. It
// applies to every step until the next plan arrives. The Machine owns it.
type workPlan struct {
	version uint64
	// leaderID names the leader that sent this assignment of work, and that
	// receives the results. It is "" before the first plan.
	leaderID string
	// recipeHash identifies the job's settings as the leader has them.
	recipeHash []byte
	// microBatchRanges lists the micro-batches that the worker must compute in
	// each step.
	microBatchRanges []tree.Node
	// firstStep is the first training step to which this assignment of work
	// applies. The leader publishes the gradients of all earlier steps.
	firstStep       int
	allReduceLayout *api.Exchange
	// wantPredictions is true if the results of evaluation steps must include
	// each example's predictions.
	wantPredictions bool
	// isOnStandby is true if the leader has put this worker on standby. A standby
	// worker computes nothing, drops its training state and receives no gradients.
	isOnStandby bool
	// isSoleWorker is true if this worker computes the entire batch, and so
	// need not receive gradients.
	isSoleWorker bool
	// evenShareMicroBatches is the largest number of micro-batches that a
	// worker would get if the batch were divided evenly. It scales the sleep of
	// a simulated computation.
	evenShareMicroBatches int
	// successorAwaitedAtStep is the first step of the latest training stage at
	// which the worker has waited for a newer plan, or 0. That wait ends at
	// successorAwaitedUntil.
	successorAwaitedAtStep int
	successorAwaitedUntil  time.Duration
}

// maxWaitForPlanOfNewStage is how long a worker waits for a new plan when a
// training stage begins. The leader always sends one, but the message may be
// lost.
const maxWaitForPlanOfNewStage = time.Second

// awaitsPlanOfNewStage reports whether the worker should wait before it computes
// step t, because t begins a training stage and the plan stems from an earlier
// stage. The leader sends a new plan before the previous step's ledger row, but
// the row can overtake the plan, because they arrive on different subscriptions.
// A worker that has trained a head alone would then begin the whole batch with
// all layers, and could not be interrupted.
func (m *Machine) awaitsPlanOfNewStage(t int) bool {
	p, r := &m.plan, &m.job.Recipe
	if t <= p.firstStep || len(r.Stages) < 2 || r.StageAt(t).Index == r.StageAt(t-1).Index {
		return false
	}
	if p.successorAwaitedAtStep != t {
		p.successorAwaitedAtStep, p.successorAwaitedUntil = t, m.outbox.Now+maxWaitForPlanOfNewStage
	}
	return m.outbox.Now < p.successorAwaitedUntil
}

func planFromProto(p *api.Plan) workPlan {
	plan := workPlan{
		version: p.Version, leaderID: p.Leader, firstStep: int(p.Step), allReduceLayout: p.Exchange, wantPredictions: p.Answers,
		isOnStandby: p.Reserve, isSoleWorker: p.Alone, evenShareMicroBatches: int(p.EvenShare),
		microBatchRanges: []tree.Node{}, // for the data loader, nil would mean all micro-batches
	}
	for _, r := range p.Ranges {
		plan.microBatchRanges = append(plan.microBatchRanges, wire.BlockFromProto(r))
	}
	return plan
}

// goOnStandbyIfPlanned drops the training state if the leader's plan puts this
// worker on standby, and reports whether the worker is on standby. The job
// stays loaded. When a later plan activates the worker, it fetches a snapshot
// as if it were joining.
func (m *Machine) goOnStandbyIfPlanned() bool {
	if !m.plan.isOnStandby || m.job == nil || m.jobBlockedReason != "" {
		return false
	}
	if m.pendingSnapshot != nil {
		m.joinInFlight = false
	}
	hadState := m.trainState != nil
	m.dropState()
	m.isOnStandby = true
	if hadState {
		m.sendHeartbeat(false)
	}
	return true
}

// computesEntireBatch reports whether this worker computes the entire batch of
// the current step. It then has the gradient already, and needs only the
// leader's record of the step (the ledger row). The result is false in a plan's
// first step, which the worker may have begun with other micro-batches.
func (m *Machine) computesEntireBatch() bool {
	return m.plan.isSoleWorker && m.trainState != nil && m.trainState.Step() > m.plan.firstStep
}

// updateGradientSubscription subscribes to the job's gradients or unsubscribes,
// as needed. A standby worker needs no gradients, nor does a worker that
// computes the entire batch.
func (m *Machine) updateGradientSubscription() {
	if unsubscribed := m.isOnStandby && m.plan.isOnStandby || m.computesEntireBatch(); unsubscribed != m.unsubscribedFromGradients {
		m.unsubscribedFromGradients = unsubscribed
		m.outbox.Add(SetGradientSubscription{!unsubscribed})
	}
}

// useOwnGradientIfEntireBatch turns this worker's result into the step's gradient if the result covers the
// entire batch. The gradient is still applied only after the leader's ledger row has confirmed it.
func (m *Machine) useOwnGradientIfEntireBatch(c BlockComputed) {
	if !m.computesEntireBatch() {
		return
	}
	coversBatch := c.GradientFinalFromOffset == 0 && c.Block == (tree.Node{High: m.job.Recipe.MicroBatches})
	if coversBatch && !m.trainState.Job().StepSequence.At(c.Step).Evaluation {
		m.trainState.SetGradientFromBatchSum(c.GradientOrPredictions)
	}
}
