package protocol

import (
	"slices"
	"time"

	"convoy/internal/numeric/tree"
	"convoy/ps/division"
)

// stepProgress is the scheduler's record of how far each worker has got with
// the current step. The scheduler replaces it at the start of every step.
type stepProgress struct {
	startedAt time.Duration
	// delayedByProbes is true if the step has waited for bandwidth probes, so
	// that its duration is not representative.
	delayedByProbes bool
	// hasGuessedShare is true if the step began with a share for a worker whose speed
	// was unknown, beside workers of known speed. Later steps may be divided better.
	hasGuessedShare bool
	// maxComputeTime is the longest compute time that any worker has reported
	// for the step.
	maxComputeTime time.Duration
	// maxTimePerExample is the longest compute time per example that any worker
	// has reported for the step.
	maxTimePerExample time.Duration
	// computeTimeByWorker has the time that each worker reports having computed
	// in this step.
	computeTimeByWorker map[string]time.Duration
	// lastChunkAtByWorker has the time at which each worker last sent a new
	// chunk of its results.
	lastChunkAtByWorker map[string]time.Duration
	// finishedWorkers marks the workers that have sent results for all their
	// planned micro-batches.
	finishedWorkers map[string]bool
	// redundantWorkEndByWorker has the time at which each worker should finish the
	// redundant blocks requested in addition to its plan.
	redundantWorkEndByWorker map[string]time.Duration
	// redundantRequestAtByWorker has the time at which each worker was last asked for
	// a redundant block.
	redundantRequestAtByWorker map[string]time.Duration
	// retransmitByWorker has a timer for each worker that was asked to resend a
	// lost result.
	retransmitByWorker map[string]*retransmitTimer
	// stragglersWithBackupWorker marks the slow workers whose micro-batches were also
	// given to a backup worker.
	stragglersWithBackupWorker map[string]bool
}

// beginStep starts to track the workers' progress with the step whose results c
// collects.
func (s *scheduler) beginStep(c *stepResults) {
	if s.results != nil && s.results.gradientLayout != c.gradientLayout {
		s.meanPublishInterval, s.lastPublishedAt = 0, 0
	}
	s.switchTrainingStage(c.gradientLayout)
	s.results = c
	s.progress = stepProgress{
		startedAt: s.out.Now, lastChunkAtByWorker: map[string]time.Duration{}, finishedWorkers: map[string]bool{}, redundantWorkEndByWorker: map[string]time.Duration{},
		computeTimeByWorker: map[string]time.Duration{}, redundantRequestAtByWorker: map[string]time.Duration{}, retransmitByWorker: map[string]*retransmitTimer{}, stragglersWithBackupWorker: map[string]bool{},
	}
	s.progress.hasGuessedShare = s.selector.BaselineStepTiming().Total > 0 && slices.ContainsFunc(s.plan.assignment, func(a division.WorkerShare) bool {
		return s.workers[a.WorkerID] != nil && s.workers[a.WorkerID].speed.trainSecondsPerExample == 0
	})
}

// resetStepProgress marks all workers as unfinished, after the leader has
// dropped the step's results to restart an all-reduce.
func (s *scheduler) resetStepProgress() { clear(s.progress.finishedWorkers) }

// earliestWorkStartTime returns the earliest time at which workers could start the
// current step: after the leader had sent both the previous gradient and the
// current plan.
func (s *scheduler) earliestWorkStartTime() time.Duration {
	return max(s.progress.startedAt, s.lastGradientSentAt(), s.plan.revisedAt)
}

// timeSinceAssignment returns how long the workers have had their micro-batches
// for this step. Unlike earliestWorkStartTime, it ignores plan revisions that change
// only the layout of the all-reduce, for example to use a backup worker's
// result.
func (s *scheduler) timeSinceAssignment() time.Duration {
	return s.out.Now - max(s.progress.startedAt, s.lastGradientSentAt(), s.plan.assignmentChangedAt)
}

// recordResultChunk records that a worker has sent a new chunk of its result
// for block n. Once the worker has sent its whole share, it updates the
// worker's speed. computeTime is the time that the worker reports having
// computed, or 0.
func (s *scheduler) recordResultChunk(workerID string, n tree.Node, computeTime time.Duration) {
	s.progress.lastChunkAtByWorker[workerID], s.progress.maxComputeTime = s.out.Now, max(s.progress.maxComputeTime, computeTime)
	s.progress.computeTimeByWorker[workerID] = max(s.progress.computeTimeByWorker[workerID], computeTime)
	a := division.WorkerShare{WorkerID: workerID, Blocks: s.plan.assignment.BlocksOf(workerID)}
	// computeTime may include the worker's other blocks, so this is an
	// upper bound.
	if s.results.resultOf(workerID, n) != nil {
		s.progress.maxTimePerExample = max(s.progress.maxTimePerExample, computeTime/time.Duration(s.results.exampleCount(n)))
	}
	if a.Blocks == nil || s.progress.finishedWorkers[workerID] || slices.ContainsFunc(a.Blocks, func(b tree.Node) bool { return !s.results.hasAllFromWorker(workerID, b) }) {
		return
	}
	s.progress.finishedWorkers[workerID] = true
	if w := s.workers[workerID]; w != nil {
		w.speed.overtakenByBackup = false
		if s.progress.stragglersWithBackupWorker[workerID] {
			w.speed.stragglerTimeoutDoublings = min(w.speed.stragglerTimeoutDoublings+1, maxStragglerTimeoutDoublings)
		}
	}
	// Use the longest reported time, because the block that was computed
	// last need not arrive last.
	s.updateWorkerSpeed(a, s.progress.computeTimeByWorker[workerID])
}

// updateStatsAtStepEnd updates the statistics once the step's gradient is complete. It
// also updates the speeds of stragglers whose backups finished first: they have
// needed at least until now.
func (s *scheduler) updateStatsAtStepEnd() {
	if !s.isEvaluationStep() {
		s.lastStepDuration = s.out.Now - max(s.progress.startedAt, s.plan.assignmentChangedAt)
	}
	for id, at := range s.progress.lastChunkAtByWorker {
		s.barrierWaitByWorker[id] += s.out.Now - at
	}
	for _, a := range s.plan.assignment {
		if s.progress.finishedWorkers[a.WorkerID] {
			continue
		}
		if s.timeSinceAssignment() > s.expectedDuration(a.WorkerID, a.Blocks) {
			s.updateWorkerSpeed(a, 0)
		}
		if w := s.workers[a.WorkerID]; w != nil && s.progress.stragglersWithBackupWorker[a.WorkerID] {
			w.speed.stragglerTimeoutDoublings, w.speed.overtakenByBackup = max(w.speed.stragglerTimeoutDoublings-1, 0), true
		}
	}
}

// blockRequest records that a worker has been asked to compute a block of
// micro-batches, and when its result is due.
type blockRequest struct {
	worker   string
	deadline time.Duration
	// speedUnknown is true if no worker's speed had been measured at the time
	// of the request, so that the deadline is only a guess.
	speedUnknown bool
}

// mayRespondInTime reports whether the leader should keep waiting for a
// requested block: its deadline has not passed, or network queues may explain
// the delay.
func (s *scheduler) mayRespondInTime(r blockRequest) bool {
	if s.isStillStalled(r.worker) {
		return false
	}
	if s.out.Now < r.deadline {
		return true
	}
	withinRoundTimeout := r.speedUnknown && s.out.Now < r.deadline+s.roundTimeout(r.worker)
	return withinRoundTimeout || s.mayBeDelayedByNetwork(r.worker)
}

// plannedRequests returns a request, with its deadline, for each worker whose
// planned micro-batches include block n.
func (s *scheduler) plannedRequests(n tree.Node) (all []blockRequest) {
	for _, a := range s.plan.assignment {
		if slices.ContainsFunc(a.Blocks, func(b tree.Node) bool { return b.Low <= n.Low && n.High <= b.High }) {
			takes := s.expectedDuration(a.WorkerID, a.Blocks)
			all = append(all, blockRequest{a.WorkerID, s.earliestWorkStartTime() + s.stragglerTimeout(a.WorkerID, takes), takes == 0})
		}
	}
	return all
}

// requestBlock asks a worker to compute block n in addition to its planned
// share, or to resend its result for n. It returns the request with its
// deadline.
func (s *scheduler) requestBlock(workerID string, n tree.Node) blockRequest {
	s.sendBlockRequest(workerID, n, true)
	takes := s.expectedDuration(workerID, []tree.Node{n})
	done := max(s.out.Now, s.expectedIdleAt(workerID)) + takes
	s.progress.redundantWorkEndByWorker[workerID], s.progress.redundantRequestAtByWorker[workerID] = done, s.out.Now
	return blockRequest{workerID, s.out.Now + s.stragglerTimeout(workerID, done-s.out.Now), takes == 0}
}

// expectedIdleAt returns when a worker should have finished its planned share
// and all additional requests in this step.
func (s *scheduler) expectedIdleAt(workerID string) time.Duration {
	free := s.progress.redundantWorkEndByWorker[workerID]
	for _, a := range s.plan.assignment {
		if a.WorkerID == workerID && !s.progress.finishedWorkers[workerID] {
			free = max(free, s.earliestWorkStartTime()+s.expectedDuration(workerID, a.Blocks))
		}
	}
	return free
}

// pickBackupWorker returns the eligible worker that would finish block n
// soonest, or "" if there is none. It skips workers for which exclude returns
// true. If onlyIdle is set, it also skips workers that still have work in this
// step.
func (s *scheduler) pickBackupWorker(n tree.Node, onlyIdle bool, exclude func(id string) bool) string {
	best, at := "", time.Duration(0)
	for _, id := range s.eligibleWorkers() {
		free := s.expectedIdleAt(id)
		if exclude(id) || !s.workers[id].hasMemoryFor(n) {
			continue
		}
		// A sampled worker may be very slow, but is still better than one that has stalled.
		mayBeSlow := containsSorted(s.plan.speedSamplingWorkers, id) && len(s.stalled) == 0
		busy := mayBeSlow || free > s.out.Now || s.isComputingPlannedBlock(id)
		if onlyIdle && (busy || s.isStillStalled(id)) {
			continue
		}
		if done := max(s.out.Now, free) + s.expectedDuration(id, []tree.Node{n}); best == "" || done < at {
			best, at = id, done
		}
	}
	return best
}

// owesPlannedBlock reports whether a worker has micro-batches in the plan whose
// results it has not yet sent for this step.
func (s *scheduler) owesPlannedBlock(workerID string) bool {
	return !s.progress.finishedWorkers[workerID] && s.plan.assignment.BlocksOf(workerID) != nil
}

// isComputingPlannedBlock reports whether a worker may still be working on its share. A
// worker whose share has changed may have sent all of it under an earlier plan.
func (s *scheduler) isComputingPlannedBlock(workerID string) bool {
	if !s.owesPlannedBlock(workerID) {
		return false
	}
	return !s.workers[workerID].Heartbeat.Idle || len(s.missingBlocks(s.plan.assignment.BlocksOf(workerID))) > 0
}
