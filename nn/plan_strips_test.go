package nn

import "testing"

// TestStripsKeepTheBits compares a network with the same one that stores all maps.
func TestStripsKeepTheBits(t *testing.T) {
	mix := func(out int) Conv { return Conv{Out: out, Kernel: 1, NoBias: true} }
	layer := Block{Chain{BatchNorm{}, ReLU{}, mix(17), BatchNorm{}, ReLU{}, Conv{Out: 5, Kernel: 3, Pad: 1}}}
	whole := build(t, Chain{
		Named{"stem", Block{Chain{Conv{Out: 8, Kernel: 3, Stride: 2}, BatchNorm{}}}},
		ReLU6{},
		Named{"inverted", Residual{Layers: Chain{
			mix(24),
			BatchNorm{},
			SiLU{},
			Conv{Out: 24, Kernel: 3, Pad: 1, Groups: 24},
			BatchNorm{},
			HardSwish{},
			SqueezeExcite{Hidden: 3},
			mix(8),
			BatchNorm{},
			StochasticDepth{Rate: 0.3},
		}}},
		Residual{Layers: Chain{mix(8), BatchNorm{}}},
		ReLU{}, // the convolution adds to the gradient that it reads
		Named{"dense", DenseBlock{Chain{layer, layer}}},
		GroupNorm{Groups: 3},
		mix(6),
		GroupNorm{Groups: 2},
		GlobalAvgPool{},
		Linear{Out: 3},
	}, Shape{3, 13, 11})
	for _, frozen := range [][]string{nil, {"stem"}, {"inverted"}, {"dense"}} {
		net, err := whole.Freeze(frozen...)
		if err != nil {
			t.Fatal(err)
		}
		params, b := initial(net), batchOf(net, 5, 2)
		plain, p := net.without(&fuseNormsAndGatesIntoConv).NewPass(pool(t, 1)), net.NewPass(pool(t, 3))
		_, stored := plain.ops.memoryBytes(b.Cuts)
		if _, left := p.ops.memoryBytes(b.Cuts); left >= stored {
			t.Errorf("frozen %v: %d bytes of activations, want fewer than %d", frozen, left, stored)
		}
		want, got := make([]float32, len(params)), make([]float32, len(params))
		if p.Gradient(params, b, got) != plain.Gradient(params, b, want) || !sameBits(got, want) {
			t.Errorf("frozen %v: the gradient differs", frozen)
		}
		scores := func(p *Pass) []float32 {
			v := make([]float32, 5*3)
			p.Examine(params, b.Images, nil, nil, v)
			return v
		}
		if !sameBits(scores(p), scores(plain)) {
			t.Errorf("frozen %v: the scores differ", frozen)
		}
	}
}
