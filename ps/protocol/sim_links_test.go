package protocol

import (
	"slices"
	"time"

	"convoy/internal/cluster/bus"
	"convoy/internal/cluster/bus/mesh"
	"convoy/worker"
)

// port is a process's end of the network.
type port struct {
	inbox    string
	address  string                 // for direct connections, new at every start; "" for a replica
	peers    []mesh.Peer            // that its machine wants connections to
	wanted   map[string]*connection // the same, by name
	lacks    []string               // the peers that were unreached at lookedAt
	lookedAt time.Duration
	bytesIn  uint64        // over direct connections
	in, out  time.Duration // until when its link is busy
	// slowerIn and slowerOut say by how many times the scenario's floatTime its link takes longer.
	slowerIn, slowerOut float64
	latency             time.Duration
	firewalled          bool // it has an address, but nobody can dial it
	portless            bool // it has no address
	receives            func(bus.Message)
	load                *load // nil unless it is counted
}

// transmit returns when a message has passed the links of both processes. On slow links all
// messages share one queue, as on a route between two NATS servers.
func (sim *simulation) transmit(from, to *process, m bus.Message) time.Duration {
	if sim.scenario.floatTime == 0 || from == to {
		return sim.now
	}
	takes := sim.scenario.floatTime * time.Duration(len(m.Data))
	from.out = max(from.out, sim.now) + time.Duration((1+from.slowerOut)*float64(takes))
	if takes == 0 {
		return max(from.out, to.in) + from.latency + to.latency
	}
	to.in = max(to.in, sim.now) + time.Duration((1+to.slowerIn)*float64(takes))
	return max(to.in, from.out) + from.latency + to.latency
}

// connection is one that a machine wants.
type connection struct {
	address string
	seen    time.Duration // when it was last connected, or first wanted
}

func (p *process) connect(peers []mesh.Peer) {
	wanted := map[string]*connection{}
	for _, peer := range peers {
		c := p.wanted[peer.Name]
		if c == nil || c.address != peer.Address {
			c = &connection{peer.Address, p.sim.now}
		}
		wanted[peer.Name] = c
	}
	p.peers, p.wanted = peers, wanted
}

// connected reports whether both processes want a connection, and the network allows it.
func (p *process) connected(o *process) bool {
	wants := func(a, b *process) bool {
		c := a.wanted[b.inbox]
		return a.up && c != nil && c.address == b.address && a.sim.open(a, b, directNet)
	}
	accepts := func(a *process) bool { return a.address != "" && !a.firewalled }
	return wants(p, o) && wants(o, p) && (accepts(p) || accepts(o))
}

// unreached looks at many peers less often, which takes most of a large simulation's time.
func (p *process) unreached() (names []string) {
	if len(p.peers) > defaultAllReduceGroupSize && p.sim.now-p.lookedAt < 200*time.Millisecond {
		return p.lacks
	}
	defer func() { p.lookedAt, p.lacks = p.sim.now, names }()
	for _, peer := range p.peers {
		if c := p.wanted[peer.Name]; p.connected(p.sim.byInbox[peer.Name]) {
			c.seen = p.sim.now
		} else if peer.Name != p.inbox && p.sim.now-c.seen > time.Second {
			names = append(names, peer.Name)
		}
	}
	return names
}

// sendDirect sends a message with what package mesh promises: it waits a second for its
// connection, and is lost if the connection breaks.
func (p *process) sendDirect(a worker.SendDirect) {
	if err := a.Message.Validate(); err != nil {
		p.sim.violated("%s sends a bad message: %v", p.id, err)
	}
	m := a.Message
	m.Data, m.Buffer = slices.Clone(m.Data), nil
	a.Message.Buffer.Release()
	for _, name := range a.To {
		p.sendTo(p.sim.byInbox[name], m)
	}
}

func (p *process) sendTo(to *process, m bus.Message) {
	sim := p.sim
	if !p.connected(to) {
		if c := p.wanted[to.inbox]; c != nil && sim.now-c.seen < time.Second {
			p.later(100*time.Millisecond, func() { p.sendTo(to, m) })
		}
		return
	}
	p.load.sent(m)
	at := sim.transmit(p, to, m) + sim.between(100*time.Microsecond, 2*time.Millisecond)
	if sim.faulty && sim.chance(0.002) { // TCP repairs a loss
		at += sim.between(0, 300*time.Millisecond)
	}
	key := route{from: p, to: to}
	sim.lastAt[key] = max(at, sim.lastAt[key])
	to.later(sim.lastAt[key]-sim.now, func() {
		if p.connected(to) {
			to.bytesIn += uint64(4 * len(m.Data))
			to.load.received(m)
			to.receives(m)
		}
	})
}
