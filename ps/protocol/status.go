package protocol

import (
	"cmp"
	"strings"
	"time"

	"convoy/internal/cluster/state"
	"convoy/internal/lists"
	"convoy/internal/numeric/tree"
	"convoy/ps/division"
)

// TrainState returns this replica's training state for the job, or nil before
// the event InitialStateLoaded.
func (m *Machine) TrainState() *state.TrainState { return m.trainState }

// IsLeader reports whether this replica is the Raft leader, and so leads the
// job's steps.
func (m *Machine) IsLeader() bool { return m.leader != nil }

// WorkerCountAndWaitReason returns the number of workers that have micro-batches in the
// current plan, and a text for users that says what the job is waiting for, if
// anything. Both are zero on a follower.
func (m *Machine) WorkerCountAndWaitReason() (workers int, waiting string) {
	if m.leader == nil {
		return 0, ""
	}
	for _, a := range m.leader.scheduler.plan.assignment {
		if m.workers[a.WorkerID] != nil {
			workers++
		}
	}
	return workers, m.leader.waitReason()
}

// AssignedMicroBatches returns the ranges of micro-batches that the current plan gives a
// worker, and the total time that the worker has waited for slower workers.
// Both are zero unless this replica is the leader.
func (m *Machine) AssignedMicroBatches(worker string) (ranges []tree.Node, waited time.Duration) {
	if m.leader == nil {
		return nil, 0
	}
	return division.MergeAdjacentBlocks(m.leader.scheduler.plan.assignment.BlocksOf(worker)), m.leader.scheduler.barrierWaitByWorker[worker]
}

// ReassignmentText tells users which workers have taken over the micro-batches of a
// lost worker.
func (m *Machine) ReassignmentText(worker string) string {
	if m.leader == nil {
		return "it had no share of a job"
	}
	return m.leader.scheduler.reassignmentText(worker)
}

// ReductionSummary says whether the leader or an all-reduce sums the job's gradients. It is ""
// unless this replica leads and has a plan.
func (m *Machine) ReductionSummary() string {
	if !m.hasPlan() {
		return ""
	}
	return m.leader.lastLoggedReductionSummary
}

// ScalingSummary tells users what a step costs, what more workers would gain,
// and which workers are spares. It is "" unless this replica is the leader and
// has measured the job.
func (m *Machine) ScalingSummary() string {
	if m.leader == nil {
		return ""
	}
	s := &m.leader.scheduler
	return strings.Join(lists.Where([]string{s.selector.ScalingSummary(m.job.Recipe.Batch), s.sparesSummary()}, func(text string) bool { return text != "" }), "; ")
}

// IsBandwidthProbePending reports whether this replica leads the job, and has yet to
// finish a bandwidth scan that the job needs.
func (m *Machine) IsBandwidthProbePending() bool {
	return m.hasPlan() && m.jobPhaseAllowsSteps() && m.leader.scheduler.isBandwidthScanPending()
}

// diskWaitReason is the status of a job whose Raft commits lag in a cluster
// with a single voter, where only the local disk can be the cause.
const diskWaitReason = "waiting for the disk"

// awaitsFinalCheckpoint reports whether the job cannot advance until its final model is on disk.
func (l *leader) awaitsFinalCheckpoint() bool {
	return !l.machine.hasNextStep() || l.phase.hasUnpublishedGradient() && l.machine.finalTestAwaitsCheckpoint()
}

// waitReason tells users what the job is waiting for, or returns "" while the
// job makes progress.
func (l *leader) waitReason() string {
	const long = time.Second
	if l.machine.trainState == nil {
		return "preparing the first state"
	}
	t, alone := l.machine.trainState.Step(), l.machine.members.hasSingleVoter()
	switch {
	case !l.recovery.done && alone:
		return "starting"
	case !l.recovery.done:
		return "asking the other coordinators what they hold"
	case l.isDrainingForPause():
		return l.proposer.drainWaitReason(l.machine.trainState, l.machine.jobRecord)
	case l.machine.isHeld():
		return "" // the caller that holds the job knows why
	case l.awaitsFinalCheckpoint() && l.machine.out.Now-l.lastProgressAt >= long:
		if alone {
			return "writing the last checkpoint"
		}
		return "waiting for a majority of the coordinators to write the last checkpoint"
	case l.isShortOfWorkers():
		return l.scheduler.plan.workerShortageReason + l.scheduler.datasetDownloadNote()
	case !l.phase.hasUnpublishedGradient():
		inRound := l.results != nil && l.scheduler.isCollectingRound(l.results.step)
		return cmp.Or(l.redundancy.waitReason(inRound), l.scheduler.dataWaitReason(), l.scheduler.hangWaitReason())
	case l.machine.out.Now-max(l.lastProgressAt, l.scheduler.plan.revisedAt) < long || l.phase.awaitsMetrics() || l.scheduler.prober.isDelayingStep:
		return ""
	case alone:
		return diskWaitReason
	case l.acks.gradientsHeldByQuorum(t) < t:
		return "waiting for coordinators to hold the last gradient: " + strings.Join(l.acks.votersBehind(t), ", ")
	}
	return "waiting for the Raft log to commit"
}
