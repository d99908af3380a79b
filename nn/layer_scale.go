package nn

import (
	"cmp"
	"fmt"
	"math"
	"slices"

	"convoy/gradient"
	"convoy/kernels"
)

// LayerScale multiplies each channel by a trained factor, the tensor gamma. With small initial
// factors at the end of its layers, a Residual begins as the identity (Touvron, Cord, Sablayrolles,
// Synnaeve and Jégou, "Going deeper with image transformers", 2021). The sum of that Residual and
// an activation that follows are fused with it.
type LayerScale struct {
	Initial float32 // the initial value of all factors; unset: 1e-6
	// OfBlock names the tensor after the Residual around the layer, as in timm's ConvNeXt:
	// i.gamma instead of i.j.gamma.
	OfBlock bool
	Tensor  string // another name for the tensor
}

const defaultLayerScale = 1e-6

func (LayerScale) String() string   { return "LayerScale" }
func (LayerScale) typeName() string { return "layer_scale" }

var layerScaleSchema = newLayerSchema(LayerScale{Initial: 0.5}, Shape{5, 3, 2}, "Multiplies each channel by a trained factor.",
	floatAttribute("initial", "above 0", func(v float32) bool { return v > 0 }, func(l *LayerScale) *float32 { return &l.Initial }, "Initial value of the factors.").
		withDefault(func(l *LayerScale) { l.Initial = defaultLayerScale }),
)

func (l LayerScale) buildOp(b *opBuilder, in Shape) (operator, error) {
	if !(l.Initial >= 0 && l.Initial <= math.MaxFloat32) {
		return nil, fmt.Errorf("an initial factor of %v: want a finite one above 0", l.Initial)
	}
	if fullPath := b.layerNamePath; l.OfBlock && len(fullPath) > 1 {
		b.layerNamePath = fullPath[:len(fullPath)-1]
		defer func() { b.layerNamePath = fullPath }()
	}
	return &layerScaleOp{
		channelAffineOp: newChannelAffineOp(in, 1, kernels.FusedActivation{}),
		backwardPlan:    kernels.NewNormalisation(kernels.Norm{C: in.C, Pixels: in.numPixels()}),
		gamma:           b.addParam(cmp.Or(l.Tensor, "gamma"), gradient.Scale, initializer{scale: float64(cmp.Or(l.Initial, defaultLayerScale))}, in.C),
	}, nil
}

// layerScaleOp is a normalisation by the given mean 0 and variance 1, without a shift.
type layerScaleOp struct {
	*channelAffineOp
	backwardPlan *kernels.Normalisation
	gamma        paramRange
	zeros, ones  []float32 // made at their first use
}

func (s *layerScaleOp) memoryBytes(cuts []int) (packed, activations int) {
	return s.backwardPlan.Bytes(cuts), 0
}

func (s *layerScaleOp) packWeights(r *runContext) {
	if s.zeros == nil {
		s.zeros, s.ones = make([]float32, s.shape.C), slices.Repeat([]float32{1}, s.shape.C)
	}
	s.plan.Set(s.zeros, s.gamma.slice(r.params), s.zeros)
}

func (s *layerScaleOp) backward(r *runContext, x, y, gy, gx kernels.Maps, add bool) {
	if s.gamma.frozen {
		s.channelAffineOp.backward(r, x, y, gy, gx, add)
		return
	}
	s.backwardPlan.BackwardGiven(r.pool, r.microBatchCuts, s.plan, s.ones, s.activation, x, s.shortcut, gy, gx, add)
	s.backwardPlan.Gradients(r.paramGrad(s.gamma), nil)
}
