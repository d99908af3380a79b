package worker

import (
	"fmt"
	"slices"
	"time"

	"convoy/api"
	"convoy/internal/cluster/bus"
	"convoy/internal/cluster/bus/mesh"
	"convoy/ps/wire"
)

const (
	// maxBandwidthProbePeers limits the direct connections that a worker keeps open only for bandwidth probes.
	// The least recently probed peer is dropped first.
	maxBandwidthProbePeers = 8
	// probeConnectionTTL is how long the direct connections for bandwidth
	// probes stay open after the leader last named a peer to probe. It lets
	// consecutive probes reuse a connection without keeping idle sockets for
	// the whole job.
	probeConnectionTTL = 5 * time.Second
)

// bandwidthProbeState is the worker's state for the probes with which the leader measures the bandwidth
// of links. A probe is a burst of messages whose arrival times the receiver measures.
type bandwidthProbeState struct {
	burstTimer      wire.BandwidthProbeTimer
	peers           []mesh.Peer
	lastPeerAddedAt time.Duration
}

// handleBandwidthProbe handles a message of a bandwidth probe. If the message is part of an incoming burst,
// the worker times it and reports the result to the leader. Otherwise the message is the leader's request
// to connect to a peer, to send a burst, or both.
func (m *Machine) handleBandwidthProbe(msg bus.Message, probe *api.Gauge) error {
	leader := bus.ReplicaInboxSubject(m.cfg.ClusterName, m.plan.leaderID)
	switch {
	case probe.Messages > 0:
		if result := m.bandwidthProbe.burstTimer.ObserveMessage(m.outbox.Now, msg); result != nil {
			m.outbox.SendProbeRequestOrResult(leader, result)
		}
		return nil
	case msg.From != m.plan.leaderID:
		return bus.WrongSender
	case probe.Peer != nil:
		m.addProbePeer(mesh.Peer{Name: probe.Peer.Id, Address: probe.Peer.Address})
	}
	if !probe.Last {
		return nil
	}
	if probe.MessageFloats == 0 || probe.MessageFloats > wire.MaxProbeMessageFloats || probe.Floats > probe.MessageFloats*wire.MaxProbeMessages {
		return fmt.Errorf("a burst of %d floats in messages of %d", probe.Floats, probe.MessageFloats)
	}
	m.outbox.SendProbeTraffic(leader, probe)
	return nil
}

func (m *Machine) addProbePeer(peer mesh.Peer) {
	p := &m.bandwidthProbe
	others := slices.DeleteFunc(p.peers, func(o mesh.Peer) bool { return o.Name == peer.Name })
	p.peers, p.lastPeerAddedAt = append(others[max(0, len(others)-maxBandwidthProbePeers+1):], peer), m.outbox.Now
	m.updateDirectPeers()
}

func (m *Machine) expireProbePeers() {
	if p := &m.bandwidthProbe; len(p.peers) > 0 && m.outbox.Now-p.lastPeerAddedAt > probeConnectionTTL {
		p.peers = nil
		m.updateDirectPeers()
	}
}
