// Package division divides the work of a step among workers: its micro-batches, and the chunks
// of its sums. It also estimates the time of a step. It is arithmetic only;
// package protocol decides when to use it.
//
// A worker sends one gradient for each aligned block of its micro-batches. A share of n
// micro-batches needs as many blocks as n has bits set, and any shares can be laid out with no
// more, as a buddy allocator does (Knowlton, "A fast storage allocator", 1965). So a worker's
// blocks need not be adjacent.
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

// The search for a plan is bounded: more micro-batches than maxSearchUnits are given out in blocks of
// several, as long as there are minUnitsPerWorker blocks for each worker.
const maxSearchUnits, minUnitsPerWorker = 128, 4

// Worker is what a plan needs to know of a worker.
type Worker struct {
	ID                   string
	SecondsPerMicroBatch float64 // seconds for a micro-batch, above 0
	MaxBlockSize         int     // most micro-batches that it computes as one node; 0: all
	// NeedsContiguousShare says that it takes only one range of micro-batches, as earlier releases do.
	NeedsContiguousShare bool

	Link         TransferSeconds // zero in a direction that is as fast as the best link
	Reachability Reachability
	OnLeaderHost bool // it runs on the leader's machine
}

// Share gives some blocks to a worker. They are in order.
type Share struct {
	Worker string
	Blocks []tree.Node
}

// Len is the number of micro-batches.
func (s Share) Len() (n int) {
	for _, b := range s.Blocks {
		n += b.High - b.Low
	}
	return n
}

// Plan has the shares of the workers that get any, in the order of the workers.
type Plan []Share

// BlocksOf returns the blocks of a worker.
func (p Plan) BlocksOf(worker string) []tree.Node {
	for _, s := range p {
		if s.Worker == worker {
			return s.Blocks
		}
	}
	return nil
}

// BlockCount is the number of blocks in all shares.
func (p Plan) BlockCount() (n int) {
	for _, s := range p {
		n += len(s.Blocks)
	}
	return n
}

// Equal reports whether both plans give the same blocks to the same workers.
func (p Plan) Equal(q Plan) bool {
	return slices.EqualFunc(p, q, func(a, b Share) bool { return a.Worker == b.Worker && slices.Equal(a.Blocks, b.Blocks) })
}

func (p Plan) String() string {
	var shares []string
	for _, s := range p {
		text := s.Worker
		for _, r := range Ranges(s.Blocks) {
			text += fmt.Sprint(" ", r)
		}
		shares = append(shares, text)
	}
	return strings.Join(shares, ", ")
}

// Ranges joins the adjacent ones among blocks that are in order. A range need not be aligned.
func Ranges(blocks []tree.Node) (ranges []tree.Node) {
	for _, b := range blocks {
		if last := len(ranges) - 1; last >= 0 && ranges[last].High == b.Low {
			ranges[last].High = b.High
		} else {
			ranges = append(ranges, b)
		}
	}
	return ranges
}

// Batch is what is divided.
type Batch struct {
	MicroBatches   int     // a power of two
	Unit           int     // micro-batches of the smallest block
	PartialSeconds float64 // seconds that a node takes to send

	FastLink    TransferSeconds // the fastest link of a worker
	LeaderLink  TransferSeconds // the leader's link, like a Worker's
	FactorRatio float64         // the size of the batch's rows of factors, relative to that of the sums
	Replicas    int             // coordinators that receive the gradient
}

// EvenPlan is the plan for equally fast workers. Its largest share is as small as possible, and
// within that limit the shares have the fewest blocks: five workers get 2, 2, 4, 4 and 4 of 16
// micro-batches. If there are more workers than units, the last ones get nothing.
func (b Batch) EvenPlan(workers []Worker) Plan {
	units := b.MicroBatches / b.Unit
	workers = workers[:min(len(workers), units)]
	counts := make([]int, len(workers))
	for i := range counts {
		counts[i] = (i+1)*units/len(counts) - i*units/len(counts)
	}
	if largest := slices.Max(counts); largest > 2 && units <= maxSearchUnits && !anyNeedsContiguousShare(workers) {
		cost := slices.Repeat([]float64{math.Inf(1)}, largest+1)
		for n := 1; n <= largest; n++ {
			blocks := bits.OnesCount(uint(n))
			cost[n] = float64(blocks*blocks*units*units + n*n)
		}
		_, counts = minCostSplit(slices.Repeat([][]float64{cost}, len(workers)), units, math.Inf(1), func(sum, x float64) float64 { return sum + x })
		slices.Sort(counts)
	}
	for i := range counts {
		counts[i] *= b.Unit
	}
	return layOutBlocks(workers, counts)
}

// EvenShare is the largest share of Evenly.
func (b Batch) EvenShare(workers int) int {
	return (b.MicroBatches/b.Unit + workers - 1) / workers * b.Unit
}

func anyNeedsContiguousShare(workers []Worker) bool {
	return slices.ContainsFunc(workers, func(w Worker) bool { return w.NeedsContiguousShare })
}

// FastestPlan returns the plan whose slowest worker is fastest, with the time to send its nodes, and
// among those the one with the most equal times. So a share is rounded to fewer blocks where
// bytes cost more than balance gains. A worker that would slow down the others gets nothing.
func (b Batch) FastestPlan(workers []Worker) Plan {
	unit := b.Unit
	for b.MicroBatches/unit > maxSearchUnits && b.MicroBatches/(2*unit) >= minUnitsPerWorker*len(workers) {
		unit *= 2
	}
	costs, limit := make([][]float64, len(workers)), b.stepSecondsUpperBound(workers, unit)
	for i, w := range workers {
		for n := 0; n <= b.MicroBatches && float64(w.SecondsPerMicroBatch*float64(n)) <= limit; n += unit {
			costs[i] = append(costs[i], b.shareSeconds(w, n))
		}
	}
	worst, _ := minCostSplit(costs, b.MicroBatches/unit, limit, func(worst, x float64) float64 { return max(worst, x) })
	_, counts := minCostSplit(costs, b.MicroBatches/unit, worst, func(sum, x float64) float64 { return sum + float64(x*x) })
	for i := range counts {
		counts[i] *= unit
	}
	return layOutBlocks(workers, counts)
}

// SamplingPlan returns a plan that gives the smallest share to some workers, which shows their speeds. The
// others, of which there must be one, divide the rest.
func (b Batch) SamplingPlan(workers []Worker, sampled func(Worker) bool) Plan {
	counts, remaining := make([]int, len(workers)), b.MicroBatches
	var others []int
	for i, w := range workers {
		if !sampled(w) {
			others = append(others, i)
		} else if remaining > b.Unit || b.MicroBatches == remaining {
			counts[i], remaining = b.Unit, remaining-b.Unit
		}
	}
	for ; remaining > 0; remaining -= b.Unit {
		next := slices.MinFunc(others, func(i, j int) int {
			return cmp.Compare(b.SecondsWithLinkDelay(workers[i], counts[i]+b.Unit), b.SecondsWithLinkDelay(workers[j], counts[j]+b.Unit))
		})
		counts[next] += b.Unit
	}
	return layOutBlocks(workers, counts)
}

// stepSecondsUpperBound is a time that the fastest plan does not exceed: that of shares in proportion to the
// workers' speeds, rounded up.
func (b Batch) stepSecondsUpperBound(workers []Worker, unit int) (seconds float64) {
	rate := 0.0
	for _, w := range workers {
		rate += 1 / w.SecondsPerMicroBatch
	}
	for _, w := range workers {
		share := int(float64(b.MicroBatches)/(w.SecondsPerMicroBatch*rate)) + unit
		for n := unit; n <= min(share, b.MicroBatches); n += unit {
			seconds = max(seconds, b.shareSeconds(w, n))
		}
	}
	return seconds
}

// StepSeconds is how long the slowest worker of a plan takes to compute and send its share.
func (b Batch) StepSeconds(p Plan, workers []Worker) (slowest float64) {
	for _, w := range workers {
		share, partials := Share{Blocks: p.BlocksOf(w.ID)}, 0
		for _, n := range share.Blocks {
			partials += w.minPartials(n.High - n.Low)
		}
		slowest = max(slowest, b.shareSecondsWithPartials(w, share.Len(), partials))
	}
	return slowest
}

// shareSeconds is how long a worker takes to compute and send n micro-batches in the fewest nodes.
func (b Batch) shareSeconds(w Worker, n int) float64 {
	return b.shareSecondsWithPartials(w, n, w.minPartials(n))
}

// shareSecondsWithPartials is seconds for some number of nodes. The backward pass hides up to half of a slow link's delay.
func (b Batch) shareSecondsWithPartials(w Worker, n, partials int) float64 {
	compute, delay := float64(w.SecondsPerMicroBatch*float64(n)), b.slowLinkDelay(w, partials)
	return max(compute+float64(delay/2), compute/3+delay) + float64(b.PartialSeconds*float64(partials))
}

// minPartials is the fewest nodes that w sends for n micro-batches.
func (w Worker) minPartials(n int) int {
	if w.MaxBlockSize == 0 {
		return bits.OnesCount(uint(n))
	}
	return n/w.MaxBlockSize + bits.OnesCount(uint(n%w.MaxBlockSize))
}

// minCostSplit divides the units among the workers so that their joined costs are least, and each
// is at most limit. costs[i][n] is that of n units for worker i, up to the most that it may get. It is dynamic
// programming over the workers.
func minCostSplit(costs [][]float64, units int, limit float64, join func(total, next float64) float64) (minCost float64, counts []int) {
	best := slices.Repeat([]float64{math.Inf(1)}, units+1) // of the workers so far, by their units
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

// layOutBlocks gives each worker its count of micro-batches. The counts add up to a power of two, so
// blocks in the order of their widths are aligned. The narrow ones come first: they are sent
// while the wide ones are computed.
func layOutBlocks(workers []Worker, counts []int) Plan {
	p, at := make(Plan, len(workers)), 0
	if anyNeedsContiguousShare(workers) {
		for i, n := range counts {
			p[i].Blocks, at = tree.Cover(at, at+n), at+n
		}
		return finishPlan(p, workers)
	}
	for width := 1; width <= slices.Max(counts); width *= 2 {
		for i, n := range counts {
			if n&width != 0 {
				p[i].Blocks, at = append(p[i].Blocks, tree.Node{Low: at, High: at + width}), at+width
			}
		}
	}
	return finishPlan(p, workers)
}

// finishPlan completes a plan that has the blocks of each worker at its place.
func finishPlan(p Plan, workers []Worker) Plan {
	for i := range p {
		p[i].Worker = workers[i].ID
		slices.SortFunc(p[i].Blocks, func(a, b tree.Node) int { return cmp.Compare(a.Low, b.Low) })
		ranges := Ranges(p[i].Blocks)
		p[i].Blocks = nil
		for _, r := range ranges { // as the worker joins them
			p[i].Blocks = append(p[i].Blocks, tree.Cover(r.Low, r.High)...)
		}
	}
	return slices.DeleteFunc(p, func(s Share) bool { return len(s.Blocks) == 0 })
}
