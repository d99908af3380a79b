package nn

import (
	"convoy/internal/numeric/floats"
	"convoy/kernels"
)

// poolStem saves four passes over a network's largest maps. Both operators keep their links for evaluations.
var poolStem = rewrite{
	name: "pool-stem", when: forTraining,
	about: "the first convolution and its max pooling store neither the maps between them nor their gradient",
	apply: func(s site) {
		c, pool, ok := pair[*conv, *maxPool](s)
		if !ok || c.below || c.weights.frozen || c.relu != c.masked {
			return
		}
		if plan := kernels.NewPooledConvolution(c.plan, pool.s); plan != nil && plan.Trains() {
			s.links[s.i].op, s.links[s.i+1].op = stemConv{c}, stemPool{pool, c, s.links[s.i], plan}
			s.mark(2)
		}
	},
}

// stemConv is a convolution that leaves training to the stemPool behind it.
type stemConv struct{ *conv }

func (c stemConv) share(from packer) { c.conv.share(from.(stemConv).conv) }

func (c stemConv) forward(r *run, x, y kernels.Maps) {
	if !r.training {
		c.conv.forward(r, x, y)
	}
}

func (stemConv) backward(_ *run, _, _, _, _ kernels.Maps, _ bool) {}

type stemPool struct {
	*maxPool
	conv   *conv
	before *link // of conv
	plan   *kernels.PooledConvolution
}

func (p stemPool) forward(r *run, x, y kernels.Maps) {
	if !r.training {
		p.maxPool.forward(r, x, y)
		return
	}
	p.arg = floats.Grown(p.arg, r.n*p.s.ArgBytes())
	p.plan.ForwardArg(r.pool, r.n, p.before.x, p.conv.biases(r), p.conv.relu, y, p.arg)
}

func (p stemPool) backward(r *run, _, _, gy, _ kernels.Maps, _ bool) {
	p.plan.BackwardWeights(r.pool, p.before.x, gy, p.arg, r.cuts, p.conv.gradient(r), r.gradientOf(p.conv.bias))
	p.conv.gathered(r)
}
