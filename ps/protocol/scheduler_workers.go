package protocol

import (
	"slices"
)

// isHealthy reports whether a worker can be given micro-batches: it is alive
// and capable, holds the training state, and has not lagged behind the leader's
// step for long.
func (s *scheduler) isHealthy(workerID string) bool {
	w := s.workers[workerID]
	return s.isAliveAndCapable(workerID) && w.Heartbeat.Ready && w.HeartbeatAt-w.lastCaughtUpAt <= max(workerLagTimeout, 4*s.meanPublishInterval)
}

// isAliveAndCapable reports whether a worker is alive, is assigned to this job,
// and is neither quarantined nor otherwise unable to compute it. The worker
// need not hold the training state yet.
func (s *scheduler) isAliveAndCapable(workerID string) bool {
	w := s.workers[workerID]
	if w == nil || s.liveness.isFailed(w) {
		return false
	}
	_, quarantined := s.quarantine.Has(workerID, w)
	return w.Job == s.job.ID && w.UnfitReason() == "" && !quarantined
}

// eligibleWorkers returns the sorted IDs of the workers that may be given
// micro-batches and all-reduce chunks: those that are healthy and not spares.
func (s *scheduler) eligibleWorkers() (ids []string) {
	for id, w := range s.workers {
		if s.selector.MayCompute(id) && s.isHealthy(id) && !w.Heartbeat.Reserve {
			ids = append(ids, id)
		}
	}
	slices.Sort(ids)
	return ids
}

// receiveOnlyWorkers returns the live workers that are not eligible for work,
// but must still receive the gradients to keep their training state current.
func (s *scheduler) receiveOnlyWorkers(eligible []string) (ids []string) {
	for id := range sortedKeys(s.workers) {
		w := s.workers[id]
		if containsSorted(eligible, id) || w.Job != s.job.ID || w.UnfitReason() != "" {
			continue
		}
		if !s.liveness.isFailed(w) && !s.isOnStandby(id) {
			ids = append(ids, id)
		}
	}
	return ids
}

func (s *scheduler) hasSlowLink(workerID string) bool {
	return s.prober.links.linkOf(workerID).IsSlow()
}

// containsSorted reports whether the sorted list ids contains id, by binary
// search.
func containsSorted(ids []string, id string) bool {
	_, is := slices.BinarySearch(ids, id)
	return is
}

// reviewWorkers finds the workers that hold a place in the job without computing
// for it, as often as the allocator reads the result.
func (s *scheduler) reviewWorkers(step int) {
	if s.out.Now-s.workersReviewedAt >= workerAllocationInterval {
		s.workersReviewedAt = s.out.Now
		s.updateStalledWorkers()
		s.updateUnusedWorkers(step)
	}
}

// subscribedWorkers returns the live workers that receive the job's gradient
// broadcast, each with the step that it has reached.
func (s *scheduler) subscribedWorkers() (all []gradientReceiver) {
	for id, w := range s.workers {
		followsJob := w.Job == s.job.ID && w.Heartbeat.Ready && !s.liveness.isFailed(w)
		if followsJob && !s.isOnStandby(id) && !s.receivesOnlyLedgerRows(id) {
			all = append(all, gradientReceiver{id, w.Heartbeat.Step})
		}
	}
	return all
}
