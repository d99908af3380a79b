package lanes

import (
	"fmt"
	"math"
	"strings"
	"testing"

	"convoy/internal/test/skip"
	"convoy/kernels/internal/elementwise"
	"convoy/kernels/internal/tensor"
	"convoy/kernels/internal/test/kerneltest"
)

// laneCase is a run of stages and the examples for it.
type laneCase struct {
	name   string
	stages []Stage
	cuts   []int
}

func lenetStages(a elementwise.Activation, p Pooling) []Stage {
	return []Stage{
		{tensor.Conv{C: 1, H: 28, W: 28, O: 6, KH: 5, KW: 5, StrideH: 1, StrideW: 1, PadH: 2, PadW: 2}, a, p, elementwise.Identity},
		{tensor.Conv{C: 6, H: 14, W: 14, O: 16, KH: 5, KW: 5, StrideH: 1, StrideW: 1}, a, p, elementwise.Identity},
	}
}

var lenet5Stages = []Stage{
	{tensor.Conv{C: 1, H: 14, W: 12, O: 6, KH: 5, KW: 5, StrideH: 1, StrideW: 1}, elementwise.ScaledTanh, Subsampled, elementwise.ScaledTanh},
	{tensor.Conv{C: 6, H: 5, W: 4, O: 16, KH: 3, KW: 3, StrideH: 1, StrideW: 1}, elementwise.ScaledTanh, Subsampled, elementwise.ScaledTanh},
}

// laneStages builds stages on images of c×h×w; each is O, KH, KW, StrideH,
// StrideW, PadH, PadW.
func laneStages(c, h, w int, a []elementwise.Activation, p []Pooling, convs ...[7]int) []Stage {
	var stages []Stage
	for i, k := range convs {
		s := Stage{tensor.Conv{
			C: c, H: h, W: w, O: k[0], KH: k[1], KW: k[2], StrideH: k[3], StrideW: k[4], PadH: k[5], PadW: k[6],
		}, a[i%len(a)], p[i%len(p)], a[(i+1)%len(a)]}
		stages = append(stages, s)
		c, h, w = s.OutputShape()
	}
	return stages
}

var laneCases = []laneCase{
	{"LeNet, ReLU and max", lenetStages(elementwise.ReLU, MaxPooled), []int{0, 1, 2}},
	{"LeNet, sigmoid and average", lenetStages(elementwise.Sigmoid, AveragePooled), []int{0, 2}},
	{"3×3", laneStages(2, 6, 6, []elementwise.Activation{elementwise.ReLU}, []Pooling{Unpooled}, [7]int{3, 3, 3, 1, 1, 1, 1}, [7]int{2, 3, 3, 1, 1, 1, 1}), []int{0, 3}},
	{"max", laneStages(1, 9, 8, []elementwise.Activation{elementwise.ReLU, elementwise.Identity}, []Pooling{MaxPooled}, [7]int{7, 3, 2, 1, 1, 1, 0}, [7]int{4, 2, 3, 1, 1, 0, 1}), []int{0, 2, 5}},
	{"average", laneStages(1, 8, 9, []elementwise.Activation{elementwise.Sigmoid, elementwise.Tanh}, []Pooling{AveragePooled}, [7]int{4, 2, 3, 1, 1, 1, 1}, [7]int{5, 3, 3, 1, 1, 1, 1}), []int{0, 1, 1, 2, 4}},
	{"tanh, max", laneStages(1, 6, 6, []elementwise.Activation{elementwise.Tanh, elementwise.Sigmoid}, []Pooling{MaxPooled, Unpooled}, [7]int{2, 3, 3, 1, 1, 1, 1}, [7]int{2, 3, 3, 1, 1, 1, 1}), []int{0, 2}},
	{"scaled tanh", laneStages(1, 6, 7, []elementwise.Activation{elementwise.ScaledTanh}, []Pooling{AveragePooled, Unpooled}, [7]int{4, 2, 3, 1, 1, 1, 1}, [7]int{5, 3, 3, 1, 1, 1, 1}), []int{0, 3}},
	{"subsampled", laneStages(1, 9, 10, []elementwise.Activation{elementwise.ScaledTanh, elementwise.ReLU, elementwise.Sigmoid}, []Pooling{Subsampled}, [7]int{5, 2, 3, 1, 1, 0, 1}, [7]int{4, 3, 2, 1, 1, 1, 1}), []int{0, 2, 5}},
	{"LeNet-5's beginning", lenet5Stages, []int{0, 1, 19}},
	{"at points, max", laneStages(1, 6, 14, []elementwise.Activation{elementwise.ReLU}, []Pooling{Unpooled, MaxPooled}, [7]int{4, 1, 1, 1, 1, 0, 0}, [7]int{7, 5, 5, 1, 1, 0, 0}), []int{0, 1, 3}},
	{"at points, average", laneStages(1, 8, 24, []elementwise.Activation{elementwise.Sigmoid}, []Pooling{Unpooled, AveragePooled}, [7]int{6, 1, 1, 1, 1, 0, 0}, [7]int{3, 5, 5, 1, 1, 0, 0}), []int{0, 2}},
	{"at points, subsampled", laneStages(1, 6, 14, []elementwise.Activation{elementwise.ScaledTanh, elementwise.ReLU}, []Pooling{Unpooled, Subsampled}, [7]int{8, 1, 1, 1, 1, 0, 0}, [7]int{2, 3, 5, 1, 1, 0, 0}), []int{0, 2}},
	{"at points, unpooled", laneStages(1, 10, 14, []elementwise.Activation{elementwise.Tanh, elementwise.ReLU}, []Pooling{Unpooled}, [7]int{7, 1, 1, 1, 1, 0, 0}, [7]int{2, 7, 5, 1, 1, 0, 0}, [7]int{1, 3, 3, 1, 1, 1, 1}), []int{0, 2}},
	{"strides", laneStages(2, 11, 10, []elementwise.Activation{elementwise.Identity}, []Pooling{Unpooled}, [7]int{3, 3, 2, 2, 1, 1, 0}, [7]int{2, 3, 4, 2, 3, 1, 2}, [7]int{3, 1, 1, 2, 2, 0, 0}), []int{0, 3}},
	{"strides beyond the kernel", laneStages(1, 9, 9, []elementwise.Activation{elementwise.ReLU}, []Pooling{Unpooled, MaxPooled}, [7]int{2, 1, 1, 1, 1, 0, 0}, [7]int{3, 1, 2, 2, 3, 0, 0}), []int{0, 2}},
	{"pieces of channels", laneStages(3, 10, 9, []elementwise.Activation{elementwise.ReLU, elementwise.Identity}, []Pooling{MaxPooled, Unpooled}, [7]int{5, 11, 11, 1, 1, 4, 5}, [7]int{6, 1, 11, 1, 1, 0, 5}), []int{0, 1}},
	{"pieces, odd", laneStages(2, 5, 5, []elementwise.Activation{elementwise.Identity, elementwise.ReLU}, []Pooling{Unpooled, MaxPooled}, [7]int{3, 15, 15, 1, 1, 7, 7}, [7]int{2, 15, 15, 1, 1, 7, 7}), []int{0, 1}},
	{"pieces of rows", laneStages(1, 3, 140, []elementwise.Activation{elementwise.Identity}, []Pooling{Unpooled, AveragePooled}, [7]int{2, 2, 3, 1, 1, 0, 1}, [7]int{1, 1, 6, 1, 1, 0, 0}), []int{0, 1}},
	{"one pixel", laneStages(3, 4, 3, []elementwise.Activation{elementwise.ReLU}, []Pooling{Unpooled}, [7]int{2, 4, 3, 1, 1, 0, 0}, [7]int{3, 1, 1, 1, 1, 0, 0}), []int{0, 2}},
	{"one row, one column", laneStages(1, 3, 5, []elementwise.Activation{elementwise.ReLU}, []Pooling{Unpooled}, [7]int{2, 3, 1, 1, 1, 0, 0}, [7]int{2, 1, 3, 1, 1, 0, 1}, [7]int{2, 1, 5, 1, 1, 0, 0}), []int{0, 2}},
	{"seventeen", laneStages(1, 4, 4, []elementwise.Activation{elementwise.Sigmoid}, []Pooling{AveragePooled}, [7]int{2, 3, 3, 1, 1, 1, 1}), []int{0, 17}},
	{"groups", laneStages(1, 2, 3, []elementwise.Activation{elementwise.Identity}, []Pooling{Unpooled}, [7]int{2, 1, 2, 1, 1, 0, 0}), []int{0, 35, 35, 46, 78}},
	{"halves", laneStages(1, 3, 2, []elementwise.Activation{elementwise.Identity}, []Pooling{Unpooled}, [7]int{2, 2, 1, 1, 1, 0, 0}), []int{0, 7, 15, 15, 20, 21, 29, 34, 40}},
	{"quarters", laneStages(1, 3, 2, []elementwise.Activation{elementwise.Identity}, []Pooling{Unpooled}, [7]int{2, 2, 1, 1, 1, 0, 0}), []int{0, 3, 7, 7, 10, 14, 15, 18, 22}},
	{"ones", laneStages(1, 3, 2, []elementwise.Activation{elementwise.Identity}, []Pooling{Unpooled}, [7]int{2, 2, 1, 1, 1, 0, 0}), []int{0, 1, 2, 2, 3, 3, 3, 4, 5}},
}

func TestLanes(t *testing.T) {
	for _, c := range laneCases {
		t.Run(c.name, func(t *testing.T) {
			skip.Case(t, !strings.HasPrefix(c.name, "LeNet")) // these take seconds under emulation
			checkLanes(t, c, 1)
		})
	}
}

// There is a loop for each number of outputs and taps.
func TestEachLaneLoop(t *testing.T) {
	for outputs := 1; outputs <= maxChannelsPerMicroKernel; outputs++ {
		for taps := 1; taps <= maxTapsPerMicroKernel; taps++ {
			stages := laneStages(1, 3, 3+taps, []elementwise.Activation{elementwise.Identity}, []Pooling{MaxPooled}, [7]int{outputs, 2, taps, 1, 1, 0, 0})
			t.Run(fmt.Sprintf("%d×%d", outputs, taps), func(t *testing.T) { checkLanes(t, laneCase{stages: stages, cuts: []int{0, 3}}, 1) })
		}
	}
}

// checkLanes compares every implementation and number of threads with the
// reference.
func checkLanes(t *testing.T, c laneCase, seed uint32) {
	z := kerneltest.Noise(seed)
	n := c.cuts[len(c.cuts)-1]
	r := &laneReference{stages: c.stages}
	for _, s := range c.stages {
		r.w, r.b = append(r.w, z.Floats(s.Conv.NumWeights())), append(r.b, z.Floats(s.NumBiases()))
	}
	o, h, w := c.stages[len(c.stages)-1].OutputShape()
	x, gy := z.FloatsWithTiesAndZeros(n*c.stages[0].Conv.InputElements()), z.Floats(n*o*h*w)
	wantY, wantW, wantB := r.run(c.cuts, x, gy)
	kerneltest.EachISA(t, func(t *testing.T) {
		for _, threads := range kerneltest.ThreadCounts() {
			p := kerneltest.NewPool(t, threads)
			l := New(c.stages)
			for range 2 { // the second time with what the first left
				y := kerneltest.NaNBuffer(n * o * h * w)
				var gw, gb [][]float32
				for _, s := range c.stages {
					gw, gb = append(gw, kerneltest.NaNBuffer(s.Conv.NumWeights())), append(gb, kerneltest.NaNBuffer(s.NumBiases()))
				}
				l.PackWeights(r.w, true)
				l.Forward(p, c.cuts, x, r.b, y)
				kerneltest.AssertSameBits(t, "y", y, wantY)
				l.Backward(p, gy, gw, gb)
				for i := range gw {
					kerneltest.AssertSameBits(t, fmt.Sprintf("gb of stage %d", i), gb[i], wantB[i])
					kerneltest.AssertSameBits(t, fmt.Sprintf("gw of stage %d", i), gw[i], wantW[i])
				}
			}
		}
	})
}

// FuzzLanes tries stages of any shape that Fits.
func FuzzLanes(f *testing.F) {
	f.Add(uint32(1), uint8(1), uint8(7), uint8(6), uint8(5), uint8(3), uint8(3), uint8(1), uint8(1), uint8(3))
	f.Add(uint32(7), uint8(3), uint8(5), uint8(9), uint8(7), uint8(5), uint8(2), uint8(2), uint8(0), uint8(11))
	f.Add(uint32(29), uint8(16), uint8(4), uint8(4), uint8(16), uint8(5), uint8(4), uint8(1), uint8(2), uint8(2))
	f.Add(uint32(40), uint8(2), uint8(12), uint8(3), uint8(13), uint8(1), uint8(3), uint8(3), uint8(1), uint8(5))
	f.Fuzz(func(t *testing.T, seed uint32, c, h, w, o, kh, kw, stride, pad, n uint8) {
		act, pool := elementwise.Activation(seed%5), Pooling(seed/5%4)
		conv := tensor.Conv{
			C: int(c%16) + 1, H: int(h%12) + 1, W: int(w%12) + 1, O: int(o%16) + 1, KH: int(kh%7) + 1, KW: int(kw%7) + 1,
			StrideH: int(stride%3) + 1, StrideW: int(stride/3%3) + 1, PadH: int(pad % 4), PadW: int(pad / 4 % 4),
		}
		stages := []Stage{{conv, act, pool, elementwise.Activation(seed / 20 % 5)}}
		if conv.H+2*conv.PadH < conv.KH || conv.W+2*conv.PadW < conv.KW || !stages[0].IsSupported() || conv.FLOPs() > 1e6 {
			t.Skip()
		}
		o2, h2, w2 := stages[0].OutputShape()
		second := Stage{tensor.Conv{
			C: o2, H: h2, W: w2, O: int(kw%5) + 1, KH: min(h2, int(c%3)+1), KW: min(w2, int(o%4)+1),
			StrideH: int(seed/16%2) + 1, StrideW: int(seed/32%2) + 1, PadH: int(seed / 64 % 2), PadW: int(seed / 128 % 2),
		}, elementwise.Activation(seed / 256 % 5), Pooling(seed / 1024 % 4), elementwise.Activation(seed / 4096 % 5)}
		if second.IsSupported() && second.Conv.FLOPs() <= 1e6 {
			stages = append(stages, second)
		}
		checkLanes(t, laneCase{stages: stages, cuts: kerneltest.RandomMicroBatchCuts(int(n%20)+1, seed)}, seed)
	})
}

// TestLanesKeepNaN: a NaN in a window is its maximum, on any path.
func TestLanesKeepNaN(t *testing.T) {
	nan := float32(math.NaN())
	stages := []Stage{{tensor.Conv{C: 1, H: 2, W: 2, O: 1, KH: 1, KW: 1, StrideH: 1, StrideW: 1}, elementwise.Identity, MaxPooled, elementwise.Identity}}
	kerneltest.EachISA(t, func(t *testing.T) {
		p, l := kerneltest.NewPool(t, 1), New(stages)
		l.PackWeights([][]float32{{1}}, false)
		for place := range 4 {
			x, y := []float32{3, 2, 1, 0}, kerneltest.NaNBuffer(1)
			x[place] = nan
			l.Forward(p, []int{0, 1}, x, [][]float32{{0}}, y)
			if y[0] == y[0] {
				t.Errorf("the maximum of %v is %v", x, y[0])
			}
			if arg := l.stages[0].argmax.row(0, 0, 0)[0]; arg != float32(place) {
				t.Errorf("the place of the maximum of %v is %v", x, arg)
			}
		}
	})
}

// The bits of a node do not depend on how it is divided: the halves' gradients
// add up to it.
func TestLanesNodeIsSumOfChildren(t *testing.T) {
	stages := laneStages(1, 6, 6, []elementwise.Activation{elementwise.Sigmoid}, []Pooling{AveragePooled}, [7]int{3, 3, 3, 1, 1, 1, 1})
	const n = 29
	z := kerneltest.Noise(5)
	s := stages[0]
	o, h, w := s.OutputShape()
	weights, bias, x, gy := z.Floats(s.Conv.NumWeights()), z.Floats(s.Conv.O), z.Floats(n*s.Conv.InputElements()), z.Floats(n*o*h*w)
	p := kerneltest.NewPool(t, 2)
	gradient := func(cuts ...int) []float32 {
		first, last := cuts[0], cuts[len(cuts)-1]
		for i := range cuts {
			cuts[i] -= first
		}
		l, gw, gb := New(stages), kerneltest.NaNBuffer(len(weights)), kerneltest.NaNBuffer(len(bias))
		l.PackWeights([][]float32{weights}, true)
		l.Forward(p, cuts, x[first*s.Conv.InputElements():last*s.Conv.InputElements()], [][]float32{bias}, kerneltest.NaNBuffer((last-first)*o*h*w))
		l.Backward(p, gy[first*o*h*w:last*o*h*w], [][]float32{gw}, [][]float32{gb})
		return append(gw, gb...)
	}
	left, right := gradient(0, 3, 20), gradient(20, 27, 29)
	kerneltest.AddInto(left, right)
	kerneltest.AssertSameBits(t, "the halves' sum", left, gradient(0, 3, 20, 27, 29))
}

func TestLanesPanic(t *testing.T) {
	p := kerneltest.NewPool(t, 1)
	stages := lenetStages(elementwise.ReLU, MaxPooled)
	kerneltest.MustPanic(t, "no stages", func() { New(nil) })
	kerneltest.MustPanic(t, "stages that do not meet", func() { New([]Stage{stages[1], stages[0]}) })
	kerneltest.MustPanic(t, "too many channels", func() {
		New([]Stage{{Conv: tensor.Conv{C: 1, H: 4, W: 4, O: 17, KH: 1, KW: 1, StrideH: 1, StrideW: 1}}})
	})
	l := New(stages)
	kerneltest.MustPanic(t, "weights", func() { l.PackWeights([][]float32{nil, nil}, true) })
	b := [][]float32{kerneltest.NaNBuffer(6), kerneltest.NaNBuffer(16)}
	kerneltest.MustPanic(t, "x", func() { l.Forward(p, []int{0, 1}, kerneltest.NaNBuffer(783), b, kerneltest.NaNBuffer(400)) })
	kerneltest.MustPanic(t, "y", func() { l.Forward(p, []int{0, 1}, kerneltest.NaNBuffer(784), b, kerneltest.NaNBuffer(399)) })
	kerneltest.MustPanic(t, "cuts", func() { l.Forward(p, []int{0, 1, 1, 1}, kerneltest.NaNBuffer(784), b, kerneltest.NaNBuffer(400)) })
	kerneltest.MustPanic(t, "gy", func() { l.Backward(p, kerneltest.NaNBuffer(400), nil, nil) })
}
