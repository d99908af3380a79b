package nn

import (
	"slices"
	"strings"
	"testing"

	"convoy/digest"
	"convoy/gradient"
	"convoy/internal/numeric/floats"
	"convoy/internal/test/golden"
)

// modern is a small network with each way to fuse a normalisation, a sum and an activation.
var modern = Chain{
	Block{Chain{Conv{Out: 16, Kernel: 3, Pad: 1, NoBias: true}, BatchNorm{}, ReLU{}}},
	Residual{Layers: Chain{Conv{Out: 16, Kernel: 3, Pad: 1, NoBias: true}, BatchNorm{NoScale: true}, GELU{}, Conv{Out: 16, Kernel: 1}, BatchNorm{}}},
	ReLU{},
	Residual{
		Layers:   Chain{Conv{Out: 16, Kernel: 3, Stride: 2, Pad: 1, Groups: 16, NoBias: true}, BatchNorm{}, ReLU6{}, Conv{Out: 24, Kernel: 1, NoBias: true}},
		Shortcut: Chain{Conv{Out: 24, Kernel: 1, NoBias: true}, AvgPool{Kernel: 2}, BatchNorm{}},
	},
	SiLU{},
	DenseBlock{Chain{Block{Chain{BatchNorm{}, LeakyReLU{Slope: 0.1}, Conv{Out: 5, Kernel: 3, Pad: 1}}}, Conv{Out: 3, Kernel: 1}}},
	Residual{Layers: Chain{Conv{Out: 36, Kernel: 2, Stride: 2}, GroupNorm{Groups: 4}}, Shortcut: Chain{Widen{Out: 36, Stride: 2}}},
	GELU{Tanh: true},
	Subsample{},
	Flatten{},
	Linear{Out: 4, NoBias: true},
	Multiply{Factor: 0.5},
}

// trainedModern returns the network, with parameters that all differ from their initial values.
func trainedModern(t *testing.T) (*Net, []float32) {
	net := build(t, modern, Shape{3, 8, 8})
	params := initial(net)
	for i, v := range uniform(len(params), 8) {
		params[i] += float32(v / 8)
	}
	return net, params
}

// TestModernBits pins the gradient and the scores, for whole batches and for their halves.
func TestModernBits(t *testing.T) {
	const want = "3c631be29119a0945754e653a13c20e83d0d444968a2158a133da46ec98fbd0e"
	net, params := trainedModern(t)
	b := batchOf(net, 7, 4)
	whole, left, right, scores := slices.Clone(params), slices.Clone(params), slices.Clone(params), make([]float32, 7*net.Classes())
	net.NewPass(pool(t, 1)).Gradient(params, b, whole)
	p := net.NewPass(pool(t, 3))
	p.Gradient(params, b.node(0, 2), left)
	p.Examine(params, b.Images, nil, nil, scores)
	p.Gradient(params, b.node(2, 4), right)
	for i, v := range right {
		left[i] += v
	}
	if !sameBits(left, whole) {
		t.Error("the halves do not add up to the whole")
	}
	if got := digest.Of(floats.Bytes(append(whole, scores...))).String(); got != want {
		t.Errorf("digest %s, want %s", got, want)
	}
}

// TestFoldingChangesLittle compares an evaluation with one in which nothing is fused or folded.
func TestFoldingChangesLittle(t *testing.T) {
	net, params := trainedModern(t)
	image, scores := batchOf(net, 1, 1).Images, make([]float32, net.Classes())
	net.NewPass(pool(t, 2)).Examine(params, image, nil, nil, scores)
	_, want, err := net.Observe(pool(t, 1), params, image, "11")
	if err != nil {
		t.Fatal(err)
	}
	golden.Near(t, "scores", scores, want, 2e-5)
}

// TestFrozenLayers have the gradient 0, and the others keep theirs.
func TestFrozenLayers(t *testing.T) {
	net, params := trainedModern(t)
	norms := []string{"0.1", "1.1", "1.4", "3.1", "3.downsample.2", "5.0.0"} // these change the function
	b := batchOf(net, 3, 2)
	gradientWithout := func(names ...string) (*Net, []float32) {
		frozen, err := net.Freeze(append(names, norms...)...)
		if err != nil {
			t.Fatal(err)
		}
		p, grad := frozen.NewPass(pool(t, 2)), slices.Clone(params)
		golden.Near(t, "loss", []float32{float32(p.Gradient(params, b, grad).Loss)}, []float32{float32(p.Evaluate(params, b).Loss)}, 1e-5)
		return frozen, grad
	}
	_, all := gradientWithout()
	for _, names := range [][]string{{"0"}, {"0", "1", "3.0", "3.3"}, {"0", "1", "3", "5.0"}, {"3.downsample", "6", "8", "10"}, {Backbone}} {
		frozen, got := gradientWithout(names...)
		var travelling []float32
		for _, x := range frozen.Tensors() {
			named := slices.ContainsFunc(append(names, norms...), func(n string) bool { return isLayerOrAncestorName(n, x.Name) || n == Backbone && x.Name != "10.weight" })
			want := make([]float32, x.Len)
			if !named {
				want, travelling = all[x.Offset:][:x.Len], append(travelling, got[x.Offset:][:x.Len]...)
			}
			golden.Near(t, x.Name+" without "+strings.Join(names, ", "), got[x.Offset:][:x.Len], want, 1e-4)
		}
		formed := b
		formed.Form = frozen.Form(3)
		grad := make([]float32, formed.Form.Len(3))
		if frozen.NewPass(pool(t, 1)).Gradient(params, formed, grad); !sameBits(grad, travelling) {
			t.Errorf("without %v, the form does not have just the other tensors", names)
		}
	}
	for want, names := range map[string][]string{"name one of 0, 1, 3, 5, 6, 8, 10, or backbone": {"2"}, "leave at least one": {Backbone, "10"}} {
		if _, err := net.Freeze(names...); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("freezing %v: %v, want %q", names, err, want)
		}
	}
}

func TestModernLayersSayWhatDoesNotFit(t *testing.T) {
	for want, l := range map[string]Layer{
		"layer 0 (Residual), input 3×8×8: its layers end in 4×8×8, its shortcut in 3×8×8": Residual{Layers: Chain{Conv{Out: 4, Kernel: 1}}},
		"layer 0.downsample.0 (Widen 2), input 3×8×8: it cannot remove":                   Residual{Chain{ReLU{}}, Chain{Widen{Out: 2}}},
		"its layer 0 ends in 4×6×6": DenseBlock{Chain{Conv{Out: 4, Kernel: 3}}},
		"more than 65536 channels":  DenseBlock{slices.Repeat(Chain{ReLU{}}, 70)},
		"3 channels in 2 groups":    GroupNorm{Groups: 2},
		"make it the first layer":   Chain{ReLU{}, Whiten{Kernel: 2}},
	} {
		if _, err := Build(Chain{l}, Shape{3, 8, 8}, Options{}); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%v, want %q", err, want)
		}
	}
}

func TestIdentityPassesInputsOn(t *testing.T) {
	net := build(t, Chain{Conv{Out: 5, Kernel: 3, Pad: 1}, BatchNorm{Momentum: 0.4}, GlobalAvgPool{}}.Initialised(Identity), Shape{3, 4, 4})
	image := uniform(48, 1)
	_, y, err := net.Observe(pool(t, 1), initial(net), image, "0")
	if err != nil || !slices.Equal(y[:48], image) || slices.Contains(y[48:], 0) {
		t.Errorf("outputs %v, error %v: want the image, then other values", y, err)
	}
	if last := net.Layout()[5]; last.Role != gradient.Statistic || last.Momentum != 0.4 || net.NumStatistics() != 10 {
		t.Errorf("%d statistics, the last %+v", net.NumStatistics(), last)
	}
}
