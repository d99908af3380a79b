// Package division divides the work of a training step among workers: the
// micro-batches to compute, and the gradient chunks to sum in an all-reduce. It
// also estimates the time of a step. All functions are pure; package protocol
// decides when to use them.
//
// A worker sends one partial gradient for each block of its micro-batches. A
// block is an aligned range: a node of the fixed reduction tree. A share of n
// micro-batches needs as many blocks as n has bits set, and any shares can be
// laid out with no more blocks than that, as in a buddy allocator (Knowlton, "A
// fast storage allocator", 1965). So a worker's blocks need not be adjacent.
//
// A gradient has a dense part, which is summed over the examples. It may also
// have factors: the per-example inputs and output gradients of large fully
// connected layers, which are concatenated instead. This package measures
// traffic in multiples of the dense part's size.
//
// Start reading at division.go, where a [StepCostModel] makes a [Plan] for some
// workers. estimate.go has the cost model, owners.go balances the all-reduce,
// groups.go forms its relay groups, and reassign.go replaces lost workers in
// the middle of a step. The tests are in
// ps/division_test.go:
//
//	go test ./ps -run 'Divide|Fastest|MendKeeps|NoLinkCarries'
package division

import (
	"cmp"
	"fmt"
	"math"
	"math/bits"
	"slices"
	"strings"

	"convoy/internal/numeric/tree"
)

const (
	// maxAssignmentSearchUnits bounds the cost of the search for the best assignment of
	// micro-batches to workers. If a batch has more micro-batches than this,
	// the search assigns them in larger units of several micro-batches.
	maxAssignmentSearchUnits = 128
	// minSearchUnitsPerWorker keeps the search for the best assignment of
	// micro-batches fine enough to balance the workers. The search enlarges its
	// unit of micro-batches only while at least this many units remain for each
	// worker.
	minSearchUnitsPerWorker = 4
)

// Worker holds the speed and the connectivity of one worker, which determine
// how many micro-batches the worker gets.
type Worker struct {
	ID string
	// SecondsPerMicroBatch is the time that the worker needs to compute one
	// micro-batch. It must be positive.
	SecondsPerMicroBatch float64
	// MaxMicroBatchesPerBlock is the largest number of micro-batches that the worker sums
	// into one partial gradient. Zero means no limit.
	MaxMicroBatchesPerBlock int

	// SlowLinkGradientSeconds is the time that the worker's network link needs to transfer one
	// dense gradient. It is zero in each direction in which the link is as fast
	// as the best link.
	SlowLinkGradientSeconds LinkTransferSeconds
	Reachability            Reachability
	// OnLeaderHost is true if the worker runs on the same machine as the
	// leader.
	OnLeaderHost bool
}

// A WorkerShare is the set of micro-batches that one worker computes in each step, as
// blocks (aligned ranges of micro-batches) in ascending order.
type WorkerShare struct {
	WorkerID string
	Blocks   []tree.Node
}

// MicroBatchCount returns the number of micro-batches in the worker's share.
func (s WorkerShare) MicroBatchCount() (n int) {
	for _, b := range s.Blocks {
		n += b.High - b.Low
	}
	return n
}

// A Plan assigns the micro-batches of a step to workers. It has one WorkerShare for
// each worker that gets any micro-batches, in the order in which the workers
// were passed in.
type Plan []WorkerShare

// BlocksOf returns the blocks of micro-batches that the plan assigns to a
// worker, or nil if the worker gets none.
func (p Plan) BlocksOf(worker string) []tree.Node {
	for _, s := range p {
		if s.WorkerID == worker {
			return s.Blocks
		}
	}
	return nil
}

// BlockCount returns the number of blocks of micro-batches in all workers'
// shares. Each block yields one partial gradient.
func (p Plan) BlockCount() (n int) {
	for _, s := range p {
		n += len(s.Blocks)
	}
	return n
}

// Equal reports whether both plans assign the same blocks of micro-batches to
// the same workers.
func (p Plan) Equal(q Plan) bool {
	return slices.EqualFunc(p, q, func(a, b WorkerShare) bool { return a.WorkerID == b.WorkerID && slices.Equal(a.Blocks, b.Blocks) })
}

func (p Plan) String() string {
	var shares []string
	for _, s := range p {
		text := s.WorkerID
		for _, r := range MergeAdjacentBlocks(s.Blocks) {
			text += fmt.Sprint(" ", r)
		}
		shares = append(shares, text)
	}
	return strings.Join(shares, ", ")
}

// MergeAdjacentBlocks merges adjacent blocks of micro-batches into contiguous ranges. The
// blocks must be in ascending order. Unlike a block, a merged range need not be
// aligned.
func MergeAdjacentBlocks(blocks []tree.Node) (ranges []tree.Node) {
	for _, b := range blocks {
		if last := len(ranges) - 1; last >= 0 && ranges[last].High == b.Low {
			ranges[last].High = b.High
		} else {
			ranges = append(ranges, b)
		}
	}
	return ranges
}

// StepCostModel describes the batch of one training step, whose micro-batches are
// divided among workers, and the cost of sending the step's gradients.
type StepCostModel struct {
	// MicroBatchCount is the number of micro-batches in the batch. It is a power
	// of two.
	MicroBatchCount int
	// MinMicroBatchesPerBlock is the smallest number of micro-batches that a worker can be given.
	// Every worker's share is a multiple of this number.
	MinMicroBatchesPerBlock int
	// SendSecondsPerPartial is the time that a worker needs to send one partial
	// gradient.
	SendSecondsPerPartial float64

	// FastestLinkGradientSeconds is the time that the fastest worker's network link needs to
	// transfer one dense gradient.
	FastestLinkGradientSeconds LinkTransferSeconds
	// SlowLeaderLinkGradientSeconds is the time that the leader's network link needs to transfer
	// one dense gradient. It is zero in each direction in which that link is
	// not slow.
	SlowLeaderLinkGradientSeconds LinkTransferSeconds
	// GradientFactorsToDenseRatio is the size of the whole batch's gradient factors, divided by
	// the size of the dense gradient. Factors are the per-example inputs and
	// output gradients that large fully connected layers send instead of their
	// weight gradient.
	GradientFactorsToDenseRatio float64
	// ReplicaCount is the number of coordinators that receive each gradient,
	// including the leader.
	ReplicaCount int
}

// EvenPlan divides the micro-batches among workers that are assumed to be
// equally fast. The largest share is as small as possible. Within that limit
// the shares have the fewest aligned blocks, and so the fewest partial
// gradients: five workers get 2, 2, 4, 4 and 4 of 16 micro-batches. If there
// are too many workers, the last ones get nothing.
func (b StepCostModel) EvenPlan(workers []Worker) Plan {
	units := b.MicroBatchCount / b.MinMicroBatchesPerBlock
	workers = workers[:min(len(workers), units)]
	counts := make([]int, len(workers))
	for i := range counts {
		counts[i] = (i+1)*units/len(counts) - i*units/len(counts)
	}
	if largest := slices.Max(counts); largest > 2 && units <= maxAssignmentSearchUnits {
		cost := slices.Repeat([]float64{math.Inf(1)}, largest+1)
		for n := 1; n <= largest; n++ {
			blocks := bits.OnesCount(uint(n))
			cost[n] = float64(blocks*blocks*units*units + n*n)
		}
		_, counts = minCostSplit(slices.Repeat([][]float64{cost}, len(workers)), units, math.Inf(1), func(sum, x float64) float64 { return sum + x })
		slices.Sort(counts)
	}
	for i := range counts {
		counts[i] *= b.MinMicroBatchesPerBlock
	}
	return planFromMicroBatchCounts(workers, counts)
}

// LargestShareOfEvenSplit returns the number of micro-batches in the largest share when the
// batch is divided evenly among workerCount workers.
func (b StepCostModel) LargestShareOfEvenSplit(workerCount int) int {
	return (b.MicroBatchCount/b.MinMicroBatchesPerBlock + workerCount - 1) / workerCount * b.MinMicroBatchesPerBlock
}

// FastestPlan divides the micro-batches so that the slowest worker finishes
// computing and sending its partial gradients as early as possible. Among such
// plans it picks the one with the most equal finishing times. So a share is
// rounded to fewer partial gradients if their traffic costs more than better
// balance gains. A worker that would slow the step down gets nothing.
func (b StepCostModel) FastestPlan(workers []Worker) Plan {
	unit := b.MinMicroBatchesPerBlock
	for b.MicroBatchCount/unit > maxAssignmentSearchUnits && b.MicroBatchCount/(2*unit) >= minSearchUnitsPerWorker*len(workers) {
		unit *= 2
	}
	costs, limit := make([][]float64, len(workers)), b.stepSecondsUpperBound(workers, unit)
	for i, w := range workers {
		for n := 0; n <= b.MicroBatchCount && float64(w.SecondsPerMicroBatch*float64(n)) <= limit; n += unit {
			costs[i] = append(costs[i], b.shareSeconds(w, n))
		}
	}
	worst, _ := minCostSplit(costs, b.MicroBatchCount/unit, limit, func(worst, x float64) float64 { return max(worst, x) })
	_, counts := minCostSplit(costs, b.MicroBatchCount/unit, worst, func(sum, x float64) float64 { return sum + float64(x*x) })
	for i := range counts {
		counts[i] *= unit
	}
	return planFromMicroBatchCounts(workers, counts)
}

// SpeedSamplingPlan gives the smallest possible share of micro-batches to each
// worker for which sampled returns true, which is enough to measure that
// worker's speed. The other workers divide the remaining micro-batches, and
// there must be at least one such worker.
func (b StepCostModel) SpeedSamplingPlan(workers []Worker, sampled func(Worker) bool) Plan {
	counts, remaining := make([]int, len(workers)), b.MicroBatchCount
	var others []int
	for i, w := range workers {
		if !sampled(w) {
			others = append(others, i)
		} else if remaining > b.MinMicroBatchesPerBlock || b.MicroBatchCount == remaining {
			counts[i], remaining = b.MinMicroBatchesPerBlock, remaining-b.MinMicroBatchesPerBlock
		}
	}
	for ; remaining > 0; remaining -= b.MinMicroBatchesPerBlock {
		next := slices.MinFunc(others, func(i, j int) int {
			return cmp.Compare(b.ComputePlusLinkDelaySeconds(workers[i], counts[i]+b.MinMicroBatchesPerBlock), b.ComputePlusLinkDelaySeconds(workers[j], counts[j]+b.MinMicroBatchesPerBlock))
		})
		counts[next] += b.MinMicroBatchesPerBlock
	}
	return planFromMicroBatchCounts(workers, counts)
}

// stepSecondsUpperBound returns an upper bound on the step time of the fastest
// plan, which prunes the search. The bound is the step time with shares in
// proportion to the workers' speeds, rounded up to whole units.
func (b StepCostModel) stepSecondsUpperBound(workers []Worker, microBatchesPerUnit int) (seconds float64) {
	rate := 0.0
	for _, w := range workers {
		rate += 1 / w.SecondsPerMicroBatch
	}
	for _, w := range workers {
		share := int(float64(b.MicroBatchCount)/(w.SecondsPerMicroBatch*rate)) + microBatchesPerUnit
		for n := microBatchesPerUnit; n <= min(share, b.MicroBatchCount); n += microBatchesPerUnit {
			seconds = max(seconds, b.shareSeconds(w, n))
		}
	}
	return seconds
}

// SlowestWorkerSeconds returns how long the slowest worker takes to compute its
// micro-batches under the plan p and to send its partial gradients.
func (b StepCostModel) SlowestWorkerSeconds(p Plan, workers []Worker) (slowest float64) {
	for _, w := range workers {
		share, partials := WorkerShare{Blocks: p.BlocksOf(w.ID)}, 0
		for _, n := range share.Blocks {
			partials += w.minPartialCount(n.High - n.Low)
		}
		slowest = max(slowest, b.shareSecondsWithPartials(w, share.MicroBatchCount(), partials))
	}
	return slowest
}

// shareSeconds returns how long the worker w takes to compute some
// micro-batches and to send the result in as few partial gradients as possible.
func (b StepCostModel) shareSeconds(w Worker, microBatches int) float64 {
	return b.shareSecondsWithPartials(w, microBatches, w.minPartialCount(microBatches))
}

// shareSecondsWithPartials returns how long the worker w takes to compute some
// micro-batches and to send the given number of partial gradients. Sending
// overlaps with the backward pass, which hides up to half of a slow link's
// delay.
func (b StepCostModel) shareSecondsWithPartials(w Worker, microBatches, partials int) float64 {
	compute, delay := float64(w.SecondsPerMicroBatch*float64(microBatches)), b.slowLinkDelay(w, partials)
	return max(compute+float64(delay/2), compute/3+delay) + float64(b.SendSecondsPerPartial*float64(partials))
}

// minPartialCount returns the smallest number of partial gradients in which the
// worker can send the given number of micro-batches. Each partial gradient
// covers a power of two of micro-batches.
func (w Worker) minPartialCount(microBatches int) int {
	if w.MaxMicroBatchesPerBlock == 0 {
		return bits.OnesCount(uint(microBatches))
	}
	return microBatches/w.MaxMicroBatchesPerBlock + bits.OnesCount(uint(microBatches%w.MaxMicroBatchesPerBlock))
}

// minCostSplit divides units of work among workers by dynamic programming, and
// returns the minimum total cost and each worker's number of units. costs[i][n]
// is the cost of giving n units to worker i, and the length of costs[i] caps
// that worker's share. join combines the workers' costs into the total. No
// single worker's cost may exceed limit.
func minCostSplit(costs [][]float64, units int, limit float64, join func(total, next float64) float64) (minCost float64, counts []int) {
	// best[n] is the minimum cost of dividing n units among the workers
	// that have been processed so far.
	best := slices.Repeat([]float64{math.Inf(1)}, units+1)
	best[0] = 0
	choices := make([][]int, len(costs))
	for i, workerCosts := range costs {
		next := slices.Repeat([]float64{math.Inf(1)}, units+1)
		choices[i] = make([]int, units+1)
		for all := range next {
			for n, cost := range workerCosts[:min(all+1, len(workerCosts))] {
				if total := join(best[all-n], cost); cost <= limit && total < next[all] {
					next[all], choices[i][all] = total, n
				}
			}
		}
		best = next
	}
	counts = make([]int, len(costs))
	for i, remaining := len(costs)-1, units; i >= 0; i-- {
		counts[i] = choices[i][remaining]
		remaining -= counts[i]
	}
	return best[units], counts
}

// planFromMicroBatchCounts turns each worker's number of micro-batches into blocks, which
// are aligned ranges of micro-batches. The numbers add up to a power of two, so
// blocks that are laid out in the order of their sizes are aligned. The small
// blocks come first, so that their partial gradients are sent while the large
// blocks are computed.
func planFromMicroBatchCounts(workers []Worker, microBatchCounts []int) Plan {
	p, at := make(Plan, len(workers)), 0
	for width := 1; width <= slices.Max(microBatchCounts); width *= 2 {
		for i, n := range microBatchCounts {
			if n&width != 0 {
				p[i].Blocks, at = append(p[i].Blocks, tree.Node{Low: at, High: at + width}), at+width
			}
		}
	}
	return normalizePlan(p, workers)
}

// normalizePlan completes a plan in which p[i] holds the micro-batch blocks of
// workers[i]. It fills in the worker IDs, merges each worker's adjacent blocks
// into the largest aligned ones, and drops empty shares.
func normalizePlan(p Plan, workers []Worker) Plan {
	for i := range p {
		p[i].WorkerID = workers[i].ID
		slices.SortFunc(p[i].Blocks, func(a, b tree.Node) int { return cmp.Compare(a.Low, b.Low) })
		ranges := MergeAdjacentBlocks(p[i].Blocks)
		p[i].Blocks = nil
		// Split each contiguous range into the same aligned blocks that the
		// worker will derive from that range.
		for _, r := range ranges {
			p[i].Blocks = append(p[i].Blocks, tree.Cover(r.Low, r.High)...)
		}
	}
	return slices.DeleteFunc(p, func(s WorkerShare) bool { return len(s.Blocks) == 0 })
}
