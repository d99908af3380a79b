package nn

import "convoy/kernels"

var fuseConvEpilogue = graphRewrite{
	name: "conv-epilogue", modes: forInference,
	description: "a convolution without a normalisation computes the activation or sum behind it",
	apply: func(s rewriteSite) {
		c, next, ok := matchOpPair[*convOp, *channelAffineOp](s)
		if ok && next.multiplier == 1 && !c.fusesReLU && c.plan.Fuses(next.activation) && !s.wouldFuseHeadLayer(2) {
			s.fuseNodes(2, convEpilogueOp{c, &next.epilogue})
		}
	},
}

// convEpilogueOp is a convolution that applies an epilogue while its output is in the cache.
type convEpilogueOp struct {
	*convOp
	epilogue *epilogue
}

func (a convEpilogueOp) sharePackedWeights(from weightPacker) {
	a.convOp.sharePackedWeights(from.(convEpilogueOp).convOp)
}

func (a convEpilogueOp) forward(r *runContext, x, y kernels.Maps) {
	a.plan.ForwardFused(r.pool, r.numExamples, x, a.bias.slice(r.params), a.epilogue.activation, a.epilogue.shortcut, y)
}
