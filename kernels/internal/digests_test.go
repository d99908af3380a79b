package internal_test

import (
	"fmt"
	"math"
	"slices"
	"strings"
	"testing"

	"convoy/digest"
	"convoy/gradient"
	"convoy/internal/numeric/rng"
	"convoy/job"
	"convoy/kernels"
	"convoy/kernels/internal/test/kerneltest"
	"convoy/nn"
	"convoy/optim"
)

// These tests pin the bits of small networks for every implementation. If a digest changes on
// purpose, raise job.ArithmeticVersion.

// channels fill a vector of each instruction set, and leave a remainder.
const channels = 19

var (
	small = nn.Shape{C: 2, H: 4, W: 4}
	// stem goes before a layer, so that the gradient of the layer's input enters the digest.
	stem = nn.Conv{Out: channels, Kernel: 1}
	head = nn.Chain{nn.Flatten{}, nn.Linear{Out: 3}}
)

// pinnedLayers has a case for each of nn.Types, except for those in pinnedNetworks.
var pinnedLayers = []struct {
	layer               nn.Layer
	training, inference string
}{
	{nn.MaxPool{Kernel: 3, Stride: 2, Pad: 1}, "aa4f902a1435", "7813e418eeb6"},
	{nn.AvgPool{Kernel: 3, Stride: 1, Pad: 1}, "cfadc3e83f65", "eb8e724dd406"},
	{nn.MaxPool{KernelHW: nn.Sides{H: 3, W: 2}, Stride: 2, Ceil: true}, "6dc2b877d814", "c4556d5599b7"},
	{nn.AvgPool{Kernel: 3, Stride: 2, Pad: 1, Ceil: true, ExcludePad: true}, "46d8dc582dcc", "814eae7b0bfc"},
	{nn.AdaptiveAvgPool{Size: 7}, "7086f87f4e38", "2f0e93fe8e9e"},
	{nn.AdaptiveMaxPool{Size: 5}, "c9bf70b70881", "e9eee98d02d9"},
	{nn.Pad{Top: 2, Bottom: -1, Left: 3, Right: 2, Mode: nn.PadReflect}, "1fdd91171b8b", "466d8257ffac"},
	{nn.Conv{Out: 17, KernelHW: nn.Sides{H: 2, W: 3}, Pad: 2, Dilation: 2}, "42c2bfd850a8", "7351c3a07fcd"},
	{nn.GlobalAvgPool{}, "2c466aa3d0c7", "d17f1f3525f2"},
	{nn.Subsample{}, "3ded14f0163d", "4ef5c4a55219"},
	{nn.LRN{Size: 5, Alpha: 0.5, Beta: 0.75, K: 2}, "adde1df470cf", "abb87528c892"},
	{nn.BatchNorm{}, "ec7f83668e4a", "e0700e4c0df8"},
	{nn.GroupNorm{Groups: 1}, "70d8d2b1d596", "c7ae4bdb74e3"},
	{nn.LayerNorm{}, "dd1df97ce743", "d0f0b53fb5da"},
	{nn.LayerScale{Initial: 0.5}, "697a56177767", "ccb983970c64"},
	{nn.Attention{Heads: 1}, "0d91e3d767d7", "9d017e980969"},
	{nn.PositionEmbedding{Side: 3}, "30dc112392e9", "c4f0f08f0896"},
	{nn.Multiply{Factor: 0.3}, "dea3135ccabc", "60df0f7f5a09"},
	{nn.ReLU{}, "78cf144e9f00", "57c8f06d7683"},
	{nn.LeakyReLU{Slope: 0.2}, "4de2b4a019e9", "35004e49ca11"},
	{nn.Sigmoid{}, "2803ac0ac388", "6cc6984df05b"},
	{nn.Tanh{}, "64291effc5f3", "1832cff5be2f"},
	{nn.ScaledTanh{}, "c2fbe073e007", "4c354b8fd4e0"},
	{nn.GELU{}, "1c520300784e", "4f612e8bba0b"},
	{nn.GELU{Tanh: true}, "70437edcdb0c", "bf00e064f529"},
	{nn.SiLU{}, "cc5ea5f75523", "9cc9e95c241d"},
	{nn.HardSwish{}, "337bc90d524d", "fb6c562605c2"},
	{nn.HardSigmoid{}, "5183d5311d4e", "df3a419becd0"},
	{nn.Dropout{Rate: 0.4}, "cb65acd49851", "da8eccce852f"},
	{nn.StochasticDepth{Rate: 0.4}, "49ee009cde43", "da8eccce852f"},
	{nn.SqueezeExcite{Hidden: 4}, "7ce56471334e", "9dd04906b8f0"},
	{nn.ChannelDropout{Rate: 0.4}, "9fb1ff216a9c", "da8eccce852f"},
	{nn.Offset{Value: 0.3}, "8f5f049692c5", "b2e0135db384"},
	{nn.Slice{Start: 1, End: 18}, "81c0d5de09e1", "057b725495b9"},
	{nn.Concat{Layers: nn.Chain{nn.Slice{End: 3}, denseLayer}}, "dc0427b678bb", "dfd28af1a9e7"},
	{nn.Gate{Layers: nn.Chain{stem, nn.Sigmoid{}}}, "f2c6e1a954b7", "91e656d99263"},
	{nn.Gate{Layers: nn.Chain{nn.Conv{Out: 1, Kernel: 1}}}, "06af11195d67", "afbf6cd2732d"},
	{nn.Gate{Layers: nn.Chain{nn.MaxPool{Kernel: 4}}, Shortcut: nn.Chain{stem}}, "6cde2ca490c1", "0555abdf388d"},
	{nn.Widen{Out: 35, Stride: 2}, "7972ce794677", "d25c248329e8"},
	{nn.Inception{Conv1: 17, Reduce3: 2, Conv3: 3, Reduce5: 1, Conv5: 2, Proj: 4}, "4aa46efd4859", "b0ffbee573b0"},
	{nn.Block{Layers: nn.Chain{nn.BatchNorm{}, nn.SiLU{}}}, "b1017b2033a0", "c51971555ac5"},
	{nn.Residual{Layers: nn.Chain{stem, nn.BatchNorm{}}}, "23af94071b79", "d3ab81402b2d"},
	{nn.DenseBlock{Layers: nn.Chain{denseLayer, denseLayer}}, "6809a9da0b78", "50c913990575"},
}

var (
	wide        = nn.Conv{Out: 48, Kernel: 1}
	denseLayer  = nn.Block{Layers: nn.Chain{nn.BatchNorm{}, nn.ReLU{}, nn.Conv{Out: 16, Kernel: 1}}}
	depthwise   = nn.Conv{Out: channels, Kernel: 3, Pad: 1, Groups: channels}
	inverted    = nn.Residual{Layers: nn.Chain{stem, nn.BatchNorm{}, nn.ReLU6{}, depthwise, nn.BatchNorm{}, nn.ReLU6{}, stem, nn.BatchNorm{}}}
	transformer = nn.Chain{
		nn.Residual{Layers: nn.Chain{nn.LayerNorm{}, nn.Attention{Heads: 2}, nn.LayerScale{Initial: 0.5}}},
		nn.Residual{Layers: nn.Chain{nn.LayerNorm{}, nn.Conv{Out: 48, Kernel: 1}, nn.GELU{}, nn.Conv{Out: 32, Kernel: 1}, nn.LayerScale{Initial: 0.5}}},
	}
	dinoV2 = nn.Chain{nn.Conv{Out: 32, Kernel: 1}, nn.PositionEmbedding{Side: 5}, transformer, nn.LayerNorm{}, nn.TokenPool{}, nn.Linear{Out: 3}}
)

// pinnedNetworks has the algorithms of convolutions, and the layers that need a certain place.
var pinnedNetworks = []struct {
	name, algorithm     string
	model               nn.Chain
	training, inference string
}{
	{"direct", "direct", nn.Chain{stem, nn.Conv{Out: 35, Kernel: 3, Stride: 2, Pad: 1}, head}, "d3a6d76e46c0", "a16671df7f69"},
	{"grouped", "direct", nn.Chain{nn.Conv{Out: 18, Kernel: 1}, nn.Conv{Out: 34, Kernel: 3, Groups: 2}, head}, "d85f44c57e19", "c966122ecbaf"},
	{"narrow groups", "direct", nn.Chain{wide, nn.BatchNorm{}, nn.ReLU{}, nn.Conv{Out: 48, Kernel: 3, Stride: 2, Pad: 1, Groups: 12}, nn.BatchNorm{}, nn.SiLU{}, head}, "3e323dfe708f", "c08a21f21441"},
	{"depth multiplier", "direct", nn.Chain{stem, nn.Conv{Out: 3 * channels, Kernel: 3, Pad: 1, Groups: channels}, head}, "39558f58d990", "a4c961024ef5"},
	{"grouped Winograd", "Winograd F(4×4,3×3)", nn.Chain{nn.Conv{Out: 64, Kernel: 1}, nn.Conv{Out: 68, Kernel: 3, Pad: 1, Groups: 4}, head}, "c665963d278b", "7a3f7d746f41"},
	{"pointwise", "1×1", nn.Chain{stem, nn.Conv{Out: 67, Kernel: 1}, head}, "002d8e1f4261", "d4ed0b7c6398"},
	{"sparse inputs", "1×1", nn.Chain{nn.Conv{Out: 64, Kernel: 3}, nn.ReLU{}, nn.Conv{Out: 128, Kernel: 1}, head}, "9cbe3e5ce5c9", "cefcd056582b"},
	{"depthwise", "depthwise", nn.Chain{stem, depthwise, head}, "3c118de347ca", "b9be387e77f0"},
	{"inverted residual", "depthwise", nn.Chain{stem, inverted, head}, "36789e0a171f", "e45b1720b6bd"},
	{"Winograd 3×3", "Winograd F(4×4,3×3)", nn.Chain{stem, nn.Conv{Out: 17, Kernel: 3, Pad: 1}, nn.ReLU{}, head}, "8ab3b599451d", "81d52b72089c"},
	{"Winograd 5×5", "Winograd F(2×2,5×5)", nn.Chain{stem, nn.Conv{Out: 16, Kernel: 5, Pad: 2}, head}, "5bca1fb7c679", "28b13ca25ff1"},
	{"lanes", "lanes", nn.Chain{nn.Conv{Out: 6, Kernel: 3, Pad: 1}, nn.ReLU{}, nn.MaxPool{Kernel: 2}, nn.Conv{Out: 5, Kernel: 3, Pad: 1}, nn.Tanh{}, head}, "9052abb651cd", "a0ad7adcf6d4"},
	{"whole input", "", nn.Chain{stem, nn.Conv{Out: 17, Kernel: 4}, head}, "b85399d6ca81", "82884d192b15"},
	{"linear", "", nn.Chain{nn.Flatten{}, nn.Linear{Out: 35}, nn.ReLU{}, nn.Linear{Out: 17}}, "cb3153f26657", "8cf01d2c3d32"},
	{"ReLU6", "", nn.Chain{stem, nn.Multiply{Factor: 4}, nn.ReLU6{}, head}, "a3494b496fca", "8bc2f6bd57df"}, // reaches 6
	{"DINOv2", "", dinoV2, "8da811e2d601", "fc88131e3833"},
	{"DINOv2 in integers", "int16", dinoV2, "8da811e2d601", "971c8a40ed9f"},
	{"mixed pointwise", "1×1 int16", nn.Chain{wide, nn.BatchNorm{}, nn.ReLU{}, wide, nn.BatchNorm{}, nn.ReLU{}, head}, "af193e647d70", "a1259a9dae30"},
	{"mixed strided", "direct int16", nn.Chain{wide, nn.Conv{Out: 48, Kernel: 3, Stride: 2, Pad: 3}, head}, "b60858e9a90b", "08c007f0781f"},
	{"mixed Winograd", "Winograd F(4×4,3×3) int16", nn.Chain{wide, nn.Conv{Out: 48, Kernel: 3, Pad: 5}, head}, "e0e6b77965f1", "1eb7b92aded9"},
	{"standardised linear", "", nn.Chain{stem, nn.GlobalAvgPool{}, nn.StandardizedLinear{Out: 3}}, "54705f3b54ae", "85069155f247"},
	{"channel shuffle", "", nn.Chain{wide, nn.ChannelShuffle{Groups: 2}, head}, "02e0de15d79d", "e15a094d5391"},
	{"unflatten", "", nn.Chain{stem, nn.Flatten{}, nn.Unflatten{Height: 2, Width: 4}, stem, head}, "d495083c93b8", "6479d42c0840"},
	{"whiten", "", nn.Chain{nn.Whiten{Kernel: 2}, head}, "b0b18ca26d90", "f5c9bba3038e"},
	{"auxiliary", "", nn.Chain{stem, nn.Auxiliary{Chain: head, Weight: 0.3}, head}, "385b80f19bd8", "86dbe2c0e78b"},
	{"RBF", "", nn.Chain{stem, nn.GlobalAvgPool{}, nn.RBF{Out: 3, Codes: slices.Collect(slices.Chunk(uniform(3*channels, 1), channels)), Trainable: true}}, "7e97505dc009", "c850fb1a697a"},
}

func TestDigestsOfLayers(t *testing.T) {
	for _, c := range pinnedLayers {
		t.Run(c.layer.String(), func(t *testing.T) { checkDigests(t, nn.Chain{stem, c.layer, head}, "", c.training, c.inference) })
	}
}

func TestDigestsOfNetworks(t *testing.T) {
	for _, c := range pinnedNetworks {
		t.Run(c.name, func(t *testing.T) { checkDigests(t, c.model, c.algorithm, c.training, c.inference) })
	}
}

func TestEachTypeOfLayerHasDigests(t *testing.T) {
	var specs []*nn.Spec
	for _, c := range pinnedLayers {
		specs = append(specs, nn.SpecOf(c.layer))
	}
	for _, c := range pinnedNetworks {
		for _, l := range c.model {
			specs = append(specs, nn.SpecOf(l))
		}
	}
	for _, kind := range nn.Types() {
		if !slices.ContainsFunc(specs, func(s *nn.Spec) bool { return s != nil && s.Type == kind }) {
			t.Errorf("no digest pins the layer %s: add a case to pinnedLayers", kind)
		}
	}
}

// checkDigests checks the gradient and loss of a batch, and its scores in inference. One of the
// layers must use the algorithm, unless that is empty.
func checkDigests(t *testing.T, model nn.Chain, algorithm, training, inference string) {
	kerneltest.EachISA(t, func(t *testing.T) {
		net, err := nn.Build(model, small, nn.Options{Int16: algorithm == "int16", Mixed: strings.HasSuffix(algorithm, " int16")})
		if err != nil {
			t.Fatal(err)
		}
		if algorithm != "" && !slices.ContainsFunc(net.Layers(), func(i nn.Info) bool { return i.Algorithm == algorithm }) {
			t.Fatalf("no layer uses the algorithm %s: %v", algorithm, net.Layers())
		}
		pool := kernels.NewPool(2)
		defer pool.Close()
		params := make([]float32, net.NumParams())
		net.Init(1, params)
		for i, v := range uniform(len(params), 0.125) { // so that no bias is 0 and no scale is 1
			params[i] += v
		}
		const n = 3
		images := uniform(n*small.Len(), 8)
		grad, scores := make([]float32, len(params)), make([]float32, n*net.Classes())
		sums := net.NewPass(pool).Gradient(params, nn.Batch{Images: images, Labels: []int32{2, 0, 1}, Cuts: []int{0, 2, n}, Seed: 3, Step: 4}, grad)
		checkDigest(t, "training", append(grad, float32(sums.Loss)), training)
		net.NewInference(params, nn.Views{}).NewRun(pool).Scores(images, scores)
		checkDigest(t, "inference", scores, inference)
	})
}

func TestDigestsOfOptimizers(t *testing.T) {
	for _, c := range []struct {
		name      string
		optimizer job.Optimizer
		want      string
	}{
		{"SGD", job.Optimizer{WeightDecay: 0.1}, "7f89b7c64fed"},
		{"momentum", job.Optimizer{WeightDecay: 0.1, Momentum: 0.9}, "1b54d0f21d8c"},
		{"Nesterov", job.Optimizer{WeightDecay: 0.1, Momentum: 0.9, Nesterov: true}, "a04f1f053701"},
		{"Adam", job.Optimizer{WeightDecay: 0.1, Type: job.OptimizerAdam}, "85ae159158e8"},
		{"AdamW", job.Optimizer{WeightDecay: 0.1, Type: job.OptimizerAdamW}, "84c6d0a45336"},
		{"Adadelta", job.Optimizer{WeightDecay: 0.1, Type: job.OptimizerAdadelta}, "5567d761fcc0"},
		{"average", job.Optimizer{Average: job.Average{Decay: 0.9}}, "80dc383eda63"},
	} {
		t.Run(c.name, func(t *testing.T) {
			kerneltest.EachISA(t, func(t *testing.T) { checkDigest(t, "the state", optimize(optim.RuleOf(c.optimizer)), c.want) })
		})
	}
}

// optimize returns the parameters and slots after some steps. The weights decay, the biases do not.
func optimize(rule optim.Rule) []float32 {
	const n, steps = 150, 3
	layout := []gradient.Tensor{{Dims: []int{n}, Role: gradient.Weight}, {Dims: []int{n}, Role: gradient.Bias}}
	o, state, grads := optim.New(rule, nil), optim.StateOf(rule, layout, uniform(2*n, 1)), uniform(steps*2*n, 1)
	for step := range steps {
		o.Apply(state, gradient.Summed(grads[step*2*n:][:2*n]), optim.Step{Before: step, Steps: steps, LR: 0.05, Clip: 0.7}, false)
	}
	return append(slices.Concat(state.Slots...), state.Params...)
}

func checkDigest(t *testing.T, what string, v []float32, want string) {
	t.Helper()
	if slices.ContainsFunc(v, func(x float32) bool { return math.IsNaN(float64(x)) }) {
		t.Errorf("%s has a NaN, which would hide differences", what)
	}
	if got := fmt.Sprintf("%.6x", digest.LeafOf(v)); got != want {
		t.Errorf("%s has the digest %s, want %s", what, got, want)
	}
}

// uniform returns n numbers from −bound to bound.
func uniform(n int, bound float32) []float32 {
	s, v := rng.At(1, rng.Digits, uint64(n), 0), make([]float32, n)
	for i := range v {
		v[i] = 2 * bound * (float32(s.Float32()) - 0.5)
	}
	return v
}
