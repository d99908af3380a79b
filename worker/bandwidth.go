package worker

import (
	"fmt"
	"slices"
	"time"

	"convoy/api"
	"convoy/cluster/bus"
	"convoy/cluster/bus/mesh"
	"convoy/ps/wire"
)

// A worker keeps its connections to the last maxProbePeers for probePeersLinger.
const maxProbePeers, probePeersLinger = 8, 5 * time.Second

// probing is the worker's part in the leader's bandwidth probes.
type probing struct {
	timer   wire.BurstTimer
	peers   []mesh.Peer
	askedAt time.Duration
}

// takeGauge times a burst that arrives, or does what the leader requests.
func (m *Machine) takeGauge(msg bus.Message, g *api.Gauge) error {
	leader := bus.ReplicaInbox(m.cfg.Cluster, m.plan.leader)
	switch {
	case g.Messages > 0:
		if result := m.probing.timer.Add(m.out.Now, msg); result != nil {
			m.out.SendBurstControl(leader, result)
		}
		return nil
	case msg.From != m.plan.leader:
		return bus.WrongSender
	case g.Peer != nil:
		m.addProbePeer(mesh.Peer{Name: g.Peer.Id, Address: g.Peer.Address})
	}
	if !g.Last {
		return nil
	}
	if g.MessageFloats == 0 || g.MessageFloats > wire.BurstMessageFloats || g.Floats > g.MessageFloats*wire.MaxBurstMessages {
		return fmt.Errorf("a burst of %d floats in messages of %d", g.Floats, g.MessageFloats)
	}
	m.out.SendBurst(leader, g)
	return nil
}

func (m *Machine) addProbePeer(peer mesh.Peer) {
	p := &m.probing
	others := slices.DeleteFunc(p.peers, func(o mesh.Peer) bool { return o.Name == peer.Name })
	p.peers, p.askedAt = append(others[max(0, len(others)-maxProbePeers+1):], peer), m.out.Now
	m.connect()
}

func (m *Machine) dropProbePeers() {
	if p := &m.probing; len(p.peers) > 0 && m.out.Now-p.askedAt > probePeersLinger {
		p.peers = nil
		m.connect()
	}
}
