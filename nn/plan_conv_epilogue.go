package nn

import "convoy/kernels"

var fuseConvEpilogue = graphRewrite{
	name: "conv-epilogue", modes: forInference,
	description: "a convolution without a normalisation computes the activation or sum behind it",
	apply: func(s rewriteSite) {
		c, next, ok := matchOpPair[*convOp, *constantScaleOp](s)
		if ok && next.multiplier == 1 && !c.fusesReLU && c.kernelPlan.Fuses(next.activation) && !s.wouldFuseHeadLayer(2) {
			s.fuseNodes(2, convEpilogueOp{c, &next.epilogue})
		}
	},
}

// convEpilogueOp is a convolution that adds a residual shortcut or applies an
// activation while its output is still in the CPU cache. Only inference uses
// it.
type convEpilogueOp struct {
	*convOp
	epilogue *epilogue
}

func (op convEpilogueOp) sharePackedWeights(from weightPacker) {
	op.convOp.sharePackedWeights(from.(convEpilogueOp).convOp)
}

func (op convEpilogueOp) forward(r *runContext, x, y kernels.Maps) {
	op.kernelPlan.ForwardFused(r.pool, r.numExamples, x, op.bias.slice(r.params), op.epilogue.activation, op.epilogue.shortcut, y)
}
