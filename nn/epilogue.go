package nn

import "convoy/kernels"

// An epilogue is the element-wise work that an operator fuses into writing its
// output: adding a residual shortcut, and then applying an activation. An
// operator with an epilogue also accepts a channel range of wider feature maps
// as its input and its input gradient.
type epilogue struct {
	shape Shape
	// addsShortcut is true if the epilogue adds a residual shortcut. The
	// operator's backward pass then leaves the shortcut's gradient in the
	// buffer of the output gradient.
	addsShortcut bool
	// shortcut holds the residual feature maps that the epilogue adds in the
	// current pass.
	shortcut   kernels.Maps
	activation kernels.FusedActivation
}

// epilogueWithoutActivation returns op's epilogue if an activation can still be
// fused into it. It returns nil if op has no epilogue, or if the epilogue
// already applies an activation.
func epilogueWithoutActivation(op operator) *epilogue {
	if f, ok := op.(opWithEpilogue); ok && f.getEpilogue().activation.Kind == kernels.FusedIdentity {
		return f.getEpilogue()
	}
	return nil
}

func (e *epilogue) getEpilogue() *epilogue { return e }
func (e *epilogue) outShape() Shape        { return e.shape }

func (e *epilogue) traits() opTraits {
	return opTraits{acceptsStridedOutput: true, canAccumulateGradInput: true, canOverwriteGradOutput: !e.addsShortcut}
}

// channelAffineOp multiplies its input by a constant, and then applies an
// epilogue: an optional residual addition and an activation. With the constant
// 1, it computes a stand-alone activation, addition or copy.
type channelAffineOp struct {
	epilogue
	plan       *kernels.Channelwise
	multiplier float32
}

func newChannelAffineOp(in Shape, factor float32, c kernels.FusedActivation) *channelAffineOp {
	return &channelAffineOp{epilogue{shape: in, activation: c}, kernels.NewChannelwise(in.C, factor), factor}
}

// newIdentityNode returns a node whose operator copies its input, and whose
// epilogue can add a shortcut or apply an activation. The node is a helper
// inside the layer being built, such as a residual block's addition.
func (b *opBuilder) newIdentityNode(typeName string, s Shape) *opNode {
	return &opNode{op: newChannelAffineOp(s, 1, kernels.FusedActivation{}), layerInfos: []*Info{{Name: b.layerName(), Type: typeName}}, inShape: s, outShape: s}
}

func (c *channelAffineOp) forward(r *runContext, x, y kernels.Maps) {
	c.plan.Forward(r.pool, r.numExamples*c.shape.numPixels(), c.activation, x, c.shortcut, y)
}

func (c *channelAffineOp) backward(r *runContext, x, _, gy, gx kernels.Maps, accumulate bool) {
	c.plan.Backward(r.pool, r.numExamples*c.shape.numPixels(), c.activation, x, c.shortcut, gy, gx, accumulate)
}
