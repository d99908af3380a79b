package nn

import "convoy/kernels"

// multiplyWhole replaces a convolution whose kernel is as large as its input, as in LeNet-5's C5.
// Such a convolution is a fully connected layer, whose kernels are many times faster than those of
// a convolution with one output pixel.
var multiplyWhole = rewrite{
	name: "whole-conv", when: forBoth, decidesBits: true,
	about: "a convolution whose kernel covers its input is a matrix product",
	apply: func(s site) {
		l := s.link(0)
		c, ok := l.op.(*conv)
		if !ok || s.net.options.Direct || c.table != nil || c.s.Groups > 1 || !coversInput(c.s) {
			return
		}
		flat := kernels.Linear{I: l.in.Len(), O: c.s.O}
		w := &wholeConv{linear: linear{s: flat, plan: kernels.NewFullyConnected(flat), below: c.below, weights: c.weights, bias: c.bias}, in: l.in}
		l.layers[0].Conv = nil
		w.describe(l.layers[0])
		s.fuse(1, w)
	},
}

// coversInput reports whether a kernel has one tap for each of several pixels. Without padding, it then
// has no room for a dilation.
func coversInput(s kernels.Conv) bool {
	return s.PadH == 0 && s.PadW == 0 && s.KH == s.H && s.KW == s.W && s.H*s.W > 1
}

// wholeConv flattens its input, as Flatten does: the weights have that order.
type wholeConv struct {
	linear
	in Shape

	x, gx  []float32
	vector kernels.Maps // x, in this pass
}

func (w *wholeConv) share(from packer) { w.plan.Share(from.(*wholeConv).plan) }

func (w *wholeConv) memory(cuts []int) (packed, activations int) {
	packed, _ = w.linear.memory(cuts)
	return packed, 2 * floatBytes * cuts[len(cuts)-1] * w.in.Len()
}

func (w *wholeConv) forward(r *run, x, y kernels.Maps) {
	w.vector = r.maps(&w.x, flatten{w.in}.out())
	kernels.MapsToNCHW(r.pool, r.n, w.in.C, w.in.pixels(), x, w.vector.V)
	w.linear.forward(r, w.vector, y)
}

func (w *wholeConv) backward(r *run, _, y, gy, gx kernels.Maps, _ bool) {
	var vector kernels.Maps
	if w.below {
		vector = r.maps(&w.gx, flatten{w.in}.out())
	}
	w.linear.backward(r, w.vector, y, gy, vector, false)
	if w.below {
		kernels.NCHWToMaps(r.pool, r.n, w.in.C, w.in.pixels(), vector.V, gx)
	}
}
