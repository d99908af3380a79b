package protocol

import (
	"fmt"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"convoy/api"
)

// These constants define a crash loop: a job that keeps killing its workers,
// typically by exhausting their memory. The leader cannot see why a worker
// vanished. But such a job also kills each replacement, whereas a partition or
// power cut hits the current workers once. So a lost worker counts only if it
// was busy with the job, and began after the previous loss. The loss stops
// counting if the same process is heard again.
const (
	// crashLoopLostWorkerCount is how many workers must die one after another at the
	// same step before the job is suspected of killing them. Two could be a
	// coincidence.
	crashLoopLostWorkerCount = 3
	// crashLoopGracePeriod is how long a job that is suspected of killing its
	// workers may still try to finish its step. After that it fails with the
	// next lost worker, or when no worker is left.
	crashLoopGracePeriod = 10 * time.Second
	// workerLossTimeout is how long a worker must be silent to count as lost
	// for crash-loop detection. A new process with the same name proves the
	// loss sooner.
	workerLossTimeout = 2 * time.Second
	// maxIdleTimeToBlameJob is the longest that a lost worker may have been idle
	// for the job to be blamed. A worker that was idle for longer did not die
	// of the job's work.
	maxIdleTimeToBlameJob = time.Second
	// maxRecordedWorkerLosses is how many lost workers are remembered for one step.
	// It keeps the Raft entry that lists them small.
	maxRecordedWorkerLosses = 8
)

// lostWorkerTracker tracks the workers that have died at one step of a job, and
// those that are attempting that step now. It serves only to detect a crash
// loop: leader.replan reassigns a dead worker's micro-batches.
type lostWorkerTracker struct {
	// attemptByWorker has the workers that are currently working on the step,
	// by worker ID.
	attemptByWorker map[string]*workerStepAttempt
	// lossesBlamedOnJob lists the lost workers that count against the job, oldest first.
	lossesBlamedOnJob []*api.Loss
	// lastLostWorkerHeardAt is when the most recently lost worker sent its last
	// heartbeat. It is 0 if an earlier leader saw that loss.
	lastLostWorkerHeardAt time.Duration
	// crashLoopGraceEndsAt is when the crash-loop grace period ends, or 0 if it has not
	// begun.
	crashLoopGraceEndsAt time.Duration
}

// workerStepAttempt is one worker process's attempt to compute a job's current step.
type workerStepAttempt struct {
	lastHeartbeat *api.Hello
	startedAt     time.Duration
	lastBusyAt    time.Duration
	lastHeardAt   time.Duration
	// hasJobState is true once the worker has loaded the job's training state.
	// A worker that dies earlier was still loading the job.
	hasJobState bool
}

func (a *workerStepAttempt) isBusy() bool {
	return a.lastHeartbeat.Problem == "" && a.lastHeardAt-a.lastBusyAt < maxIdleTimeToBlameJob
}

func (l *lostWorkerTracker) resetTimers() {
	clear(l.attemptByWorker)
	l.crashLoopGraceEndsAt = 0
}

// restoreLossesFromRaftLog starts tracking a step with the lost workers that earlier
// leaders have recorded for that step in the Raft log.
func (d *Dispatcher) restoreLossesFromRaftLog(r *api.JobRecord, step int) lostWorkerTracker {
	l := lostWorkerTracker{attemptByWorker: map[string]*workerStepAttempt{}}
	if r.Losses.GetStep() == uint64(step) && !d.cfg.mutations.forgetLostWorkersOnFailover {
		l.lossesBlamedOnJob = slices.Clone(r.Losses.GetLosses())
	}
	return l
}

// matchesLossesInRaftLog reports whether the job's record in the Raft log already lists
// exactly these lost workers for the step.
func (l *lostWorkerTracker) matchesLossesInRaftLog(r *api.JobRecord, step int) bool {
	if r.Losses.GetStep() != uint64(step) {
		return len(l.lossesBlamedOnJob) == 0
	}
	return slices.EqualFunc(l.lossesBlamedOnJob, r.Losses.GetLosses(), func(a, b *api.Loss) bool { return proto.Equal(a, b) })
}

// failureReasonForLostWorkers updates the count of workers that have died at the
// job's current step. It returns the failure message for users if the job is in
// a crash loop, and otherwise "".
func (d *Dispatcher) failureReasonForLostWorkers(r *api.JobRecord, m *Machine, w *crashLoopWatch) string {
	l := &w.losses
	justLost := d.recordLostWorkers(m, l)
	d.updateWorkerStepAttempts(m, l)
	switch {
	case len(l.lossesBlamedOnJob) < crashLoopLostWorkerCount:
		l.crashLoopGraceEndsAt = 0
		return ""
	case d.cfg.mutations.skipCrashLoopGracePeriod:
	case l.crashLoopGraceEndsAt == 0:
		l.crashLoopGraceEndsAt = d.out.Now + crashLoopGracePeriod
		return ""
	case d.out.Now < l.crashLoopGraceEndsAt, d.anyWorkerCanCompute(r) && (justLost == nil || l.hasBusySurvivor(justLost)):
		return ""
	}
	var names []string
	doing := "loading the job"
	for _, loss := range l.lossesBlamedOnJob {
		if !slices.Contains(names, loss.Worker) {
			names = append(names, loss.Worker)
		}
		if !loss.Loading {
			doing = "computing it"
		}
	}
	times := fmt.Sprint(len(l.lossesBlamedOnJob))
	if len(l.lossesBlamedOnJob) == maxRecordedWorkerLosses {
		times += " or more"
	}
	return fmt.Sprintf("at step %d, workers died %s times in a row while %s (%s): the job probably needs more memory than they have. "+
		"See their logs and the system's, then give them more memory or make the job smaller, and submit it again%s",
		w.step, times, doing, formatTruncatedNameList(names), checkpointAvailableNote(r, w.step))
}

// recordLostWorkers ends the attempts of workers that have vanished or moved to
// another job, and counts those that died while busy. It returns the attempt of
// a worker that has just been lost, or nil.
func (d *Dispatcher) recordLostWorkers(m *Machine, l *lostWorkerTracker) (justLost *workerStepAttempt) {
	for id := range sortedKeys(l.attemptByWorker) {
		a, w := l.attemptByWorker[id], d.workers[id]
		left := d.jobMachineByWorker[id] != m
		if !left && w.Heartbeat.Incarnation == a.lastHeartbeat.Incarnation && !d.isWorkerSilentFor(id, workerLossTimeout) {
			continue
		}
		delete(l.attemptByWorker, id)
		if left || !a.isBusy() {
			continue
		}
		justLost = a
		if l.lastLostWorkerHeardAt == 0 || a.startedAt > l.lastLostWorkerHeardAt+maxFreshHeartbeatAge || d.cfg.mutations.countEachSimultaneousLoss {
			l.lossesBlamedOnJob = append(l.lossesBlamedOnJob[max(0, len(l.lossesBlamedOnJob)+1-maxRecordedWorkerLosses):], &api.Loss{Worker: id, Incarnation: a.lastHeartbeat.Incarnation, Loading: !a.hasJobState})
			l.lastLostWorkerHeardAt = a.lastHeardAt
		}
	}
	l.lossesBlamedOnJob = slices.DeleteFunc(l.lossesBlamedOnJob, func(loss *api.Loss) bool {
		w := d.workers[loss.Worker]
		hasReturned := w != nil && w.Heartbeat.Incarnation == loss.Incarnation && d.out.Now-w.HeartbeatAt <= maxFreshHeartbeatAge
		return hasReturned && !d.cfg.mutations.countReturnedWorkersAsLost
	})
	return justLost
}

// updateWorkerStepAttempts records from the latest heartbeats which of a job's workers
// are busy with its current step.
func (d *Dispatcher) updateWorkerStepAttempts(m *Machine, l *lostWorkerTracker) {
	for id, assigned := range d.jobMachineByWorker {
		w := d.workers[id]
		if assigned != m || d.out.Now-w.HeartbeatAt > maxFreshHeartbeatAge {
			continue
		}
		a := l.attemptByWorker[id]
		if a == nil {
			a = &workerStepAttempt{lastHeartbeat: w.Heartbeat, startedAt: w.HeartbeatAt, lastBusyAt: w.HeartbeatAt}
			l.attemptByWorker[id] = a
		}
		a.hasJobState = w.Job == m.job.ID && w.Heartbeat.Ready
		if (!a.hasJobState || !w.Heartbeat.Idle) && !w.isOnStandby() {
			if !a.isBusy() {
				a.startedAt = w.HeartbeatAt
			}
			a.lastBusyAt = w.HeartbeatAt
		}
		a.lastHeartbeat, a.lastHeardAt = w.Heartbeat, w.HeartbeatAt
	}
}

// hasBusySurvivor reports whether a worker that started the step before the
// lost one is still computing it. That worker may yet finish the step, so the
// job should not fail.
func (l *lostWorkerTracker) hasBusySurvivor(lost *workerStepAttempt) bool {
	for _, a := range l.attemptByWorker {
		if a.isBusy() && a.startedAt < lost.startedAt && a.lastHeardAt > lost.lastHeardAt+maxFreshHeartbeatAge {
			return true
		}
	}
	return false
}
