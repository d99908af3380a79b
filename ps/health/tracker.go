package health

import (
	"maps"
	"time"

	"convoy/api"
)

// maxProcesses bounds the Tracker's memory, because any process on the message
// bus can send heartbeats. Beyond it, vanished processes are forgotten early.
const maxProcesses = 8192

// A Tracker follows the worker processes of a cluster through their heartbeats,
// and keeps the health record of each one's machine. The replica's event loop
// owns it. Its zero value is ready for use.
//
// Invariant: of the processes that share a machine, all but the newest are
// marked as replaced.
type Tracker struct {
	processByWorker map[string]*process
	// unidentified are the new processes for which it is not yet known whether
	// they replace a vanished one, oldest first.
	unidentified []*process
	newBackoffs  []Backoff
}

// process is one run of a worker.
type process struct {
	workerID  string
	heartbeat *api.Hello
	// startedAt is when the process started, by this replica's clock.
	startedAt    time.Duration
	firstHeardAt time.Duration
	lastHeardAt  time.Duration
	machine      *machine
	work         Work
	// workingSince is when the process was given its current work.
	workingSince time.Duration
	// abandonedSince is the time since which the process has continued a computation for
	// a job that it has left, or 0 if there is none.
	abandonedSince time.Duration
	// isReplaced is true once a process with another worker ID has taken over
	// the machine.
	isReplaced bool
}

// Work says what a worker process is doing, according to its heartbeat.
type Work struct {
	// Job is the ID of the worker's job, or "" if it has none.
	Job string
	// CanBlameJob is true if the job could be the cause of a crash now, because
	// the worker loads or computes it.
	CanBlameJob bool
}

// A Backoff announces that a machine's back-off has begun.
type Backoff struct {
	WorkerID string
	// Job is the ID of the job in which the fault happened, or "".
	Job    string
	Status *api.WorkerHealth
}

// ObserveHeartbeat learns from a worker's heartbeat whether the worker has
// restarted, frozen or computed a step. The caller must have validated the
// heartbeat.
func (t *Tracker) ObserveHeartbeat(now time.Duration, workerID string, h *api.Hello, work Work) {
	p := t.processByWorker[workerID]
	if p == nil || p.heartbeat.Incarnation != h.Incarnation {
		p = t.addProcess(now, workerID, h)
	} else {
		t.observeProgress(now, p, h)
	}
	// A delayed heartbeat must not make a process that has left look crashed.
	if !p.heartbeat.Leaving {
		p.heartbeat = h
	}
	p.lastHeardAt = now
	if p.work != work {
		p.work, p.workingSince = work, now
	}
}

// observeProgress compares a process's new heartbeat h with its previous one.
func (t *Tracker) observeProgress(now time.Duration, p *process, h *api.Hello) {
	if p.isReplaced {
		// The process was only silent. The newer process keeps the old record,
		// because either of the two may have caused its faults.
		p.isReplaced, p.machine = false, &machine{}
	}
	before, m := p.heartbeat, p.machine
	hasComputed := h.ComputeNanos > before.ComputeNanos
	if before.Ready && h.Ready {
		m.addGoodWork(min(now-p.lastHeardAt, minFreeze), hasComputed && h.Step > before.Step)
		t.detectFreeze(now, p, h)
	}
	t.followAbandonedComputation(now, p, h)
}

func (t *Tracker) addFault(now time.Duration, p *process, f fault) {
	if p.machine.addFault(f) && now < p.machine.nextTrialAt() {
		t.newBackoffs = append(t.newBackoffs, Backoff{p.workerID, f.job, p.machine.status(now)})
	}
}

// TakeNewBackoffs returns the back-offs that have begun since the last call.
func (t *Tracker) TakeNewBackoffs() []Backoff {
	all := t.newBackoffs
	t.newBackoffs = nil
	return all
}

// Status describes the health of a worker's machine to users. It returns nil if
// the machine is healthy, or if a newer process has replaced the worker.
func (t *Tracker) Status(now time.Duration, workerID string) *api.WorkerHealth {
	switch p := t.processByWorker[workerID]; {
	case p == nil || p.isReplaced:
		return nil
	case p.isStuck():
		return p.stuckStatus()
	default:
		return p.machine.status(now)
	}
}

// Expire forgets old faults, and processes that vanished long ago.
func (t *Tracker) Expire(now time.Duration) {
	retention := recordRetention
	if len(t.processByWorker) > maxProcesses {
		retention = lossTimeout
	}
	maps.DeleteFunc(t.processByWorker, func(_ string, p *process) bool {
		if len(p.machine.strikes) > 0 && now-p.machine.latestFault.at > recordRetention {
			p.machine.clearFaults()
		}
		if p.isReplaced {
			return now-p.lastHeardAt > min(retention, replacedProcessRetention)
		}
		return now-p.lastHeardAt > retention
	})
}

// ClearFaults gives a worker's machine a clean record.
func (t *Tracker) ClearFaults(workerID string) {
	if p := t.processByWorker[workerID]; p != nil {
		p.machine.clearFaults()
	}
}
