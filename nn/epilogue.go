package nn

import "convoy/kernels"

// An epilogue is the element-wise work that an operator fuses into writing its
// output: adding a residual shortcut, and then applying an activation. An
// operator with an epilogue also accepts a channel range of wider feature maps
// as its input and its input gradient.
type epilogue struct {
	outputShape Shape
	// addsShortcut is true if the epilogue adds a residual shortcut. The
	// operator's backward pass then leaves the shortcut's gradient in the
	// buffer of the output gradient.
	addsShortcut bool
	// shortcut holds the residual feature maps that the epilogue adds in the
	// current pass.
	shortcut   kernels.Maps
	activation kernels.FusedActivation
}

// epilogueIfNoActivationYet returns op's epilogue if an activation can still be
// fused into it. It returns nil if op has no epilogue, or if the epilogue
// already applies an activation.
func epilogueIfNoActivationYet(op operator) *epilogue {
	if f, ok := op.(opWithEpilogue); ok && f.getEpilogue().activation.Kind == kernels.FusedIdentity {
		return f.getEpilogue()
	}
	return nil
}

func (e *epilogue) getEpilogue() *epilogue { return e }
func (e *epilogue) outShape() Shape        { return e.outputShape }

func (e *epilogue) traits() opTraits {
	return opTraits{acceptsStridedOutput: true, canAccumulateGradInput: true, canOverwriteGradOutput: !e.addsShortcut}
}

// constantScaleOp multiplies its input by a constant, and then applies an
// epilogue: an optional residual addition and an activation. With the constant
// 1, it computes a stand-alone activation, addition or copy.
type constantScaleOp struct {
	epilogue
	kernelPlan *kernels.Channelwise
	multiplier float32
}

func newConstantScaleOp(in Shape, factor float32, activation kernels.FusedActivation) *constantScaleOp {
	return &constantScaleOp{epilogue{outputShape: in, activation: activation}, kernels.NewChannelwise(in.C, factor), factor}
}

// newIdentityNode returns a node whose operator copies its input, and whose
// epilogue can add a shortcut or apply an activation. The node is a helper
// inside the layer being built, such as a residual block's addition.
func (b *opBuilder) newIdentityNode(typeName string, s Shape) *opNode {
	return &opNode{op: newConstantScaleOp(s, 1, kernels.FusedActivation{}), layerSummaries: []*Info{{Name: b.layerName(), Type: typeName}}, inShape: s, outShape: s}
}

func (c *constantScaleOp) forward(r *runContext, x, y kernels.Maps) {
	c.kernelPlan.Forward(r.pool, r.numExamples*c.outputShape.numPixels(), c.activation, x, c.shortcut, y)
}

func (c *constantScaleOp) backward(r *runContext, x, _, gy, gx kernels.Maps, accumulate bool) {
	c.kernelPlan.Backward(r.pool, r.numExamples*c.outputShape.numPixels(), c.activation, x, c.shortcut, gy, gx, accumulate)
}
