package kernels

import (
	"math"
	"slices"
	"testing"

	"convoy/internal/test/skip"
	"convoy/kernels/internal/isa"
	"convoy/kernels/internal/test/kerneltest"
	"convoy/kernels/internal/winograd"
)

// operands are those of all directions of a convolution.
type operands struct {
	s        Conv
	cuts     []int
	x, gy    Maps
	w, b     []float32
	y, z, gx Maps // what the outputs hold before, and a shortcut
}

func newOperands(s Conv, cuts []int, seed uint32) operands {
	z, n, extra := kerneltest.Noise(seed), cuts[len(cuts)-1], int(seed%2*6)
	in, out := n*s.H*s.W, n*s.OutH()*s.OutW()
	o := operands{
		s: s, cuts: cuts, x: maps(z.Floats, in, s.C, 0), gy: maps(z.Floats, out, s.O, extra), w: z.Floats(s.Weights()),
		y: maps(z.Floats, out, s.O, extra), z: maps(z.Floats, out, s.O, 0), gx: maps(z.Floats, in, s.C, extra),
	}
	if s.KH*s.KW == 1 {
		o.x = maps(z.Floats, in, s.C, extra)
	}
	if !s.NoBias {
		o.b = z.Floats(s.O)
	}
	return o
}

// results returns y, gx and gw, and then the results of the other ways to call the plan.
func (o operands) results(p *Pool, c *Convolution) [][]float32 {
	n := o.cuts[len(o.cuts)-1]
	y, gx, gw, gb := o.y.clone(), o.gx.clone(), kerneltest.NaNBuffer(len(o.w)), slices.Clone(o.b)
	fused, added, both := o.y.clone(), o.gx.clone(), kerneltest.NaNBuffer(len(o.w))
	c.Pack(p, o.w, true)
	c.Forward(p, n, o.x, o.b, false, y)
	c.BackwardData(p, n, o.gy, gx, false)
	c.BackwardWeights(p, o.x, o.gy, o.cuts, gw, gb)
	c.BackwardStrips(p, Source{Maps: o.x}, Source{Maps: o.gy}, o.cuts, both, nil, Sink{Maps: added}, true)
	for _, kind := range []FusedKind{FusedReLU, FusedReLU6} {
		if a := (FusedActivation{Kind: kind}); c.Fuses(a) {
			c.ForwardFused(p, n, o.x, o.b, a, o.z, fused)
		}
	}
	return [][]float32{y.V, gx.V, gw, gb, fused.V, added.V, both}
}

// relativeError returns the length of got − want, divided by that of want.
func relativeError(got, want []float32) float64 {
	var difference, length float64
	for i, v := range want {
		difference, length = math.Hypot(difference, float64(got[i])-float64(v)), math.Hypot(length, float64(v))
	}
	return difference / max(length, math.SmallestNonzeroFloat64)
}

// check compares a mixed plan with float32, which must round differently in each direction.
func (o operands) check(t *testing.T, got [][]float32, c *Convolution) {
	t.Helper()
	_, transforms := c.algorithm.(*winograd.Plan)
	bound := map[bool]float64{false: 6e-4, true: 1.2e-3}[transforms]
	forward, data, weights := c.Integers()
	for i, want := range o.results(newPool(t, 1), NewConvolution(o.s, c.Direct())) {
		rounds := i >= 3 || []bool{forward, data, weights}[i]
		if e := relativeError(got[i], want); !(e < bound) || i < 3 && (e > 1e-6) != rounds {
			t.Errorf("%+v: result %d differs from float32's by %.2g of its length; integers: %t", o.s, i, e, rounds)
		}
	}
}

func withoutBias(s Conv) Conv {
	s.NoBias = true
	return s
}

// The shapes have tiles of every height, narrow last panels, odd numbers of pixels, several K blocks and
// blocks, and Winograd's tiles over the edges.
var mixedConvs = []struct {
	s      Conv
	direct bool
	cuts   []int
}{
	{squareConv(64, 5, 80, 1, 1, 0), true, []int{0, 1, 3}},
	{withoutBias(squareConv(80, 7, 64, 3, 2, 1)), true, []int{0, 0, 2, 3, 3}},
	{withoutBias(squareConv(64, 10, 80, 3, 1, 1)), false, []int{0, 1, 2}},
	{Conv{C: 96, H: 1, W: 259, O: 64, KH: 1, KW: 1, StrideH: 1, StrideW: 1}, true, []int{0, 2}},
	{squareConv(64, 9, 64, 1, 2, 0), true, []int{0, 13}},
	{Conv{C: 16, H: 37, W: 20, O: 112, KH: 4, KW: 5, StrideH: 2, StrideW: 1, PadH: 1, PadW: 2}, true, []int{0, 1, 2}},
	{squareConv(96, 8, 96, 2, 2, 0), true, []int{0, 1, 2, 3, 4}},
	{Conv{C: 128, H: 4, W: 6, O: 192, KH: 1, KW: 1, StrideH: 1, StrideW: 1, Groups: 2}, true, []int{0, 3}},
	{squareConv(1024, 4, 400, 1, 1, 0), true, []int{0, 1, 2}},
	{squareConv(80, 7, 64, 5, 1, 2), false, []int{0, 2, 5}},
	{withoutBias(squareConv(64, 23, 64, 3, 1, 1)), false, []int{0, 4, 8}},
	{squareConv(64, 47, 64, 3, 1, 0), false, []int{0, 1}},
	{withoutBias(Conv{C: 64, H: 3, W: 38, O: 64, KH: 3, KW: 3, StrideH: 1, StrideW: 1, PadH: 1, PadW: 1}), false, []int{0, 1}},
	{withoutBias(squareConv(272, 14, 144, 3, 1, 1)), false, []int{0, 1, 3}},
	{squareConv(256, 7, 304, 3, 1, 1), false, []int{0, 2}},
}

// TestMixedConvolution wants one result for all implementations and numbers of threads.
func TestMixedConvolution(t *testing.T) {
	for i, c := range mixedConvs {
		t.Run(name(c), func(t *testing.T) {
			skip.Case(t, i < 4)
			o, plan := newOperands(c.s, c.cuts, uint32(i)), NewMixedConvolution(c.s, c.direct)
			if forward, _, _ := plan.Integers(); !forward {
				t.Fatalf("the algorithm is %s", plan.Algorithm())
			}
			want := o.results(newPool(t, 1), plan)
			o.check(t, want, plan)
			eachIntegerImpl(t, func(t *testing.T) {
				counts := []int{1, 2, 3, 16}
				if isa.Active == isa.Generic || testing.Short() {
					counts = counts[i%4:][:1]
				}
				for _, threads := range counts {
					for j, got := range o.results(newPool(t, threads), NewMixedConvolution(c.s, c.direct)) {
						kerneltest.AssertSameBits(t, name([]int{threads, j}), got, want[j])
					}
				}
			})
		})
	}
}

func scale(v []float32, factor float32) {
	for i := range v {
		v[i] *= factor
	}
}

// The squares of these operands overflow or underflow in float32.
func TestMixedConvolutionHasTheRangeOfFloats(t *testing.T) {
	for i, c := range mixedConvs[:3] {
		for _, factors := range [][2]float32{{1e25, 1e-25}, {1e-28, 1e28}, {1, 1e-20}} {
			o := newOperands(withoutBias(c.s), c.cuts, 0)
			scale(o.x.V, factors[0])
			scale(o.w, factors[1])
			scale(o.gy.V, factors[0])
			if factors[0] != 1 { // gw would leave the range
				o.gy = newOperands(c.s, c.cuts, 0).gy
			}
			plan := NewMixedConvolution(o.s, c.direct)
			want := o.results(newPool(t, 1), plan)
			o.check(t, want, plan)
			kerneltest.EachAssemblyISA(t, func(t *testing.T) {
				for j, got := range o.results(newPool(t, 2), NewMixedConvolution(o.s, c.direct)) {
					kerneltest.AssertSameBits(t, name([]any{i, factors, j}), got, want[j])
				}
			})
		}
	}
}

// A result is zero or not finite exactly where it is in float32.
func TestMixedConvolutionOfZerosAndNoNumbers(t *testing.T) {
	kind := func(v float32) [2]bool { return [2]bool{v == 0, math.IsNaN(float64(v - v))} }
	for _, c := range mixedConvs[:3] {
		for _, odd := range []float32{0, float32(math.NaN()), float32(math.Inf(1))} {
			o := newOperands(withoutBias(c.s), c.cuts, 0)
			clear(o.x.V[:c.s.In()])
			clear(o.gy.V[:c.s.Out()])
			for i := 3; i < len(o.x.V); i += c.s.C {
				o.x.V[i] = 0 // a dead channel
			}
			o.x.V[len(o.x.V)-c.s.W*c.s.C/2], o.gy.V[len(o.gy.V)-1] = odd, odd
			want := o.results(newPool(t, 1), NewConvolution(o.s, c.direct))
			kerneltest.EachAssemblyISA(t, func(t *testing.T) {
				for j, got := range o.results(newPool(t, 2), NewMixedConvolution(o.s, c.direct))[:3] {
					for i, v := range got {
						if kind(v) != kind(want[j][i]) {
							t.Fatalf("%+v with %v: element %d of result %d is %v, and %v in float32", o.s, odd, i, j, v, want[j][i])
						}
					}
				}
			})
		}
	}
}

func TestOnlyWideLayersTakeIntegers(t *testing.T) {
	depthwise := squareConv(256, 14, 256, 3, 1, 1)
	depthwise.Groups = 256
	for _, c := range []struct {
		s    Conv
		want [3]bool
	}{
		{squareConv(64, 56, 256, 1, 1, 0), [3]bool{true, true, true}},
		{squareConv(64, 56, 128, 3, 2, 1), [3]bool{true, true, true}},
		{squareConv(256, 14, 256, 3, 1, 1), [3]bool{true, true, true}},
		{squareConv(512, 7, 512, 3, 1, 1), [3]bool{true, true, false}},
		{squareConv(512, 1, 512, 1, 1, 0), [3]bool{true, true, false}},
		{squareConv(16, 112, 96, 1, 1, 0), [3]bool{}},
		{squareConv(16, 32, 16, 3, 1, 1), [3]bool{}},
		{squareConv(3, 224, 64, 7, 2, 3), [3]bool{}},
		{squareConv(200, 14, 256, 1, 1, 0), [3]bool{}},
		{depthwise, [3]bool{}},
	} {
		forward, data, weights := NewMixedConvolution(c.s, false).Integers()
		if got := [3]bool{forward, data, weights}; got != c.want {
			t.Errorf("%+v: integers in the directions %v, want %v", c.s, got, c.want)
		}
	}
}
