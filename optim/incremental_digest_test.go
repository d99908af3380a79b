package optim

import (
	"math"
	"math/rand/v2"
	"slices"
	"testing"

	"convoy/digest"
	"convoy/gradient"
)

// Whatever has arrived early, Gradient gives the usual digest and factor, also for the next gradient
// in the same memory.
func TestArrived(t *testing.T) {
	layout := slices.Concat([]gradient.Tensor{
		{Name: "weight", Dims: []int{300, 1001}, Role: gradient.Weight},
		{Name: "mean", Dims: []int{300}, Role: gradient.Statistic, Momentum: 0.1},
		{Name: "frozen", Dims: []int{50_000}, Role: gradient.Weight, Frozen: true},
	}, network)
	rule := SGD{ClipNorm: 0.01}
	for seed := range uint64(6) {
		r, form := rand.New(rand.NewPCG(seed, 0)), formOf(layout, []int{32, math.MaxInt, math.MaxInt}[seed%3])
		o, g := New(rule, nil), gradient.Vector{Form: form, Cuts: []int{0, 32}, Data: make([]float32, form.Len(32))}
		for i := range g.Data {
			g.Data[i] = r.Float32()
		}
		a := arriving(g, r)
		for early := 1 + r.IntN(len(a.missing)); len(a.missing) > 0; early-- {
			if a.next(); early > 0 {
				o.Arrived(a.Vector, a.have)
			}
		}
		for range 2 {
			sum, clip := o.Gradient(a.Vector, digest.Sums{})
			if wantSum, wantClip := New(rule, nil).Gradient(a.Vector, digest.Sums{}); sum != wantSum || clip != wantClip || clip == 1 {
				t.Errorf("seed %d: digest %x and factor %g, want %x and %g", seed, sum, clip, wantSum, wantClip)
			}
			for i := range a.Data {
				a.Data[i] *= 2
			}
		}
	}
}
