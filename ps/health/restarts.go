package health

import (
	"cmp"
	"slices"
	"time"

	"convoy/api"
	"convoy/internal/lists"
)

// A worker that restarts often has a new ID: the default ID includes the process
// ID, and a new container has a new host name. So a new process also takes over
// the machine of a process that has vanished from the same host. Other workers
// may run on that host too. The new process therefore stays unidentified until
// each of them has either sent another heartbeat or been silent for too long.
const (
	// busyLossTimeout is how long a process with a job must be silent before a
	// new process on its host counts as its replacement. It spans four
	// heartbeats.
	busyLossTimeout = 300 * time.Millisecond
	// lossTimeout is how long any process must be silent to count as vanished.
	// It spans two heartbeats of a worker without a job.
	lossTimeout = 2 * time.Second
	// replacedProcessRetention is how long a replaced process is remembered. It
	// exceeds the time for which a replica lists the process as lost.
	replacedProcessRetention = 15 * time.Minute
)

// addProcess starts to follow the process that has sent its first heartbeat h.
func (t *Tracker) addProcess(now time.Duration, workerID string, h *api.Hello) *process {
	if t.processByWorker == nil {
		t.processByWorker = map[string]*process{}
	}
	p := &process{workerID: workerID, heartbeat: h, startedAt: now - time.Duration(h.UpNanos), firstHeardAt: now, lastHeardAt: now, machine: &machine{}}
	before := t.processByWorker[workerID]
	t.processByWorker[workerID] = p
	if before != nil && !before.isReplaced {
		t.unidentified = slices.DeleteFunc(t.unidentified, func(other *process) bool { return other == before })
		t.replace(now, before, p)
	} else {
		t.unidentified = append(t.unidentified, p)
		t.IdentifyNewProcesses(now)
	}
	return p
}

// IdentifyNewProcesses decides for each new process, as soon as that is possible,
// whether it replaces a vanished one. It reports whether it has decided any.
func (t *Tracker) IdentifyNewProcesses(now time.Duration) (decided bool) {
	for _, p := range slices.Clone(t.unidentified) {
		candidates := t.possiblePredecessors(p)
		if slices.ContainsFunc(candidates, func(c *process) bool { return !c.hasVanished(now) || t.isUnidentified(c) }) {
			continue
		}
		if len(candidates) > 0 {
			t.replace(now, slices.MaxFunc(candidates, func(a, b *process) int {
				return cmp.Or(cmp.Compare(a.lastHeardAt, b.lastHeardAt), cmp.Compare(a.workerID, b.workerID))
			}), p)
		}
		t.unidentified, decided = slices.DeleteFunc(t.unidentified, func(other *process) bool { return other == p }), true
	}
	return decided
}

func (t *Tracker) isUnidentified(p *process) bool { return slices.Contains(t.unidentified, p) }

// possiblePredecessors returns the processes on the host of the new process p
// that have not been heard since p started. It omits those that have nothing to
// hand over, so that idle workers do not delay a new one.
func (t *Tracker) possiblePredecessors(p *process) (all []*process) {
	if len(p.heartbeat.HostIds) == 0 {
		return nil
	}
	hostIDs := lists.Set(p.heartbeat.HostIds)
	for _, c := range t.processByWorker {
		if c.isReplaced || c.lastHeardAt >= p.startedAt {
			continue
		}
		leftInJob := c.work.Job != "" && !c.heartbeat.Leaving
		hasHistory := leftInJob || len(c.machine.strikes) > 0 || t.isUnidentified(c)
		if hasHistory && slices.ContainsFunc(c.heartbeat.HostIds, func(id string) bool { return hostIDs[id] }) {
			all = append(all, c)
		}
	}
	return all
}

func (p *process) hasVanished(now time.Duration) bool {
	silence := now - p.lastHeardAt
	if p.heartbeat.Ready {
		return p.heartbeat.Leaving || silence > busyLossTimeout
	}
	return p.heartbeat.Leaving || silence > lossTimeout
}

// replace hands the machine of the process before over to its successor. Unless
// the old process has announced its shutdown, it has crashed.
func (t *Tracker) replace(now time.Duration, before, successor *process) {
	m := before.machine
	before.isReplaced, successor.machine = true, m
	if before.heartbeat.Leaving {
		return
	}
	death := before.death()
	if before.work.Job == "" && len(m.strikes) > 0 {
		m.idleCrashAt, m.deaths = death.At, nil
	}
	if before.work.CanBlameJob && !m.crashesWithoutJob(now) {
		m.deaths = append(m.deaths[max(0, len(m.deaths)+1-maxDeathsPerMachine):], death)
	}
	t.addFault(now, successor, fault{CauseCrash, death.At, before.work.Job})
}

// IsReplaced reports whether a newer process with another ID has taken over the
// worker's machine.
func (t *Tracker) IsReplaced(workerID string) bool {
	p := t.processByWorker[workerID]
	return p != nil && p.isReplaced
}

// IsUnidentified reports whether it is still open which machine a new worker
// belongs to. The worker should get no job meanwhile.
func (t *Tracker) IsUnidentified(workerID string) bool {
	return t.isUnidentified(t.processByWorker[workerID])
}
