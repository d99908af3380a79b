package nn

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"convoy/internal/test/golden"
	"convoy/internal/test/skip"
)

// A windowDrawer draws layers whose windows are often almost the ones that a rewrite takes.
type windowDrawer struct {
	*rand.Rand
	as func(Layer) Layer // converts each layer with windows or padding
}

func (d windowDrawer) oneOf(values ...int) int { return values[d.IntN(len(values))] }
func (d windowDrawer) coin() bool              { return d.IntN(2) == 0 }

// near returns s, or changes one side or both to at least low.
func (d windowDrawer) near(s Sides, low int) Sides {
	return Sides{d.oneOf(s.H, s.H, s.H, low+d.IntN(4)), d.oneOf(s.W, s.W, s.W, low+d.IntN(4))}
}

func (d windowDrawer) conv(out, groups int, kernel Sides, pad int) Layer {
	return d.as(Conv{
		Out: out, Groups: groups, NoBias: d.coin(),
		KernelHW: d.near(kernel, 1), StrideHW: d.near(squareSides(1), 1), PadHW: d.near(squareSides(pad), 0), DilationHW: d.near(squareSides(1), 2),
	})
}

func (d windowDrawer) maxPool() Layer {
	return d.as(MaxPool{KernelHW: d.near(squareSides(2), 1), StrideHW: d.near(squareSides(2), 1), PadHW: d.near(squareSides(0), 0), Ceil: d.coin()})
}

func (d windowDrawer) avgPool() Layer {
	return d.as(AvgPool{KernelHW: d.near(squareSides(3), 1), StrideHW: d.near(squareSides(2), 1), PadHW: d.near(squareSides(1), 0), Ceil: d.coin(), ExcludePad: d.coin()})
}

// any draws a layer of any type that keeps the number of channels.
func (d windowDrawer) any(channels int) Layer {
	side, size := func() int { return d.IntN(5) - 1 }, Sides{1 + d.IntN(7), 1 + d.IntN(7)}
	pad := d.as(Pad{side(), side(), side(), side(), PadMode(d.IntN(4))})
	all := []Layer{
		d.conv(channels, 1, squareSides(3), 2), d.conv(channels, d.oneOf(2, channels), squareSides(3), 2), d.maxPool(), d.avgPool(),
		d.as(AdaptiveAvgPool{SizeHW: size}), d.as(AdaptiveMaxPool{SizeHW: size}), pad, pad,
	}
	return all[d.IntN(len(all))]
}

const windowPatterns = 11

// network draws one of the patterns. The layers may not fit the input.
func (d windowDrawer) network(pattern int) (Chain, Shape) {
	in, c := Shape{2, 2 + d.IntN(9), 2 + d.IntN(9)}, d.oneOf(4, 18, 32, 64, 130)
	stem, norm := Conv{Out: c, Kernel: 1}, BatchNorm{Epsilon: 0.1}
	inner, restore := d.any(c), d.as(AdaptiveAvgPool{SizeHW: Sides{in.H, in.W}})
	var layers Chain
	switch pattern {
	case 0: // lanes
		layers = Chain{d.conv(4, 1, squareSides(5), 2), Tanh{}, d.maxPool(), d.conv(5, 1, squareSides(3), 1)}
	case 1: // whole-conv
		layers = Chain{stem, d.conv(20, 1, Sides{in.H, in.W}, 0)}
	case 2: // pool-first, int16
		layers = Chain{stem, d.conv(32, 1, squareSides(1), 0), d.avgPool()}
	case 3: // fold-norm, strips, inverted
		layers = Chain{d.conv(c, 1, squareSides(3), 1), norm, SiLU{}, d.conv(c, c, squareSides(3), 1), norm, SiLU{}, d.conv(8, 1, squareSides(1), 0), norm}
	case 4: // pool-mask, pool-stem, conv-pool
		in = Shape{1, 45 + in.H, 45 + in.W}
		layers = Chain{d.conv(64, 1, squareSides(1), 0), ReLU{}, d.maxPool(), d.as(AdaptiveAvgPool{Size: 3})}
	case 5: // windows of channels, and added gradients
		layers = Chain{stem, Branches{{inner}, {inner}, {inner, SiLU{}}}}
	case 6:
		layers = Chain{stem, SiLU{}, Residual{Chain{inner, norm}, Chain{inner}}, SiLU{}}
	case 7:
		layers = Chain{stem, Residual{Layers: Chain{inner, restore}}, DenseBlock{Chain{Block{Chain{inner, restore}}}}}
	case 8: // fold-pad
		side := func() int { return d.oneOf(-1, 0, 0, 1, 1, 2) }
		pad := Pad{side(), 1 + 2*side(), side(), 1 + 2*side(), PadMode(d.oneOf(0, 0, 0, 2))}
		layers = Chain{stem, norm, d.as(pad), d.conv(c, c, squareSides(d.oneOf(1, 3, 5)), 0), norm}
	case 9: // fold-pad, inverted
		in = Shape{2, in.H * d.oneOf(1, 5), in.W * d.oneOf(1, 5)}
		half := d.oneOf(1, 2)
		pad, filter := Pad{Top: half - d.IntN(2), Bottom: half, Left: half - d.IntN(2), Right: half}, Conv{Out: c, Groups: c, Kernel: 2*half + 1, Stride: 2}
		layers = Chain{stem, norm, SiLU{}, d.as(pad), d.as(filter), norm, SiLU{}, Conv{Out: 8, Kernel: 1}, norm}
	default: // mixed precision, conv-epilogue
		layers = Chain{stem, norm, d.conv(32, 1, squareSides(3), 1), SiLU{}}
	}
	return Chain{layers, Flatten{}, Linear{Out: 3}}, in
}

// drawWindows returns a small network, and the same one by the definitions of its layers.
func drawWindows(t *testing.T, seed int) (net, plain *Net) {
	for try := uint64(0); ; try++ {
		draw := func(as func(Layer) Layer) (Chain, Shape) {
			return windowDrawer{rand.New(rand.NewPCG(uint64(seed), try)), as}.network(seed % windowPatterns)
		}
		model, in := draw(func(l Layer) Layer { return l })
		if net, err := Build(model, in, Options{}); err == nil && net.MACs() < 5e5 {
			model, _ = draw(byDefinition)
			return net, build(t, model, in)
		}
	}
}

// TestDrawnWindows guards the rewrites and the kernels against assuming square, undilated or whole windows.
func TestDrawnWindows(t *testing.T) {
	for seed := range 20 * windowPatterns {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			skip.Case(t, seed < 2*windowPatterns)
			net, plain := drawWindows(t, seed)
			checkWindows(t, net, plain)
			other, err := Build(net.layers, net.inShape, Options{Mixed: seed%2 == 0, Int16: true})
			if err == nil && seed%4 > 1 {
				other, err = other.Freeze(net.Layers()[0].Name)
			}
			if err != nil {
				t.Fatal(err)
			}
			reproduced(t, other)
		})
	}
}

// Few seeds draw these layers. Most differ in one setting from the layers that a rewrite takes.
func TestRareWindows(t *testing.T) {
	depthwise, wide := Conv{Out: 20, Kernel: 3, Pad: 1, Groups: 20}, Conv{Out: 20, Kernel: 1}
	dilated := depthwise
	dilated.Dilation = 2
	for name, c := range map[string]struct {
		in     Shape
		layers Chain
	}{
		"lanes":               {Shape{2, 7, 7}, Chain{Conv{Out: 4, Kernel: 3, Dilation: 2}}},
		"lanes, pooling":      {Shape{2, 7, 7}, Chain{Conv{Out: 4, Kernel: 3}, MaxPool{Kernel: 2, Ceil: true}}},
		"whole-conv":          {Shape{2, 3, 3}, Chain{Conv{Out: 20, KernelHW: Sides{3, 1}}}},
		"whole-conv, padding": {Shape{2, 3, 3}, Chain{Conv{Out: 20, Kernel: 3, PadHW: Sides{0, 1}}}},
		"pool-first":          {Shape{2, 6, 8}, Chain{Conv{Out: 20, KernelHW: Sides{1, 3}, NoBias: true}, AvgPool{Kernel: 2}}},
		"inverted":            {Shape{2, 6, 6}, Chain{wide, BatchNorm{}, dilated, BatchNorm{}}},
		"inverted, expansion": {Shape{2, 6, 6}, Chain{Conv{Out: 20, KernelHW: Sides{1, 3}}, BatchNorm{}, depthwise, BatchNorm{}}},
		"fold-pad":            {Shape{2, 4, 4}, Chain{wide, Pad{Bottom: 1, Mode: PadReplicate}, depthwise}},
		"strips, fused loops": {Shape{2, 6, 40}, Chain{Conv{Out: 48, Kernel: 1}, BatchNorm{}, Pad{Bottom: 1, Right: 1}, Conv{Out: 48, Kernel: 3, Stride: 2, Groups: 48}, BatchNorm{}}},
		"dilated, in parts":   {Shape{2, 300, 300}, Chain{Conv{Out: 2, Kernel: 2, Dilation: 2}, MaxPool{Kernel: 99}}},
		"pool-stem":           {Shape{1, 47, 47}, Chain{Conv{Out: 64, Kernel: 1}, MaxPool{Kernel: 2, Ceil: true}}},
	} {
		t.Run(name, func(t *testing.T) {
			plain, head := slices.Clone(c.layers), Chain{Flatten{}, Linear{Out: 3}}
			for i, l := range plain {
				if _, norm := l.(BatchNorm); !norm {
					plain[i] = byDefinition(l)
				}
			}
			checkWindows(t, build(t, Chain{c.layers, head}, c.in), build(t, Chain{plain, head}, c.in))
		})
	}
}

func checkWindows(t *testing.T, net, plain *Net) {
	for _, l := range net.Layers() {
		t.Log(l.Name, l.Layer, l.Out, l.Algorithm)
	}
	grad, scores := reproduced(t, net)
	wantGrad, wantScores := trained(t, plain, shaken(net), 1)
	golden.Near(t, "the scores", scores, wantScores, 1e-4)
	golden.Near(t, "the gradient", grad, wantGrad, 1e-4)
}

// shaken returns parameters without the zeros of initial biases.
func shaken(net *Net) []float32 {
	params := initial(net)
	for i, v := range uniform(len(params), 8) {
		params[i] += float32(v / 32)
	}
	return params
}

// trained returns the gradient of a fixed batch, and the scores of its evaluation.
func trained(t *testing.T, net *Net, params []float32, threads int) (grad, scores []float32) {
	p, b := net.NewPass(pool(t, threads)), batchOf(net, 4, 2)
	grad, scores = make([]float32, len(params)), make([]float32, len(b.Labels)*net.Classes())
	p.Gradient(params, b, grad)
	p.Examine(params, b.Images, nil, nil, scores)
	return grad, scores
}

// reproduced returns the results of trained. It checks that all ways to compute them give the same bits.
func reproduced(t *testing.T, net *Net) (grad, scores []float32) {
	params, b := shaken(net), batchOf(net, 4, 2)
	grad, scores = trained(t, net, params, 1)
	neutral := slices.DeleteFunc(slices.Clone(allRewrites), func(r *graphRewrite) bool { return r.changesRounding })
	if g, s := trained(t, net.without(neutral...), params, 3); !sameBits(g, grad) || !sameBits(s, scores) {
		t.Errorf("%+v: the bits differ on three threads without rewrites", net.options)
	}
	p, sum, second := net.NewPass(pool(t, 2)), make([]float32, len(grad)), make([]float32, len(grad))
	p.Gradient(params, b.node(0, 1), sum)
	p.Gradient(params, b.node(1, 2), second)
	for i, v := range second {
		sum[i] += v
	}
	if !sameBits(sum, grad) {
		t.Errorf("%+v: the gradient is not the sum of its micro-batches", net.options)
	}
	inferred := make([]float32, len(scores))
	net.NewInference(params, Views{}).NewRun(pool(t, 1)).Scores(b.Images, inferred)
	if !sameBits(inferred, scores) {
		t.Errorf("%+v: inference differs from evaluation", net.options)
	}
	return grad, scores
}

func TestReceptiveFieldOfOblongAndDilatedKernels(t *testing.T) {
	model := Chain{Conv{Out: 2, KernelHW: Sides{1, 7}}, Conv{Out: 2, KernelHW: Sides{7, 1}}, Conv{Out: 2, Kernel: 3, Dilation: 2}, GlobalAvgPool{}}
	for i, l := range build(t, model, Shape{1, 12, 14}).Layers() {
		if want := []int{7, 7, 11, 14}[i]; l.ReceptiveField != want {
			t.Errorf("%s has a receptive field of %d, want %d", l.Layer, l.ReceptiveField, want)
		}
	}
}

func TestWindowsThatDoNotFit(t *testing.T) {
	for want, l := range map[string]Layer{
		"dilated kernel 3×7 is larger": Conv{Out: 1, Kernel: 3, DilationHW: Sides{1, 3}},
		"its input in phases":          Conv{Out: 1, Kernel: 2, Pad: 2000, Dilation: 1999},
		"pooling window 6×6 is larger": MaxPool{Kernel: 6, Stride: 2, Ceil: true},
		"crops all 4 rows":             Pad{Top: -3, Bottom: -1},
		"reflects 5 of 5 columns":      Pad{Right: 5, Mode: PadReflect},
		"wraps 4 of 3 rows":            Pad{Top: 4, Bottom: -1, Mode: PadCircular},
		"unknown padding mode":         Pad{Mode: 4},
		"its output has 8×4100×4101":   Pad{Top: 4096, Left: 4096},
		"its output has 8×5000×5000":   AdaptiveMaxPool{Size: 5000},
		"must be at least 1":           AdaptiveAvgPool{},
	} {
		if _, err := Build(Chain{l}, Shape{8, 4, 5}, Options{}); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%v: error %v, want %q", l, err, want)
		}
	}
}
