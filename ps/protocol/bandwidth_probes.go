package protocol

import (
	"slices"
	"time"

	"convoy/api"
	"convoy/internal/cluster/bus"
	"convoy/internal/cluster/bus/mesh"
	"convoy/ps/bandwidth"
	"convoy/ps/wire"
)

const (
	// probeBurstTimeout is how long the leader waits for a bandwidth probe's burst
	// of messages before it gives up. A training step may be waiting for the
	// probe, so the timeout is short.
	probeBurstTimeout = 1500 * time.Millisecond
	// burstLossCheckInterval is how often an empty message follows an unanswered
	// burst of a bandwidth probe. If the empty message arrives first, the burst
	// was lost rather than delayed.
	burstLossCheckInterval = 100 * time.Millisecond
)

// bandwidthProbeRunner sends the bursts of messages with which a bandwidth scan
// measures the links between hosts, and feeds the measured rates back to the
// scan. The bursts take the same path as the job's gradients: direct
// connections, or the message bus.
type bandwidthProbeRunner struct {
	out      *wire.Outbox
	workers  Workers
	liveness probeLivenessTracker
	// currentStep returns the job's current step number, which every probe
	// message carries.
	currentStep func() int
	// dialDirectPeers makes the replica dial the workers that are listed in
	// directPeers.
	dialDirectPeers func()
	// lastBurstID is the sequence number of the most recent burst. It matches
	// responses to requests.
	lastBurstID       uint64
	burstArrivalTimer wire.BandwidthProbeTimer

	scan *bandwidth.Scan
	// workerIDByHost has, for each host index of the scan, the worker that
	// sends and receives that host's probes. It is "" for the leader's host.
	workerIDByHost   []string
	initialBurstSize bandwidth.ProbeSize
	inFlight         []*inFlightBandwidthProbe
	// directPeers are the workers that the leader has dialled for the probes of
	// the current scan.
	directPeers []mesh.Peer
}

// probeLivenessTracker is the part of the failure detector that bandwidth probes use.
type probeLivenessTracker interface {
	isFailed(w *Worker) bool
	recordChunkProgress(w *Worker)
	trafficMonitor
}

// inFlightBandwidthProbe is a bandwidth measurement between two hosts that is in progress.
// Its burst of messages grows until it takes long enough to be timed.
type inFlightBandwidthProbe struct {
	bandwidth.Probe
	burstSize            bandwidth.ProbeSize
	usesDirectConnection bool
	burstID              uint64
	sentAt               time.Duration
	// lastLossCheckAt is when the probe's burst, or the last empty message after it,
	// was requested.
	lastLossCheckAt time.Duration
}

func (b *bandwidthProbeRunner) setScan(scan *bandwidth.Scan, workers []string, messageFloats int) {
	b.scan, b.workerIDByHost, b.initialBurstSize = scan, workers, bandwidth.InitialProbeSize(messageFloats)
}

func (b *bandwidthProbeRunner) anyInFlight() bool { return len(b.inFlight) > 0 }

func (b *bandwidthProbeRunner) start(probes []bandwidth.Probe) {
	for _, p := range probes {
		f := &inFlightBandwidthProbe{Probe: p, burstSize: b.initialBurstSize, usesDirectConnection: b.scan.UsesDirectConnection(p), sentAt: b.out.Now}
		b.inFlight = append(b.inFlight, f)
		b.sendNewBurst(f)
	}
}

// peerOfHost returns the process that represents a host in the bandwidth scan.
// The peer's ID is the process's inbox subject.
func (b *bandwidthProbeRunner) peerOfHost(host int) *api.Peer {
	if host == bandwidth.LeaderHostIndex {
		return &api.Peer{Id: bus.ReplicaInboxSubject(b.out.ClusterID, b.out.SenderID)}
	}
	p := &api.Peer{Id: bus.WorkerInboxSubject(b.out.ClusterID, b.workerIDByHost[host])}
	if w := b.workers[b.workerIDByHost[host]]; w != nil {
		p.Address = w.Heartbeat.Address
	}
	return p
}

// connectHosts tells the process on host to open or accept a direct connection
// with the process on peerHost.
func (b *bandwidthProbeRunner) connectHosts(host, peerHost int) {
	other := b.peerOfHost(peerHost)
	if host != bandwidth.LeaderHostIndex {
		b.out.SendProbeRequestOrResult(b.peerOfHost(host).Id, &api.Gauge{Peer: other})
		return
	}
	if peer := (mesh.Peer{Name: other.Id, Address: other.Address}); !slices.Contains(b.directPeers, peer) {
		b.directPeers = append(b.directPeers, peer)
		b.dialDirectPeers()
	}
}

func (b *bandwidthProbeRunner) sendNewBurst(probe *inFlightBandwidthProbe) {
	b.lastBurstID++
	probe.burstID = b.lastBurstID
	b.requestBurst(probe, probe.burstSize.MessageCount)
}

// requestBurst makes the sending host of a probe transmit a burst of the given
// number of messages.
func (b *bandwidthProbeRunner) requestBurst(probe *inFlightBandwidthProbe, messageCount int) {
	probe.lastLossCheckAt = b.out.Now
	if probe.usesDirectConnection && probe.burstSize == b.initialBurstSize {
		b.connectHosts(probe.SenderAndReceiverHosts[bandwidth.Downlink], probe.SenderAndReceiverHosts[bandwidth.Uplink])
		b.connectHosts(probe.SenderAndReceiverHosts[bandwidth.Uplink], probe.SenderAndReceiverHosts[bandwidth.Downlink])
	}
	request := &api.Gauge{
		Train: probe.burstID, Last: true, Step: uint64(b.currentStep()),
		Floats: uint32(messageCount * probe.burstSize.FloatsPerMessage), MessageFloats: uint32(probe.burstSize.FloatsPerMessage),
	}
	from, to := probe.SenderAndReceiverHosts[bandwidth.Uplink], b.peerOfHost(probe.SenderAndReceiverHosts[bandwidth.Downlink])
	if probe.usesDirectConnection {
		request.Peer = to
	}
	if from == bandwidth.LeaderHostIndex {
		b.out.SendProbeTraffic(to.Id, request)
	} else {
		b.out.SendProbeRequestOrResult(b.peerOfHost(from).Id, request)
	}
}

// handleProbeMessage handles one message of a burst that the leader itself
// receives and times, or a worker's report of the time that a burst took.
func (b *bandwidthProbeRunner) handleProbeMessage(msg bus.Message, probe *api.Gauge) {
	end := bandwidth.Downlink
	if probe.Messages > 0 {
		end = bandwidth.Uplink
	}
	i := slices.IndexFunc(b.inFlight, func(f *inFlightBandwidthProbe) bool {
		return f.burstID == probe.Train && b.workerIDByHost[f.SenderAndReceiverHosts[end]] == msg.From
	})
	if i < 0 {
		return
	}
	b.liveness.recordChunkProgress(nil)
	if probe.Messages > 0 {
		probe = b.burstArrivalTimer.ObserveMessage(b.out.Now, msg)
	}
	switch f, gap := b.inFlight[i], time.Duration(min(probe.GetGapNanos(), uint64(probeBurstTimeout))); {
	case probe == nil:
	case gap == 0:
		b.sendNewBurst(f)
	case f.burstSize.GrowIfTooShort(f.Probe, gap):
		f.sentAt = b.out.Now
		b.sendNewBurst(f)
	default:
		f.IsLongProbe = f.IsLongProbe || f.burstSize.QualifiesAsLongProbe(gap)
		b.scan.RecordResult(f.Probe, f.burstSize.BytesPerSecond(gap))
		b.inFlight = slices.Delete(b.inFlight, i, i+1)
	}
}

// tick ends the bandwidth probes that have timed out or whose host has failed.
// If a smaller burst of the probe has arrived before, the link works, and the
// timeout gives an upper bound on its rate. A probe's first burst gets extra
// time of one training step, because it may be queued behind a gradient on a
// slow link.
func (b *bandwidthProbeRunner) tick(stepTime time.Duration) {
	b.inFlight = slices.DeleteFunc(b.inFlight, func(f *inFlightBandwidthProbe) bool {
		lost := slices.ContainsFunc(f.SenderAndReceiverHosts[:], b.isHostLost)
		waited := b.out.Now - f.sentAt
		queued := f.burstSize == b.initialBurstSize && waited < probeBurstTimeout+stepTime && !b.liveness.noTrafficFor(probeBurstTimeout/2)
		overdue := waited > probeBurstTimeout && !queued
		if overdue && f.burstSize != b.initialBurstSize {
			b.scan.RecordResult(f.Probe, f.burstSize.BytesPerSecond(probeBurstTimeout/time.Duration(f.burstSize.MessageCount)))
		} else if lost || overdue {
			b.scan.RecordFailure(f.Probe)
		} else if b.out.Now-f.lastLossCheckAt >= burstLossCheckInterval {
			b.requestBurst(f, 0)
		}
		return lost || overdue
	})
}

// isHostLost reports whether the worker that represents a host in the bandwidth
// scan has left the job or failed.
func (b *bandwidthProbeRunner) isHostLost(host int) bool {
	if host == bandwidth.LeaderHostIndex {
		return false
	}
	w := b.workers[b.workerIDByHost[host]]
	return w == nil || b.liveness.isFailed(w)
}
