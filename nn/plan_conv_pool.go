package nn

import "convoy/kernels"

var fuseConvMaxPool = graphRewrite{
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
		if plan := kernels.NewPooledConvolution(c.kernelPlan, pool.geometry); plan != nil {
			s.fuseNodes(2, convMaxPoolOp{op, relu, plan, pool.outShape()})
		}
	},
}

// A poolableConv is a convolution operator that can be fused with a following
// max pooling. It may have a batch normalisation folded into its weights.
type poolableConv interface {
	operator
	weightPacker
	packedWeightSharer
	biasValues(r *runContext) []float32
}

func (c *convOp) biasValues(r *runContext) []float32         { return c.bias.slice(r.params) }
func (op *convBatchNormOp) biasValues(*runContext) []float32 { return op.foldedBias }

// convMaxPoolOp fuses a convolution, an optional ReLU and a max pooling into
// one operator for inference.
type convMaxPoolOp struct {
	poolableConv
	fusesReLU   bool
	kernelPlan  *kernels.PooledConvolution
	outputShape Shape
}

func (op convMaxPoolOp) outShape() Shape { return op.outputShape }
func (op convMaxPoolOp) sharePackedWeights(from weightPacker) {
	op.poolableConv.sharePackedWeights(from.(convMaxPoolOp).poolableConv)
}

func (op convMaxPoolOp) forward(r *runContext, x, y kernels.Maps) {
	op.kernelPlan.Forward(r.pool, r.numExamples, x, op.biasValues(r), op.fusesReLU, y)
}
