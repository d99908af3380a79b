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

// effectiveLink returns a worker's link.
func (b Batch) effectiveLink(w Worker) TransferSeconds {
	return TransferSeconds{max(w.Link.Up, b.FastLink.Up), max(w.Link.Down, b.FastLink.Down)}
}

// slowLinkDelay is how much longer than over the best link a worker takes to send some nodes while it
// receives the gradient.
func (b Batch) slowLinkDelay(w Worker, partials int) float64 {
	if partials == 0 || !w.SlowLink() {
		return 0
	}
	link := b.effectiveLink(w)
	return max((link.Up-b.FastLink.Up)*float64(partials), (link.Down-b.FastLink.Down)*(1+b.FactorRatio))
}

// SecondsWithLinkDelay is how long a worker computes some micro-batches, and the delay of its link.
func (b Batch) SecondsWithLinkDelay(w Worker, microBatches int) float64 {
	return float64(w.SecondsPerMicroBatch*float64(microBatches)) + b.slowLinkDelay(w, 1)
}

// Load returns what a worker's link carries besides its chunks, if it computes some nodes with some
// micro-batches.
func (b Batch) Load(w Worker, partials, microBatches int) Load {
	load := Load{Nodes: partials, Rows: b.FactorRatio * float64(microBatches) / float64(b.MicroBatches), CannotOwnChunks: w.Reachability != Dialable}
	if w.SlowLink() {
		link := b.effectiveLink(w)
		load.ExtraTimeRatio = TransferSeconds{link.Up/b.FastLink.Up - 1, link.Down/b.FastLink.Down - 1}
	}
	return load
}

// LinkSlowdown is how many times as long as the best link a worker's link takes.
func (b Batch) LinkSlowdown(w Worker) float64 {
	return max(b.effectiveLink(w).Up/b.FastLink.Up, b.effectiveLink(w).Down/b.FastLink.Down)
}

// canAllReduce reports whether some workers have the connections for an all-reduce.
func canAllReduce(workers []Worker) bool {
	return len(workers) > 1 && slices.ContainsFunc(workers, func(w Worker) bool { return w.Reachability == Dialable }) &&
		!slices.ContainsFunc(workers, func(w Worker) bool { return w.Reachability == Partitioned })
}

// HasFewChunkOwners reports whether some workers can all-reduce, but so few have open ports that the leader may
// be faster.
func HasFewChunkOwners(workers []Worker) bool {
	dialable := lists.Where(workers, func(w Worker) bool { return w.Reachability == Dialable })
	fast := lists.Where(dialable, func(w Worker) bool { return !w.SlowLink() })
	return canAllReduce(workers) && len(dialable) < len(workers) && 2*len(fast) <= len(workers)
}

// An StepEstimate describes the step of some workers. It knows neither latency nor the time of an update.
type StepEstimate struct {
	Plan                        Plan
	StepSeconds, ComputeSeconds float64 // of the whole step, and of the slowest worker's computation
}

// EstimateStep returns the step of some workers. The leader sums their gradients if central is set, or if they
// cannot all-reduce.
func (b Batch) EstimateStep(workers []Worker, leaderSums bool) StepEstimate {
	leaderSums = leaderSums || !canAllReduce(workers)
	p := b.FastestPlan(workers)
	loads, computes := make([]Load, len(workers)), make([]float64, len(workers))
	for i, w := range workers {
		share := Share{Blocks: p.BlocksOf(w.ID)}
		loads[i], computes[i] = b.Load(w, len(share.Blocks), share.Len()), float64(w.SecondsPerMicroBatch*float64(share.Len()))
	}
	longest := slices.Max(computes)
	if !slices.ContainsFunc(workers, func(w Worker) bool { return !w.OnLeaderHost }) {
		return StepEstimate{p, longest, longest}
	}
	receivers, fractions := len(workers)-1+b.Replicas, make([]float64, len(workers))
	if !leaderSums {
		fractions = OwnerFractions(OwnerWeights(loads, receivers), len(workers))
	}
	var seconds float64
	var leader TransferSeconds
	for i, w := range workers {
		up, down := loads[i].traffic(fractions[i], float64(p.BlockCount()), b.FactorRatio, float64(receivers))
		switch {
		case leaderSums && w.OnLeaderHost:
			up, down = 0, 0
		case len(workers) == 1: // it needs no gradient
			down = 0
		}
		leader.Up, leader.Down = leader.Up+up, leader.Down+down
		seconds = max(seconds, overlappedStepSeconds(computes[i], max(up*b.effectiveLink(w).Up, down*b.effectiveLink(w).Down)))
	}
	leader.Down += float64(float64(max(0, b.Replicas-1)) * (1 + b.FactorRatio))
	if !leaderSums {
		leader = TransferSeconds{Up: 1 + b.FactorRatio}
	}
	transfer := max(leader.Up*max(b.FastLink.Up, b.LeaderLink.Down), leader.Down*max(b.FastLink.Down, b.LeaderLink.Up))
	return StepEstimate{p, max(seconds, overlappedStepSeconds(longest, transfer)), longest}
}

// overlappedStepSeconds is the time of a step that computes and transfers for some seconds. Transfers begin
// after the forward pass, which is a third of the computation. Of four chunks, the last one leaves
// after the computation, and returns after the others.
func overlappedStepSeconds(compute, transfer float64) float64 {
	return max(compute+float64(transfer/4), compute/3+transfer) + float64(transfer/4)
}
