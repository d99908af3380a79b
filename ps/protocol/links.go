package protocol

import (
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"time"

	"convoy/cluster/steptime"
	"convoy/ps/division"
)

// thinBelow is the share of the best bandwidth below which a link is thin. Measurements of one link
// differ by less.
const thinBelow = 0.6

// bandwidth is in bytes per second, from a worker and to it.
type bandwidth struct{ up, down float64 }

// below reports whether a direction is clearly slower than that of o.
func (b bandwidth) below(o bandwidth) bool { return b.up < thinBelow*o.up || b.down < thinBelow*o.down }

func (b bandwidth) max(o bandwidth) bandwidth { return bandwidth{max(b.up, o.up), max(b.down, o.down)} }

func (b bandwidth) String() string {
	return fmt.Sprintf("sends %s and receives %s", steptime.Rate(8*b.up), steptime.Rate(8*b.down))
}

// Link is what a replica has measured of the way to a worker.
type Link struct {
	bandwidth   // zero if the worker did not answer
	incarnation string
	sure        bool          // nothing else used the links meanwhile; otherwise it is a lower bound
	outdated    bool          // steps have become slower since
	suspect     bool          // a later measurement beside gradients gave less
	at          time.Duration // when it was measured
	checkedAt   time.Duration // when it was last tested for an improvement
	tries       int           // measurements beside gradients since it was doubted
	took        time.Duration // to measure
}

// Links are the links that a replica has measured, by worker. It keeps them from one job to the next.
type Links map[string]*Link

// links is what the leader knows of the links of a job's workers. A measurement includes the leader's
// own link, so the best ones may be faster than they seem. Only clearly slower ones are treated
// differently, and an unknown one counts as the best.
type links struct {
	known   Links
	workers Workers
	own     []netip.Addr // of the leader's machine
	best    bandwidth
	changed bool // since the team was chosen
}

// local reports whether a worker runs on the leader's machine.
func (l *links) local(w *Worker) bool {
	at, err := netip.ParseAddrPort(w.Hello.Address)
	return !w.Hello.OwnSum || err == nil && (at.Addr().IsLoopback() || slices.Contains(l.own, at.Addr().Unmap()))
}

// measurable reports whether a worker has a link, and a release that answers trains.
func (l *links) measurable(w *Worker) bool { return w.Hello.Relays && !l.local(w) }

// of returns a worker's link, or nil if it is unknown.
func (l *links) of(id string) *Link {
	if link, w := l.known[id], l.workers[id]; link != nil && w != nil && link.incarnation == w.Hello.Incarnation {
		return link
	}
	return nil
}

// set stores a measurement.
func (l *links) set(id string, link *Link) {
	if len(l.known) >= maxWorkers {
		maps.DeleteFunc(l.known, func(id string, _ *Link) bool { return l.workers[id] == nil })
	}
	link.incarnation, l.known[id], l.changed = l.workers[id].Hello.Incarnation, link, true
	l.compare()
}

// compare finds the best bandwidth among the job's workers.
func (l *links) compare() {
	l.best = bandwidth{}
	for id := range l.workers {
		if link := l.of(id); link != nil {
			l.best = l.best.max(link.bandwidth)
		}
	}
}

// thin reports whether a worker's link is known to be slower than the best one.
func (l *links) thin(id string) bool {
	link := l.of(id)
	return link != nil && link.sure && link.up > 0 && link.below(l.best)
}

// doubted reports whether a worker's link may be thin, or thinner than it was.
func (l *links) doubted(id string) bool {
	link := l.of(id)
	return link != nil && (link.suspect || !link.sure && link.below(l.best))
}

// seconds returns how long a worker's link takes for some bytes if it is thin, and otherwise zero.
func (l *links) seconds(id string, bytes float64) (link division.Link) {
	if !l.thin(id) {
		return link
	}
	own := l.of(id)
	if own.up < thinBelow*l.best.up {
		link.Up = bytes / own.up
	}
	if own.down < thinBelow*l.best.down {
		link.Down = bytes / own.down
	}
	return link
}

// bestSeconds returns how long the best link takes for some bytes.
func (l *links) bestSeconds(bytes float64) division.Link {
	if l.best.up == 0 {
		return division.Link{Up: bytes / wireSpeed, Down: bytes / wireSpeed}
	}
	return division.Link{Up: bytes / l.best.up, Down: bytes / l.best.down}
}
