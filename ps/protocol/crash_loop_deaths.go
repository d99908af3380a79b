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
	// crashLoopLossCount is how many workers must die one after another at the
	// same step before the job is suspected of killing them. Two could be a
	// coincidence.
	crashLoopLossCount = 3
	// crashLoopGracePeriod is how long a job that is suspected of killing its
	// workers may still try to finish its step. After that it fails with the
	// next lost worker, or when no worker is left.
	crashLoopGracePeriod = 10 * time.Second
	// workerLossTimeout is how long a worker must be silent to count as lost
	// for crash-loop detection. A new process with the same name proves the
	// loss sooner.
	workerLossTimeout = 2 * time.Second
	// maxIdleBeforeLoss is the longest that a lost worker may have been idle
	// for the job to be blamed. A worker that was idle for longer did not die
	// of the job's work.
	maxIdleBeforeLoss = time.Second
	// maxRecordedLosses is how many lost workers are remembered for one step.
	// It keeps the Raft entry that lists them small.
	maxRecordedLosses = 8
)

// workerLosses tracks the workers that have died at one step of a job, and
// those that are attempting that step now. It serves only to detect a crash
// loop: leader.replan reassigns a dead worker's micro-batches.
type workerLosses struct {
	// attemptByWorker has the workers that are currently working on the step,
	// by worker ID.
	attemptByWorker map[string]*stepAttempt
	// counted lists the lost workers that count against the job, oldest first.
	counted []*api.Loss
	// lastLossHeardAt is when the most recently lost worker sent its last
	// heartbeat. It is 0 if an earlier leader saw that loss.
	lastLossHeardAt time.Duration
	// graceEndsAt is when the crash-loop grace period ends, or 0 if it has not
	// begun.
	graceEndsAt time.Duration
}

// stepAttempt is one worker process's attempt to compute a job's current step.
type stepAttempt struct {
	lastHeartbeat *api.Hello
	startedAt     time.Duration
	lastBusyAt    time.Duration
	lastHeardAt   time.Duration
	// hasJobState is true once the worker has loaded the job's training state.
	// A worker that dies earlier was still loading the job.
	hasJobState bool
}

func (a *stepAttempt) isBusy() bool {
	return a.lastHeartbeat.Problem == "" && a.lastHeardAt-a.lastBusyAt < maxIdleBeforeLoss
}

func (l *workerLosses) resetTimers() {
	clear(l.attemptByWorker)
	l.graceEndsAt = 0
}

// restoreWorkerLosses starts tracking a step with the lost workers that earlier
// leaders have recorded for that step in the Raft log.
func (d *Dispatcher) restoreWorkerLosses(r *api.JobRecord, step int) workerLosses {
	l := workerLosses{attemptByWorker: map[string]*stepAttempt{}}
	if r.Losses.GetStep() == uint64(step) && !d.cfg.mutations.forgetLossesOnFailover {
		l.counted = slices.Clone(r.Losses.GetLosses())
	}
	return l
}

// matchesLog reports whether the job's record in the Raft log already lists
// exactly these lost workers for the step.
func (l *workerLosses) matchesLog(r *api.JobRecord, step int) bool {
	if r.Losses.GetStep() != uint64(step) {
		return len(l.counted) == 0
	}
	return slices.EqualFunc(l.counted, r.Losses.GetLosses(), func(a, b *api.Loss) bool { return proto.Equal(a, b) })
}

// failureReasonForLosses updates the count of workers that have died at the
// job's current step. It returns the failure message for users if the job is in
// a crash loop, and otherwise "".
func (d *Dispatcher) failureReasonForLosses(r *api.JobRecord, m *Machine, w *stepFailureWatch) string {
	l := &w.losses
	justLost := d.countLostWorkers(m, l)
	d.updateAttempts(m, l)
	switch {
	case len(l.counted) < crashLoopLossCount:
		l.graceEndsAt = 0
		return ""
	case d.cfg.mutations.skipLossGracePeriod:
	case l.graceEndsAt == 0:
		l.graceEndsAt = d.out.Now + crashLoopGracePeriod
		return ""
	case d.out.Now < l.graceEndsAt, d.anyWorkerCanCompute(r) && (justLost == nil || l.hasBusySurvivor(justLost)):
		return ""
	}
	var names []string
	doing := "loading the job"
	for _, loss := range l.counted {
		if !slices.Contains(names, loss.Worker) {
			names = append(names, loss.Worker)
		}
		if !loss.Loading {
			doing = "computing it"
		}
	}
	times := fmt.Sprint(len(l.counted))
	if len(l.counted) == maxRecordedLosses {
		times += " or more"
	}
	return fmt.Sprintf("at step %d, workers died %s times in a row while %s (%s): the job probably needs more memory than they have. "+
		"See their logs and the system's, then give them more memory or make the job smaller, and submit it again%s",
		w.step, times, doing, formatFirstNames(names), checkpointAvailableNote(r, w.step))
}

// countLostWorkers ends the attempts of workers that have vanished or moved to
// another job, and counts those that died while busy. It returns the attempt of
// a worker that has just been lost, or nil.
func (d *Dispatcher) countLostWorkers(m *Machine, l *workerLosses) (justLost *stepAttempt) {
	for id := range sortedKeys(l.attemptByWorker) {
		a, w := l.attemptByWorker[id], d.workers[id]
		left := d.machineByWorker[id] != m
		if !left && w.Heartbeat.Incarnation == a.lastHeartbeat.Incarnation && !d.isWorkerSilentFor(id, workerLossTimeout) {
			continue
		}
		delete(l.attemptByWorker, id)
		if left || !a.isBusy() {
			continue
		}
		justLost = a
		if l.lastLossHeardAt == 0 || a.startedAt > l.lastLossHeardAt+maxFreshHeartbeatAge || d.cfg.mutations.countSimultaneousLosses {
			l.counted = append(l.counted[max(0, len(l.counted)+1-maxRecordedLosses):], &api.Loss{Worker: id, Incarnation: a.lastHeartbeat.Incarnation, Loading: !a.hasJobState})
			l.lastLossHeardAt = a.lastHeardAt
		}
	}
	l.counted = slices.DeleteFunc(l.counted, func(loss *api.Loss) bool {
		w := d.workers[loss.Worker]
		hasReturned := w != nil && w.Heartbeat.Incarnation == loss.Incarnation && d.out.Now-w.HeartbeatAt <= maxFreshHeartbeatAge
		return hasReturned && !d.cfg.mutations.countReturnedWorkersAsLost
	})
	return justLost
}

// updateAttempts records from the latest heartbeats which of a job's workers
// are busy with its current step.
func (d *Dispatcher) updateAttempts(m *Machine, l *workerLosses) {
	for id, assigned := range d.machineByWorker {
		w := d.workers[id]
		if assigned != m || d.out.Now-w.HeartbeatAt > maxFreshHeartbeatAge {
			continue
		}
		a := l.attemptByWorker[id]
		if a == nil {
			a = &stepAttempt{lastHeartbeat: w.Heartbeat, startedAt: w.HeartbeatAt, lastBusyAt: w.HeartbeatAt}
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
func (l *workerLosses) hasBusySurvivor(lost *stepAttempt) bool {
	for _, a := range l.attemptByWorker {
		if a.isBusy() && a.startedAt < lost.startedAt && a.lastHeardAt > lost.lastHeardAt+maxFreshHeartbeatAge {
			return true
		}
	}
	return false
}
