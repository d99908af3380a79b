package nn

import (
	"math"
	"slices"
	"strings"
	"testing"

	"convoy/internal/test/golden"
)

func TestGoldenGates(t *testing.T) {
	for name, l := range map[string]Layer{
		"act_hard_swish":      HardSwish{},
		"act_hard_sigmoid":    HardSigmoid{},
		"squeeze_excite_silu": SqueezeExcite{Hidden: 5, SiLU: true},
		"squeeze_excite_hard": SqueezeExcite{Hidden: 5, Hard: true},
		"shuffled_branches":   Chain{Concat{Chain{Slice{End: 9}, Block{Chain{Slice{Start: 7}, Named{"/f", Conv{Out: 11, Kernel: 1}}}}}}, ChannelShuffle{Groups: 2}},
		"gate_of_values":      Gate{Chain{Named{"f", Conv{Out: 19, Kernel: 1}}, Sigmoid{}}, Chain{Offset{Value: 0.5}}},
		"gate_of_pixels":      Gate{Layers: Chain{Named{"f", Conv{Out: 1, Kernel: 1}}}},
		"gate_of_channels":    Gate{Layers: Chain{GlobalAvgPool{}, Unflatten{Height: 1, Width: 19}, Named{"f", Conv{Out: 1, KernelHW: Sides{1, 3}, PadHW: Sides{0, 1}}}, Flatten{}}},
	} {
		t.Run(name, func(t *testing.T) { compareLayer(t, golden.Load(t, "testdata/"+name+".safetensors"), l) })
	}
}

// TestGoldenStochasticDepth compares at a step that drops the same examples as PyTorch did.
func TestGoldenStochasticDepth(t *testing.T) {
	c := golden.Load(t, "testdata/stochastic_depth.safetensors")
	r, op := bound(t, StochasticDepth{Rate: 0.4}, shapeOf(c), true)
	var want []bool
	for y := range slices.Chunk(c.F32("y"), shapeOf(c).Len()) {
		want = append(want, y[0] == 0)
	}
	if !slices.Contains(want, true) || !slices.Contains(want, false) {
		t.Fatalf("the case drops %v, want some examples", want)
	}
	for r.step < 1000 && !slices.Equal(droppedExamples(r, op.operator, len(want)), want) {
		r.step++
	}
	y, gx := through(r, op, c.F32("x"), c.F32("gy"))
	c.Near(t, "y", y, 2e-6)
	c.Near(t, "gx", gx, 2e-6)
	if y, _ := through(r, op, c.F32("x"), nil); !slices.Equal(y, c.F32("x")) {
		t.Error("an evaluation changes values")
	}
}

// TestGoldenChannelDropout compares at a step that drops the same channels as PyTorch did.
func TestGoldenChannelDropout(t *testing.T) {
	c := golden.Load(t, "testdata/channel_dropout.safetensors")
	r, op := bound(t, Chain{Slice{End: 2}, ChannelDropout{Rate: 0.4}}, shapeOf(c), true)
	var y, gx []float32
	for ; r.step < 10_000 && !slices.EqualFunc(y, c.F32("y"), func(a, b float32) bool { return (a == 0) == (b == 0) }); r.step++ {
		y, gx = throughFrom(shapeOf(c), r, op, c.F32("x"), c.F32("gy"))
	}
	c.Near(t, "y", y, 2e-6)
	c.Near(t, "gx", gx, 2e-6)
}

func droppedExamples(r *runContext, op operator, n int) []bool {
	dropped := make([]bool, n)
	for i := range dropped {
		var factor [1]float32
		op.(*structuredDropoutOp).drawMultipliers(r, i, factor[:])
		dropped[i] = factor[0] == 0
	}
	return dropped
}

func TestChannelDropoutDropsWholeChannels(t *testing.T) {
	const n, rate = 50, 0.25
	in := Shape{40, 2, 2}
	r, op := bound(t, ChannelDropout{Rate: rate}, in, true)
	ones := slices.Repeat([]float32{1}, n*in.Len())
	y, gx := through(r, op, ones, ones)
	dropped := 0
	for channel := range slices.Chunk(y, in.numPixels()) {
		if channel[0] == 0 {
			dropped++
		}
		if v := slices.Max(channel); v != slices.Min(channel) || v != 0 && v != 1/(1-rate) {
			t.Fatalf("a channel of ones becomes %v", channel)
		}
	}
	if got := float64(dropped) / float64(n*in.C); math.Abs(got-rate) > 0.03 {
		t.Errorf("%v of the channels are dropped, want %v", got, rate)
	}
	if first := sliceForExample(y, 0, in); slices.Max(first) == slices.Min(first) || slices.Equal(first, sliceForExample(y, 1, in)) {
		t.Error("channels or examples share their random numbers")
	}
	if !slices.Equal(gx, y) {
		t.Error("the gradient has another mask")
	}
	if y, _ := through(r, op, ones, nil); !slices.Equal(y, ones) {
		t.Error("an evaluation changes values")
	}
}

func TestStochasticDepthDraws(t *testing.T) {
	const n, rate = 4000, 0.2
	draw := func(layer int, change func(r *runContext)) []bool {
		r, op := bound(t, Chain{StochasticDepth{rate}, StochasticDepth{rate}}, Shape{1, 1, 1}, true)
		change(r)
		return droppedExamples(r, op.operator.(*opChain).nodes[layer].op, n)
	}
	first := draw(0, func(*runContext) {})
	kept := slices.DeleteFunc(slices.Clone(first), func(dropped bool) bool { return dropped })
	if got := 1 - float64(len(kept))/n; math.Abs(got-rate) > 0.02 {
		t.Errorf("%v of the examples are dropped, want %v", got, rate)
	}
	if later := draw(0, func(r *runContext) { r.offsetInGlobalBatch += 20 }); !slices.Equal(later[:n-20], first[20:]) {
		t.Error("an example's fate depends on where its block begins")
	}
	for name, other := range map[string][]bool{
		"seed":  draw(0, func(r *runContext) { r.seed++ }),
		"step":  draw(0, func(r *runContext) { r.step++ }),
		"layer": draw(1, func(*runContext) {}),
	} {
		if slices.Equal(other, first) {
			t.Errorf("another %s drops the same examples", name)
		}
	}
}

// gatedNet has inverted residual blocks whose layers end in some more.
func gatedNet(t *testing.T, end ...Layer) (*Net, []float32) {
	unit := func(out, kernel, groups int) Chain {
		return Chain{Conv{Out: out, Kernel: kernel, Pad: kernel / 2, Groups: groups, NoBias: true}, BatchNorm{}}
	}
	block := func(middle ...Layer) Residual {
		return Residual{Layers: Chain{unit(24, 1, 1), HardSwish{}, unit(24, 3, 24), HardSwish{}, Chain(middle), unit(8, 1, 1), Chain(end)}}
	}
	net, err := Build(Chain{
		unit(8, 3, 1), block(), block(SqueezeExcite{Hidden: 6, Hard: true}),
		ReLU{},
		Residual{Layers: Chain{SqueezeExcite{Hidden: 3, SiLU: true}, Chain(end)}},
		Residual{Layers: Chain{Conv{Out: 8, Kernel: 1}, Chain(end)}},
		GlobalAvgPool{},
		Linear{Out: 3},
	}, Shape{3, 6, 5}, Options{Freezable: true})
	if err != nil {
		t.Fatal(err)
	}
	params := make([]float32, net.NumParams())
	net.Init(1, params)
	return net, params
}

func TestStochasticDepthLeavesEvaluationsAlone(t *testing.T) {
	plain, params := gatedNet(t)
	net, _ := gatedNet(t, StochasticDepth{Rate: 0.5})
	b := Batch{Images: uniform(5*net.inShape.Len(), 1), Labels: []int32{0, 1, 2, 0, 1}, Cuts: []int{0, 5}}
	want, got := make([]float32, 5*3), make([]float32, 5*3)
	plain.NewInference(params, Views{}).NewRun(pool(t, 1)).Scores(b.Images, want)
	net.NewInference(params, Views{}).NewRun(pool(t, 2)).Scores(b.Images, got)
	if !sameBits(got, want) {
		t.Errorf("the scores are %v, want %v", got, want)
	}
	if op, _ := net.buildInferenceOps(); len(op.nodes[1].op.(*residualOp).mainBranch.nodes) != 1 {
		t.Error("inference does not compute the first block and its sum as one operator")
	}
	p, before, after := net.NewPass(pool(t, 2)), make([]float32, len(params)), make([]float32, len(params))
	p.Gradient(params, b, before)
	if got, want := p.Evaluate(params, b), plain.NewPass(pool(t, 1)).Evaluate(params, b); got != want {
		t.Errorf("the evaluation gives %v, want %v", got, want)
	}
	if p.Gradient(params, b, after); !sameBits(after, before) {
		t.Error("an evaluation changes the next gradient")
	}
}

func TestStochasticDepthRestsAfterFrozenLayers(t *testing.T) {
	net, params := gatedNet(t, StochasticDepth{Rate: 0.5})
	frozen, err := net.Freeze(Backbone)
	if err != nil {
		t.Fatal(err)
	}
	if got, want := frozen.Cut(true), frozen.Cut(false); got != want {
		t.Errorf("training keeps features at %v, want %v", got, want)
	}
	b := Batch{Images: uniform(5*net.inShape.Len(), 1), Labels: []int32{0, 1, 2, 0, 1}, Cuts: []int{0, 5}}
	for n, random := range map[*Net]bool{net: true, frozen: false} {
		var grads [2][]float32
		for b.Step = range grads {
			grads[b.Step] = make([]float32, len(params))
			n.NewPass(pool(t, 1)).Gradient(params, b, grads[b.Step])
		}
		if sameBits(grads[0], grads[1]) == random {
			t.Errorf("the gradient depends on the step: %t, want %t", !random, random)
		}
	}
}

func TestGatesRefuseSettings(t *testing.T) {
	for want, l := range map[string]Layer{
		"layer 0 (SqueezeExcite 0, ReLU, Sigmoid), input 3×1×1: 0 hidden channels": SqueezeExcite{},
		"layer 0 (StochasticDepth 1), input 3×1×1: a rate of 1":                    StochasticDepth{Rate: 1},
	} {
		if _, err := Build(Chain{l, Linear{Out: 2}}, Shape{3, 1, 1}, Options{}); err == nil || !strings.HasPrefix(err.Error(), want) {
			t.Errorf("the error is %v, want %s", err, want)
		}
	}
}
