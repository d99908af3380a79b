package protocol

import (
	"net/netip"
	"slices"

	"convoy/ps/bandwidth"
	"convoy/ps/division"
)

// leaderHostKey is the key of the leader's own host in the table of links.
const leaderHostKey = "leader's machine"

// linkTable has the measured network bandwidth of each host in a job. The
// scheduler treats only slow links specially, and counts an unmeasured link as
// fast.
type linkTable struct {
	byHost  map[string]bandwidth.Link
	workers Workers
	// leaderAddresses are the IP addresses of the leader's host, by which the
	// leader recognises workers on the same host.
	leaderAddresses []netip.Addr
}

// hostOf returns the name of a worker's host, normally its IP address. Workers
// on one host share one network link.
func (l *linkTable) hostOf(workerID string) string {
	w := l.workers[workerID]
	if w.cachedHost != "" {
		return w.cachedHost
	}
	switch at, err := netip.ParseAddrPort(w.Heartbeat.Address); {
	case !w.Heartbeat.OwnSum, err == nil && (at.Addr().IsLoopback() || slices.Contains(l.leaderAddresses, at.Addr().Unmap())):
		w.cachedHost = leaderHostKey
	case err == nil:
		w.cachedHost = at.Addr().String()
	default:
		w.cachedHost = "machine of " + workerID
	}
	return w.cachedHost
}

// isOnLeaderHost reports whether a worker runs on the same host as the leader,
// so that its messages cross no network link.
func (l *linkTable) isOnLeaderHost(workerID string) bool { return l.hostOf(workerID) == leaderHostKey }

// linkOf returns the measured bandwidths of a worker's host, or the zero Link
// if they are unknown.
func (l *linkTable) linkOf(workerID string) bandwidth.Link { return l.byHost[l.hostOf(workerID)] }

func (l *linkTable) leaderLink() bandwidth.Link { return l.byHost[leaderHostKey] }

// isFastLinkMeasured reports whether a bandwidth scan has measured the rate of
// the cluster's fast links in both directions.
func (l *linkTable) isFastLinkMeasured() bool {
	return min(l.leaderLink().TypicalFastLinkRates[bandwidth.Uplink], l.leaderLink().TypicalFastLinkRates[bandwidth.Downlink]) > 0
}

// fastLinkTransferSeconds returns how long a worker with a fast link needs to upload
// and to download the given number of bytes.
func (l *linkTable) fastLinkTransferSeconds(bytes float64) division.LinkTransferSeconds {
	if !l.isFastLinkMeasured() {
		return division.LinkTransferSeconds{Up: bytes / defaultLinkBytesPerSecond, Down: bytes / defaultLinkBytesPerSecond}
	}
	leader := l.leaderLink().TypicalFastLinkRates
	return division.LinkTransferSeconds{Up: bytes / leader[bandwidth.Downlink], Down: bytes / leader[bandwidth.Uplink]}
}

// slowLinkTransferSeconds returns how long a link needs to transfer the given number of
// bytes in each direction in which it is slow. The time is zero for a direction
// that is not slow.
func slowLinkTransferSeconds(l bandwidth.Link, bytes float64) (seconds division.LinkTransferSeconds) {
	if l.IsSlowIn(bandwidth.Uplink) {
		seconds.Up = bytes / l.MeasuredRates[bandwidth.Uplink]
	}
	if l.IsSlowIn(bandwidth.Downlink) {
		seconds.Down = bytes / l.MeasuredRates[bandwidth.Downlink]
	}
	return seconds
}
