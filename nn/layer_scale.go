package nn

import (
	"cmp"
	"fmt"
	"math"
	"slices"

	"convoy/gradient"
	"convoy/kernels"
)

// LayerScale multiplies each channel by a trained factor, the tensor gamma. If
// a Residual's main branch ends in a LayerScale with small initial factors, the
// Residual starts close to the identity (Touvron, Cord, Sablayrolles, Synnaeve
// and Jégou, "Going deeper with image transformers", 2021). The residual
// addition and a following activation are fused with the LayerScale.
type LayerScale struct {
	// Initial is the initial value of every channel's scale factor. Zero means
	// 1e-6.
	Initial float32
	// OfBlock names the LayerScale's tensor after the enclosing Residual, as in
	// timm's ConvNeXt: i.gamma instead of i.j.gamma.
	OfBlock bool
	// Tensor is the name of the LayerScale's parameter tensor. Empty means
	// "gamma".
	Tensor string
}

const defaultLayerScaleInitValue = 1e-6

func (LayerScale) String() string   { return "LayerScale" }
func (LayerScale) typeName() string { return "layer_scale" }

var layerScaleSchema = newLayerSchema(LayerScale{Initial: 0.5}, Shape{5, 3, 2}, "Multiplies each channel by a trained factor.",
	floatAttribute("initial", "above 0", func(v float32) bool { return v > 0 }, func(l *LayerScale) *float32 { return &l.Initial }, "Initial value of the factors.").
		withDefault(func(l *LayerScale) { l.Initial = defaultLayerScaleInitValue }),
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
		constantScaleOp: newConstantScaleOp(in, 1, kernels.FusedActivation{}),
		backwardPlan:    kernels.NewNormalisation(kernels.Norm{C: in.C, Pixels: in.numPixels()}),
		gamma:           b.addParamTensor(cmp.Or(l.Tensor, "gamma"), gradient.Scale, initializer{constantOrSpread: float64(cmp.Or(l.Initial, defaultLayerScaleInitValue))}, in.C),
	}, nil
}

// layerScaleOp multiplies each channel by a trained factor. It reuses the
// normalisation kernels, with a fixed mean of 0, a fixed variance of 1 and no
// shift.
type layerScaleOp struct {
	*constantScaleOp
	backwardPlan *kernels.Normalisation
	gamma        paramRange
	// zeros and ones are per-channel constants that the normalisation kernels
	// take as mean, shift and variance. They are allocated on first use.
	zeros, ones []float32
}

func (s *layerScaleOp) memoryBytes(microBatchOffsets []int) (packedBytes, activationBytes int) {
	return s.backwardPlan.Bytes(microBatchOffsets), 0
}

func (s *layerScaleOp) allocateConstants() {
	s.zeros, s.ones = make([]float32, s.outputShape.C), slices.Repeat([]float32{1}, s.outputShape.C)
}

func (s *layerScaleOp) prepareWeights(r *runContext) {
	if s.zeros == nil {
		s.allocateConstants()
	}
	s.kernelPlan.Set(s.zeros, s.gamma.slice(r.params), s.zeros)
}

func (s *layerScaleOp) backward(r *runContext, x, y, gy, gx kernels.Maps, accumulate bool) {
	if s.gamma.frozen {
		s.constantScaleOp.backward(r, x, y, gy, gx, accumulate)
		return
	}
	s.backwardPlan.BackwardGiven(r.pool, r.microBatchOffsets, s.kernelPlan, s.ones, s.activation, x, s.shortcut, gy, gx, accumulate)
	s.backwardPlan.Gradients(r.paramGrad(s.gamma), nil)
}
