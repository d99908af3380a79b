package nn

import (
	"cmp"
	"fmt"

	"convoy/gradient"
	"convoy/kernels"
)

// LayerNorm normalises the channels of each pixel, or a flat vector, to mean 0 and variance 1.
// Then it scales and shifts each channel (Ba, Kiros and Hinton, "Layer normalization", 2016). It
// is timm's LayerNorm2d, and does not depend on the batch.
type LayerNorm struct {
	// Epsilon is added to the variance to avoid a division by zero. Zero means
	// 1e-5.
	Epsilon float32
}

func (LayerNorm) String() string   { return "LayerNorm" }
func (LayerNorm) typeName() string { return "layernorm" }

var layerNormSchema = newLayerSchema(LayerNorm{Epsilon: 0.01}, Shape{6, 3, 2}, "Layer normalisation over the channels of each pixel.",
	epsilonAttribute(func(l *LayerNorm) *float32 { return &l.Epsilon }),
)

func (l LayerNorm) buildOp(b *opBuilder, in Shape) (operator, error) {
	if !(l.Epsilon >= 0) {
		return nil, fmt.Errorf("an epsilon of %v: want one above 0", l.Epsilon)
	}
	epsilon := cmp.Or(l.Epsilon, defaultNormEpsilon)
	return &layerNormOp{
		shape: in, epsilon: epsilon, kernelPlan: kernels.NewLayerNormalisation(in.C, epsilon),
		scale: b.addParamTensor("weight", gradient.Scale, initializer{constantOrSpread: 1}, in.C),
		shift: b.addParamTensor("bias", gradient.Bias, initializer{}, in.C),
	}, nil
}

// layerNormOp is the operator that normalises each pixel or token over its
// channels, and then applies a learned scale and shift.
type layerNormOp struct {
	shape        Shape
	epsilon      float32
	kernelPlan   *kernels.LayerNormalisation
	scale, shift paramRange
}

func (n *layerNormOp) outShape() Shape { return n.shape }
func (n *layerNormOp) traits() opTraits {
	return opTraits{acceptsStridedOutput: true, canOverwriteGradOutput: true}
}

func (n *layerNormOp) memoryBytes(microBatchOffsets []int) (packedBytes, activationBytes int) {
	return n.kernelPlan.Bytes(n.shape.numPixels(), microBatchOffsets), 0
}

func (n *layerNormOp) forward(r *runContext, x, y kernels.Maps) {
	n.kernelPlan.Forward(r.pool, r.numExamples*n.shape.numPixels(), n.scale.slice(r.params), n.shift.slice(r.params), x, y)
}

func (n *layerNormOp) backward(r *runContext, x, _, gy, gx kernels.Maps, _ bool) {
	if gx.V == nil {
		gx = gy
	}
	n.kernelPlan.Backward(r.pool, n.shape.numPixels(), r.microBatchOffsets, n.scale.slice(r.params), x, gy, gx, r.paramGrad(n.scale), r.paramGrad(n.shift))
}
