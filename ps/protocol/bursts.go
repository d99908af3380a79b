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

// A burst is given up after burstLimit. Until then an empty one follows it after each echoEvery, which
// shows whether it was lost.
const burstLimit, echoEvery = 1500 * time.Millisecond, 100 * time.Millisecond

// bursts carries out the probes of a scan. They take the path of the job's gradients: direct
// connections, or the bus.
type bursts struct {
	out       *wire.Outbox
	known     Workers
	live      probeMonitor
	step      func() int // returns the number of the job's current step, with which probes are stamped
	reconnect func()     // makes the replica dial the workers in peers
	number    uint64     // of the last burst
	timer     wire.BurstTimer

	scan    *bandwidth.Scan
	workers []string // by host; "" stands for the leader
	first   bandwidth.Burst
	flows   []*flow
	peers   []mesh.Peer // workers with which the leader has had direct probes
}

// probeMonitor is the part of the failure detector that bandwidth probes use.
type probeMonitor interface {
	gone(w *Worker) bool
	moved(w *Worker)
	trafficMonitor
}

// A flow is a probe that is under way.
type flow struct {
	bandwidth.Probe
	burst            bandwidth.Burst
	direct           bool
	number           uint64
	sentAt, echoedAt time.Duration
}

func (b *bursts) use(scan *bandwidth.Scan, workers []string, messageFloats int) {
	b.scan, b.workers, b.first = scan, workers, bandwidth.FirstBurst(messageFloats)
}

func (b *bursts) running() bool { return len(b.flows) > 0 }

func (b *bursts) start(probes []bandwidth.Probe) {
	for _, p := range probes {
		f := &flow{Probe: p, burst: b.first, direct: b.scan.Direct(p), sentAt: b.out.Now}
		b.flows = append(b.flows, f)
		b.send(f)
	}
}

// peer returns a host's process, with its inbox as the ID.
func (b *bursts) peer(host int) *api.Peer {
	if host == bandwidth.LeaderHost {
		return &api.Peer{Id: bus.ReplicaInbox(b.out.Cluster, b.out.From)}
	}
	p := &api.Peer{Id: bus.WorkerInbox(b.out.Cluster, b.workers[host])}
	if w := b.known[b.workers[host]]; w != nil {
		p.Address = w.Heartbeat.Address
	}
	return p
}

// connect makes a host accept or open a direct connection with another one.
func (b *bursts) connect(host, with int) {
	other := b.peer(with)
	if host != bandwidth.LeaderHost {
		b.out.SendBurstControl(b.peer(host).Id, &api.Gauge{Peer: other})
		return
	}
	if peer := (mesh.Peer{Name: other.Id, Address: other.Address}); !slices.Contains(b.peers, peer) {
		b.peers = append(b.peers, peer)
		b.reconnect()
	}
}

func (b *bursts) send(f *flow) {
	b.number++
	f.number = b.number
	b.request(f, f.burst.Messages)
}

func (b *bursts) request(f *flow, messages int) {
	f.echoedAt = b.out.Now
	if f.direct && f.burst == b.first {
		b.connect(f.Hosts[bandwidth.Down], f.Hosts[bandwidth.Up])
		b.connect(f.Hosts[bandwidth.Up], f.Hosts[bandwidth.Down])
	}
	request := &api.Gauge{
		Train: f.number, Last: true, Step: uint64(b.step()),
		Floats: uint32(messages * f.burst.Floats), MessageFloats: uint32(f.burst.Floats),
	}
	from, to := f.Hosts[bandwidth.Up], b.peer(f.Hosts[bandwidth.Down])
	if f.direct {
		request.Peer = to
	}
	if from == bandwidth.LeaderHost {
		b.out.SendBurst(to.Id, request)
	} else {
		b.out.SendBurstControl(b.peer(from).Id, request)
	}
}

// take handles a message of a burst for the leader, or the result of a burst that a worker has timed.
func (b *bursts) take(msg bus.Message, g *api.Gauge) {
	end := bandwidth.Down
	if g.Messages > 0 {
		end = bandwidth.Up
	}
	i := slices.IndexFunc(b.flows, func(f *flow) bool { return f.number == g.Train && b.workers[f.Hosts[end]] == msg.From })
	if i < 0 {
		return
	}
	b.live.moved(nil)
	if g.Messages > 0 {
		g = b.timer.Add(b.out.Now, msg)
	}
	switch f, gap := b.flows[i], time.Duration(min(g.GetGapNanos(), uint64(burstLimit))); {
	case g == nil:
	case gap == 0:
		b.send(f)
	case f.burst.Grow(f.Probe, gap):
		f.sentAt = b.out.Now
		b.send(f)
	default:
		f.Long = f.Long || f.burst.Long(gap)
		b.scan.Add(f.Probe, f.burst.Rate(gap))
		b.flows = slices.Delete(b.flows, i, i+1)
	}
}

// tick gives up overdue bursts. If a smaller one has arrived, the path exists, and is at most that fast. The
// first one may wait for up to a step behind the gradient that a slow link still receives.
func (b *bursts) tick(step time.Duration) {
	b.flows = slices.DeleteFunc(b.flows, func(f *flow) bool {
		lost := slices.ContainsFunc(f.Hosts[:], b.isHostLost)
		waited := b.out.Now - f.sentAt
		queued := f.burst == b.first && waited < burstLimit+step && !b.live.still(burstLimit/2)
		overdue := waited > burstLimit && !queued
		if overdue && f.burst != b.first {
			b.scan.Add(f.Probe, f.burst.Rate(burstLimit/time.Duration(f.burst.Messages)))
		} else if lost || overdue {
			b.scan.Fail(f.Probe)
		} else if b.out.Now-f.echoedAt >= echoEvery {
			b.request(f, 0)
		}
		return lost || overdue
	})
}

// isHostLost reports whether the worker that stands for a host in the scan has left the job or failed.
func (b *bursts) isHostLost(host int) bool {
	if host == bandwidth.LeaderHost {
		return false
	}
	w := b.known[b.workers[host]]
	return w == nil || b.live.gone(w)
}
