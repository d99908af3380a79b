package nn

import "convoy/kernels"

var fuseConvEpilogue = rewrite{
	name: "conv-epilogue", when: forInference,
	about: "a convolution without a normalisation computes the activation or sum behind it",
	apply: func(s site) {
		c, next, ok := pair[*conv, *channelwise](s)
		if ok && next.factor == 1 && !c.relu && c.plan.Fuses(next.activation) && !s.hidesFeatures(2) {
			s.fuse(2, activatedConv{c, &next.epilogue})
		}
	},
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
