package division

import (
	"slices"

	"convoy/internal/lists"
)

// TransferSeconds has the seconds in which a link carries the sums of a gradient, in each direction.
type TransferSeconds struct{ Up, Down float64 }

// Reachability says who can connect to a worker.
type Reachability int

// These are the ports.
const (
	Dialable     Reachability = iota
	OutboundOnly              // it dials the others, and so cannot own chunks
	Partitioned               // it lacks connections that an all-reduce needs
)

// SlowLink reports whether the worker's link is slower than the best one.
func (w Worker) SlowLink() bool { return w.Link != TransferSeconds{} }

// link returns a worker's link.
func (b Batch) link(w Worker) TransferSeconds {
	return TransferSeconds{max(w.Link.Up, b.FastLink.Up), max(w.Link.Down, b.FastLink.Down)}
}

// delay is how much longer than over the best link a worker takes to send some nodes while it
// receives the gradient.
func (b Batch) delay(w Worker, nodes int) float64 {
	if nodes == 0 || !w.SlowLink() {
		return 0
	}
	own := b.link(w)
	return max((own.Up-b.FastLink.Up)*float64(nodes), (own.Down-b.FastLink.Down)*(1+b.FactorRatio))
}

// Takes is how long a worker computes some micro-batches, and the delay of its link.
func (b Batch) Takes(w Worker, microBatches int) float64 {
	return float64(w.SecondsPerMicroBatch*float64(microBatches)) + b.delay(w, 1)
}

// Load returns what a worker's link carries besides its chunks, if it computes some nodes with some
// micro-batches.
func (b Batch) Load(w Worker, nodes, microBatches int) Load {
	load := Load{Nodes: nodes, Rows: b.FactorRatio * float64(microBatches) / float64(b.MicroBatches), Passive: w.Reachability != Dialable}
	if w.SlowLink() {
		own := b.link(w)
		load.Slower = TransferSeconds{own.Up/b.FastLink.Up - 1, own.Down/b.FastLink.Down - 1}
	}
	return load
}

// Slowness is how many times as long as the best link a worker's link takes.
func (b Batch) Slowness(w Worker) float64 {
	return max(b.link(w).Up/b.FastLink.Up, b.link(w).Down/b.FastLink.Down)
}

// canAllReduce reports whether some workers have the connections for an all-reduce.
func canAllReduce(workers []Worker) bool {
	return len(workers) > 1 && slices.ContainsFunc(workers, func(w Worker) bool { return w.Reachability == Dialable }) &&
		!slices.ContainsFunc(workers, func(w Worker) bool { return w.Reachability == Partitioned })
}

// FewOwners reports whether some workers can all-reduce, but so few have open ports that the leader may
// be faster.
func FewOwners(workers []Worker) bool {
	open := lists.Where(workers, func(w Worker) bool { return w.Reachability == Dialable })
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
	p := b.FastestPlan(workers)
	loads, computes := make([]Load, len(workers)), make([]float64, len(workers))
	for i, w := range workers {
		own := Share{Blocks: p.BlocksOf(w.ID)}
		loads[i], computes[i] = b.Load(w, len(own.Blocks), own.Len()), float64(w.SecondsPerMicroBatch*float64(own.Len()))
	}
	longest := slices.Max(computes)
	if !slices.ContainsFunc(workers, func(w Worker) bool { return !w.OnLeaderHost }) {
		return Estimate{p, longest, longest}
	}
	receivers, parts := len(workers)-1+b.Replicas, make([]float64, len(workers))
	if !central {
		parts = OwnerFractions(OwnerWeights(loads, receivers), len(workers))
	}
	var seconds float64
	var leader TransferSeconds
	for i, w := range workers {
		up, down := loads[i].carried(parts[i], float64(p.BlockCount()), b.FactorRatio, float64(receivers))
		switch {
		case central && w.OnLeaderHost:
			up, down = 0, 0
		case len(workers) == 1: // it needs no gradient
			down = 0
		}
		leader.Up, leader.Down = leader.Up+up, leader.Down+down
		seconds = max(seconds, overlapped(computes[i], max(up*b.link(w).Up, down*b.link(w).Down)))
	}
	leader.Down += float64(float64(max(0, b.Replicas-1)) * (1 + b.FactorRatio))
	if !central {
		leader = TransferSeconds{Up: 1 + b.FactorRatio}
	}
	transfer := max(leader.Up*max(b.FastLink.Up, b.LeaderLink.Down), leader.Down*max(b.FastLink.Down, b.LeaderLink.Up))
	return Estimate{p, max(seconds, overlapped(longest, transfer)), longest}
}

// overlapped is the time of a step that computes and transfers for some seconds. Transfers begin
// after the forward pass, which is a third of the computation. Of four chunks, the last one leaves
// after the computation, and returns after the others.
func overlapped(compute, transfer float64) float64 {
	return max(compute+float64(transfer/4), compute/3+transfer) + float64(transfer/4)
}
