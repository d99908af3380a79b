package nn

import "convoy/kernels"

// quantiseConvToInt16 quantises the inputs and weights of 1×1 convolutions to 16 bits, in the passes whose
// gradient does not reach them. It leaves out the convolutions that foldBatchNormIntoConv has taken.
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
			l.layerInfos[0].Algorithm = "int16"
			s.fuseNodes(1, &int16ConvOp{floatConv: c, plan: plan, appliesInTraining: !c.needsInputGrad && c.weights.frozen})
		}
	},
}

// int16ConvOp is a convolution with a second plan.
type int16ConvOp struct {
	floatConv         *convOp
	plan              *kernels.IntegerConvolution
	appliesInTraining bool // the plan also serves training, because this and all layers before it are frozen
}

func (c *int16ConvOp) outShape() Shape                  { return c.floatConv.outShape() }
func (c *int16ConvOp) traits() opTraits                 { return c.floatConv.traits() }
func (c *int16ConvOp) appliesToPass(r *runContext) bool { return !r.training || c.appliesInTraining }

func (c *int16ConvOp) memoryBytes(cuts []int) (packed, activations int) {
	if !c.appliesInTraining {
		packed, activations = c.floatConv.memoryBytes(cuts)
	}
	return packed + c.plan.Bytes(), activations
}

func (c *int16ConvOp) packWeights(r *runContext) {
	if c.appliesToPass(r) {
		c.plan.Pack(r.pool, c.floatConv.denseWeights(r.params))
	} else {
		c.floatConv.packWeights(r)
	}
}

func (c *int16ConvOp) sharePackedWeights(from weightPacker) {
	c.plan.Share(from.(*int16ConvOp).plan)
	c.floatConv.sharePackedWeights(from.(*int16ConvOp).floatConv)
}

func (c *int16ConvOp) forward(r *runContext, x, y kernels.Maps) {
	if c.appliesToPass(r) {
		c.plan.Forward(r.pool, r.numExamples, x, c.floatConv.bias.slice(r.params), y)
	} else {
		c.floatConv.forward(r, x, y)
	}
}

func (c *int16ConvOp) backward(r *runContext, x, y, gy, gx kernels.Maps, add bool) {
	c.floatConv.backward(r, x, y, gy, gx, add)
}

// int16SubBatchSize returns how many examples a forward pass with Options.Int16 takes at a time. Its weights
// are half as large and its products faster, so it gains more from maps that stay in the cache than
// from sharing the weights among many examples.
func (n *Net) int16SubBatchSize() int {
	const products = 256 // for each weight
	return products*n.numParams/max(n.MACs(), 1) + 1
}
