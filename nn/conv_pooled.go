package nn

import "convoy/kernels"

// poolFirst exchanges the last two operators of a chain if they are a 1×1 convolution without a
// bias and an average pooling, as between DenseNet's blocks. Both are linear, so the function is
// the same, and the convolution has fewer pixels to compute.
func (c *chain) poolFirst(b *binder) {
	n := len(c.links)
	if n < 2 || b.apart || b.options.Direct {
		return
	}
	first, second := c.links[n-2], c.links[n-1]
	mix, isConv := first.op.(*conv)
	pool, isPool := second.op.(*avgPool)
	if !isConv || !isPool || !mix.s.NoBias || mix.relu || mix.s.KH != 1 || mix.s.StrideH != 1 || mix.s.PadH != 0 {
		return
	}
	pool.s.C, mix.s.H, mix.s.W = mix.s.C, second.out.H, second.out.W
	mix.plan = kernels.NewConvolution(mix.s, false)
	second.in, second.out, first.in, first.out = first.in, pool.out(), pool.out(), second.out
	c.links[n-2], c.links[n-1] = second, first
}
