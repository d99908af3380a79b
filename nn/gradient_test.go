package nn

import (
	"math"
	"testing"

	"convoy/gradient"
	"convoy/internal/numeric/rng"
	"convoy/kernels"
)

// TestGradients compares every layer's gradients with central differences of
// Σ y·gy: the examples of the layers' files, and cases that need a closer look.
func TestGradients(t *testing.T) {
	for _, f := range layerSchemas {
		t.Run(f.exampleLayer.String(), func(t *testing.T) { checkGradient(t, f.exampleLayer, f.exampleInShape) })
	}
	for _, c := range []struct {
		layer Layer
		in    Shape
	}{
		{scaledPairs, Shape{2, 4, 3}},
		{Chain{Sigmoid{}, scaledPairs, Conv{Out: 2, Kernel: 1}}, Shape{2, 4, 3}},
		{Conv{Out: 2, Kernel: 5, Stride: 2, Pad: 2}, Shape{3, 6, 7}},
		{Conv{Out: 4, Kernel: 3, Pad: 1, Groups: 2}, Shape{6, 4, 3}},
		{Conv{Out: 6, Kernel: 2, Stride: 2, Groups: 3}, Shape{3, 4, 5}},
		{Conv{Out: 4, Kernel: 3, Pad: 1, Table: Table{"X.XX", ".XX.", "XX.X"}}, Shape{3, 4, 5}},
		{Conv{Out: 4, Kernel: 3}, Shape{2, 3, 3}},
		{MaxPool{Kernel: 2}, Shape{2, 5, 6}},
		{AvgPool{Kernel: 2}, Shape{2, 5, 6}},
		{Subsample{Max: true}, Shape{3, 4, 7}},
		{LRN{Size: 4, Alpha: 0.5, Beta: 0.6, K: 1}, Shape{5, 2, 3}},
		{RBF{Out: 3, Codes: codes(3, 5)}, Shape{5, 1, 1}},
		{RBF{Out: 3, Codes: codes(3, 5), Trainable: true}, Shape{5, 1, 1}},
		{Flatten{}, Shape{1, 3, 4}},
		{Chain{Conv{Out: 3, Kernel: 3, Pad: 1}, ReLU{}, MaxPool{Kernel: 2}}, Shape{2, 4, 4}},
		{Chain{Conv{Out: 3, Kernel: 3, Pad: 1}, ReLU{}, Dropout{Rate: 0.4}, Sigmoid{}}, Shape{2, 3, 4}},
		{Chain{Conv{Out: 3, Kernel: 1}, Dropout{Rate: 0.4}, Flatten{}, ReLU{}, Linear{Out: 2}, ReLU{}}, Shape{2, 2, 2}},
		{Chain{Conv{Out: 3, Kernel: 3}, Sigmoid{}, Flatten{}, Linear{Out: 4}}, Shape{2, 4, 4}},
		{Branches{{Conv{Out: 2, Kernel: 1}}, {Sigmoid{}, AvgPool{Kernel: 3, Stride: 1, Pad: 1}}, {ReLU{}}}, Shape{2, 3, 4}},
		{Chain{Conv{Out: 3, Kernel: 3}, ScaledTanh{}, Subsample{}, ScaledTanh{}}, Shape{2, 6, 6}},
		{Branches{{Subsample{}}, {Subsample{Max: true}, ReLU{}}}, Shape{2, 4, 4}},
		{Branches{{Linear{Out: 2}}, {Flatten{}}, {Linear{Out: 3}, ReLU{}}, {Dropout{Rate: 0.4}}}, Shape{5, 1, 1}},
		{Chain{Branches{{Conv{Out: 2, Kernel: 1}, ReLU{}}, {Branches{{ReLU{}}, {Tanh{}}}}, {LRN{Size: 2, Alpha: 1, Beta: 0.75, K: 1}}}, Sigmoid{}}, Shape{2, 3, 3}},
		{Chain{Sigmoid{}, BatchNorm{NoScale: true}, GELU{Tanh: true}, Conv{Out: 2, Kernel: 1, NoBias: true}}, Shape{2, 3, 3}},
		{Chain{SiLU{}, Residual{Layers: Chain{Conv{Out: 2, Kernel: 3, Pad: 1}, BatchNorm{}}}, GELU{}, Residual{Layers: Chain{GroupNorm{Groups: 1}}}, AvgPool{Kernel: 2}}, Shape{2, 4, 4}},
		{Chain{Residual{Chain{Widen{Out: 3}, SiLU{}}, Chain{Conv{Out: 3, Kernel: 1}}}, SiLU{}}, Shape{2, 2, 3}},
		{Branches{{Residual{Layers: Chain{Residual{Layers: Chain{Tanh{}}}}}}, {DenseBlock{Chain{Conv{Out: 1, Kernel: 3, Pad: 1}, BatchNorm{}}}, Sigmoid{}}}, Shape{2, 3, 3}},
		{Chain{Conv{Out: 3, Kernel: 1, NoBias: true}, AvgPool{Kernel: 2, Pad: 1}, GlobalAvgPool{}}, Shape{2, 4, 5}},
		{Chain{Residual{Layers: Chain{Tanh{}, SqueezeExcite{Hidden: 3, Hard: true}}}, SiLU{}}, Shape{4, 2, 3}},
		{Chain{Sigmoid{}, Residual{Layers: Chain{Conv{Out: 2, Kernel: 1}, BatchNorm{}, StochasticDepth{Rate: 0.4}}}, SiLU{}}, Shape{2, 3, 3}},
		{Residual{Chain{Conv{Out: 3, Kernel: 1}, StochasticDepth{Rate: 0.4}}, Chain{Conv{Out: 3, Kernel: 1}}}, Shape{2, 2, 3}},
		{DenseBlock{Chain{SqueezeExcite{Hidden: 2, SiLU: true}, StochasticDepth{Rate: 0.4}}}, Shape{2, 2, 3}},
		{Chain{Residual{Layers: Chain{LayerNorm{Epsilon: 0.1}, Conv{Out: 4, Kernel: 1, Matrix: true}, LayerScale{OfBlock: true}}}, SiLU{}}, Shape{4, 2, 3}},
		{Branches{{LayerNorm{Epsilon: 0.1}}, {LayerScale{}, GELU{}}, {Tanh{}, LayerNorm{Epsilon: 0.1}}}, Shape{17, 1, 1}},
		{Chain{PositionEmbedding{Side: 2}, Residual{Layers: Chain{LayerNorm{Epsilon: 0.1}, Attention{Heads: 1}, LayerScale{Initial: 1}}}, TokenPool{}}, Shape{3, 2, 2}},
		{Branches{{Attention{Heads: 2}}, {Tanh{}, Attention{Heads: 1}}}, Shape{2, 2, 3}},
		{Branches{{PositionEmbedding{Side: 1}, TokenPool{}}, {Tanh{}, PositionEmbedding{Side: 3}, GlobalAvgPool{}}, {TokenPool{}}}, Shape{2, 1, 3}},
		{Chain{Tanh{}, Concat{Chain{Slice{End: 2}, Block{Chain{Slice{Start: 1}, Conv{Out: 4, Kernel: 1}, SiLU{}}}}}, ChannelShuffle{Groups: 2}}, Shape{3, 2, 3}},
		{Concat{Chain{Slice{}, Block{Chain{Conv{Out: 4, Kernel: 1}, ChannelShuffle{Groups: 2}}}, ChannelDropout{Rate: 0.4}}}, Shape{3, 2, 3}},
		{Gate{Layers: Chain{GlobalAvgPool{}, Unflatten{Height: 1, Width: 4}, Conv{Out: 1, Kernel: 3, Pad: 1}, Flatten{}, Sigmoid{}}}, Shape{4, 2, 3}},
		{Gate{Chain{Tanh{}, GlobalAvgPool{}, Linear{Out: 2}}, Chain{Conv{Out: 2, Kernel: 1}}}, Shape{3, 2, 3}},
		{Concat{Chain{Gate{Layers: Chain{Conv{Out: 1, Kernel: 3, Pad: 1}, Sigmoid{}}}, Gate{Chain{Offset{Value: 1}, SiLU{}}, Chain{Tanh{}}}}}, Shape{5, 2, 3}},
		{Auxiliary{Chain{Linear{Out: 2}}, 0.3}, Shape{5, 1, 1}},
		{Chain{Sigmoid{}, Auxiliary{Chain{AvgPool{Kernel: 2}, Conv{Out: 3, Kernel: 1}, ReLU{}, Flatten{}, Dropout{Rate: 0.4}, Linear{Out: 2}}, 0.5}, ReLU{}}, Shape{2, 4, 4}},
		{Branches{{Auxiliary{Chain{GlobalAvgPool{}}, 0.3}}, {Conv{Out: 3, Kernel: 1}, Auxiliary{Chain{Flatten{}, Linear{Out: 2}}, 2}}}, Shape{2, 2, 3}},
	} {
		t.Run(c.layer.String(), func(t *testing.T) { checkGradient(t, c.layer, c.in) })
	}
}

const difference = 1.0 / 128 // exact in float32

func checkGradient(t *testing.T, layer Layer, in Shape) {
	const n = 3
	m, op := bound(t, layer, in, true)
	m.numExamples, m.microBatchOffsets = n, []int{0, 2, 3}
	m.labels, m.exampleLosses = []int32{1, 0, 1}, make([]float64, n)
	x, gy := kernels.Maps{V: spread(n * in.Len()), Pitch: in.C}, uniform(n*op.outShape().Len(), 3)
	y := kernels.Maps{V: make([]float32, len(gy)), Pitch: op.outShape().C}
	backward := func(gx kernels.Maps, add bool) {
		op.backward(m, x, y, kernels.Maps{V: append([]float32(nil), gy...), Pitch: y.Pitch}, gx, add)
	}
	scratch := kernels.Maps{V: make([]float32, len(x.V)), Pitch: in.C}
	objective := func() float64 {
		var sum float64
		op.forward(m, x, y)
		for i, y := range y.V {
			sum += float64(y) * float64(gy[i])
		}
		clear(m.exampleLosses)
		backward(scratch, false) // which adds the losses of auxiliary classifiers
		for _, l := range m.exampleLosses {
			sum += l
		}
		return sum
	}
	op.prepareWeights(m)
	objective()
	gx := kernels.Maps{V: make([]float32, len(x.V)), Pitch: in.C}
	backward(gx, false)
	grad := append([]float32(nil), m.grad.summedGrads...)
	compare(t, "input", gx.V, x.V, objective)
	b, _ := bindInBranch(t, layer, in, true)
	for _, p := range b.tensors {
		if p.Role != gradient.Statistic && !p.Frozen {
			compare(t, p.Name, grad[p.Offset:][:p.Len], m.params[p.Offset:][:p.Len], func() float64 { op.prepareWeights(m); return objective() })
		}
	}
	op.prepareWeights(m)
	objective()
	if op.traits().canAccumulateGradInput {
		sum := append([]float32(nil), gx.V...)
		backward(kernels.Maps{V: sum, Pitch: in.C}, true)
		for i, v := range sum {
			if math.Abs(float64(v-2*gx.V[i])) > 1e-6 {
				t.Fatalf("added gradient of input[%d] is %v, want twice %v", i, v, gx.V[i])
			}
		}
	}
	// Without the input's gradient the parameters' is the same.
	alone, op := bound(t, layer, in, false)
	alone.numExamples, alone.microBatchOffsets, alone.labels, alone.exampleLosses = m.numExamples, m.microBatchOffsets, m.labels, m.exampleLosses
	op.prepareWeights(alone)
	op.forward(alone, x, y)
	op.backward(alone, x, y, kernels.Maps{V: gy, Pitch: y.Pitch}, kernels.Maps{}, false)
	if !sameBits(alone.grad.summedGrads, grad) {
		t.Error("the parameters' gradient depends on whether the input's is wanted")
	}
}

// A branch is the operator of a chain with one layer.
type branch struct {
	operator
	chain *opChain
}

func (b branch) prepareWeights(r *runContext) {
	new(weightPackingJob).packAll(b.chain.appendWeightPackers(nil, 0, 1, r), r)
}

// bindInBranch binds and plans a layer as a part of a network. below says that the gradient of its
// input is needed.
func bindInBranch(t *testing.T, layer Layer, in Shape, below bool) (*opBuilder, branch) {
	b := newOpBuilder(Options{}, nil)
	b.nestingDepth, b.needsInputGrad = 1, below
	node, err := b.buildNode(layer, in)
	if err != nil {
		t.Fatal(err)
	}
	c := &opChain{nodes: []*opNode{node}, nestingDepth: 1, needsInputGrad: below}
	(&Net{enabledGraphRewrites: allRewrites}).applyRewrites(c, forTraining)
	return b, branch{node.op, c}
}

// bound binds one layer and makes a run for it.
func bound(t *testing.T, layer Layer, in Shape, below bool) (*runContext, branch) {
	b, op := bindInBranch(t, layer, in, below)
	return &runContext{
		sharedTargets: &Targets{},
		pool:          pool(t, 2), training: true, step: 3, offsetInGlobalBatch: 5,
		params: uniform(b.numParams, 1), grad: gradBuffer{summedGrads: uniform(b.numParams, 2)},
	}, op
}

// spread returns n values that all lie further from one another and from 0 than
// a difference reaches, so that no maximum and no sign changes.
func spread(n int) []float32 {
	order := rng.NewPermutation(4, 0, n)
	v := make([]float32, n)
	for i := range v {
		v[i] = (float32(order.At(i)-n/2) + 0.5) * (4 * difference)
	}
	return v
}

// compare changes each of v in turn and holds the differences of f against got.
func compare(t *testing.T, name string, got, v []float32, f func() float64) {
	t.Helper()
	if len(got) != len(v) {
		t.Fatalf("gradient of %s has %d elements, want %d", name, len(got), len(v))
	}
	for i, old := range v {
		v[i] = old + difference
		up := f()
		v[i] = old - difference
		down := f()
		v[i] = old
		want := (up - down) / (2 * difference)
		if math.Abs(float64(got[i])-want) > 2e-3 {
			t.Errorf("gradient of %s[%d] is %v, differences give %v", name, i, got[i], want)
		}
	}
}
