package nn

import "convoy/kernels"

var fuseConvPool = rewrite{
	name: "conv-pool", when: forInference,
	about: "a folded convolution with large maps computes the max pooling behind it, strip by strip",
	apply: func(s site) {
		f, pool, ok := pair[*foldedConv, *maxPool](s)
		if !ok || pool.out().pixels() == 1 || f.activation.Kind != kernels.FusedReLU && f.activation.Kind != kernels.FusedIdentity {
			return
		}
		if plan := kernels.NewPooledConvolution(f.conv.plan, pool.s); plan != nil {
			s.fuse(2, pooledConv{f, plan, pool.out()})
		}
	},
}

// pooledConv is a foldedConv with at most a ReLU, and a max pooling.
type pooledConv struct {
	*foldedConv
	plan  *kernels.PooledConvolution
	shape Shape
}

func (p pooledConv) out() Shape        { return p.shape }
func (p pooledConv) share(from packer) { p.foldedConv.share(from.(pooledConv).foldedConv) }

func (p pooledConv) forward(r *run, x, y kernels.Maps) {
	p.plan.Forward(r.pool, r.n, x, p.bias, p.activation.Kind == kernels.FusedReLU, y)
}
