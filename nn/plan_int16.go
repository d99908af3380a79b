package nn

import "convoy/kernels"

// quantiseConvToInt16 is the graph rewrite that quantises the inputs and
// weights of 1×1 convolutions to 16-bit integers, in passes where no gradient
// reaches those convolutions. It skips convolutions into which a batch
// normalisation has been folded.
var quantiseConvToInt16 = graphRewrite{
	name: "int16", modes: forTrainingAndInference, changesRounding: true,
	description: "a 1×1 convolution multiplies 16-bit integers; in training only for evaluations and frozen first layers",
	apply: func(s rewriteSite) {
		l := s.nodeAt(0)
		c, ok := l.op.(*convOp)
		if !ok || !s.net.options.Int16 || s.net.options.Mixed || l.forwardOnlyOp != nil {
			return
		}
		if plan := kernels.NewIntegerConvolution(c.geometry); plan != nil {
			l.layerSummaries[0].Algorithm = "int16"
			s.fuseNodes(1, &int16ConvOp{floatConv: c, kernelPlan: plan, alsoUsedInTraining: !c.needsInputGrad && c.weights.frozen})
		}
	},
}

// int16ConvOp is a 1×1 convolution with two implementations. It uses 16-bit
// integer kernels if no backward pass reaches it, and the float32 convolution
// otherwise.
type int16ConvOp struct {
	floatConv  *convOp
	kernelPlan *kernels.IntegerConvolution
	// alsoUsedInTraining is true if training uses the 16-bit integer kernels
	// too, because this convolution and all earlier layers are frozen.
	alsoUsedInTraining bool
}

func (c *int16ConvOp) outShape() Shape                   { return c.floatConv.outShape() }
func (c *int16ConvOp) traits() opTraits                  { return c.floatConv.traits() }
func (c *int16ConvOp) isActiveInPass(r *runContext) bool { return !r.training || c.alsoUsedInTraining }

func (c *int16ConvOp) memoryBytes(microBatchOffsets []int) (packedBytes, activationBytes int) {
	if !c.alsoUsedInTraining {
		packedBytes, activationBytes = c.floatConv.memoryBytes(microBatchOffsets)
	}
	return packedBytes + c.kernelPlan.Bytes(), activationBytes
}

func (c *int16ConvOp) prepareWeights(r *runContext) {
	if c.isActiveInPass(r) {
		c.kernelPlan.Pack(r.pool, c.floatConv.denseWeights(r.params))
	} else {
		c.floatConv.prepareWeights(r)
	}
}

func (c *int16ConvOp) sharePackedWeights(from weightPacker) {
	c.kernelPlan.Share(from.(*int16ConvOp).kernelPlan)
	c.floatConv.sharePackedWeights(from.(*int16ConvOp).floatConv)
}

func (c *int16ConvOp) forward(r *runContext, x, y kernels.Maps) {
	if c.isActiveInPass(r) {
		c.kernelPlan.Forward(r.pool, r.numExamples, x, c.floatConv.bias.slice(r.params), y)
	} else {
		c.floatConv.forward(r, x, y)
	}
}

func (c *int16ConvOp) backward(r *runContext, x, y, gy, gx kernels.Maps, accumulate bool) {
	c.floatConv.backward(r, x, y, gy, gx, accumulate)
}

// int16SubBatchSize returns how many examples a forward pass with Options.Int16
// computes at a time. 16-bit weights are half as large and multiply faster. So
// keeping the feature maps in the CPU cache gains more than amortising the
// weights over many examples.
func (n *Net) int16SubBatchSize() int {
	// products is the number of multiply-adds per weight that one sub-batch
	// should reach, to amortise reading the weights.
	const products = 256
	return products*n.numParams/max(n.MACs(), 1) + 1
}
