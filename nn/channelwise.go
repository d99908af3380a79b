package nn

import "convoy/kernels"

// An epilogue is what an operator does to its result in the same pass over the maps: it adds
// a shortcut, and applies an activation. Operators with an epilogue also take a window as x and gx.
type epilogue struct {
	shape        Shape
	addsShortcut bool         // there is a shortcut; backward leaves its gradient in gy
	shortcut     kernels.Maps // the maps to add in the current pass
	activation   kernels.FusedActivation
}

// epilogueWithoutActivation returns an operator's epilogue if it has one without an activation, or else nil.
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

// channelAffineOp multiplies by constants, with an epilogue.
type channelAffineOp struct {
	epilogue
	plan       *kernels.Channelwise
	multiplier float32
}

func newChannelAffineOp(in Shape, factor float32, c kernels.FusedActivation) *channelAffineOp {
	return &channelAffineOp{epilogue{shape: in, activation: c}, kernels.NewChannelwise(in.C, factor), factor}
}

// newIdentityNode returns a link that only has an epilogue. It is a part of the layer being bound.
func (b *opBuilder) newIdentityNode(kind string, s Shape) *opNode {
	return &opNode{op: newChannelAffineOp(s, 1, kernels.FusedActivation{}), layerInfos: []*Info{{Name: b.layerName(), Type: kind}}, inShape: s, outShape: s}
}

func (c *channelAffineOp) forward(r *runContext, x, y kernels.Maps) {
	c.plan.Forward(r.pool, r.numExamples*c.shape.numPixels(), c.activation, x, c.shortcut, y)
}

func (c *channelAffineOp) backward(r *runContext, x, _, gy, gx kernels.Maps, add bool) {
	c.plan.Backward(r.pool, r.numExamples*c.shape.numPixels(), c.activation, x, c.shortcut, gy, gx, add)
}
