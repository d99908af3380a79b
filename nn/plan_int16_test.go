package nn

import (
	"math"
	"slices"
	"testing"

	"convoy/internal/test/skip"
)

// pointwise has convolutions that take integers (b, c, d and e), and two that do not.
var pointwise = Chain{
	Named{"a", Conv{Out: 32, Kernel: 3, Pad: 1}},
	Residual{Layers: Chain{LayerNorm{}, Named{"b", Attention{Heads: 2}}}},
	Named{"c", Conv{Out: 64, Kernel: 1}},
	ReLU{},
	Named{"folded", Conv{Out: 32, Kernel: 1}},
	BatchNorm{},
	Named{"d", Conv{Out: 64, Kernel: 1, NoBias: true}},
	GELU{},
	Named{"e", Conv{Out: 32, Kernel: 1}},
	GlobalAvgPool{},
	Named{"head", Linear{Out: 3}},
}

func pointwiseNet(t *testing.T, integers bool, frozen ...string) *Net {
	net, err := Build(pointwise, Shape{3, 5, 4}, Options{Int16: integers, Freezable: true})
	if err == nil {
		net, err = net.Freeze(frozen...)
	}
	if err != nil {
		t.Fatal(err)
	}
	return net
}

// TestIntegersServeWhereNoGradientReaches compares with float32. An evaluation always rounds, and a
// gradient only if the network begins with frozen layers that take integers.
func TestIntegersServeWhereNoGradientReaches(t *testing.T) {
	for _, c := range []struct {
		frozen []string
		rounds bool
	}{{nil, false}, {[]string{"a"}, false}, {[]string{"c", "d"}, false}, {[]string{"..c"}, true}, {[]string{Backbone}, true}} {
		var grads, scores [2][]float32
		for i, integers := range []bool{false, true} {
			net := pointwiseNet(t, integers, c.frozen...)
			pass, params, b := net.NewPass(pool(t, 1+2*i)), initial(net), batchOf(net, 8, 4)
			grads[i], scores[i] = make([]float32, len(params)), make([]float32, 8*net.Classes())
			for range 2 { // each pass finds the weights that the other one has packed
				pass.Gradient(params, b, grads[i])
				pass.Examine(params, b.Images, nil, nil, scores[i])
			}
		}
		if d := distance(scores[0], scores[1]); !(0 < d && d < 1e-3) {
			t.Errorf("frozen %v: the scores differ by %.2g of their length", c.frozen, d)
		}
		if d := distance(grads[0], grads[1]); d > 0 != c.rounds || !(d < 1e-2) {
			t.Errorf("frozen %v: the gradients differ by %.2g of their length; want rounding: %t", c.frozen, d, c.rounds)
		}
	}
}

// distance returns the length of a − b, relative to that of a.
func distance(a, b []float32) float64 {
	var difference, length float64
	for i, v := range a {
		difference, length = math.Hypot(difference, float64(v-b[i])), math.Hypot(length, float64(v))
	}
	return difference / length
}

func TestIntegerInferenceHasTheBitsOfEvaluations(t *testing.T) {
	net := pointwiseNet(t, true)
	var names []string
	for _, l := range net.Layers() {
		if l.Algorithm == "int16" {
			names = append(names, l.Name)
		}
	}
	if want := []string{"1.b.attention.query", "1.b.attention.key", "1.b.attention.value", "1.b.output.dense", "c", "d", "e"}; !slices.Equal(names, want) {
		t.Errorf("integers in %v, want in %v", names, want)
	}
	checkInference(t, net, Views{}, 1, 7)
	checkInference(t, pointwiseNet(t, true, Backbone), Views{Flip: true}, 3)
}

// A network with many products for each weight takes its images one by one, also if their number
// is no multiple of the teams.
func TestIntegersTakeSingleImages(t *testing.T) {
	skip.Under(t, skip.Emulation, "images are divided alike everywhere")
	model := Chain{
		Conv{Out: 256, Kernel: 1},
		PositionEmbedding{Side: 3},
		LayerNorm{},
		Conv{Out: 512, Kernel: 1},
		GELU{},
		Conv{Out: 32, Kernel: 1},
		Attention{Heads: 1},
		TokenPool{},
		StandardizedLinear{Out: 3},
	}
	net, err := Build(model, Shape{2, 17, 17}, Options{Int16: true})
	if err != nil {
		t.Fatal(err)
	}
	const most = 7
	params, images, want := initial(net), uniform(most*net.Input().Len(), 2), make([]float32, most*net.Classes())
	f := net.NewInference(params, Views{})
	if teams, size := net.forwardThreadTeamLimits(3, maxEvalSubBatchExamples); f.batching.maxLateLayersBatchSize != 1 || teams != 3 || size != 1 {
		t.Fatalf("groups of %d images, and %d teams with pieces of %d", f.batching.maxLateLayersBatchSize, teams, size)
	}
	net.NewPass(pool(t, 1)).Examine(params, images, nil, nil, want)
	for threads := 2; threads <= 3; threads++ {
		pass, r := net.NewPass(pool(t, threads)), f.NewRun(pool(t, threads))
		for n := 1; n <= most; n += 2 {
			some, inferred, evaluated := images[:n*net.Input().Len()], make([]float32, n*net.Classes()), make([]float32, n*net.Classes())
			r.Scores(some, inferred)
			pass.Examine(params, some, nil, nil, evaluated)
			if !sameBits(inferred, want[:len(inferred)]) || !sameBits(evaluated, inferred) {
				t.Errorf("%d images on %d threads: scores %v and %v, want %v", n, threads, inferred, evaluated, want[:len(inferred)])
			}
		}
	}
}
