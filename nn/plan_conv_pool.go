package nn

import "convoy/kernels"

var fuseConvPool = rewrite{
	name: "conv-pool", when: forInference,
	about: "a convolution with large maps computes the max pooling behind it, strip by strip",
	apply: func(s site) {
		op, pool, ok := pair[poolable, *maxPool](s)
		if !ok || pool.out().pixels() == 1 {
			return
		}
		var c *conv
		var relu bool
		switch op := op.(type) {
		case *conv:
			c, relu, ok = op, op.relu, !s.hidesFeatures(2)
		case *foldedConv:
			c, relu = op.conv, op.activation.Kind == kernels.FusedReLU
			ok = relu || op.activation.Kind == kernels.FusedIdentity
		}
		if c == nil || !ok {
			return
		}
		if plan := kernels.NewPooledConvolution(c.plan, pool.s); plan != nil {
			s.fuse(2, pooledConv{op, relu, plan, pool.out()})
		}
	},
}

// A poolable is a convolution, with or without a folded normalisation.
type poolable interface {
	operator
	packer
	sharer
	biases(r *run) []float32
}

func (c *conv) biases(r *run) []float32     { return c.bias.of(r.params) }
func (f *foldedConv) biases(*run) []float32 { return f.bias }

// pooledConv is a convolution with at most a ReLU, and a max pooling.
type pooledConv struct {
	poolable
	relu  bool
	plan  *kernels.PooledConvolution
	shape Shape
}

func (p pooledConv) out() Shape        { return p.shape }
func (p pooledConv) share(from packer) { p.poolable.share(from.(pooledConv).poolable) }

func (p pooledConv) forward(r *run, x, y kernels.Maps) {
	p.plan.Forward(r.pool, r.n, x, p.biases(r), p.relu, y)
}
