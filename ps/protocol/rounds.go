package protocol

import (
	"cmp"
	"slices"
	"time"

	"convoy/internal/numeric/tree"
)

// This file has the scheduler's special cases for local SGD, where one step of
// the protocol is a round of many local updates, and may take minutes.
// Heartbeats continue meanwhile, so failure detection works as usual. But a
// round that a worker has begun is worth keeping, and time limits on it must
// follow from measurements rather than constants.

const (
	// firstRoundWorkerWait is how long the first round of local SGD waits for
	// workers that are still loading the job. A round is long, so a short wait
	// for more workers pays off.
	firstRoundWorkerWait = 5 * time.Second
	// unmeasuredRoundTimeout is how long a round of local SGD may take while no
	// worker's speed is known. It is generous, because nothing yet shows what
	// is normal.
	unmeasuredRoundTimeout = time.Hour
)

// isCollectingRound reports whether the leader is collecting results for the
// given step, and that step is a round of local SGD.
func (s *scheduler) isCollectingRound(step int) bool {
	isCollecting := s.results != nil && s.results.step == step
	return s.job.Recipe.Local() && isCollecting && !s.isEvaluationStep()
}

// minWorkersForFirstRound returns how many workers must be ready before the first round
// of local SGD is planned, given that ready of them are. Without the wait, the
// first ready worker would get the whole round. The result is 0 for other jobs,
// and after firstRoundWorkerWait.
func (s *scheduler) minWorkersForFirstRound(ready int) (workers int) {
	if ready == 0 {
		s.plan.lastTimeNoWorkerWasReady = s.out.Now
	}
	if !s.job.Recipe.Local() || s.out.Now-s.plan.lastTimeNoWorkerWasReady >= firstRoundWorkerWait {
		return 0
	}
	for id, w := range s.workers {
		if s.isAliveAndCapable(id) && !w.Heartbeat.Ready {
			workers++
		}
	}
	return ready + workers
}

// repairRoundPlan adapts the plan to workers that have joined or left in the
// middle of a round of local SGD, while the other workers keep their
// micro-batches. A worker that was only briefly silent gets its original share
// back.
func (s *scheduler) repairRoundPlan(workerIDs []string, step int) {
	if s.plan.originalRoundAssignment == nil {
		s.plan.originalRoundAssignment = s.plan.assignment
	}
	workers, _ := s.describeWorkersWithSpeeds(workerIDs, step)
	// Always revise the plan, because a new worker must be part of the
	// all-reduce before it can back up another one.
	s.beginPlanRevision(step)
	s.setPlan(workerIDs, s.batchShape().ReassignLostBlocks(s.plan.originalRoundAssignment, workers), step)
}

// roundTimeout returns the longest time that a worker may need to compute the
// whole current round of local SGD. It returns 0 if the current step is not
// such a round.
func (s *scheduler) roundTimeout(workerID string) time.Duration {
	if !s.isCollectingRound(s.results.step) {
		return 0
	}
	return cmp.Or(stragglerTimeFactor*s.expectedDuration(workerID, []tree.Node{s.results.rootBlock()}), unmeasuredRoundTimeout)
}

// anyWorkerInEarlierRound reports whether some worker is still computing an
// earlier round of local SGD, and has not exceeded its round timeout, counted
// from since. That worker will become available for redundant work.
func (s *scheduler) anyWorkerInEarlierRound(since time.Duration) bool {
	for id, w := range s.workers {
		computesEarlierStep := w.Heartbeat.Ready && !w.Heartbeat.Idle && int(w.Heartbeat.Step) < s.results.step
		if s.isAliveAndCapable(id) && computesEarlierStep && s.out.Now-since < s.roundTimeout(id) {
			return true
		}
	}
	return false
}

// IsLocalSGDRoundInProgress reports whether workers are computing a round of local SGD
// that is not overdue. It is false unless this replica is the leader.
func (m *Machine) IsLocalSGDRoundInProgress() bool {
	if !m.isAwaitingWorkerResults() {
		return false
	}
	s := &m.leader.scheduler
	return slices.ContainsFunc(s.plan.eligibleWorkers, func(id string) bool {
		w := s.workers[id]
		return s.isHealthy(id) && !w.Heartbeat.Idle && m.out.Now-s.earliestWorkStartTime() < s.roundTimeout(id)
	})
}
