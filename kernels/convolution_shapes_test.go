package kernels

import (
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"testing"

	"convoy/internal/test/skip"
	"convoy/kernels/internal/direct"
	"convoy/kernels/internal/interleaved"
	"convoy/kernels/internal/tensor"
	"convoy/kernels/internal/test/kerneltest"
)

// drawConvolution returns a small convolution with groups of any width, and any window.
func drawConvolution(r *rand.Rand) Conv {
	oneOf := func(values ...int) int { return values[r.IntN(len(values))] }
	for {
		groups := oneOf(1, 2, 3, 5, 8, 13, 16, 35)
		s := Conv{
			C: groups * oneOf(1, 2, 3, 4, 8, 10, 17, 33), O: groups * oneOf(1, 2, 3, 4, 8, 10, 17, 50), Groups: groups,
			H: 1 + r.IntN(9), W: oneOf(1, 2, 5, 8, 11, 47, 270), KH: oneOf(1, 2, 3, 3, 5), KW: oneOf(1, 2, 3, 3, 11),
			StrideH: oneOf(1, 1, 2, 3), StrideW: oneOf(1, 1, 2, 4), PadH: r.IntN(4), PadW: r.IntN(4),
		}
		if s.Check() == nil && s.FLOPs() < 1e5 && s.In() < 2e4 {
			return s
		}
	}
}

func TestDrawnConvolutions(t *testing.T) {
	for seed := range 400 {
		r := rand.New(rand.NewPCG(uint64(seed), 0))
		s, n := drawConvolution(r), 1+r.IntN(3)
		t.Run(fmt.Sprintf("%+v×%d", s, n), func(t *testing.T) {
			skip.Case(t, seed < 16)
			checkConvolution(t, s, n, uint32(seed))
		})
	}
}

func groupedConv(c, side, o, kernel, stride, groups int) Conv {
	s := squareConv(c, side, o, kernel, stride, kernel/2)
	s.Groups = groups
	return s
}

// These layers have several group ranges and blocks of rows. The direct algorithm is their reference, because
// the definition would take long.
func TestLargeGroups(t *testing.T) {
	skip.Under(t, skip.Emulation, "blocks are the same everywhere")
	for i, s := range []Conv{
		groupedConv(440, 17, 880, 3, 2, 55), groupedConv(128, 41, 128, 3, 1, 32), groupedConv(50, 37, 150, 7, 3, 50),
		groupedConv(2048, 30, 512, 1, 2, 128), groupedConv(96, 2, 120, 5, 1, 4),
	} {
		t.Run(name(s), func(t *testing.T) {
			skip.Case(t, i < 2)
			kerneltest.EachAssemblyISA(t, func(t *testing.T) {
				separate := newPerGroupConvolution(s.toInternal(), func(s tensor.Conv) convAlgorithm { return direct.New(s, false) })
				want := allDirections(newPool(t, 2), &Convolution{shape: s, algorithm: separate})
				for _, threads := range []int{1, 3, 16} {
					c := NewConvolution(s, true)
					if _, ok := c.algorithm.(*interleaved.GroupedConvolution); !ok {
						t.Fatalf("the algorithm is a %T", c.algorithm)
					}
					kerneltest.AssertSameBits(t, fmt.Sprint(threads, " threads"), allDirections(newPool(t, threads), c), want)
				}
			})
		})
	}
}

// allDirections returns all results of a plan for fixed operands.
func allDirections(p *Pool, c *Convolution) []float32 {
	const n = 5
	z, s := kerneltest.Noise(1), c.shape
	x, y, gx := Maps{z.Floats(n * s.In()), s.C}, Maps{kerneltest.NaNBuffer(n * s.Out()), s.O}, Maps{z.Floats(n * s.In()), s.C}
	gw, gb := kerneltest.NaNBuffer(s.Weights()), kerneltest.NaNBuffer(s.O)
	c.Pack(p, z.Floats(s.Weights()), true)
	c.Forward(p, n, x, z.Floats(s.O), false, y)
	c.BackwardStrips(p, Source{Maps: x}, Source{Maps: y}, []int{0, 1, 1, 3, n}, gw, gb, Sink{Maps: gx}, true)
	return slices.Concat(y.V, gx.V, gw, gb)
}

// Layers with few outputs take bands, and transposed tiles for their weights.
func TestFewOutputs(t *testing.T) {
	for i, s := range []Conv{
		{C: 2, H: 6, W: 45, O: 2, KH: 5, KW: 7, StrideH: 1, StrideW: 1, PadH: 1, PadW: 3},
		{C: 1, H: 9, W: 131, O: 2, KH: 7, KW: 11, StrideH: 1, StrideW: 2, PadW: 4},
	} {
		kerneltest.EachISA(t, func(t *testing.T) {
			if interleaved.NewVerticalBandConvolution(s.toInternal(), false, 100) == nil || interleaved.NewVerticalBandConvolution(s.toInternal(), true, 100) == nil {
				t.Errorf("%+v has no bands", s)
			}
		})
		checkConvolution(t, s, 2, uint32(i+1))
	}
}

// Products with the padding are skipped. They matter if a factor is infinite, or if a sum underflows to −0.
func TestSkippedPaddingChangesNoBits(t *testing.T) {
	const tiny = 1e-30
	for _, s := range []Conv{
		{C: 16, H: 2, W: 24, O: 16, KH: 5, KW: 1, StrideH: 1, StrideW: 1, PadH: 2},
		{C: 130, H: 1, W: 40, O: 1, KH: 3, KW: 1, StrideH: 1, StrideW: 1, PadH: 1},
		{C: 130, H: 2, W: 1, O: 16, KH: 3, KW: 1, StrideH: 1, StrideW: 1, PadH: 1},
		{C: 1, H: 3, W: 50, O: 2, KH: 7, KW: 2, StrideH: 1, StrideW: 1, PadH: 3},
	} {
		checkConvolution(t, s, 2, 4)
		for _, first := range []float32{tiny, float32(math.Inf(1))} {
			all := func(v float32, n int) []float32 { return slices.Repeat([]float32{v}, n) }
			x, gy, w, cuts := Maps{all(-tiny, 2*s.In()), s.C}, Maps{all(tiny, 2*s.Out()), s.O}, all(tiny, s.Weights()), []int{0, 2}
			w[0], gy.V[0] = first, first
			y, gw := gy.clone(), slices.Clone(w)
			referenceForward(s, 2, x, w, nil, false, y)
			referenceBackwardWeights(s, x, gy, cuts, gw, nil)
			want := withOneNaN(y.V, gw)
			kerneltest.EachAssemblyISA(t, func(t *testing.T) {
				p, c, y, gw := newPool(t, 1), NewConvolution(s, true), gy.clone(), slices.Clone(w)
				c.Pack(p, w, false)
				c.Forward(p, 2, x, nil, false, y)
				c.BackwardWeights(p, x, gy, cuts, gw, nil)
				kerneltest.AssertSameBits(t, fmt.Sprint(name(s), first), withOneNaN(y.V, gw), want)
			})
		}
	}
}

// withOneNaN joins values, and gives all NaNs the same bits.
func withOneNaN(values ...[]float32) []float32 {
	all := slices.Concat(values...)
	for i, v := range all {
		if math.IsNaN(float64(v)) {
			all[i] = float32(math.NaN())
		}
	}
	return all
}

// oneGroup returns the convolution of one of the groups of s.
func oneGroup(s Conv) Conv {
	g := s.toInternal().SingleGroupShape()
	s.C, s.O, s.Groups = g.C, g.O, g.Groups
	return s
}
