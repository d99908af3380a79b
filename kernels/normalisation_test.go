package kernels

import (
	"math"
	"slices"
	"testing"

	"convoy/kernels/internal/norm"
	"convoy/kernels/internal/test/kerneltest"
)

// normResults computes everything that a Normalisation gives, in maps with gap unused channels.
func normResults(p *Pool, s Norm, a FusedActivation, cuts []int, sum bool, gap int) []float32 {
	random, pixels := kerneltest.Noise(7), cuts[len(cuts)-1]*s.Pixels
	maps := func() Maps {
		m := Maps{kerneltest.NaNBuffer(pixels * (s.C + gap)), s.C + gap}
		CopyMaps(p, pixels, s.C, Maps{random.Floats(pixels * s.C), s.C}, m)
		return m
	}
	x, y, gy, gx, z := maps(), maps(), maps(), maps(), Maps{}
	if sum {
		z = maps()
	}
	scale, shift, all := random.Floats(s.C), random.Floats(s.C), kerneltest.NaNBuffer(2*s.C)
	for i := range scale {
		scale[i] *= 8 // reaches both corners of ReLU6 and the tails of GELU
	}
	n := NewNormalisation(s)
	n.Forward(p, cuts, scale, shift, a, x, z, y)
	n.Backward(p, a, x, z, gy, gx, sum)
	n.Gradients(all[:s.C], all[s.C:])
	for _, m := range []Maps{y, gy, gx} {
		for q := range pixels {
			all = append(all, m.toInternal().FromPixel(q).V[:s.C]...)
		}
	}
	return all
}

// TestNormalisationHasOneResult for all implementations, numbers of threads and pitches.
func TestNormalisationHasOneResult(t *testing.T) {
	check := func(s Norm, a FusedActivation, sum bool) {
		cuts := []int{0, 2, 2, 3, 5}
		want := normResults(newPool(t, 1), s, a, cuts, sum, 0)
		kerneltest.EachISA(t, func(t *testing.T) {
			for gap := range 2 {
				kerneltest.AssertSameBits(t, name([]any{s, a, sum, gap}), normResults(newPool(t, 2+gap), s, a, cuts, sum, gap), want)
			}
		})
	}
	for kind := range FusedKind(norm.NumActivationKinds) {
		check(Norm{C: 24, Pixels: 7, Epsilon: 1e-5}, FusedActivation{kind, 0.1}, false)
		check(Norm{C: 33, Pixels: 9, Groups: 3, Epsilon: 1e-5}, FusedActivation{kind, 0.1}, true)
		for _, sum := range []bool{false, true} { // groups of rows, and rows that are left
			check(Norm{C: 64, Pixels: 7, Epsilon: 1e-5}, FusedActivation{kind, 0.1}, sum)
		}
	}
	check(Norm{C: 64, Pixels: 170, Epsilon: 1e-5}, FusedActivation{Kind: FusedReLU}, true) // several K blocks
}

// TestVarianceFarFromZero: plain sums of squares in float32 would lose all its digits.
func TestVarianceFarFromZero(t *testing.T) {
	const pixels = 40000
	x := make([]float32, pixels)
	for i := range x {
		x[i] = 10000 + float32(i%4)
	}
	n, mean, variance := NewNormalisation(Norm{C: 1, Pixels: pixels, Epsilon: 1e-5}), kerneltest.NaNBuffer(1), kerneltest.NaNBuffer(1)
	n.Forward(newPool(t, 2), []int{0, 1}, nil, []float32{0}, FusedActivation{}, Maps{x, 1}, Maps{}, Maps{slices.Clone(x), 1})
	n.Statistics(nil, mean, variance)
	if mean[0] != 10001.5 || math.Abs(float64(variance[0])-1.25*pixels/(pixels-1)) > 1e-6 {
		t.Errorf("mean %v and variance %v, want 10001.5 and 1.25003", mean, variance)
	}
}

func TestOneValueKeepsTheAssumedVariance(t *testing.T) {
	n, y, got := NewNormalisation(Norm{C: 1, Pixels: 1, Epsilon: 1e-5}), kerneltest.NaNBuffer(3), kerneltest.NaNBuffer(2)
	n.Forward(newPool(t, 1), []int{0, 1, 3}, nil, []float32{0.5}, FusedActivation{}, Maps{[]float32{9, 1, 3}, 1}, Maps{}, Maps{y, 1})
	n.Statistics([]float32{7}, got[:1], got[1:])
	kerneltest.AssertSameBits(t, "sums of means and variances, first output", append(got, y[0]), []float32{9 + 2*2, 7 + 2*2, 0.5})
}

func TestNormalDistribution(t *testing.T) {
	for u := float32(-12); u < 12; u += 1.0 / 64 {
		if got, _ := norm.NormalCDFAndDensity(u); math.Abs(float64(got)-math.Erfc(-float64(u)/math.Sqrt2)/2) > 3e-7 {
			t.Fatalf("Φ(%v) = %v, want %v", u, got, math.Erfc(-float64(u)/math.Sqrt2)/2)
		}
	}
}

func BenchmarkNormalisation(b *testing.B) {
	for _, s := range []Norm{{C: 16, Pixels: 32 * 32}, {C: 96, Pixels: 112 * 112}, {C: 256, Pixels: 14 * 14}, {C: 2048, Pixels: 7 * 7}} {
		for _, a := range []FusedActivation{{Kind: FusedReLU}, {Kind: FusedGELU}} {
			b.Run(name([]int{s.C, s.Pixels, int(a.Kind)}), func(b *testing.B) {
				s.Epsilon = 1e-5
				random, cuts := kerneltest.Noise(1), []int{0, 8, 16}
				p, n, shift := newPool(b, 1), NewNormalisation(s), random.Floats(s.C)
				x, y := Maps{Floats(16 * s.Pixels * s.C), s.C}, Maps{Floats(16 * s.Pixels * s.C), s.C}
				copy(x.V, random.Floats(len(x.V)))
				for b.Loop() {
					n.Forward(p, cuts, nil, shift, a, x, Maps{}, y)
					n.Backward(p, a, x, Maps{}, y, y, false)
				}
				b.ReportMetric(float64(b.Elapsed())/float64(b.N*len(x.V)), "ns/value")
			})
		}
	}
}
