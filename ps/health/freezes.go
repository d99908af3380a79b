package health

import (
	"time"

	"convoy/api"
)

const (
	// minFreeze is the shortest gap between two heartbeats that counts as a
	// freeze. It is long enough for a job to have reassigned the worker's share.
	minFreeze = 400 * time.Millisecond
	// freezesPerFault is how many freezes make a fault. Fewer happen on any busy
	// machine.
	freezesPerFault = 3
	// minFrozenFraction is the part of the time since the first of those freezes
	// that they must fill. Rarer freezes cost a job less than the worker gains it.
	minFrozenFraction = 0.1
)

// A freeze is a time in which a process with a job sent no heartbeat, or in which
// its network lost all of them.
type freeze struct{ from, to time.Duration }

// detectFreeze looks for a gap before the heartbeat h of the process p, and
// records a fault if the process keeps freezing while most others do not.
//
// The gap must show both in the times of arrival and in the worker's own clock.
// Heartbeats that wait in a network queue have no gap in the worker's clock. A
// worker that is busy with a long update repeats its last heartbeat, which leaves
// no gap in the arrivals.
func (t *Tracker) detectFreeze(now time.Duration, p *process, h *api.Hello) {
	gap := min(now-p.lastHeardAt, time.Duration(h.UpNanos)-time.Duration(p.heartbeat.UpNanos))
	if gap < minFreeze {
		return
	}
	m := p.machine
	m.freezes = append(m.freezes[max(0, len(m.freezes)+1-freezesPerFault):], freeze{now - gap, now})
	since, frozen := m.freezes[0].from, time.Duration(0)
	for _, f := range m.freezes {
		frozen += f.to - f.from
	}
	isNewSeries := len(m.freezes) == freezesPerFault && since >= m.latestFault.at
	if isNewSeries && frozen.Seconds() >= minFrozenFraction*(now-since).Seconds() && !t.mostOthersFrozeSince(p, since) {
		t.addFault(now, p, fault{CauseFreeze, now, p.work.Job})
	}
}

// mostOthersFrozeSince reports whether more than half of the other processes with
// a job have frozen since the given time. The cause is then the message bus, this
// replica or a shared host, and leaving one machine out would not help.
func (t *Tracker) mostOthersFrozeSince(p *process, since time.Duration) bool {
	others, frozen := 0, 0
	for _, other := range t.processByWorker {
		if other == p || !other.heartbeat.Ready || other.lastHeardAt < since {
			continue
		}
		others++
		if all := other.machine.freezes; len(all) > 0 && all[len(all)-1].to > since {
			frozen++
		}
	}
	return 2*frozen > others
}
