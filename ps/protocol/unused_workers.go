package protocol

import (
	"maps"
	"slices"
	"time"

	"convoy/internal/lists"
	"convoy/ps/division"
	"convoy/ps/selection"
)

const (
	// unusedWorkerTimeout is how long a worker may wait without micro-batches
	// before its job offers it to other jobs. A shorter wait is normal while a new
	// worker's link is measured.
	unusedWorkerTimeout = 10 * time.Second
	// unwantedWorkerTTL is how long a job does not ask for a worker that it had no
	// use for. Taking it back interrupts another job, so that happens only when the
	// worker's measured speed has expired anyway.
	unwantedWorkerTTL = workerProfileTTL
)

// unusedWorkers remembers the workers that a job has loaded but gives nothing to
// compute, for example because they are too slow for it. The allocator lets any
// other job have them. The scheduler owns it, and its zero value is ready for use.
type unusedWorkers struct {
	// waitByWorker has the job's workers that currently have no micro-batches.
	waitByWorker map[string]workerWait
	// unwantedAtByWorker has the time at which the job last left each worker
	// unused. It includes workers that have since moved to other jobs.
	unwantedAtByWorker map[string]time.Duration
	// preferredWorkerIDs are the workers that computed when the job last found
	// another one unwanted. If it loses one of them, it may need the others after all.
	preferredWorkerIDs []string
}

// workerWait says since which time and step a worker has had no micro-batches.
type workerWait struct {
	since time.Duration
	step  int
}

func (u *unusedWorkers) unwantedWorkerIDs() []string {
	return slices.Sorted(maps.Keys(u.unwantedAtByWorker))
}

// updateUnusedWorkers finds the workers that the job has no use for at the given
// step, and forgets earlier findings that no longer hold.
func (s *scheduler) updateUnusedWorkers(step int) {
	u, now := &s.unused, s.out.Now
	if u.waitByWorker == nil {
		u.waitByWorker, u.unwantedAtByWorker = map[string]workerWait{}, map[string]time.Duration{}
	}
	for _, a := range s.plan.assignment {
		if s.workers[a.WorkerID] != nil {
			delete(u.unwantedAtByWorker, a.WorkerID)
		}
	}
	waiting := s.workersWaitingWithoutShare()
	maps.DeleteFunc(u.waitByWorker, func(id string, _ workerWait) bool { return !waiting[id] })
	maps.DeleteFunc(u.unwantedAtByWorker, func(_ string, at time.Duration) bool { return now-at > unwantedWorkerTTL })
	unwantedBefore := len(u.unwantedAtByWorker)
	for id := range waiting {
		wait, known := u.waitByWorker[id]
		if !known {
			wait = workerWait{now, step}
			u.waitByWorker[id] = wait
		}
		// A new worker may get its first share only in the next step.
		awaitsNextStep := step == wait.step && (s.job.Recipe.Local() || s.selector.State(id).Role == selection.Joining)
		hasWaitedLong := now-wait.since > unusedWorkerTimeout && !awaitsNextStep
		isUnsuitable := s.isSpareDespiteAvailableWork(id) && s.selector.State(id).Reason != selection.NoSpeedup
		if hasWaitedLong || isUnsuitable {
			u.unwantedAtByWorker[id] = now
		}
	}
	if len(u.unwantedAtByWorker) > unwantedBefore {
		u.preferredWorkerIDs = lists.Map(s.plan.assignment, func(a division.WorkerShare) string { return a.WorkerID })
	}
	if len(u.preferredWorkerIDs) == 0 || slices.ContainsFunc(u.preferredWorkerIDs, s.hasLostWorker) {
		clear(u.unwantedAtByWorker)
	}
}

// workersWaitingWithoutShare returns the set of idle workers that have loaded the
// job and have no micro-batches. It omits those that a trial has paused, or that may
// be asked to audit other workers' results. It also omits the spares of a job that
// gains nothing from any further worker, because the allocator releases those anyway.
func (s *scheduler) workersWaitingWithoutShare() map[string]bool {
	waiting := map[string]bool{}
	for id, w := range s.workers {
		state := s.selector.State(id)
		mayAudit := state.Role == selection.Active && s.submission.Audit > 0
		isSurplus := state.Reason == selection.NoSpeedup && s.isSaturated()
		if state.Role == selection.PausedForTrial || mayAudit || isSurplus {
			continue
		}
		if w.Heartbeat.Idle && s.isAliveAndCapable(id) {
			waiting[id] = true
		}
	}
	for _, a := range s.plan.assignment {
		delete(waiting, a.WorkerID)
	}
	return waiting
}

// isSaturated reports whether the job gains nothing from any further worker. A trial
// that included an unwanted worker does not show that, because a better one might help.
func (s *scheduler) isSaturated() bool {
	return s.selector.SaturationWorkerCount() > 0 && len(s.unused.unwantedAtByWorker) == 0
}

// hasLostWorker reports whether a worker has left the job, is silent or has stalled.
func (s *scheduler) hasLostWorker(workerID string) bool {
	w := s.workers[workerID]
	_, isStalled := s.stallOf(workerID)
	return w == nil || isStalled || s.liveness.isSilentFor(w, workerReplacementTimeout)
}
