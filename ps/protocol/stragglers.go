package protocol

import (
	"time"

	"go.uber.org/zap"

	"convoy/internal/numeric/tree"
	"convoy/internal/system/logs"
)

const (
	// stragglerTimeFactor is the multiple of its expected time after which a
	// worker counts as a straggler. A smaller factor would duplicate work for
	// ordinary variations in speed.
	stragglerTimeFactor = 3
	// Long steps vary less in proportion, and waiting for them wastes more. So a
	// worker is also a straggler after longStepStragglerFactor times its expected
	// time plus longStepStragglerMargin. That does not apply to local SGD.
	longStepStragglerFactor = 1.25
	longStepStragglerMargin = 5 * time.Second
	// minStragglerTimeout is the shortest time after which a worker counts as a
	// straggler. It keeps a briefly busy machine from causing duplicate work
	// when steps are very short.
	minStragglerTimeout = 100 * time.Millisecond
	// maxStragglerTimeoutDoublings is how often minStragglerTimeout may be
	// doubled for a worker that keeps finishing before its backups.
	maxStragglerTimeoutDoublings = 2
	// unknownSpeedStragglerTimeout is the straggler timeout of a worker whose
	// speed has not been measured, so that it has no expected time. A shorter
	// timeout gives up sooner on that worker's result, and a longer one lets a
	// stuck worker delay the step for longer.
	unknownSpeedStragglerTimeout = 500 * time.Millisecond
	// stragglerNetworkIdleTimeout is how long no gradient chunk may have moved
	// on any link before a late worker can count as a straggler. While chunks
	// move, the late result may only be queued, and a backup would add traffic.
	stragglerNetworkIdleTimeout = 100 * time.Millisecond
	// stragglerSilenceTimeout is how long a late worker may be silent before the
	// leader disregards its last heartbeat, which may say that the worker only
	// waits for the network. It exceeds the workers' heartbeat interval.
	stragglerSilenceTimeout = 100 * time.Millisecond
	// stragglerLogInterval is the minimum time between two log lines about the
	// same straggler, so that a slow worker does not flood the job's log.
	stragglerLogInterval = 10 * time.Second
)

// stragglerTimeout returns the time after which a worker counts as a straggler,
// given the time that it is expected to need, or 0 if that is unknown. The
// minimum is higher for a worker that has finished before its backups in
// earlier steps.
func (s *scheduler) stragglerTimeout(workerID string, expected time.Duration) time.Duration {
	if expected == 0 {
		return unknownSpeedStragglerTimeout
	}
	floor := minStragglerTimeout
	if w := s.workers[workerID]; w != nil {
		floor <<= w.speed.stragglerTimeoutDoublings
	}
	return max(floor, s.timeAllowedFor(expected))
}

// timeAllowedFor returns how long work may take that is expected to take the given time.
func (s *scheduler) timeAllowedFor(expected time.Duration) time.Duration {
	if s.job.Recipe.Local() {
		return stragglerTimeFactor * expected
	}
	return min(stragglerTimeFactor*expected, time.Duration(longStepStragglerFactor*float64(expected))+longStepStragglerMargin)
}

// overdueBlock is a block of micro-batches whose result a straggler should
// already have sent.
type overdueBlock struct {
	tree.Node
	worker string
}

// overdueBlocks returns the missing results of all workers that have exceeded
// their straggler timeout, unless network queues explain the delay.
func (s *scheduler) overdueBlocks() (all []overdueBlock) {
	for _, a := range s.plan.assignment {
		expected, began := s.expectedDuration(a.WorkerID, a.Blocks), s.earliestWorkStartTime()
		if w := s.workers[a.WorkerID]; w != nil {
			began = max(began, w.lastProgressAt)
		}
		// Each new plan restarts the straggler timeout, so a stalled worker is exempt from it.
		isStalled := s.isStillStalled(a.WorkerID)
		if s.progress.finishedWorkers[a.WorkerID] || expected == 0 && !isStalled {
			continue
		}
		isLate := s.liveness.timedOut(began, s.stragglerTimeout(a.WorkerID, expected)) && !s.mayBeDelayedByNetwork(a.WorkerID)
		if !isLate && !isStalled {
			continue
		}
		for _, n := range s.missingBlocks(a.Blocks) {
			all = append(all, overdueBlock{n, a.WorkerID})
		}
	}
	return all
}

// mayBeDelayedByNetwork reports whether the network, rather than slow
// computation, may explain why a worker's result is late. That is so while
// chunks still move, and for a while if the worker reports that it waits for
// the previous gradient or has finished computing.
func (s *scheduler) mayBeDelayedByNetwork(workerID string) bool {
	if !s.liveness.noTrafficFor(stragglerNetworkIdleTimeout) {
		return true
	}
	w := s.workers[workerID]
	if w == nil || s.liveness.isSilentFor(w, stragglerSilenceTimeout) {
		return false
	}
	isNotComputing := w.Heartbeat.Idle || int(w.Heartbeat.Step) < s.results.step
	return isNotComputing && !s.liveness.noTrafficFor(max(workerLagTimeout, s.meanPublishInterval))
}

// missingBlocks returns the largest parts of the given blocks of micro-batches
// for which the leader has no result yet.
func (s *scheduler) missingBlocks(blocks []tree.Node) (nodes []tree.Node) {
	for _, n := range blocks {
		nodes = s.results.appendMissingBlocks(n, nodes)
	}
	return nodes
}

// recordBackupRequest records that a backup worker also computes a straggler's
// overdue block, and logs that occasionally.
func (s *scheduler) recordBackupRequest(late overdueBlock, backupWorker string) {
	s.progress.stragglersWithBackupWorker[late.worker] = true
	if w := s.workers[late.worker]; w != nil && s.out.Now >= w.nextStragglerLogAt {
		w.nextStragglerLogAt = s.out.Now + stragglerLogInterval
		s.out.Log(logs.Event("worker late", zap.Int("step", s.results.step), zap.String("worker", late.worker)),
			"step %d: %s is late with micro-batches %v after %v; %s computes them too",
			s.results.step, late.worker, late.Node, (s.out.Now - s.progress.startedAt).Round(time.Millisecond), backupWorker)
	}
}

// speculateOnStragglers gives the overdue micro-batches of slow workers to idle
// workers too. Both compute the same bits, so the leader uses whichever result
// arrives first.
func (l *leader) speculateOnStragglers() {
	for _, late := range l.scheduler.overdueBlocks() {
		if backupWorker := l.redundancy.requestBackupForStraggler(late.Node); backupWorker != "" {
			l.scheduler.recordBackupRequest(late, backupWorker)
		}
		l.scheduler.recallSparesIfStuck(late.worker)
	}
}
