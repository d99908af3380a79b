package optim

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"convoy/digest"
	"convoy/gradient"
	"convoy/internal/numeric/floats"
	"convoy/internal/system/host"
	"convoy/internal/test/skip"
	"convoy/kernels"
)

// TestKeptProducts: however far Ahead gets, and although gradients reuse their memory, the clip
// factor and the state have the usual bits.
func TestKeptProducts(t *testing.T) {
	skip.Under(t, skip.Emulation, "computes for a minute there; TestFactors has the same kernels")
	pool := kernels.NewPool(2)
	defer pool.Close()
	form, r := formOf(network, 32), rand.New(rand.NewPCG(1, 0))
	for _, rule := range []Rule{SGD{Momentum: 0.9, WeightDecay: 0.01, ClipNorm: 3}, SGD{ClipNorm: 1e9}} {
		o, plain := New(rule, pool), New(rule, nil)
		o.KeepProducts()
		want := StateOf(rule, network, wave(form.Params, 1))
		got, memory := want.Snapshot().State(), make([]float32, form.Len(300))
		for step, examples := range []int{minBatchToCacheDenseGradient, 300, 300, 8, minBatchToCacheDenseGradient} {
			g := gradient.Vector{Form: form, Cuts: []int{0, 5, examples}, Data: wave(form.Len(examples), step)}
			a, at := arriving(g, r), Step{Before: step, LR: 0.1, Clip: 1}
			if step == 2 { // another gradient was checked there, and dropped
				o.Gradient(gradient.Vector{Form: form, Cuts: g.Cuts, Data: memory}, digest.Sums{})
			}
			a.Data = append(memory[:0], a.Data...)
			for len(a.missing) > 0 {
				if a.next(); step%2 == 1 {
					o.Ahead(got, a.Vector, at, a.have)
				}
			}
			if step == 1 && !slices.Contains(o.expandedGradientCache.doneByTask, true) {
				t.Error("Ahead has multiplied nothing")
			}
			_, at.Clip = plain.Gradient(g, digest.Sums{})
			if _, clip := o.Gradient(a.Vector, digest.Sums{}); clip != at.Clip {
				t.Fatalf("step %d: the clip factor is %g, want %g", step, clip, at.Clip)
			}
			if examples >= minBatchToCacheDenseGradient {
				clear(form.Rows(a.Data)) // the update must not multiply again
			}
			if o.Apply(got, a.Vector, at, true) != plain.Apply(want, g, at, true) {
				t.Fatalf("step %d: the state differs", step)
			}
		}
	}
}

// BenchmarkClipped is the CPU time for the factors of AlexNet and VGG-11, with 32 examples on each
// of 1 to 64 workers: a process finds the clip factor, and updates.
func BenchmarkClipped(b *testing.B) {
	for _, inputs := range []int{6400, 25088} {
		layout, rule := slices.Concat(linear("0", inputs, 4096), linear("1", 4096, 4096)), SGD{Momentum: 0.9, ClipNorm: 1}
		form, o, at := formOf(layout, 1), New(rule, nil), Step{LR: 1e-9}
		s := StateOf(rule, layout, floats.Make(form.Params))
		step := func(workers int) (norm, update time.Duration) {
			g := gradient.Vector{Form: form, Cuts: []int{0}, Data: wave(form.Len(32*workers), 1)}
			for range workers {
				g.Cuts = append(g.Cuts, g.Examples()+32)
			}
			norm = host.OwnTime(func() { _, at.Clip = o.Gradient(g, digest.Sums{}) })
			return norm, host.OwnTime(func() { o.Apply(s, g, at, false) })
		}
		o.KeepProducts()
		step(minBatchToCacheDenseGradient / 32) // the first time memory has to be found
		for _, workers := range []int{1, 8, 16, 64} {
			for _, keep := range []bool{false, true} {
				b.Run(fmt.Sprintf("inputs=%d/workers=%d/kept=%t", inputs, workers, keep), func(b *testing.B) {
					o.expandedGradientCache.enabled = keep
					for b.Loop() {
						norm, update := step(workers)
						b.ReportMetric(1000*norm.Seconds(), "norm-ms")
						b.ReportMetric(1000*update.Seconds(), "update-ms")
					}
				})
			}
		}
	}
}
