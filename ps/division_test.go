package ps_test

import (
	"fmt"
	"math"
	"math/bits"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"convoy/internal/test/property"
	"convoy/ps/division"
)

// workersOf returns workers a, b, c, … with these seconds for a micro-batch.
func workersOf(each ...float64) (workers []division.Worker) {
	for i, x := range each {
		workers = append(workers, division.Worker{ID: string(rune('a' + i)), SecondsPerMicroBatch: x})
	}
	return workers
}

func equal(n int) []division.Worker { return workersOf(slices.Repeat([]float64{1}, n)...) }

// widths is how many micro-batches each worker gets: "4 4", "-" for none.
func widths(workers []division.Worker, p division.Plan) string {
	var all []string
	for _, w := range workers {
		text := "-"
		if blocks := p.BlocksOf(w.ID); blocks != nil {
			text = fmt.Sprint(division.WorkerShare{Blocks: blocks}.MicroBatchCount())
		}
		all = append(all, text)
	}
	return strings.Join(all, " ")
}

// check fails unless a plan has each micro-batch once, in nodes of whole units.
func check(t *rapid.T, b division.StepCostModel, p division.Plan) {
	seen := make([]int, b.MicroBatchCount)
	for _, s := range p {
		for _, n := range s.Blocks {
			if !n.Valid(b.MicroBatchCount) || n.High-n.Low < b.MinMicroBatchesPerBlock {
				t.Fatalf("%v has the block %v", p, n)
			}
			for m := n.Low; m < n.High; m++ {
				seen[m]++
			}
		}
	}
	if slices.Min(seen) != 1 || slices.Max(seen) != 1 {
		t.Fatalf("%v has the micro-batches %v times", p, seen)
	}
}

func drawBatch(t *rapid.T, logMost int) division.StepCostModel {
	logM := rapid.IntRange(0, logMost).Draw(t, "log M")
	return division.StepCostModel{MicroBatchCount: 1 << logM, MinMicroBatchesPerBlock: 1 << rapid.IntRange(0, min(logM, 2)).Draw(t, "log unit")}
}

func TestDivideEvenly(t *testing.T) {
	property.Check(t, func(t *rapid.T) {
		b, workers := drawBatch(t, 10), equal(rapid.IntRange(1, 20).Draw(t, "workers"))
		p := b.EvenPlan(workers)
		check(t, b, p)
		if len(p) != min(len(workers), b.MicroBatchCount/b.MinMicroBatchesPerBlock) {
			t.Fatalf("%v leaves workers out", p)
		}
		for _, s := range p {
			if s.MicroBatchCount() > b.LargestShareOfEvenSplit(len(workers)) {
				t.Fatalf("%v has a share above %d", p, b.LargestShareOfEvenSplit(len(workers)))
			}
			if len(s.Blocks) != bits.OnesCount(uint(s.MicroBatchCount())) {
				t.Fatalf("%v has too many blocks for %s", p, s.WorkerID)
			}
		}
	})
	if got := widths(equal(5), division.StepCostModel{MicroBatchCount: 16, MinMicroBatchesPerBlock: 1}.EvenPlan(equal(5))); got != "2 2 4 4 4" {
		t.Errorf("five workers get %s", got)
	}
}

func TestDivideFastest(t *testing.T) {
	for _, c := range []struct {
		name string
		each []float64
		m    int
		node float64
		want string
	}{
		{"one", []float64{1}, 8, 0, "8"},
		{"four equal", []float64{3, 3, 3, 3}, 8, 0, "2 2 2 2"},
		{"half as fast", []float64{1, 2, 2}, 8, 0, "4 2 2"},
		{"a third as fast", []float64{1, 3}, 8, 0, "6 2"},
		{"a little slower is no reason", []float64{1, 1.05}, 8, 0, "4 4"},
		{"too slow for anything", []float64{1, 1, 100}, 8, 0, "4 4 -"},
		{"the slow ones get nothing", []float64{3, 1, 2, 1}, 2, 0, "- 1 - 1"},
		{"as many as blocks", []float64{1, 1, 1}, 2, 0, "1 1 -"},
		{"nodes cost little", []float64{1, 1, 1}, 8, 0.01, "3 3 2"},
		{"nodes cost more than micro-batches", []float64{1, 1, 1}, 8, 3, "4 4 -"},
		{"bytes against balance", []float64{1, 1, 1}, 32, 2, "12 12 8"},
		{"in units", []float64{1, 1}, 1024, 0, "512 512"},
		{"in units by speed", []float64{1, 3}, 1024, 0, "768 256"},
	} {
		workers := workersOf(c.each...)
		if got := widths(workers, division.StepCostModel{MicroBatchCount: c.m, MinMicroBatchesPerBlock: 1, SendSecondsPerPartial: c.node}.FastestPlan(workers)); got != c.want {
			t.Errorf("%s: %s, want %s", c.name, got, c.want)
		}
	}
}

// No other shares are faster.
func TestFastestIsBest(t *testing.T) {
	property.Check(t, func(t *rapid.T) {
		b := drawBatch(t, 4)
		b.SendSecondsPerPartial = float64(rapid.IntRange(0, 5).Draw(t, "node"))
		workers := equal(rapid.IntRange(1, 4).Draw(t, "workers"))
		for i := range workers {
			workers[i].SecondsPerMicroBatch = float64(rapid.IntRange(1, 9).Draw(t, "each"))
		}
		p := b.FastestPlan(workers)
		check(t, b, p)
		if got, want := b.SlowestWorkerSeconds(p, workers), exhaustive(b, workers, b.MicroBatchCount); got != want {
			t.Fatalf("the slowest of %v takes %g, the best plan %g", p, got, want)
		}
	})
}

func exhaustive(b division.StepCostModel, workers []division.Worker, left int) float64 {
	best := math.Inf(1)
	if len(workers) == 0 && left == 0 {
		return 0
	}
	for n := 0; n <= left && len(workers) > 0; n += b.MinMicroBatchesPerBlock {
		own := workers[0].SecondsPerMicroBatch*float64(n) + b.SendSecondsPerPartial*float64(bits.OnesCount(uint(n)))
		best = min(best, max(own, exhaustive(b, workers[1:], left-n)))
	}
	return best
}

func TestMendKeepsWhatWasBegun(t *testing.T) {
	property.Check(t, func(t *rapid.T) {
		b, all := drawBatch(t, 6), equal(8)
		begun := b.EvenPlan(all[:rapid.IntRange(1, 8).Draw(t, "before")])
		now := rapid.SliceOfNDistinct(rapid.SampledFrom(all), 1, 8, func(w division.Worker) string { return w.ID }).Draw(t, "now")
		p := b.ReassignLostBlocks(begun, now)
		check(t, b, p)
		for _, w := range now {
			for _, n := range begun.BlocksOf(w.ID) {
				if !slices.ContainsFunc(p.BlocksOf(w.ID), n.Overlaps) {
					t.Fatalf("%v after %v: %s has lost %v", p, begun, w.ID, n)
				}
			}
		}
	})
	b := division.StepCostModel{MicroBatchCount: 8, MinMicroBatchesPerBlock: 1}
	if got := widths(equal(4), b.ReassignLostBlocks(b.EvenPlan(equal(4)), equal(3))); got != "3 3 2 -" {
		t.Errorf("without the fourth worker the shares are %s", got)
	}
}

// busiest is what the busiest link of a worker carries in one direction, in gradients, with three
// coordinators.
func busiest(p division.Plan, workers []division.Worker) (most float64) {
	loads, receivers := make([]division.LinkLoad, len(workers)), len(workers)+2
	for i, w := range workers {
		loads[i].PartialGradientCount = len(p.BlocksOf(w.ID))
	}
	for i, f := range division.ChunkOwnerFractions(division.ChunkOwnerWeights(loads, receivers), len(workers)) {
		own := float64(loads[i].PartialGradientCount)
		most = max(most, own*(1-f)+f*float64(receivers), f*(float64(p.BlockCount())-own)+1-f)
	}
	return most
}

// With up to 16 micro-batches even shares are enough. With more, the time of a node must count: here
// it is that of NiN at 1 Gbit/s, beside 250 ms of arithmetic.
func TestNoLinkCarriesMoreThanThreeGradients(t *testing.T) {
	for _, n := range []int{3, 5, 6, 7, 12} {
		for _, m := range []int{8, 16, 32, 64} {
			b := division.StepCostModel{MicroBatchCount: m, MinMicroBatchesPerBlock: 1, SendSecondsPerPartial: 0.064}
			workers := workersOf(slices.Repeat([]float64{0.25 / float64(b.LargestShareOfEvenSplit(n))}, n)...)
			p := b.EvenPlan(workers)
			if m > 16 {
				p = b.FastestPlan(workers)
			}
			if got := busiest(p, workers); got > 3 {
				t.Errorf("%d workers, %d micro-batches: %.2f gradients with %v", n, m, got, p)
			}
		}
	}
}

// A large cluster has more workers than a small one has units.
func TestFastestUsesManyWorkers(t *testing.T) {
	workers := equal(256)
	workers[7].SecondsPerMicroBatch = 2
	b := division.StepCostModel{MicroBatchCount: 1024, MinMicroBatchesPerBlock: 1}
	if p := b.FastestPlan(workers); len(p) != len(workers) || b.SlowestWorkerSeconds(p, workers) != 5 {
		t.Errorf("%d workers take %g s, want %d and 5 s", len(p), b.SlowestWorkerSeconds(p, workers), len(workers))
	}
}
