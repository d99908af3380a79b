package kernels

import (
	"math"
	"slices"
	"testing"

	"convoy/kernels/internal/test/kerneltest"
)

// layerNormResults returns gscale, gshift, y and gx of examples x, in maps with gap unused channels.
func layerNormResults(p *Pool, c, pixels, gap int, cuts []int, x, g []float32) []float32 {
	all, random := len(x)/c, kerneltest.Noise(3)
	maps := func(v []float32) Maps {
		m := Maps{kerneltest.NaNBuffer(all * (c + gap)), c + gap}
		CopyMaps(p, all, c, Maps{v, c}, m)
		return m
	}
	in, y, gy := maps(x), maps(x), maps(g)
	n, scale, results := NewLayerNormalisation(c, 1e-6), random.Floats(c), kerneltest.NaNBuffer(2*c)
	n.Forward(p, all, scale, random.Floats(c), in, y)
	n.Backward(p, pixels, cuts, scale, in, gy, gy, results[:c], results[c:])
	for _, m := range []Maps{y, gy} {
		for q := range all {
			results = append(results, m.toInternal().FromPixel(q).V[:c]...)
		}
	}
	return results
}

// TestLayerNormalisationHasOneResult for all implementations, numbers of threads and pitches, and
// however the micro-batches are divided among callers.
func TestLayerNormalisationHasOneResult(t *testing.T) {
	for _, s := range []struct{ c, pixels int }{{1, 3}, {7, 1}, {16, 150}, {40, 19}, {96, 5}, {1030, 1}} {
		random, cuts, size := kerneltest.Noise(7), []int{0, 2, 2, 3, 5}, s.c*s.pixels
		x, g := random.Floats(5*size), random.Floats(5*size)
		want := layerNormResults(newPool(t, 1), s.c, s.pixels, 0, cuts, x, g)
		kerneltest.EachISA(t, func(t *testing.T) {
			for gap := range 2 {
				kerneltest.AssertSameBits(t, name(s), layerNormResults(newPool(t, 2+gap), s.c, s.pixels, gap, cuts, x, g), want)
			}
		})
		sums := layerNormResults(newPool(t, 1), s.c, s.pixels, 0, []int{0, 2, 2}, x[:2*size], g[:2*size])[:2*s.c]
		for i, v := range layerNormResults(newPool(t, 1), s.c, s.pixels, 0, []int{0, 1, 3}, x[2*size:], g[2*size:])[:2*s.c] {
			sums[i] += v
		}
		kerneltest.AssertSameBits(t, name(s)+" in halves", sums, want[:2*s.c])
	}
}

// TestLayerNormalisationFarFromZero: plain sums of squares would lose all digits of the variance.
func TestLayerNormalisationFarFromZero(t *testing.T) {
	const c = 40
	x, y := slices.Repeat([]float32{9999, 10001}, c/2), kerneltest.NaNBuffer(c)
	NewLayerNormalisation(c, 1e-6).Forward(newPool(t, 1), 1, slices.Repeat([]float32{1}, c), make([]float32, c), Maps{x, c}, Maps{y, c})
	for i, v := range y {
		if want := x[i] - 10000; !(math.Abs(float64(v-want)) < 1e-6) {
			t.Fatalf("channel %d is %v, want %v", i, v, want)
		}
	}
}

func BenchmarkLayerNormalisation(b *testing.B) {
	for _, s := range []struct{ c, pixels int }{{40, 56 * 56}, {96, 56 * 56}, {384, 14 * 14}} {
		b.Run(name(s), func(b *testing.B) {
			random, cuts := kerneltest.Noise(1), []int{0, 8, 16}
			p, n, scale, sums := newPool(b, 1), NewLayerNormalisation(s.c, 1e-6), random.Floats(s.c), kerneltest.NaNBuffer(2*s.c)
			x, y := Maps{Floats(16 * s.pixels * s.c), s.c}, Maps{Floats(16 * s.pixels * s.c), s.c}
			copy(x.V, random.Floats(len(x.V)))
			for b.Loop() {
				n.Forward(p, 16*s.pixels, scale, scale, x, y)
				n.Backward(p, s.pixels, cuts, scale, x, y, y, sums[:s.c], sums[s.c:])
			}
			b.ReportMetric(float64(b.Elapsed())/float64(b.N*len(x.V)), "ns/value")
		})
	}
}
