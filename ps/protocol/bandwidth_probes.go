package protocol

import (
	"slices"
	"time"

	"convoy/api"
	"convoy/cluster/bus"
	"convoy/cluster/bus/mesh"
	"convoy/ps/bandwidth"
	"convoy/ps/wire"
)

const (
	// burstTimeout is how long the leader waits for a bandwidth probe's burst
	// of messages before it gives up. A training step may be waiting for the
	// probe, so the timeout is short.
	burstTimeout = 1500 * time.Millisecond
	// burstEchoInterval is how often an empty message follows an unanswered
	// burst of a bandwidth probe. If the empty message arrives first, the burst
	// was lost rather than delayed.
	burstEchoInterval = 100 * time.Millisecond
)

// bandwidthProbes sends the bursts of messages with which a bandwidth scan
// measures the links between hosts, and feeds the measured rates back to the
// scan. The bursts take the same path as the job's gradients: direct
// connections, or the message bus.
type bandwidthProbes struct {
	out      *wire.Outbox
	workers  Workers
	liveness probeMonitor
	// currentStep returns the job's current step number, which every probe
	// message carries.
	currentStep func() int
	// reconnect makes the replica dial the workers that are listed in
	// directPeers.
	reconnect func()
	// lastBurstID is the sequence number of the most recent burst. It matches
	// responses to requests.
	lastBurstID uint64
	timer       wire.BandwidthProbeTimer

	scan *bandwidth.Scan
	// workerIDByHost has, for each host index of the scan, the worker that
	// sends and receives that host's probes. It is "" for the leader's host.
	workerIDByHost []string
	initialBurst   bandwidth.ProbeSize
	inFlight       []*activeProbe
	// directPeers are the workers that the leader has dialled for the probes of
	// the current scan.
	directPeers []mesh.Peer
}

// probeMonitor is the part of the failure detector that bandwidth probes use.
type probeMonitor interface {
	isFailed(w *Worker) bool
	recordChunkProgress(w *Worker)
	trafficMonitor
}

// activeProbe is a bandwidth measurement between two hosts that is in progress.
// Its burst of messages grows until it takes long enough to be timed.
type activeProbe struct {
	bandwidth.Probe
	burst                bandwidth.ProbeSize
	usesDirectConnection bool
	burstID              uint64
	sentAt               time.Duration
	// echoedAt is when the probe's burst, or the last empty message after it,
	// was requested.
	echoedAt time.Duration
}

func (b *bandwidthProbes) setScan(scan *bandwidth.Scan, workers []string, messageFloats int) {
	b.scan, b.workerIDByHost, b.initialBurst = scan, workers, bandwidth.InitialProbeSize(messageFloats)
}

func (b *bandwidthProbes) anyInFlight() bool { return len(b.inFlight) > 0 }

func (b *bandwidthProbes) start(probes []bandwidth.Probe) {
	for _, p := range probes {
		f := &activeProbe{Probe: p, burst: b.initialBurst, usesDirectConnection: b.scan.UsesDirectConnection(p), sentAt: b.out.Now}
		b.inFlight = append(b.inFlight, f)
		b.sendNewBurst(f)
	}
}

// peerOfHost returns the process that represents a host in the bandwidth scan.
// The peer's ID is the process's inbox subject.
func (b *bandwidthProbes) peerOfHost(host int) *api.Peer {
	if host == bandwidth.LeaderHostIndex {
		return &api.Peer{Id: bus.ReplicaInbox(b.out.ClusterID, b.out.SenderID)}
	}
	p := &api.Peer{Id: bus.WorkerInbox(b.out.ClusterID, b.workerIDByHost[host])}
	if w := b.workers[b.workerIDByHost[host]]; w != nil {
		p.Address = w.Heartbeat.Address
	}
	return p
}

// connectHosts tells the process on host to open or accept a direct connection
// with the process on peerHost.
func (b *bandwidthProbes) connectHosts(host, peerHost int) {
	other := b.peerOfHost(peerHost)
	if host != bandwidth.LeaderHostIndex {
		b.out.SendProbeControl(b.peerOfHost(host).Id, &api.Gauge{Peer: other})
		return
	}
	if peer := (mesh.Peer{Name: other.Id, Address: other.Address}); !slices.Contains(b.directPeers, peer) {
		b.directPeers = append(b.directPeers, peer)
		b.reconnect()
	}
}

func (b *bandwidthProbes) sendNewBurst(f *activeProbe) {
	b.lastBurstID++
	f.burstID = b.lastBurstID
	b.requestBurst(f, f.burst.MessageCount)
}

// requestBurst makes the sending host of a probe transmit a burst of the given
// number of messages.
func (b *bandwidthProbes) requestBurst(f *activeProbe, messages int) {
	f.echoedAt = b.out.Now
	if f.usesDirectConnection && f.burst == b.initialBurst {
		b.connectHosts(f.EndpointHosts[bandwidth.Downlink], f.EndpointHosts[bandwidth.Uplink])
		b.connectHosts(f.EndpointHosts[bandwidth.Uplink], f.EndpointHosts[bandwidth.Downlink])
	}
	request := &api.Gauge{
		Train: f.burstID, Last: true, Step: uint64(b.currentStep()),
		Floats: uint32(messages * f.burst.FloatsPerMessage), MessageFloats: uint32(f.burst.FloatsPerMessage),
	}
	from, to := f.EndpointHosts[bandwidth.Uplink], b.peerOfHost(f.EndpointHosts[bandwidth.Downlink])
	if f.usesDirectConnection {
		request.Peer = to
	}
	if from == bandwidth.LeaderHostIndex {
		b.out.SendProbeTraffic(to.Id, request)
	} else {
		b.out.SendProbeControl(b.peerOfHost(from).Id, request)
	}
}

// handleProbeMessage handles one message of a burst that the leader itself
// receives and times, or a worker's report of the time that a burst took.
func (b *bandwidthProbes) handleProbeMessage(msg bus.Message, g *api.Gauge) {
	end := bandwidth.Downlink
	if g.Messages > 0 {
		end = bandwidth.Uplink
	}
	i := slices.IndexFunc(b.inFlight, func(f *activeProbe) bool {
		return f.burstID == g.Train && b.workerIDByHost[f.EndpointHosts[end]] == msg.From
	})
	if i < 0 {
		return
	}
	b.liveness.recordChunkProgress(nil)
	if g.Messages > 0 {
		g = b.timer.ObserveMessage(b.out.Now, msg)
	}
	switch f, gap := b.inFlight[i], time.Duration(min(g.GetGapNanos(), uint64(burstTimeout))); {
	case g == nil:
	case gap == 0:
		b.sendNewBurst(f)
	case f.burst.GrowIfTooShort(f.Probe, gap):
		f.sentAt = b.out.Now
		b.sendNewBurst(f)
	default:
		f.LongDuration = f.LongDuration || f.burst.QualifiesAsLongProbe(gap)
		b.scan.RecordResult(f.Probe, f.burst.BytesPerSecond(gap))
		b.inFlight = slices.Delete(b.inFlight, i, i+1)
	}
}

// tick ends the bandwidth probes that have timed out or whose host has failed.
// If a smaller burst of the probe has arrived before, the link works, and the
// timeout gives an upper bound on its rate. A probe's first burst gets extra
// time of one training step, because it may be queued behind a gradient on a
// slow link.
func (b *bandwidthProbes) tick(stepTime time.Duration) {
	b.inFlight = slices.DeleteFunc(b.inFlight, func(f *activeProbe) bool {
		lost := slices.ContainsFunc(f.EndpointHosts[:], b.isHostLost)
		waited := b.out.Now - f.sentAt
		queued := f.burst == b.initialBurst && waited < burstTimeout+stepTime && !b.liveness.noTrafficFor(burstTimeout/2)
		overdue := waited > burstTimeout && !queued
		if overdue && f.burst != b.initialBurst {
			b.scan.RecordResult(f.Probe, f.burst.BytesPerSecond(burstTimeout/time.Duration(f.burst.MessageCount)))
		} else if lost || overdue {
			b.scan.RecordFailure(f.Probe)
		} else if b.out.Now-f.echoedAt >= burstEchoInterval {
			b.requestBurst(f, 0)
		}
		return lost || overdue
	})
}

// isHostLost reports whether the worker that represents a host in the bandwidth
// scan has left the job or failed.
func (b *bandwidthProbes) isHostLost(host int) bool {
	if host == bandwidth.LeaderHostIndex {
		return false
	}
	w := b.workers[b.workerIDByHost[host]]
	return w == nil || b.liveness.isFailed(w)
}
