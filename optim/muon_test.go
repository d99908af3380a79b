package optim

import (
	"math"
	"math/rand/v2"
	"slices"
	"testing"

	"convoy/gradient"
	"convoy/job"
	"convoy/kernels"
	"convoy/kernels/muon"
)

// TestMuonDividesTheTensors: hidden matrices get Muon block by block, and the others AdamW.
func TestMuonDividesTheTensors(t *testing.T) {
	cases := []struct {
		layout []gradient.Tensor
		blocks int
		share  float32
	}{
		{weights(8, 3, 3, 3), 0, 0.25},
		{weights(100, 8, 3, 3), 2, 0},
		{weights(100, 1, 3, 3), 0, 0.25},
		{[]gradient.Tensor{{Dims: []int{100}, Role: gradient.Scale}}, 0, 0.25},
		{weights(200, 16), 1, 0},
		{weights(10, 512), 0, 0.0625},
	}
	var layout []gradient.Tensor
	for _, c := range cases {
		layout = append(layout, c.layout...)
	}
	rule := RuleOf(job.Optimizer{Type: job.OptimizerMuon, Momentum: 0.8, WeightDecay: 0.1, DecayBiases: true})
	adamW := Adam{Beta1: 0.8, Beta2: 0.95, Epsilon: 1e-8, WeightDecay: 0.1, Decoupled: true}
	g := gradient.Vector{Form: formOf(layout, math.MaxInt)}
	got, want, o := StateOf(rule, layout, wave(g.Params, 1)), StateOf(rule, layout, wave(g.Params, 1)), New(rule, nil)
	for step := range 10 {
		g.Data = wave(g.Params, 2+step)
		o.Apply(got, g, Step{Before: step, LR: 0.5, Clip: 1}, false)
		low := 0
		for _, c := range cases {
			n := c.layout[0].Len()
			if c.blocks == 0 {
				kernels.Apply(adamW, adamW.At(Step{Before: step, LR: 0.5 * c.share, Clip: 1}, gradient.Weight), want.Params, want.Slots, low, g.Data[low:low+n])
			}
			for i := range c.blocks {
				s, first, end := flattenedMatrixShape(c.layout[0]), low+i*n/c.blocks, low+(i+1)*n/c.blocks
				s.Rows /= c.blocks
				muon.Settings{Momentum: 0.8, Iterations: 5}.Update(s, kernels.Scalars{Scale: 1, LR: 0.5, Decay: 0.1}, want.Params[first:end], want.Slots[0][first:end], g.Data[first:end])
			}
			low += n
		}
	}
	if got.Digest() != want.Digest() {
		t.Error("the state differs from that of the separate updates")
	}
}

// TestMuonIsDeterministic: threads, factors and updates ahead change no bit, and no snapshot.
func TestMuonIsDeterministic(t *testing.T) {
	layout := slices.Concat(weights(8, 27), weights(130, 16, 3, 3), linear("hidden", 256, 256), linear("head", 256, 10))
	rule := RuleOf(job.Optimizer{Type: job.OptimizerMuon, Momentum: 0.8, Nesterov: true, Iterations: 2, BlockRows: 16, Average: job.Average{Decay: 0.5}})
	g := gradient.Vector{Form: formOf(layout, 4), Cuts: []int{0, 4}}
	g.Data = wave(g.Len(4), 1)
	if len(g.Products) == 0 {
		t.Fatal("no layer has factors")
	}
	at, want := Step{LR: 0.1, Clip: 1}, StateOf(rule, layout, wave(g.Params, 2))
	before := want.Digest()
	full := writtenOut(g)
	kernels.Divide(full, full, 4)
	kernels.Divide(g.Data[:g.Sums], g.Data[:g.Sums], 4)
	after := New(rule, nil).Apply(want, gradient.Summed(full), at, true)
	for _, threads := range []int{1, 3, 16} {
		pool := kernels.NewPool(threads)
		t.Cleanup(pool.Close)
		o, got := New(rule, pool), StateOf(rule, layout, wave(g.Params, 2))
		snapshot, a := got.Snapshot(), arriving(g, rand.New(rand.NewPCG(uint64(threads), 0)))
		for len(a.missing) > 0 {
			a.next()
			o.Ahead(got, a.Vector, at, a.have)
		}
		between := got.Digest()
		o.Undo()
		if between == before || got.Digest() != before {
			t.Errorf("%d threads: nothing was ahead, or Undo did not restore it", threads)
		}
		o.Ahead(got, g, at, func(_, end int) bool { return end < 10_000 })
		if o.Apply(got, g, at, true) != after || snapshot.State().Digest() != before {
			t.Errorf("%d threads: the state or its snapshot differs", threads)
		}
	}
}

func TestBatchNormMomentumIsAMinimum(t *testing.T) {
	layout := []gradient.Tensor{{Dims: []int{1}, Role: gradient.Statistic, Momentum: 0.125}, {Dims: []int{1}, Role: gradient.Statistic, Momentum: 0.75}}
	s := StateOf(SGD{}, layout, make([]float32, 2))
	New(SGD{}, nil).Apply(s, gradient.Vector{Form: s.Form(1), Data: []float32{1, 1}}, Step{BatchNormMomentum: 0.5}, false)
	if !slices.Equal(s.Params, []float32{0.5, 0.75}) {
		t.Errorf("the statistics are %v", s.Params)
	}
}
