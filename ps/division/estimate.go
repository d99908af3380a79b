package division

import (
	"slices"

	"convoy/internal/lists"
)

// LinkTransferSeconds holds the time that a network link needs to send (Up) and to
// receive (Down) the dense part of one gradient.
type LinkTransferSeconds struct{ Up, Down float64 }

// Reachability says whether a worker can accept and open the direct connections
// that an all-reduce needs.
type Reachability int

const (
	// Dialable means that other workers can open direct connections to the
	// worker.
	Dialable Reachability = iota
	// OutboundOnly means that the worker can dial other workers but accepts no
	// connections. Such a worker cannot be a chunk owner in an all-reduce.
	OutboundOnly
	// Partitioned means that the worker lacks some of the direct connections
	// that an all-reduce needs.
	Partitioned
)

// HasSlowLink reports whether the worker's network link is slower than the best
// link in either direction.
func (w Worker) HasSlowLink() bool { return w.SlowLinkGradientSeconds != LinkTransferSeconds{} }

// gradientTransferSeconds returns the time that the worker's link needs to transfer one
// dense gradient. For a direction that is not slow, it uses the time of the
// fastest link.
func (b StepCostModel) gradientTransferSeconds(w Worker) LinkTransferSeconds {
	return LinkTransferSeconds{max(w.SlowLinkGradientSeconds.Up, b.FastestLinkGradientSeconds.Up), max(w.SlowLinkGradientSeconds.Down, b.FastestLinkGradientSeconds.Down)}
}

// slowLinkDelay returns how many seconds longer the worker w needs than a
// worker with the fastest link, to send the given number of partial gradients
// while it receives the summed gradient.
func (b StepCostModel) slowLinkDelay(w Worker, partials int) float64 {
	if partials == 0 || !w.HasSlowLink() {
		return 0
	}
	link := b.gradientTransferSeconds(w)
	return max((link.Up-b.FastestLinkGradientSeconds.Up)*float64(partials), (link.Down-b.FastestLinkGradientSeconds.Down)*(1+b.GradientFactorsToDenseRatio))
}

// ComputePlusLinkDelaySeconds returns the time that the worker w needs to compute some
// micro-batches, plus the extra transfer time that the worker's link causes if
// it is slow.
func (b StepCostModel) ComputePlusLinkDelaySeconds(w Worker, microBatches int) float64 {
	return float64(w.SecondsPerMicroBatch*float64(microBatches)) + b.slowLinkDelay(w, 1)
}

// LinkLoadOf describes the traffic on the link of the worker w, if the worker
// computes the given numbers of partial gradients and micro-batches. The result
// excludes the traffic of the all-reduce chunks that the worker owns.
func (b StepCostModel) LinkLoadOf(w Worker, partials, microBatches int) LinkLoad {
	load := LinkLoad{PartialGradientCount: partials, GradientFactorsToDenseRatio: b.GradientFactorsToDenseRatio * float64(microBatches) / float64(b.MicroBatchCount), CannotOwnChunks: w.Reachability != Dialable}
	if w.HasSlowLink() {
		link := b.gradientTransferSeconds(w)
		load.ExtraTransferTimeRatio = LinkTransferSeconds{link.Up/b.FastestLinkGradientSeconds.Up - 1, link.Down/b.FastestLinkGradientSeconds.Down - 1}
	}
	return load
}

// LinkSlowdown returns the transfer time of the worker's link divided by that
// of the fastest link, in the worse direction. It is 1 for a fast link.
func (b StepCostModel) LinkSlowdown(w Worker) float64 {
	return max(b.gradientTransferSeconds(w).Up/b.FastestLinkGradientSeconds.Up, b.gradientTransferSeconds(w).Down/b.FastestLinkGradientSeconds.Down)
}

// canAllReduce reports whether the workers can run an all-reduce: there are at
// least two, at least one accepts connections, and none is partitioned.
func canAllReduce(workers []Worker) bool {
	return len(workers) > 1 && slices.ContainsFunc(workers, func(w Worker) bool { return w.Reachability == Dialable }) &&
		!slices.ContainsFunc(workers, func(w Worker) bool { return w.Reachability == Partitioned })
}

// LeaderReduceMayBeFaster reports whether the workers can run an all-reduce, but
// summing at the leader may be faster. That is so if some workers accept no
// connections, and at most half of the workers both accept connections and have
// a fast link.
func LeaderReduceMayBeFaster(workers []Worker) bool {
	dialable := lists.Where(workers, func(w Worker) bool { return w.Reachability == Dialable })
	fast := lists.Where(dialable, func(w Worker) bool { return !w.HasSlowLink() })
	return canAllReduce(workers) && len(dialable) < len(workers) && 2*len(fast) <= len(workers)
}

// A StepEstimate is the predicted duration of a training step with a given set
// of workers. It models computation and bandwidth, but neither network latency
// nor the optimizer's update.
type StepEstimate struct {
	Plan Plan
	// TotalStepSeconds is the estimated time of the whole training step, including
	// the transfer of gradients.
	TotalStepSeconds float64
	// ComputeSeconds is the estimated compute time of the slowest worker in the
	// step.
	ComputeSeconds float64
}

// EstimateStep predicts the duration of a training step with the given workers
// and their fastest plan. The model lets the leader sum the gradients if
// leaderReduces is true or if the workers cannot run an all-reduce.
func (b StepCostModel) EstimateStep(workers []Worker, leaderReduces bool) StepEstimate {
	leaderReduces = leaderReduces || !canAllReduce(workers)
	p := b.FastestPlan(workers)
	loads, computes := make([]LinkLoad, len(workers)), make([]float64, len(workers))
	for i, w := range workers {
		share := WorkerShare{Blocks: p.BlocksOf(w.ID)}
		loads[i], computes[i] = b.LinkLoadOf(w, len(share.Blocks), share.MicroBatchCount()), float64(w.SecondsPerMicroBatch*float64(share.MicroBatchCount()))
	}
	longest := slices.Max(computes)
	if !slices.ContainsFunc(workers, func(w Worker) bool { return !w.OnLeaderHost }) {
		return StepEstimate{p, longest, longest}
	}
	receivers, fractions := len(workers)-1+b.ReplicaCount, make([]float64, len(workers))
	if !leaderReduces {
		fractions = ChunkOwnerFractions(ChunkOwnerWeights(loads, receivers), len(workers))
	}
	var seconds float64
	var leader LinkTransferSeconds
	for i, w := range workers {
		up, down := loads[i].relativeTraffic(fractions[i], float64(p.BlockCount()), b.GradientFactorsToDenseRatio, float64(receivers))
		switch {
		case leaderReduces && w.OnLeaderHost:
			up, down = 0, 0
		case len(workers) == 1:
			// A job's only worker computes the whole gradient itself, so it need
			// not receive the gradient.
			down = 0
		}
		leader.Up, leader.Down = leader.Up+up, leader.Down+down
		seconds = max(seconds, overlappedStepSeconds(computes[i], max(up*b.gradientTransferSeconds(w).Up, down*b.gradientTransferSeconds(w).Down)))
	}
	leader.Down += float64(float64(max(0, b.ReplicaCount-1)) * (1 + b.GradientFactorsToDenseRatio))
	if !leaderReduces {
		leader = LinkTransferSeconds{Up: 1 + b.GradientFactorsToDenseRatio}
	}
	transfer := max(leader.Up*max(b.FastestLinkGradientSeconds.Up, b.SlowLeaderLinkGradientSeconds.Down), leader.Down*max(b.FastestLinkGradientSeconds.Down, b.SlowLeaderLinkGradientSeconds.Up))
	return StepEstimate{p, max(seconds, overlappedStepSeconds(longest, transfer)), longest}
}

// overlappedStepSeconds returns the duration of a step whose computation and
// gradient transfer overlap, given the seconds that each would take alone. The
// transfer can begin after the forward pass, which is a third of the
// computation. The model assumes four gradient chunks: the last chunk is sent
// after the computation, and its sum returns after those of the other chunks.
func overlappedStepSeconds(compute, transfer float64) float64 {
	return max(compute+float64(transfer/4), compute/3+transfer) + float64(transfer/4)
}
