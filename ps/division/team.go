package division

import (
	"cmp"
	"math"
	"slices"

	"convoy/internal/lists"
)

// ownersGain is how much longer a step may be without idle workers, for them to be left out.
const ownersGain = 1.05

// Link has the seconds in which a link carries the sums of a gradient, in each direction.
type Link struct{ Up, Down float64 }

// Port says who can connect to a worker.
type Port int

// These are the ports.
const (
	Open   Port = iota
	Closed      // it dials the others, and so cannot own chunks
	CutOff      // it lacks connections that an all-reduce needs
)

// Thin reports whether the worker's link is slower than the best one.
func (w Worker) Thin() bool { return w.Link != Link{} }

// link returns a worker's link.
func (b Batch) link(w Worker) Link {
	return Link{max(w.Link.Up, b.Best.Up), max(w.Link.Down, b.Best.Down)}
}

// delay is how much longer than over the best link a worker takes to send some nodes while it
// receives the gradient.
func (b Batch) delay(w Worker, nodes int) float64 {
	if nodes == 0 || !w.Thin() {
		return 0
	}
	own := b.link(w)
	return max((own.Up-b.Best.Up)*float64(nodes), (own.Down-b.Best.Down)*(1+b.Rows))
}

// Takes is how long a worker computes some micro-batches, and the delay of its link.
func (b Batch) Takes(w Worker, microBatches int) float64 {
	return float64(w.Each*float64(microBatches)) + b.delay(w, 1)
}

// Load returns what a worker's link carries besides its chunks, if it computes some nodes with some
// micro-batches.
func (b Batch) Load(w Worker, nodes, microBatches int) Load {
	load := Load{Nodes: nodes, Rows: b.Rows * float64(microBatches) / float64(b.MicroBatches), Passive: w.Port != Open}
	if w.Thin() {
		own := b.link(w)
		load.Slower = Link{own.Up/b.Best.Up - 1, own.Down/b.Best.Down - 1}
	}
	return load
}

// Team is the workers that take part in a step.
type Team struct {
	Workers []Worker
	Central bool // the leader adds their gradients; it must if they cannot all-reduce
}

// Limits says which teams a job may have.
type Limits struct {
	Least     int  // workers
	Summed    int  // most workers whose gradients the leader adds; 0: any number
	Central   bool // the job cannot all-reduce
	OnlyLocal bool // the workers beside the leader may work by themselves
}

// canAllReduce reports whether some workers have the connections for an all-reduce.
func canAllReduce(workers []Worker) bool {
	return len(workers) > 1 && slices.ContainsFunc(workers, func(w Worker) bool { return w.Port == Open }) &&
		!slices.ContainsFunc(workers, func(w Worker) bool { return w.Port == CutOff })
}

// Choose returns the team with the shortest estimated step, and its seconds. It starts with the best
// links, and adds those that are up to twice as slow, again and again. Each such team is also tried
// without the workers that would compute nothing.
func (b Batch) Choose(all []Worker, l Limits) (best Team, seconds float64) {
	seconds = math.Inf(1)
	try := func(workers []Worker) {
		reached := lists.Where(workers, func(w Worker) bool { return w.Port != CutOff })
		for _, t := range []Team{{Workers: reached}, {Workers: workers, Central: true}} {
			if len(t.Workers) < min(l.Least, len(all)) || t.Central && !l.Central && wellConnected(workers) {
				continue
			}
			for _, t := range []Team{t, b.without(t, l, func(Worker) bool { return true })} {
				if t, s := b.Estimate(t, l); s < seconds {
					best, seconds = t, s
				}
			}
		}
	}
	slowness := func(w Worker) float64 { return max(b.link(w).Up/b.Best.Up, b.link(w).Down/b.Best.Down) }
	sorted := slices.SortedStableFunc(slices.Values(all), func(v, w Worker) int { return cmp.Compare(slowness(v), slowness(w)) })
	for n := 0; n < len(sorted) && b.delay(sorted[n], 1) < seconds; {
		limit := 1.0
		if sorted[n].Thin() {
			limit = 2 * slowness(sorted[n])
		}
		for n < len(sorted) && slowness(sorted[n]) <= limit {
			n++
		}
		try(lists.Where(all, func(w Worker) bool { return slowness(w) <= limit }))
	}
	if l.OnlyLocal {
		try(lists.Where(all, func(w Worker) bool { return w.Local }))
	}
	return best, seconds
}

// wellConnected reports whether an all-reduce has enough owners to beat the leader.
func wellConnected(workers []Worker) bool {
	good := lists.Where(workers, func(w Worker) bool { return w.Port == Open && !w.Thin() })
	return AllOpen(workers) || canAllReduce(workers) && 2*len(good) > len(workers)
}

// AllOpen reports whether all workers accept connections.
func AllOpen(workers []Worker) bool {
	return !slices.ContainsFunc(workers, func(w Worker) bool { return w.Port != Open })
}

// Estimate returns a team as it would work, and the seconds of its step. A worker with a thin link
// leaves it if it would compute nothing, unless it helps as an owner.
func (b Batch) Estimate(t Team, l Limits) (Team, float64) {
	whole, seconds := b.estimate(t, l)
	if lean, s := b.estimate(b.without(t, l, Worker.Thin), l); s < ownersGain*seconds {
		return lean, s
	}
	return whole, seconds
}

// without returns a team without some of the workers that would compute nothing.
func (b Batch) without(t Team, l Limits, mayGo func(Worker) bool) Team {
	p := b.Fastest(t.Workers)
	if rest := lists.Where(t.Workers, func(w Worker) bool { return !mayGo(w) || p.Of(w.ID) != nil }); len(rest) >= l.Least {
		t.Workers = rest
	}
	return t
}

func (b Batch) estimate(t Team, l Limits) (Team, float64) {
	t.Central = t.Central && !wellConnected(t.Workers) || l.Central || !canAllReduce(t.Workers)
	workers := t.Workers
	if t.Central && l.Summed > 0 && len(workers) > l.Summed {
		workers = slices.SortedStableFunc(slices.Values(workers), func(v, w Worker) int { return cmp.Compare(v.Each, w.Each) })[:l.Summed]
	}
	p := b.Fastest(workers)
	loads, computes := make([]Load, len(workers)), make([]float64, len(workers))
	for i, w := range workers {
		own := Share{Blocks: p.Of(w.ID)}
		loads[i], computes[i] = b.Load(w, len(own.Blocks), own.Len()), float64(w.Each*float64(own.Len()))
	}
	if !slices.ContainsFunc(workers, func(w Worker) bool { return !w.Local }) {
		return t, slices.Max(computes)
	}
	receivers, parts := len(workers)-1+b.Replicas, make([]float64, len(workers))
	if !t.Central {
		parts = Parts(Weights(loads, receivers), len(workers))
	}
	var seconds float64
	var leader Link
	for i, w := range workers {
		up, down := loads[i].carried(parts[i], float64(p.Nodes()), b.Rows, float64(receivers))
		switch {
		case t.Central && w.Local:
			up, down = 0, 0
		case len(workers) == 1: // it needs no gradient
			down = 0
		}
		leader.Up, leader.Down = leader.Up+up, leader.Down+down
		seconds = max(seconds, overlapped(computes[i], max(up*b.link(w).Up, down*b.link(w).Down)))
	}
	if t.Central {
		seconds = max(seconds, overlapped(slices.Max(computes), max(leader.Up*b.Best.Up, leader.Down*b.Best.Down)))
	}
	return t, seconds
}

// overlapped is the time of a step that computes and transfers for some seconds. Transfers begin
// after the forward pass, which is a third of the computation. Of four chunks, the last one leaves
// after the computation, and returns after the others.
func overlapped(compute, transfer float64) float64 {
	return max(compute, compute/3+transfer) + float64(transfer/4)
}
