package nn

import "convoy/kernels"

var fuseConvPool = graphRewrite{
	name: "conv-pool", modes: forInference,
	description: "a convolution with large maps computes the max pooling behind it, strip by strip",
	apply: func(s rewriteSite) {
		op, pool, ok := matchOpPair[poolableConv, *maxPoolOp](s)
		if !ok || pool.outShape().numPixels() == 1 {
			return
		}
		var c *convOp
		var relu bool
		switch op := op.(type) {
		case *convOp:
			c, relu, ok = op, op.fusesReLU, !s.wouldFuseHeadLayer(2)
		case *convBatchNormOp:
			c, relu = op.conv, op.activation.Kind == kernels.FusedReLU
			ok = relu || op.activation.Kind == kernels.FusedIdentity
		}
		if c == nil || !ok {
			return
		}
		if plan := kernels.NewPooledConvolution(c.plan, pool.geometry); plan != nil {
			s.fuseNodes(2, convMaxPoolOp{op, relu, plan, pool.outShape()})
		}
	},
}

// A poolableConv is a convolution, with or without a folded normalisation.
type poolableConv interface {
	operator
	weightPacker
	packedWeightSharer
	biasValues(r *runContext) []float32
}

func (c *convOp) biasValues(r *runContext) []float32        { return c.bias.slice(r.params) }
func (f *convBatchNormOp) biasValues(*runContext) []float32 { return f.foldedBias }

// convMaxPoolOp is a convolution with at most a ReLU, and a max pooling.
type convMaxPoolOp struct {
	poolableConv
	fusesReLU bool
	plan      *kernels.PooledConvolution
	shape     Shape
}

func (p convMaxPoolOp) outShape() Shape { return p.shape }
func (p convMaxPoolOp) sharePackedWeights(from weightPacker) {
	p.poolableConv.sharePackedWeights(from.(convMaxPoolOp).poolableConv)
}

func (p convMaxPoolOp) forward(r *runContext, x, y kernels.Maps) {
	p.plan.Forward(r.pool, r.numExamples, x, p.biasValues(r), p.fusesReLU, y)
}
