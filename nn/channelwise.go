package nn

import "convoy/kernels"

// An epilogue is what an operator does to its result in the same pass over the maps: it adds
// a shortcut, and applies an activation. Operators with an epilogue also take a window as x and gx.
type epilogue struct {
	shape      Shape
	sums       bool         // there is a shortcut; backward leaves its gradient in gy
	shortcut   kernels.Maps // the maps to add in the current pass
	activation kernels.FusedActivation
}

// freeEpilogue returns an operator's epilogue if it has one without an activation, or else nil.
func freeEpilogue(op operator) *epilogue {
	if f, ok := op.(finisher); ok && f.ownEpilogue().activation.Kind == kernels.FusedIdentity {
		return f.ownEpilogue()
	}
	return nil
}

func (e *epilogue) ownEpilogue() *epilogue { return e }
func (e *epilogue) out() Shape             { return e.shape }

func (e *epilogue) traits() traits {
	return traits{windows: true, adds: true, overGradient: !e.sums}
}

// channelwise multiplies by constants, with an epilogue.
type channelwise struct {
	epilogue
	plan   *kernels.Channelwise
	factor float32
}

func newChannelwise(in Shape, factor float32, c kernels.FusedActivation) *channelwise {
	return &channelwise{epilogue{shape: in, activation: c}, kernels.NewChannelwise(in.C, factor), factor}
}

// identity returns a link that only has an epilogue. It is a part of the layer being bound.
func (b *binder) identity(kind string, s Shape) *link {
	return &link{op: newChannelwise(s, 1, kernels.FusedActivation{}), layers: []*Info{{Name: b.name(), Type: kind}}, in: s, out: s}
}

func (c *channelwise) forward(r *run, x, y kernels.Maps) {
	c.plan.Forward(r.pool, r.n*c.shape.pixels(), c.activation, x, c.shortcut, y)
}

func (c *channelwise) backward(r *run, x, _, gy, gx kernels.Maps, add bool) {
	c.plan.Backward(r.pool, r.n*c.shape.pixels(), c.activation, x, c.shortcut, gy, gx, add)
}
