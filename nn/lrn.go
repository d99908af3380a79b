package nn

import (
	"fmt"

	"convoy/kernels"
)

// LRN is local response normalisation across channels (Krizhevsky, Sutskever and
// Hinton, "ImageNet classification with deep convolutional neural networks",
// 2012, section 3.3), with alpha divided by the size as PyTorch has it.
type LRN struct {
	// Size is the number of neighbouring channels over which the local response
	// is normalised.
	Size           int
	Alpha, Beta, K float32
}

func (l LRN) String() string {
	return fmt.Sprintf("LRN over %d, alpha %v, beta %v, k %v", l.Size, l.Alpha, l.Beta, l.K)
}
func (LRN) typeName() string { return "lrn" }

var lrnSchema = newLayerSchema(LRN{Size: 3, Alpha: 0.5, Beta: 0.75, K: 2}, Shape{5, 2, 3}, "Local response normalisation: x ÷ (k + alpha·mean of x²)^beta.",
	channelCountAttribute("size", func(l *LRN) *int { return &l.Size }, "Neighbouring channels in the mean."),
	floatAttribute("alpha", "0 or more", func(v float32) bool { return v >= 0 }, func(l *LRN) *float32 { return &l.Alpha }, "Factor of the mean, as in PyTorch."),
	floatAttribute("beta", "from 0 to 16", func(v float32) bool { return v >= 0 && v <= 16 }, func(l *LRN) *float32 { return &l.Beta }, "The exponent."),
	floatAttribute("k", "above 0", func(v float32) bool { return v > 0 }, func(l *LRN) *float32 { return &l.K }, "The constant term."),
)

func (l LRN) buildOp(_ *opBuilder, in Shape) (operator, error) {
	n := kernels.LRN{Size: l.Size, Alpha: l.Alpha, Beta: l.Beta, K: l.K}
	return &lrnOp{shape: in, settings: n}, n.Check()
}

// lrnOp is the operator of AlexNet's local response normalisation across
// neighbouring channels. It has no parameters.
type lrnOp struct {
	shape    Shape
	settings kernels.LRN
}

func (l *lrnOp) outShape() Shape  { return l.shape }
func (l *lrnOp) traits() opTraits { return opTraits{acceptsStridedOutput: true} }

func (l *lrnOp) forward(r *runContext, x, y kernels.Maps) {
	kernels.LRNForward(r.pool, l.settings, r.numExamples*l.shape.numPixels(), l.shape.C, x, y)
}

func (l *lrnOp) backward(r *runContext, x, _, gy, gx kernels.Maps, _ bool) {
	if gx.V != nil {
		kernels.LRNBackward(r.pool, l.settings, r.numExamples*l.shape.numPixels(), l.shape.C, x, gy, gx)
	}
}
