package protocol

import (
	"net/netip"
	"slices"

	"convoy/ps/bandwidth"
	"convoy/ps/division"
)

// leadersHost names the leader's machine among the hosts.
const leadersHost = "leader's machine"

// links is what the leader knows of the links of a job's machines. Only slow ones are treated
// differently, and an unknown one counts as fast.
type links struct {
	byHost  map[string]bandwidth.Link
	workers Workers
	own     []netip.Addr // of the leader's machine
}

// host names a worker's machine. Workers on one machine share a link.
func (l *links) host(id string) string {
	w := l.workers[id]
	if w.host != "" {
		return w.host
	}
	switch at, err := netip.ParseAddrPort(w.Heartbeat.Address); {
	case !w.Heartbeat.OwnSum, err == nil && (at.Addr().IsLoopback() || slices.Contains(l.own, at.Addr().Unmap())):
		w.host = leadersHost
	case err == nil:
		w.host = at.Addr().String()
	default:
		w.host = "machine of " + id
	}
	return w.host
}

// local reports whether a worker runs on the leader's machine.
func (l *links) local(id string) bool { return l.host(id) == leadersHost }

// of returns a worker's link, which is zero if it is unknown.
func (l *links) of(id string) bandwidth.Link { return l.byHost[l.host(id)] }

func (l *links) leader() bandwidth.Link { return l.byHost[leadersHost] }

// measured reports whether the bandwidth of the fast links is known.
func (l *links) measured() bool {
	return min(l.leader().FastLinkRates[bandwidth.Up], l.leader().FastLinkRates[bandwidth.Down]) > 0
}

// bestSeconds returns how long a worker's fast link takes for some bytes.
func (l *links) bestSeconds(bytes float64) division.TransferSeconds {
	if !l.measured() {
		return division.TransferSeconds{Up: bytes / wireSpeed, Down: bytes / wireSpeed}
	}
	leader := l.leader().FastLinkRates
	return division.TransferSeconds{Up: bytes / leader[bandwidth.Down], Down: bytes / leader[bandwidth.Up]}
}

// slowSeconds returns how long a link takes for some bytes in its slow directions, and zero in the others.
func slowSeconds(l bandwidth.Link, bytes float64) (seconds division.TransferSeconds) {
	if l.SlowIn(bandwidth.Up) {
		seconds.Up = bytes / l.Rates[bandwidth.Up]
	}
	if l.SlowIn(bandwidth.Down) {
		seconds.Down = bytes / l.Rates[bandwidth.Down]
	}
	return seconds
}
