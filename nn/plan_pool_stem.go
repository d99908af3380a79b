package nn

import (
	"convoy/internal/numeric/floats"
	"convoy/kernels"
)

// fuseStemConvPool saves four passes over a network's largest maps. Both operators keep their links for evaluations.
var fuseStemConvPool = graphRewrite{
	name: "pool-stem", modes: forTraining,
	description: "the first convolution and its max pooling store neither the maps between them nor their gradient",
	apply: func(s rewriteSite) {
		c, pool, ok := matchOpPair[*convOp, *maxPoolOp](s)
		if !ok || c.needsInputGrad || c.weights.frozen || c.fusesReLU != c.nextOpAppliesReLUGrad {
			return
		}
		if plan := kernels.NewPooledConvolution(c.plan, pool.geometry); plan != nil && plan.Trains() {
			s.nodes[s.nodeIndex].op, s.nodes[s.nodeIndex+1].op = stemConvOp{c}, stemPoolOp{pool, c, s.nodes[s.nodeIndex], plan}
			s.recordRewrite(2)
		}
	},
}

// stemConvOp is a convolution that leaves training to the stemPoolOp behind it.
type stemConvOp struct{ *convOp }

func (c stemConvOp) sharePackedWeights(from weightPacker) {
	c.convOp.sharePackedWeights(from.(stemConvOp).convOp)
}

func (c stemConvOp) forward(r *runContext, x, y kernels.Maps) {
	if !r.training {
		c.convOp.forward(r, x, y)
	}
}

func (stemConvOp) backward(_ *runContext, _, _, _, _ kernels.Maps, _ bool) {}

type stemPoolOp struct {
	*maxPoolOp
	conv     *convOp
	convNode *opNode // of conv
	plan     *kernels.PooledConvolution
}

func (p stemPoolOp) forward(r *runContext, x, y kernels.Maps) {
	if !r.training {
		p.maxPoolOp.forward(r, x, y)
		return
	}
	p.argmaxIndices = floats.Grown(p.argmaxIndices, r.numExamples*p.geometry.ArgBytes())
	p.plan.ForwardArg(r.pool, r.numExamples, p.convNode.input, p.conv.biasValues(r), p.conv.fusesReLU, y, p.argmaxIndices)
}

func (p stemPoolOp) backward(r *runContext, _, _, gy, _ kernels.Maps, _ bool) {
	p.plan.BackwardWeights(r.pool, p.convNode.input, gy, p.argmaxIndices, r.microBatchCuts, p.conv.weightGradBuffer(r), r.paramGrad(p.conv.bias))
	p.conv.gatherSparseGrad(r)
}
