package division

import (
	"slices"

	"convoy/internal/lists"
)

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

// SlowLink reports whether the worker's link is slower than the best one.
func (w Worker) SlowLink() bool { return w.Link != Link{} }

// link returns a worker's link.
func (b Batch) link(w Worker) Link {
	return Link{max(w.Link.Up, b.Best.Up), max(w.Link.Down, b.Best.Down)}
}

// delay is how much longer than over the best link a worker takes to send some nodes while it
// receives the gradient.
func (b Batch) delay(w Worker, nodes int) float64 {
	if nodes == 0 || !w.SlowLink() {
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
	if w.SlowLink() {
		own := b.link(w)
		load.Slower = Link{own.Up/b.Best.Up - 1, own.Down/b.Best.Down - 1}
	}
	return load
}

// Slowness is how many times as long as the best link a worker's link takes.
func (b Batch) Slowness(w Worker) float64 {
	return max(b.link(w).Up/b.Best.Up, b.link(w).Down/b.Best.Down)
}

// canAllReduce reports whether some workers have the connections for an all-reduce.
func canAllReduce(workers []Worker) bool {
	return len(workers) > 1 && slices.ContainsFunc(workers, func(w Worker) bool { return w.Port == Open }) &&
		!slices.ContainsFunc(workers, func(w Worker) bool { return w.Port == CutOff })
}

// FewOwners reports whether some workers can all-reduce, but so few have open ports that the leader may
// be faster.
func FewOwners(workers []Worker) bool {
	open := lists.Where(workers, func(w Worker) bool { return w.Port == Open })
	fast := lists.Where(open, func(w Worker) bool { return !w.SlowLink() })
	return canAllReduce(workers) && len(open) < len(workers) && 2*len(fast) <= len(workers)
}

// An Estimate describes the step of some workers. It knows neither latency nor the time of an update.
type Estimate struct {
	Plan                Plan
	Seconds, Arithmetic float64 // of the whole step, and of the slowest worker's computation
}

// Estimate returns the step of some workers. The leader sums their gradients if central is set, or if they
// cannot all-reduce.
func (b Batch) Estimate(workers []Worker, central bool) Estimate {
	central = central || !canAllReduce(workers)
	p := b.Fastest(workers)
	loads, computes := make([]Load, len(workers)), make([]float64, len(workers))
	for i, w := range workers {
		own := Share{Blocks: p.Of(w.ID)}
		loads[i], computes[i] = b.Load(w, len(own.Blocks), own.Len()), float64(w.Each*float64(own.Len()))
	}
	longest := slices.Max(computes)
	if !slices.ContainsFunc(workers, func(w Worker) bool { return !w.Local }) {
		return Estimate{p, longest, longest}
	}
	receivers, parts := len(workers)-1+b.Replicas, make([]float64, len(workers))
	if !central {
		parts = Parts(Weights(loads, receivers), len(workers))
	}
	var seconds float64
	var leader Link
	for i, w := range workers {
		up, down := loads[i].carried(parts[i], float64(p.Nodes()), b.Rows, float64(receivers))
		switch {
		case central && w.Local:
			up, down = 0, 0
		case len(workers) == 1: // it needs no gradient
			down = 0
		}
		leader.Up, leader.Down = leader.Up+up, leader.Down+down
		seconds = max(seconds, overlapped(computes[i], max(up*b.link(w).Up, down*b.link(w).Down)))
	}
	leader.Down += float64(float64(max(0, b.Replicas-1)) * (1 + b.Rows))
	if !central {
		leader = Link{Up: 1 + b.Rows}
	}
	transfer := max(leader.Up*max(b.Best.Up, b.Leader.Down), leader.Down*max(b.Best.Down, b.Leader.Up))
	return Estimate{p, max(seconds, overlapped(longest, transfer)), longest}
}

// overlapped is the time of a step that computes and transfers for some seconds. Transfers begin
// after the forward pass, which is a third of the computation. Of four chunks, the last one leaves
// after the computation, and returns after the others.
func overlapped(compute, transfer float64) float64 {
	return max(compute+float64(transfer/4), compute/3+transfer) + float64(transfer/4)
}
