package kernels

import (
	"math"
	"slices"
	"testing"

	"convoy/kernels/internal/split"
	"convoy/kernels/internal/test/kerneltest"
)

// gateResults returns the means, y, gfactors and gx of two examples, whose maps have a gap between
// pixels, and the same from the definitions in float64.
func gateResults(p *Pool, c, pixels, gap int) (got []float32, want []float64) {
	const n = 2
	random := kerneltest.Noise(1)
	maps := func() (Maps, []float32) {
		m, values := Maps{make([]float32, n*pixels*(c+gap)), c + gap}, random.Floats(n*pixels*c)
		CopyMaps(p, n*pixels, c, Maps{values, c}, m)
		return m, values
	}
	dense := func(m Maps) []float32 {
		values := kerneltest.NaNBuffer(n * pixels * c)
		CopyMaps(p, n*pixels, c, m, Maps{values, c})
		return values
	}
	x, xs := maps()
	z, zs := maps()
	gy, gys := maps()
	gx, gxs := maps()
	y, _ := maps()
	factors, lifts, means, gfactors := random.Floats(n*c), random.Floats(n*c), kerneltest.NaNBuffer(n*c), kerneltest.NaNBuffer(n*c)
	g, a := NewGate(c, pixels), FusedActivation{Kind: FusedSiLU}
	g.Means(p, x, means)
	g.Forward(p, factors, a, x, z, y)
	g.BackwardFactors(p, factors, a, x, z, gy, gfactors)
	g.BackwardData(p, factors, lifts, gy, Sink{Maps: gx}, true)

	m, gf := make([]float64, n*c), make([]float64, n*c)
	var ys, sums []float64
	for i, v := range xs {
		k := i/(pixels*c)*c + i%c
		u := float64(v)*float64(factors[k]) + float64(zs[i])
		s := 1 / (1 + math.Exp(-u))
		gu := float64(gys[i]) * s * (1 + u*(1-s))
		m[k], gf[k] = m[k]+float64(v)/float64(pixels), gf[k]+gu*float64(v)
		ys, sums = append(ys, u*s), append(sums, float64(gxs[i])+gu*float64(factors[k])+float64(lifts[k]))
	}
	return slices.Concat(means, dense(y), gfactors, dense(gx)), slices.Concat(m, ys, gf, sums)
}

// TestGate has one result for all implementations, numbers of threads and pitches.
func TestGate(t *testing.T) {
	for _, s := range [][2]int{{1, 1}, {19, 6}, {72, 9}, {64, split.MaxKBlockSize + 3}} { // the last has several K blocks
		first, want := gateResults(newPool(t, 1), s[0], s[1], 0)
		for i, v := range first {
			if !(math.Abs(float64(v)-want[i]) <= 1e-5*(1+math.Abs(want[i]))) {
				t.Fatalf("%v: result %d is %v, want %v", s, i, v, want[i])
			}
		}
		kerneltest.EachISA(t, func(t *testing.T) {
			for gap := range 2 {
				got, _ := gateResults(newPool(t, 2+gap), s[0], s[1], gap)
				kerneltest.AssertSameBits(t, name([]any{s, gap}), got, first)
			}
		})
	}
}
