package kernels

import (
	"math"
	"slices"
	"testing"

	"convoy/internal/test/skip"
	"convoy/kernels/internal/isa"
	"convoy/kernels/internal/strips"
	"convoy/kernels/internal/test/kerneltest"
)

// A sandwich is a convolution between two normalisations.
type sandwich struct {
	s      Conv
	cuts   []int
	groups int // of the first normalisation
	gap    int // between the pixels of its x, and of the second one's gy
	kind   FusedKind
	add    bool
}

// compute returns all results of a forward and a backward pass, in strips or pass by pass.
func (c sandwich) compute(p *Pool, strips bool) (results [][]float32) {
	s, z, a, n := c.s, kerneltest.Noise(c.s.C), FusedActivation{c.kind, 0.1}, c.cuts[len(c.cuts)-1]
	in, out := n*s.H*s.W, n*s.OutH()*s.OutW()
	first := NewNormalisation(Norm{C: s.C, Pixels: in / n, Groups: c.groups, Epsilon: 1e-3})
	second, conv := NewNormalisation(Norm{C: s.O, Pixels: out / n, Epsilon: 1e-3}), NewConvolution(s, false)
	conv.Pack(p, z.Floats(s.Weights()), true)
	scale, shift, b := z.Floats(max(s.C, s.O)), z.Floats(max(s.C, s.O)), z.Floats(s.O)
	x, gx, gz := maps(z.FloatsWithTiesAndZeros, in, s.C, c.gap), maps(z.Floats, in, s.C, 0), maps(z.FloatsWithTiesAndZeros, out, s.O, c.gap)
	activated, y, gy, last := maps(kerneltest.NaNBuffer, in, s.C, 0), maps(kerneltest.NaNBuffer, out, s.O, 0), maps(kerneltest.NaNBuffer, out, s.O, 0), maps(kerneltest.NaNBuffer, out, s.O, 0)
	gw, gb := kerneltest.NaNBuffer(s.Weights()), kerneltest.NaNBuffer(s.O)
	if strips {
		source := first.Output(p, c.cuts, scale[:s.C], shift[:s.C], a, x)
		conv.ForwardStrips(p, n, source, b, false, second.Input(c.cuts, y))
		second.Forward(p, c.cuts, scale[:s.O], shift[:s.O], a, y, Maps{}, last)
		conv.BackwardStrips(p, source, second.InputGradient(p, a, y, Maps{}, gz, gy), c.cuts, gw, gb, first.OutputGradient(a, x, gx), c.add)
	} else {
		first.Forward(p, c.cuts, scale[:s.C], shift[:s.C], a, x, Maps{}, activated)
		conv.Forward(p, n, activated, b, false, y)
		second.Forward(p, c.cuts, scale[:s.O], shift[:s.O], a, y, Maps{}, last)
		second.Backward(p, a, y, Maps{}, gz, gy, false)
		conv.BackwardWeights(p, activated, gy, c.cuts, gw, gb)
		conv.BackwardData(p, n, gy, gx, c.add)
	}
	first.Backward(p, a, x, Maps{}, gx, gx, false)
	gscale, gshift := kerneltest.NaNBuffer(s.C), kerneltest.NaNBuffer(s.C)
	first.Gradients(gscale, gshift)
	return [][]float32{last.V, gw, gb, gx.V, gscale, gshift}
}

// TestFusedDepthwise has rows that are long enough for the fused loops of AVX2, and K blocks that end
// within them.
func TestFusedDepthwise(t *testing.T) {
	if !slices.Contains(isa.Available, isa.AVX2) {
		t.Skip("only AVX2 has them")
	}
	skip.Under(t, skip.Bochs, "has no loops for AVX-512")
	defer func(set isa.Set) { isa.Active = set }(isa.Active)
	isa.Active = isa.AVX2
	for i, c := range []struct{ channels, height, width, kernel, stride, pad int }{
		{112, 40, 29, 3, 1, 1},
		{32, 23, 97, 3, 1, 1},
		{16, 12, 301, 5, 1, 2},
		{48, 65, 67, 3, 2, 1},
		{96, 66, 64, 5, 2, 2},
		{64, 46, 50, 7, 1, 3},
		{128, 70, 68, 1, 2, 0},
		{48, 75, 91, 4, 3, 0},
		{112, 46, 44, 3, 1, 3},
		{48, 34, 65, 9, 1, 4},
		{32, 23, 97, 3, 1, 1},
	} {
		s := Conv{
			C: c.channels, O: c.channels, Groups: c.channels, H: c.height, W: c.width, KH: c.kernel, KW: c.kernel,
			StrideH: c.stride, StrideW: c.stride, PadH: c.pad, PadW: c.pad,
		}
		both := sandwich{s: s, cuts: []int{0, 3, 7}, kind: []FusedKind{FusedReLU6, FusedReLU, FusedIdentity}[i%3], groups: i % 4 / 3 * 2}
		if i == 10 {
			both.gap = 4 // sweeps need whole lines, so nothing is fused
		}
		t.Run(name(c), func(t *testing.T) {
			skip.Case(t, i == 1 || i == 2 || i == 3)
			want := both.compute(newPool(t, 1), false)
			for _, threads := range []int{1, 2, 3} {
				for j, got := range both.compute(newPool(t, threads), true) {
					kerneltest.AssertSameBits(t, name([]any{c, threads, j}), got, want[j])
				}
			}
		})
	}
}

func TestStrips(t *testing.T) {
	depthwise := squareConv(40, 9, 40, 3, 2, 1)
	depthwise.Groups = 40
	for i, c := range []sandwich{
		{s: squareConv(16, 33, 24, 1, 1, 0), cuts: []int{0, 2, 4}, kind: FusedReLU6}, // has samples
		{s: squareConv(3, 92, 8, 3, 2, 1), cuts: []int{0, 0, 1, 1, 2}, kind: FusedReLU},
		{s: squareConv(72, 17, 19, 1, 1, 0), cuts: []int{0, 1, 3}, kind: FusedSiLU, gap: 5, add: true},
		{s: squareConv(5, 7, 200, 1, 1, 0), cuts: []int{0, 3}, kind: FusedHardSwish, gap: 3},
		{s: squareConv(330, 2, 312, 1, 1, 0), cuts: []int{0, 1, 2}, groups: 3}, // threads divide the outputs
		{s: squareConv(20, 8, 36, 3, 2, 1), cuts: []int{0, 2, 2}, kind: FusedLeaky, groups: 4, gap: 1},
		{s: squareConv(17, 7, 6, 1, 2, 1), cuts: []int{0, 1, 3}, kind: FusedReLU},
		{s: squareConv(7, 6, 33, 3, 1, 0), cuts: []int{0, 9}, kind: FusedReLU, add: true},
		{s: groupedConv(6, 46, 3, 1, 1, 3), cuts: []int{0, 1}, kind: FusedReLU}, // has samples
		{s: groupedConv(20, 7, 40, 3, 2, 5), cuts: []int{0, 1, 3}, kind: FusedSiLU, gap: 3, add: true},
		{s: groupedConv(16, 5, 32, 3, 1, 16), cuts: []int{0, 2}, kind: FusedReLU6},
		{s: squareConv(1, 46, 1, 5, 1, 2), cuts: []int{0, 1}, kind: FusedReLU, add: true}, // in bands
		{s: depthwise, cuts: []int{0, 2, 3}, kind: FusedReLU6},
		{s: depthwise, cuts: []int{0, 11}, kind: FusedSiLU}, // threads divide the channels of uneven K blocks
	} {
		want := c.compute(newPool(t, 1), false)
		kerneltest.EachISA(t, func(t *testing.T) {
			counts := []int{1, 2, 3, 16}
			if isa.Active == isa.Generic || testing.Short() {
				counts = counts[i%4:][:1]
			}
			for _, threads := range counts {
				for j, got := range c.compute(newPool(t, threads), true) {
					kerneltest.AssertSameBits(t, name([]any{c, threads, j}), got, want[j])
				}
			}
		})
	}
}

// TestSinkInAnyOrder reports some strips of gradients that are not all finite, and leaves others out.
func TestSinkInAnyOrder(t *testing.T) {
	const c, pixels = 24, 1501
	z, p, cuts, a := kerneltest.Noise(1), newPool(t, 1), []int{0, 1, 3}, FusedActivation{Kind: FusedReLU6}
	x, gy, vector := maps(z.Floats, 3*pixels, c, 0), maps(z.FloatsWithTiesAndZeros, 3*pixels, c, 0), z.Floats(c)
	gy.V[40*c+1], gy.V[700*c+2] = float32(math.Inf(1)), float32(math.NaN())
	backward := func(strips ...strips.Strip) []float32 {
		n, g := NewNormalisation(Norm{C: c, Pixels: pixels, Epsilon: 1e-5}), Maps{slices.Clone(gy.V), c}
		n.Output(p, cuts, vector, vector, a, x)
		sink := n.OutputGradient(a, x, g)
		for _, s := range strips {
			sink.stripSink.ReportFinishedStrip(p.threadPool().Caller(), s)
		}
		n.Backward(p, a, x, Maps{}, g, g, false)
		return g.V
	}
	kerneltest.AssertSameBits(t, "gx", backward(
		strips.Strip{FirstPixel: 0, NumPixels: 1, FirstChannel: 0, NumChannels: c}, strips.Strip{FirstPixel: 1, NumPixels: 6, FirstChannel: 0, NumChannels: c}, strips.Strip{FirstPixel: 300, NumPixels: 1400, FirstChannel: 0, NumChannels: c}, strips.Strip{FirstPixel: 7, NumPixels: 293, FirstChannel: 0, NumChannels: c},
		strips.Strip{FirstPixel: 2000, NumPixels: 2000, FirstChannel: 16, NumChannels: 8}, strips.Strip{FirstPixel: 2000, NumPixels: 1900, FirstChannel: 0, NumChannels: 16}, strips.Strip{FirstPixel: 1700, NumPixels: 3, FirstChannel: 0, NumChannels: c},
	), backward())
}
