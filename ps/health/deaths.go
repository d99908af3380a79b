package health

import (
	"cmp"
	"slices"
	"time"
)

const (
	// maxDeathsPerMachine bounds the deaths that one machine's record keeps.
	maxDeathsPerMachine = 64
	// idleCrashMemory is how long no job is blamed for the crashes of a machine
	// that has also crashed without a job.
	idleCrashMemory = 10 * time.Minute
)

// A Death is the end of a process that was loading or computing a job, and did
// not announce a shutdown. Either the job or the machine may be the cause.
type Death struct {
	Job string
	// WorkerID is the ID of the process that died.
	WorkerID string
	// SuccessorID is the ID of the newest process on the same machine. It is ""
	// if the worker has not restarted, and so may only be cut off.
	SuccessorID string
	// WorkingSince is when the process was given the job.
	WorkingSince time.Duration
	// At is when the process's last heartbeat arrived.
	At time.Duration
	// Lifetime is how long the process had been running.
	Lifetime time.Duration
	// WhileLoading is true if the process did not hold the job's training state
	// yet.
	WhileLoading bool
}

func (p *process) death() Death {
	return Death{
		Job: p.work.Job, WorkerID: p.workerID, WorkingSince: p.workingSince,
		At: p.lastHeardAt, Lifetime: p.lastHeardAt - p.startedAt, WhileLoading: !p.heartbeat.Ready,
	}
}

func (m *machine) crashesWithoutJob(now time.Duration) bool {
	return m.idleCrashAt != 0 && now-m.idleCrashAt < idleCrashMemory
}

// DeathsByJob returns, by job ID and oldest first, the deaths that the job may
// have caused. It omits the machines that also crash without a job.
func (t *Tracker) DeathsByJob(now time.Duration) map[string][]Death {
	byJob := map[string][]Death{}
	for _, p := range t.processByWorker {
		if p.isReplaced || p.machine.crashesWithoutJob(now) {
			continue
		}
		for _, d := range p.machine.deaths {
			d.SuccessorID = p.workerID
			byJob[d.Job] = append(byJob[d.Job], d)
		}
		if p.work.CanBlameJob && !p.heartbeat.Leaving && now-p.lastHeardAt > lossTimeout {
			byJob[p.work.Job] = append(byJob[p.work.Job], p.death())
		}
	}
	for _, deaths := range byJob {
		slices.SortFunc(deaths, func(a, b Death) int { return cmp.Or(cmp.Compare(a.At, b.At), cmp.Compare(a.WorkerID, b.WorkerID)) })
	}
	return byJob
}

// Uptime returns how long this replica has known a worker's current process, or 0
// if the worker is unknown.
func (t *Tracker) Uptime(workerID string) time.Duration {
	if p := t.processByWorker[workerID]; p != nil {
		return p.lastHeardAt - p.firstHeardAt
	}
	return 0
}

// IsCrashLooping reports whether a worker's machine keeps crashing for its own
// reasons: it has crashed without a job, and has crashed again within the
// shortest back-off.
func (t *Tracker) IsCrashLooping(now time.Duration, workerID string) bool {
	p := t.processByWorker[workerID]
	return p != nil && p.machine.crashesWithoutJob(now) && now-p.machine.latestFault.at < minBackoff
}

// ForgiveCrashes takes back the crashes that a job may have caused since the given
// time. The caller uses it when the job has ended without getting any further, so
// that a job that kills its workers leaves no machine on a back-off.
func (t *Tracker) ForgiveCrashes(job string, since time.Duration) {
	isForgiven := func(f fault) bool { return f.cause == CauseCrash && f.job == job && f.at >= since }
	for _, p := range t.processByWorker {
		if p.work.Job == job {
			p.work.CanBlameJob = false
		}
		m := p.machine
		m.deaths = slices.DeleteFunc(m.deaths, func(d Death) bool { return d.Job == job })
		if !slices.ContainsFunc(m.strikes, isForgiven) {
			continue
		}
		m.strikes = slices.DeleteFunc(m.strikes, isForgiven)
		if len(m.strikes) == 0 {
			*m = machine{freezes: m.freezes, deaths: m.deaths}
		}
	}
}
