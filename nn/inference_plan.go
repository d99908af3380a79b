package nn

import "convoy/kernels"

// bindInference binds the network for the forward pass only. It returns the chain, and the
// operators that prepare weights, in the same order in every call.
func (n *Net) bindInference() (*chain, []packer) {
	b := newBinder(n.options, false)
	b.stores = true // the planner fuses operators in its own way
	op := n.mustBind(b)
	var p planner
	p.chain(op)
	return op, p.packers
}

// A planner rewrites chains for a pass that no backward pass follows. Nothing reads a map after
// the next operator, so all chains of one depth write into the same few buffers, which stay in the
// cache.
type planner struct {
	buffers []*depthBuffers
	packers []packer
}

// depthBuffers are the memory of the chains of one depth.
type depthBuffers struct {
	sides    [2][]float32 // for the outputs of operators, in turn
	shortcut []float32
}

func (p *planner) chain(c *chain) {
	for len(p.buffers) <= c.depth {
		p.buffers = append(p.buffers, &depthBuffers{})
	}
	c.links = poolStrips(joinInverted(joinActivations(foldNorms(c.links), c.depth), c.depth))
	buffers, side := p.buffers[c.depth], 0
	for i := range c.links {
		if c.buffers(i) {
			c.links[i].buffer = &buffers.sides[side]
			side ^= 1
		}
		p.operator(c.links[i].op, buffers)
	}
}

func (p *planner) operator(op operator, buffers *depthBuffers) {
	var inner []*chain
	switch op := op.(type) {
	case *residual:
		op.dropDepth()
		inner, op.buffer = []*chain{op.main}, &buffers.shortcut
		if op.shortcut != nil {
			inner = append(inner, op.shortcut)
		}
	case *squeezeExcite:
		inner = []*chain{op.excitation}
	case *branches:
		inner = op.chains
	case *dense:
		inner = op.chains
	case *conv:
		op.plan.Compact()
	case activatedConv:
		op.plan.Compact()
	case foldedConv:
		op.conv.plan.Compact()
	case *linear:
		op.plan.Fix()
	}
	for _, c := range inner {
		p.chain(c)
	}
	if o, ok := op.(packer); ok {
		p.packers = append(p.packers, o)
	}
}

// foldNorms joins each convolution and the normalisation that computes it into one link.
func foldNorms(links []link) (joined []link) {
	for _, l := range links {
		if norm, ok := l.op.(*batchNorm); ok && norm.conv != nil {
			conv := joined[len(joined)-1]
			joined = joined[:len(joined)-1]
			l.op, l.name, l.in, l.first, l.macs, l.weighs = foldedConv{norm}, conv.name, conv.in, conv.first, conv.macs, true
		}
		joined = append(joined, l)
	}
	return joined
}

// foldedConv is a convolution with a normalisation in its weights and bias.
type foldedConv struct{ *batchNorm }

func (f foldedConv) forward(r *run, x, y kernels.Maps) {
	f.conv.x = kernels.Source{Maps: x}
	f.batchNorm.forward(r, x, y)
}

// joinable returns how many of the first links may be joined. At depth 0 the last layer with weights
// stays apart, because its input is the features.
func joinable(links []link, depth int) int {
	for i := len(links) - 1; i >= 0 && depth == 0; i-- {
		if links[i].weighs {
			return i
		}
	}
	return len(links)
}

// joinActivations joins each convolution without a normalisation and the activation or sum behind it.
func joinActivations(links []link, depth int) (joined []link) {
	end := joinable(links, depth)
	for i, l := range links {
		if next, ok := l.op.(*channelwise); ok && next.factor == 1 && i > 0 && i < end {
			before := &joined[len(joined)-1]
			if c, ok := before.op.(*conv); ok && !c.relu && c.plan.Fuses(next.activation) {
				before.op, before.traits = activatedConv{c, &next.epilogue}, l.traits
				continue
			}
		}
		joined = append(joined, l)
	}
	return joined
}

// activatedConv is a convolution that applies an epilogue while its output is in the cache.
type activatedConv struct {
	*conv
	then *epilogue
}

func (a activatedConv) share(from packer) { a.conv.share(from.(activatedConv).conv) }

func (a activatedConv) forward(r *run, x, y kernels.Maps) {
	a.plan.ForwardFused(r.pool, r.n, x, a.bias.of(r.params), a.then.activation, a.then.shortcut, y)
}

// poolStrips joins each folded convolution and a max pooling behind it, if the kernels gain by that.
func poolStrips(links []link) (joined []link) {
	for i, l := range links {
		if pool, ok := l.op.(*maxPool); ok && i > 0 && l.out.pixels() > 1 {
			conv := &joined[len(joined)-1]
			if op := newPooledConv(conv.op, pool); op.plan != nil {
				conv.op, conv.out, conv.traits = op, l.out, l.traits
				continue
			}
		}
		joined = append(joined, l)
	}
	return joined
}

// pooledConv is a foldedConv with at most a ReLU, and a max pooling.
type pooledConv struct {
	foldedConv
	plan  *kernels.PooledConvolution // nil if the two are better apart
	shape Shape
}

func newPooledConv(op operator, pool *maxPool) pooledConv {
	f, ok := op.(foldedConv)
	if !ok || f.activation.Kind != kernels.FusedReLU && f.activation.Kind != kernels.FusedIdentity {
		return pooledConv{}
	}
	return pooledConv{f, kernels.NewPooledConvolution(f.conv.plan, pool.s), pool.out()}
}

func (p pooledConv) out() Shape        { return p.shape }
func (p pooledConv) share(from packer) { p.foldedConv.share(from.(pooledConv).foldedConv) }

func (p pooledConv) forward(r *run, x, y kernels.Maps) {
	p.plan.Forward(r.pool, r.n, x, p.bias, p.activation.Kind == kernels.FusedReLU, y)
}

// A sharer is a packer that can use what the same operator of another binding has packed. The
// other packers have little to prepare, and do so in each binding.
type sharer interface{ share(from packer) }

func (f foldedConv) share(from packer) {
	f.bias = from.(foldedConv).bias
	f.conv.share(from.(foldedConv).conv)
}

func (c *conv) share(from packer)      { c.plan.Share(from.(*conv).plan) }
func (l *linear) share(from packer)    { l.plan.Share(from.(*linear).plan) }
func (w *wholeConv) share(from packer) { w.plan.Share(from.(*wholeConv).plan) }
