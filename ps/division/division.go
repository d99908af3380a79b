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

// The search for a plan is bounded: more micro-batches than maxUnits are given out in blocks of
// several, as long as there are unitsEach blocks for each worker.
const maxUnits, unitsEach = 128, 4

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
	if most := slices.Max(counts); most > 2 && units <= maxUnits && !anyAdjacent(workers) {
		cost := slices.Repeat([]float64{math.Inf(1)}, most+1)
		for n := 1; n <= most; n++ {
			blocks := bits.OnesCount(uint(n))
			cost[n] = float64(blocks*blocks*units*units + n*n)
		}
		_, counts = cheapest(slices.Repeat([][]float64{cost}, len(workers)), units, math.Inf(1), func(sum, x float64) float64 { return sum + x })
		slices.Sort(counts)
	}
	for i := range counts {
		counts[i] *= b.Unit
	}
	return layOut(workers, counts)
}

// EvenShare is the largest share of Evenly.
func (b Batch) EvenShare(workers int) int {
	return (b.MicroBatches/b.Unit + workers - 1) / workers * b.Unit
}

func anyAdjacent(workers []Worker) bool {
	return slices.ContainsFunc(workers, func(w Worker) bool { return w.NeedsContiguousShare })
}

// FastestPlan returns the plan whose slowest worker is fastest, with the time to send its nodes, and
// among those the one with the most equal times. So a share is rounded to fewer blocks where
// bytes cost more than balance gains. A worker that would slow down the others gets nothing.
func (b Batch) FastestPlan(workers []Worker) Plan {
	unit := b.Unit
	for b.MicroBatches/unit > maxUnits && b.MicroBatches/(2*unit) >= unitsEach*len(workers) {
		unit *= 2
	}
	costs, limit := make([][]float64, len(workers)), b.atMost(workers, unit)
	for i, w := range workers {
		for n := 0; n <= b.MicroBatches && float64(w.SecondsPerMicroBatch*float64(n)) <= limit; n += unit {
			costs[i] = append(costs[i], b.seconds(w, n))
		}
	}
	worst, _ := cheapest(costs, b.MicroBatches/unit, limit, func(worst, x float64) float64 { return max(worst, x) })
	_, counts := cheapest(costs, b.MicroBatches/unit, worst, func(sum, x float64) float64 { return sum + float64(x*x) })
	for i := range counts {
		counts[i] *= unit
	}
	return layOut(workers, counts)
}

// SamplingPlan returns a plan that gives the smallest share to some workers, which shows their speeds. The
// others, of which there must be one, divide the rest.
func (b Batch) SamplingPlan(workers []Worker, sampled func(Worker) bool) Plan {
	counts, left := make([]int, len(workers)), b.MicroBatches
	var others []int
	for i, w := range workers {
		if !sampled(w) {
			others = append(others, i)
		} else if left > b.Unit || b.MicroBatches == left {
			counts[i], left = b.Unit, left-b.Unit
		}
	}
	for ; left > 0; left -= b.Unit {
		next := slices.MinFunc(others, func(i, j int) int {
			return cmp.Compare(b.Takes(workers[i], counts[i]+b.Unit), b.Takes(workers[j], counts[j]+b.Unit))
		})
		counts[next] += b.Unit
	}
	return layOut(workers, counts)
}

// atMost is a time that the fastest plan does not exceed: that of shares in proportion to the
// workers' speeds, rounded up.
func (b Batch) atMost(workers []Worker, unit int) (seconds float64) {
	rate := 0.0
	for _, w := range workers {
		rate += 1 / w.SecondsPerMicroBatch
	}
	for _, w := range workers {
		share := int(float64(b.MicroBatches)/(w.SecondsPerMicroBatch*rate)) + unit
		for n := unit; n <= min(share, b.MicroBatches); n += unit {
			seconds = max(seconds, b.seconds(w, n))
		}
	}
	return seconds
}

// StepSeconds is how long the slowest worker of a plan takes to compute and send its share.
func (b Batch) StepSeconds(p Plan, workers []Worker) (slowest float64) {
	for _, w := range workers {
		own, nodes := Share{Blocks: p.BlocksOf(w.ID)}, 0
		for _, n := range own.Blocks {
			nodes += w.nodes(n.High - n.Low)
		}
		slowest = max(slowest, b.secondsIn(w, own.Len(), nodes))
	}
	return slowest
}

// seconds is how long a worker takes to compute and send n micro-batches in the fewest nodes.
func (b Batch) seconds(w Worker, n int) float64 { return b.secondsIn(w, n, w.nodes(n)) }

// secondsIn is seconds for some number of nodes. The backward pass hides up to half of a slow link's delay.
func (b Batch) secondsIn(w Worker, n, nodes int) float64 {
	compute, delay := float64(w.SecondsPerMicroBatch*float64(n)), b.delay(w, nodes)
	return max(compute+float64(delay/2), compute/3+delay) + float64(b.PartialSeconds*float64(nodes))
}

// nodes is the fewest nodes that w sends for n micro-batches.
func (w Worker) nodes(n int) int {
	if w.MaxBlockSize == 0 {
		return bits.OnesCount(uint(n))
	}
	return n/w.MaxBlockSize + bits.OnesCount(uint(n%w.MaxBlockSize))
}

// cheapest divides the units among the workers so that their joined costs are least, and each
// is at most limit. costs[i][n] is that of n units for worker i, up to the most that it may get. It is dynamic
// programming over the workers.
func cheapest(costs [][]float64, units int, limit float64, join func(total, next float64) float64) (least float64, counts []int) {
	best := slices.Repeat([]float64{math.Inf(1)}, units+1) // of the workers so far, by their units
	best[0] = 0
	takes := make([][]int, len(costs))
	for i, own := range costs {
		next := slices.Repeat([]float64{math.Inf(1)}, units+1)
		takes[i] = make([]int, units+1)
		for all := range next {
			for n, cost := range own[:min(all+1, len(own))] {
				if total := join(best[all-n], cost); cost <= limit && total < next[all] {
					next[all], takes[i][all] = total, n
				}
			}
		}
		best = next
	}
	counts = make([]int, len(costs))
	for i, left := len(costs)-1, units; i >= 0; i-- {
		counts[i] = takes[i][left]
		left -= counts[i]
	}
	return best[units], counts
}

// layOut gives each worker its count of micro-batches. The counts add up to a power of two, so
// blocks in the order of their widths are aligned. The narrow ones come first: they are sent
// while the wide ones are computed.
func layOut(workers []Worker, counts []int) Plan {
	p, at := make(Plan, len(workers)), 0
	if anyAdjacent(workers) {
		for i, n := range counts {
			p[i].Blocks, at = tree.Cover(at, at+n), at+n
		}
		return named(p, workers)
	}
	for width := 1; width <= slices.Max(counts); width *= 2 {
		for i, n := range counts {
			if n&width != 0 {
				p[i].Blocks, at = append(p[i].Blocks, tree.Node{Low: at, High: at + width}), at+width
			}
		}
	}
	return named(p, workers)
}

// named completes a plan that has the blocks of each worker at its place.
func named(p Plan, workers []Worker) Plan {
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
