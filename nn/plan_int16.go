package nn

import "convoy/kernels"

// multiplyIntegers quantises the inputs and weights of 1×1 convolutions to 16 bits, in the passes whose
// gradient does not reach them. It leaves out the convolutions that foldNorm has taken.
var multiplyIntegers = rewrite{
	name: "int16", when: forBoth, decidesBits: true,
	about: "a 1×1 convolution multiplies 16-bit integers; in training only for evaluations and frozen first layers",
	apply: func(s site) {
		l := s.link(0)
		c, ok := l.op.(*conv)
		if !ok || !s.net.options.Int16 || s.net.options.Mixed || l.standIn != nil {
			return
		}
		if plan := kernels.NewIntegerConvolution(c.s); plan != nil {
			l.layers[0].Algorithm = "int16"
			s.fuse(1, &integerConv{exact: c, plan: plan, always: !c.below && c.weights.frozen})
		}
	},
}

// integerConv is a convolution with a second plan.
type integerConv struct {
	exact  *conv
	plan   *kernels.IntegerConvolution
	always bool // the plan also serves training, because this and all layers before it are frozen
}

func (c *integerConv) out() Shape         { return c.exact.out() }
func (c *integerConv) traits() traits     { return c.exact.traits() }
func (c *integerConv) serves(r *run) bool { return !r.training || c.always }

func (c *integerConv) memory(cuts []int) (packed, activations int) {
	if !c.always {
		packed, activations = c.exact.memory(cuts)
	}
	return packed + c.plan.Bytes(), activations
}

func (c *integerConv) pack(r *run) {
	if c.serves(r) {
		c.plan.Pack(r.pool, c.exact.kernels(r.params))
	} else {
		c.exact.pack(r)
	}
}

func (c *integerConv) share(from packer) {
	c.plan.Share(from.(*integerConv).plan)
	c.exact.share(from.(*integerConv).exact)
}

func (c *integerConv) forward(r *run, x, y kernels.Maps) {
	if c.serves(r) {
		c.plan.Forward(r.pool, r.n, x, c.exact.bias.of(r.params), y)
	} else {
		c.exact.forward(r, x, y)
	}
}

func (c *integerConv) backward(r *run, x, y, gy, gx kernels.Maps, add bool) {
	c.exact.backward(r, x, y, gy, gx, add)
}

// integerPiece returns how many examples a forward pass with Options.Int16 takes at a time. Its weights
// are half as large and its products faster, so it gains more from maps that stay in the cache than
// from sharing the weights among many examples.
func (n *Net) integerPiece() int {
	const products = 256 // for each weight
	return products*n.params/max(n.MACs(), 1) + 1
}
