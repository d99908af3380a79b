package nn

import (
	"convoy/internal/numeric/floats"
	"convoy/kernels"
)

// fuseStemConvPool is the graph rewrite that fuses a network's first
// convolution with its max pooling in training. That saves four passes over the
// network's largest feature maps. Both operators keep their nodes, because
// evaluations run them separately.
var fuseStemConvPool = graphRewrite{
	name: "pool-stem", modes: forTraining,
	description: "the first convolution and its max pooling store neither the maps between them nor their gradient",
	apply: func(s rewriteSite) {
		c, pool, ok := matchOpPair[*convOp, *maxPoolOp](s)
		if !ok || c.needsInputGrad || c.weights.frozen || c.fusesReLU != c.nextOpAppliesReLUGrad {
			return
		}
		if c.geometry.C > maxNarrowChannels { // its gradient may have to be sketched
			return
		}
		if plan := kernels.NewPooledConvolution(c.kernelPlan, pool.geometry); plan != nil && plan.Trains() {
			s.nodes[s.nodeIndex].op, s.nodes[s.nodeIndex+1].op = evalOnlyStemConvOp{c}, fusedStemConvPoolOp{pool, c, s.nodes[s.nodeIndex], plan}
			s.recordRewrite(2)
		}
	},
}

// evalOnlyStemConvOp is a network's first convolution after fusion with its max
// pooling. It runs only in evaluations. In training, the following fusedStemConvPoolOp
// computes both layers.
type evalOnlyStemConvOp struct{ *convOp }

func (c evalOnlyStemConvOp) sharePackedWeights(from weightPacker) {
	c.convOp.sharePackedWeights(from.(evalOnlyStemConvOp).convOp)
}

func (c evalOnlyStemConvOp) forward(r *runContext, x, y kernels.Maps) {
	if !r.training {
		c.convOp.forward(r, x, y)
	}
}

func (evalOnlyStemConvOp) backward(_ *runContext, _, _, _, _ kernels.Maps, _ bool) {}

// fusedStemConvPoolOp computes a network's first convolution together with its max
// pooling in training, without storing the feature maps between them. In
// evaluations it computes only the pooling.
type fusedStemConvPoolOp struct {
	*maxPoolOp
	conv *convOp
	// convNode is the node of the fused first convolution, from which the
	// pooling operator takes the convolution's input.
	convNode   *opNode
	kernelPlan *kernels.PooledConvolution
}

func (p fusedStemConvPoolOp) forward(r *runContext, x, y kernels.Maps) {
	if !r.training {
		p.maxPoolOp.forward(r, x, y)
		return
	}
	p.argmaxIndices = floats.Grown(p.argmaxIndices, r.numExamples*p.geometry.ArgBytes())
	p.kernelPlan.ForwardArg(r.pool, r.numExamples, p.convNode.input, p.conv.biasValues(r), p.conv.fusesReLU, y, p.argmaxIndices)
}

func (p fusedStemConvPoolOp) backward(r *runContext, _, _, gy, _ kernels.Maps, _ bool) {
	p.kernelPlan.BackwardWeights(r.pool, p.convNode.input, gy, p.argmaxIndices, r.microBatchOffsets, p.conv.weightGradBuffer(r), r.paramGrad(p.conv.bias))
	p.conv.gatherConnectedWeightGrads(r)
}
