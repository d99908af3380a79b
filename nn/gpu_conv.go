package nn

import (
	"convoy/kernels"
	"convoy/kernels/gpu"
)

// This file has the GPU's operators for convolutions and fully connected layers.

type gpuConvOp struct {
	*convOp
	g    *gpuPass
	plan *gpu.Convolution
}

// newGPUConvOp returns the GPU's operator for a convolution. ok is false if the GPU has no kernels for it.
func newGPUConvOp(g *gpuPass, c *convOp) (op gpuConvOp, ok bool) {
	op = gpuConvOp{c, g, gpu.NewConvolution(c.geometry, c.kernelPlan)}
	return op, op.plan != nil && c.sparseConnections == nil
}

func (op gpuConvOp) prepareWeights(r *runContext) {
	op.plan.Pack(op.g.stream, op.g.param(op.weights), nil, r.training && op.needsInputGrad)
}

func (op gpuConvOp) forward(r *runContext, x, y kernels.Maps) {
	op.plan.Forward(op.g.stream, r.numExamples, x, op.g.param(op.bias), op.fusesReLU, y)
}

func (op gpuConvOp) backward(r *runContext, x, y, gy, gx kernels.Maps, accumulate bool) {
	s := op.g.stream
	if op.fusesReLU && !op.nextOpAppliesReLUGrad {
		gpu.ActivationBackward(s, kernels.ReLU, r.numExamples*op.outShape().numPixels(), op.geometry.O, y, gy, gy)
	}
	if !op.weights.frozen {
		op.plan.BackwardWeights(s, x, gy, r.microBatchOffsets, r.paramGrad(op.weights), r.paramGrad(op.bias))
	}
	if op.needsInputGrad {
		op.plan.BackwardData(s, r.numExamples, gy, gx, accumulate)
	}
}

// gpuConvBatchNormOp is a convolution with a folded batch normalisation. The CPU computes each channel's scale
// and bias, and the GPU scales the weights.
type gpuConvBatchNormOp struct {
	*convBatchNormOp
	gpuConv                     gpuConvOp
	epiloguePlan                *gpu.Channelwise
	uploadedScale, uploadedBias []float32
}

func newGPUConvBatchNormOp(folded *convBatchNormOp, conv gpuConvOp) *gpuConvBatchNormOp {
	return &gpuConvBatchNormOp{convBatchNormOp: folded, gpuConv: conv, epiloguePlan: gpu.NewChannelwise(folded.geometry.C, 1)}
}

func (op *gpuConvBatchNormOp) prepareWeights(r *runContext) {
	g := op.gpuConv.g
	op.foldScaleAndBias(r)
	gpu.Store(g.stream, &op.uploadedBias, op.foldedBias)
	op.gpuConv.plan.Pack(g.stream, g.param(op.conv.weights), gpu.Store(g.stream, &op.uploadedScale, op.gammaOverRunningStdDev), false)
}

func (op *gpuConvBatchNormOp) forward(r *runContext, x, y kernels.Maps) {
	s := op.gpuConv.g.stream
	relu, finishes := op.splitEpilogue()
	op.gpuConv.plan.Forward(s, r.numExamples, x, op.uploadedBias, relu, y)
	if finishes {
		op.epiloguePlan.Forward(s, r.numExamples*op.geometry.Pixels, op.activation, y, op.shortcut, y)
	}
}

type gpuInt16ConvOp struct {
	*int16ConvOp
	gpuFloatConv gpuConvOp
	plan         *gpu.IntegerConvolution
}

func (op gpuInt16ConvOp) prepareWeights(r *runContext) {
	if g := op.gpuFloatConv.g; op.isActiveInPass(r) {
		op.plan.Pack(g.stream, g.param(op.floatConv.weights))
	} else {
		op.gpuFloatConv.prepareWeights(r)
	}
}

func (op gpuInt16ConvOp) forward(r *runContext, x, y kernels.Maps) {
	if g := op.gpuFloatConv.g; op.isActiveInPass(r) {
		op.plan.Forward(g.stream, r.numExamples, x, g.param(op.floatConv.bias), y)
	} else {
		op.gpuFloatConv.forward(r, x, y)
	}
}

func (op gpuInt16ConvOp) backward(r *runContext, x, y, gy, gx kernels.Maps, accumulate bool) {
	op.gpuFloatConv.backward(r, x, y, gy, gx, accumulate)
}

type gpuLinearOp struct {
	*linearOp
	g    *gpuPass
	plan *gpu.FullyConnected
}

func newGPULinearOp(g *gpuPass, l *linearOp) gpuLinearOp {
	return gpuLinearOp{l, g, gpu.NewFullyConnected(l.geometry)}
}

// prepareWeights does nothing, because the GPU reads the weights in place.
func (gpuLinearOp) prepareWeights(*runContext) {}

func (op gpuLinearOp) forward(r *runContext, x, y kernels.Maps) {
	op.plan.Forward(op.g.stream, r.numExamples, x.V, op.g.param(op.weights), op.g.param(op.bias), op.fusesReLU, y.V)
}

func (op gpuLinearOp) backward(r *runContext, x, y, gy, gx kernels.Maps, _ bool) {
	s := op.g.stream
	if op.fusesReLU {
		gpu.ActivationBackward(s, kernels.ReLU, r.numExamples, op.geometry.O, y, gy, gy)
	}
	if p := r.grad.gradFactorLayoutOf(op.weights); p != nil {
		r.writePerExampleGradFactors(p, x, gy)
	} else if !op.weights.frozen {
		op.plan.BackwardWeights(s, x.V, gy.V, r.microBatchOffsets, r.paramGrad(op.weights), r.paramGrad(op.bias))
	}
	if op.needsInputGrad {
		op.plan.BackwardData(s, r.numExamples, gy.V, op.g.param(op.weights), gx.V)
	}
}

type gpuFullInputConvOp struct {
	*fullInputConvOp
	gpuLinear gpuLinearOp
}

func (gpuFullInputConvOp) prepareWeights(*runContext) {}

func (op gpuFullInputConvOp) forward(r *runContext, x, y kernels.Maps) {
	op.gpuLinear.forward(r, op.flatten(r, x), y)
}

func (op gpuFullInputConvOp) backward(r *runContext, _, y, gy, gx kernels.Maps, _ bool) {
	op.backwardThrough(op.gpuLinear, r, y, gy, gx)
}
