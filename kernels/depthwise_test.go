package kernels

import (
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"sync/atomic"
	"testing"

	"convoy/internal/numeric/threads"
	"convoy/internal/test/skip"
	"convoy/kernels/internal/depthwise"
	"convoy/kernels/internal/strips"
	"convoy/kernels/internal/tensor"
	"convoy/kernels/internal/test/kerneltest"
)

func depthwiseConv(c, h, w, kernel, stride, pad int) Conv {
	return Conv{C: c, H: h, W: w, O: c, KH: kernel, KW: kernel, StrideH: stride, StrideW: stride, PadH: pad, PadW: pad, Groups: c}
}

// doubling is a formula that doubles maps, and a listener that negates them.
type doubling struct {
	Maps
	begun   func()
	started atomic.Bool
}

func (d *doubling) ComputeStrip(_ *threads.Thread, dst tensor.Maps, s strips.Strip) {
	for q := range s.NumPixels {
		for c := range s.NumChannels {
			dst.V[q*dst.Pitch+c] = 2 * d.V[(s.FirstPixel+q)*d.Pitch+s.FirstChannel+c]
		}
	}
}

func (d *doubling) source() Source { return Source{d.Maps, strips.ConvInput{LazyProducer: d}} }

func (d *doubling) OnMeanSamplePixelsWritten() {
	d.begun()
	d.started.Store(true)
}

func (d *doubling) OnStripFinished(_ *threads.Thread, s strips.Strip) {
	if !d.started.Load() {
		panic("a report before begin")
	}
	for q := range s.NumPixels {
		for c := range s.NumChannels {
			d.V[(s.FirstPixel+q)*d.Pitch+s.FirstChannel+c] *= -1
		}
	}
}

// checkDepthwiseStrips compares sources, sinks and both gradients in one call with the definition.
func checkDepthwiseStrips(t *testing.T, s Conv, n int, seed uint32, threads int) {
	z, in, out, add := kerneltest.Noise(seed), n*s.H*s.W, n*s.OutH()*s.OutW(), seed%2 == 0
	x, gy := doubling{Maps: maps(z.FloatsWithTiesAndZeros, in, s.C, 0)}, doubling{Maps: maps(z.Floats, out, s.C, int(seed%3))}
	w, b, cuts := z.Floats(s.Weights()), z.Floats(s.C), kerneltest.RandomMicroBatchCuts(n, seed)
	w[0] = float32(math.Inf(1)) // shows whether the zeros around the image count
	y0, gx0 := maps(z.Floats, out, s.C, int(seed%4)), maps(z.Floats, in, s.C, int(seed%5))
	x2, gy2, gw, gb := x.clone(), gy.clone(), kerneltest.NaNBuffer(len(w)), kerneltest.NaNBuffer(s.C)
	x.ComputeStrip(nil, x2.toInternal(), strips.Strip{FirstPixel: 0, NumPixels: in, FirstChannel: 0, NumChannels: s.C})
	gy.ComputeStrip(nil, gy2.toInternal(), strips.Strip{FirstPixel: 0, NumPixels: out, FirstChannel: 0, NumChannels: s.C})
	y, gx := doubling{Maps: y0.clone()}, doubling{Maps: gx0.clone()}
	reference := convolutionReference{nil, referenceForward, referenceBackwardData, referenceBackwardWeights}.inGroups()
	reference.forward(s, n, x2, w, b, false, y.Maps)
	reference.backwardData(s, n, gy2, w, gx.Maps, add)
	reference.backwardWeights(s, x2, gy2, cuts, gw, gb)
	samples, plain := []int{0, out / 3, out - 1}, y.clone()
	samples = slices.Compact(samples)
	y.started.Store(true)
	gx.started.Store(true)
	y.OnStripFinished(nil, strips.Strip{FirstPixel: 0, NumPixels: out, FirstChannel: 0, NumChannels: s.C})
	gx.OnStripFinished(nil, strips.Strip{FirstPixel: 0, NumPixels: in, FirstChannel: 0, NumChannels: s.C})
	same := func(t *testing.T, what string, got, want []float32) {
		kerneltest.AssertSameBits(t, fmt.Sprintf("%s of %+v×%d, seed %d", what, s, n, seed), oneNaN(got), oneNaN(want))
	}
	kerneltest.EachISA(t, func(t *testing.T) {
		p, d := newPool(t, threads), NewConvolution(s, false)
		d.Pack(p, w, true)
		got := &doubling{Maps: y0.clone()}
		got.begun = func() {
			for _, q := range samples {
				same(t, "a sample", got.toInternal().FromPixel(q).V[:s.C], plain.toInternal().FromPixel(q).V[:s.C])
			}
		}
		d.ForwardStrips(p, n, x.source(), b, false, Sink{got.Maps, strips.ConvOutput{MeanSamplePixels: samples, Listener: got}})
		same(t, "y", got.V, y.V)
		got = &doubling{Maps: gx0.clone(), begun: func() {}}
		gotW, gotB := kerneltest.NaNBuffer(len(w)), kerneltest.NaNBuffer(s.C)
		d.BackwardStrips(p, x.source(), gy.source(), cuts, gotW, gotB, Sink{got.Maps, strips.ConvOutput{Listener: got}}, add)
		if threads > 1 && !got.started.Swap(true) { // threads that divide the channels leave all to the listener's owner
			got.OnStripFinished(nil, strips.Strip{FirstPixel: 0, NumPixels: in, FirstChannel: 0, NumChannels: s.C})
		}
		same(t, "gx", got.V, gx.V)
		same(t, "gw", gotW, gw)
		same(t, "gb", gotB, gb)
	})
}

// oneNaN returns a copy in which all NaNs have the same bits.
func oneNaN(v []float32) []float32 {
	v = slices.Clone(v)
	for i := range v {
		if math.IsNaN(float64(v[i])) {
			v[i] = float32(math.NaN())
		}
	}
	return v
}

func TestDepthwiseStrips(t *testing.T) {
	for i, s := range []Conv{
		depthwiseConv(24, 5, 9, 3, 1, 1),
		depthwiseConv(17, 6, 15, 3, 2, 1),
		depthwiseConv(3, 7, 8, 5, 1, 2),
		depthwiseConv(3, 7, 16, 5, 2, 2),
		depthwiseConv(2, 4, 8, 7, 1, 3),
		depthwiseConv(2, 9, 15, 7, 2, 3),
		depthwiseConv(2, 19, 16, 3, 1, 0), // more steps than rows of gy
		depthwiseConv(2, 3, 3, 2, 3, 4),   // fewer, and pixels that nothing reaches
		depthwiseConv(2, 2, 260, 3, 1, 1), // K blocks within a row
	} {
		checkDepthwiseStrips(t, s, 1+i%3, uint32(i), []int{1, 3, 16, 2}[i%4])
	}
}

// Every loop, with sizes, channels and threads by chance.
func TestDepthwiseByChance(t *testing.T) {
	skip.Long(t)
	r := rand.New(rand.NewPCG(1, 2))
	for i := range 8 * 3 * 9 {
		s := depthwiseConv(2+r.IntN(20), 1+r.IntN(8), 0, 1+i%8, 1+i/8%3, r.IntN(5))
		s.KH, s.StrideH, s.PadH = 1+r.IntN(7), 1+r.IntN(3), r.IntN(4)
		s.H, s.W = max(s.H, s.KH-2*s.PadH), max(i/24*s.StrideW+s.KW-2*s.PadW+r.IntN(s.StrideW), 1)
		checkDepthwiseStrips(t, s, 1+r.IntN(3), uint32(i), 1+r.IntN(5))
	}
}

// These have several blocks of channels, strips in a K block, and several passes over the K blocks.
func TestLargeDepthwise(t *testing.T) {
	skip.Long(t)
	skip.Under(t, skip.Emulation, "jobs are the same everywhere")
	checkDepthwiseStrips(t, depthwiseConv(200, 14, 17, 3, 1, 1), 2, 0, 1)
	checkDepthwiseStrips(t, depthwiseConv(128, 20, 40, 5, 2, 2), 2, 1, 3)
	checkDepthwiseStrips(t, depthwiseConv(650, 1, 1, 17, 1, 8), 5, 7, 2)
}

// Rows of 1 to 8 outputs under kernels of 1 to 5 rows reach each loop of each width and stride.
func TestEachDepthwiseLoop(t *testing.T) {
	for _, loop := range [][2]int{{1, 1}, {2, 1}, {3, 1}, {3, 2}, {4, 1}, {5, 1}, {5, 2}, {7, 1}, {7, 2}, {9, 1}, {11, 1}} {
		columns, stride := loop[0], loop[1]
		for i := range depthwise.MaxTilePixels {
			s := depthwiseConv(17+i%3, 0, i*stride+columns, columns, stride, 0)
			s.KH = 1 + i%depthwise.MaxWeightGradKernelRowsPerCall
			s.H = s.KH + stride
			checkDepthwiseStrips(t, s, 1, uint32(i), 1)
		}
	}
}
