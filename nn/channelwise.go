package nn

import "convoy/kernels"

// A curved layer is an activation that a normalisation or a sum before it can compute.
type curved interface{ curve() kernels.Curve }

// An ending is what an operator does to its result in the same pass over the maps: it adds
// a shortcut, and applies an activation. Operators with an ending also take a window as x and gx.
type ending struct {
	shape    Shape
	sums     bool         // there is a shortcut; backward leaves its gradient in gy
	shortcut kernels.Maps // of this pass
	curve    kernels.Curve
}

// endingOf returns an operator's ending, or nil.
func endingOf(op operator) *ending {
	if o, ok := op.(interface{ end() *ending }); ok {
		return o.end()
	}
	return nil
}

func (e *ending) end() *ending { return e }
func (e *ending) out() Shape   { return e.shape }

func (e *ending) traits() traits {
	return traits{windows: true, adds: true, overGradient: !e.sums}
}

func (e *ending) fuse(l Layer) bool {
	activation, ok := l.(curved)
	if !ok || e.curve.Kind != kernels.CurveIdentity {
		return false
	}
	e.curve = activation.curve()
	return true
}

// channelwise multiplies by constants, with an ending.
type channelwise struct {
	ending
	plan *kernels.Channelwise
}

func newChannelwise(in Shape, factor float32, c kernels.Curve) *channelwise {
	return &channelwise{ending{shape: in, curve: c}, kernels.NewChannelwise(in.C, factor)}
}

// identity returns a link that only has an ending.
func identity(s Shape) link {
	return link{op: newChannelwise(s, 1, kernels.Curve{}), in: s, out: s}
}

func (c *channelwise) forward(r *run, x, y kernels.Maps) {
	c.plan.Forward(r.pool, r.n*c.shape.pixels(), c.curve, x, c.shortcut, y)
}

func (c *channelwise) backward(r *run, x, _, gy, gx kernels.Maps, add bool) {
	c.plan.Backward(r.pool, r.n*c.shape.pixels(), c.curve, x, c.shortcut, gy, gx, add)
}
