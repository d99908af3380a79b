package nn

import (
	"convoy/kernels"
	"convoy/kernels/gpu"
)

// This file has the GPU's operators for activations, residual additions, dropout and squeeze-and-excitation.

type gpuActivationOp struct {
	*activationOp
	g *gpuPass
}

func (op gpuActivationOp) forward(r *runContext, x, y kernels.Maps) {
	gpu.ActivationForward(op.g.stream, op.function, r.numExamples*op.shape.numPixels(), op.shape.C, x, y)
}

func (op gpuActivationOp) backward(r *runContext, _, y, gy, gx kernels.Maps, _ bool) {
	if gx.V != nil {
		gpu.ActivationBackward(op.g.stream, op.function, r.numExamples*op.shape.numPixels(), op.shape.C, y, gy, gx)
	}
}

type gpuConstantScaleOp struct {
	*constantScaleOp
	g    *gpuPass
	plan *gpu.Channelwise
}

func newGPUConstantScaleOp(g *gpuPass, op *constantScaleOp) gpuConstantScaleOp {
	return gpuConstantScaleOp{op, g, gpu.NewChannelwise(op.outputShape.C, op.multiplier)}
}

func (op gpuConstantScaleOp) forward(r *runContext, x, y kernels.Maps) {
	op.plan.Forward(op.g.stream, r.numExamples*op.outputShape.numPixels(), op.activation, x, op.shortcut, y)
}

func (op gpuConstantScaleOp) backward(r *runContext, x, _, gy, gx kernels.Maps, accumulate bool) {
	op.plan.Backward(op.g.stream, r.numExamples*op.outputShape.numPixels(), op.activation, x, op.shortcut, gy, gx, accumulate)
}

// gpuDropoutOp draws its masks on the CPU, and applies them on the GPU.
type gpuDropoutOp struct {
	*dropoutOp
	g            *gpuPass
	uploadedMask []uint8
}

func (op *gpuDropoutOp) forward(r *runContext, x, y kernels.Maps) {
	switch {
	case r.training:
		op.drawMasks(r)
		gpu.Dropout(op.g.stream, op.rate, gpu.Store(op.g.stream, &op.uploadedMask, op.keepMask), x.V, y.V)
	case !startAtSameAddress(x, y):
		r.copyMaps(op.shape, x, y)
	}
}

func (op *gpuDropoutOp) backward(_ *runContext, _, _, gy, gx kernels.Maps, _ bool) {
	if gx.V != nil {
		gpu.Dropout(op.g.stream, op.rate, op.uploadedMask, gy.V, gx.V)
	}
}

// gpuStructuredDropoutOp draws its factors on the CPU, and applies them on the GPU.
type gpuStructuredDropoutOp struct {
	*structuredDropoutOp
	g                   *gpuPass
	plan                *gpu.Gate
	uploadedMultipliers []float32
}

func newGPUStructuredDropoutOp(g *gpuPass, op *structuredDropoutOp) *gpuStructuredDropoutOp {
	return &gpuStructuredDropoutOp{structuredDropoutOp: op, g: g, plan: gpu.NewGate(op.outputShape.C, op.outputShape.numPixels())}
}

func (op *gpuStructuredDropoutOp) forward(r *runContext, x, y kernels.Maps) {
	op.drawAllMultipliers(r)
	op.plan.Forward(op.g.stream, gpu.Store(op.g.stream, &op.uploadedMultipliers, op.channelMultipliers), op.activation, x, op.shortcut, y)
}

func (op *gpuStructuredDropoutOp) backward(_ *runContext, x, _, gy, gx kernels.Maps, accumulate bool) {
	if op.activation.Kind != kernels.FusedIdentity {
		op.plan.BackwardFactors(op.g.stream, op.uploadedMultipliers, op.activation, x, op.shortcut, gy, nil)
	}
	if gx.V != nil {
		op.plan.BackwardData(op.g.stream, op.uploadedMultipliers, nil, gy, gx, accumulate)
	}
}

type gpuSqueezeExciteOp struct {
	*squeezeExciteOp
	g    *gpuPass
	plan *gpu.Gate
}

func newGPUSqueezeExciteOp(g *gpuPass, op *squeezeExciteOp) gpuSqueezeExciteOp {
	return gpuSqueezeExciteOp{op, g, gpu.NewGate(op.outputShape.C, op.outputShape.numPixels())}
}

func (op gpuSqueezeExciteOp) forward(r *runContext, x, y kernels.Maps) {
	means, factors := op.perChannelMaps(r, &op.channelMeans), op.perChannelMaps(r, &op.channelScales)
	op.plan.Means(op.g.stream, x, means.V)
	op.excitation.forward(r, means, factors)
	op.plan.Forward(op.g.stream, factors.V, op.activation, x, op.shortcut, y)
}

func (op gpuSqueezeExciteOp) backward(r *runContext, x, _, gy, gx kernels.Maps, accumulate bool) {
	means, factors := op.perChannelMaps(r, &op.channelMeans), op.perChannelMaps(r, &op.channelScales)
	gmeans, gfactors := op.perChannelMaps(r, &op.gradChannelMeans), op.perChannelMaps(r, &op.gradChannelScales)
	op.plan.BackwardFactors(op.g.stream, factors.V, op.activation, x, op.shortcut, gy, gfactors.V)
	op.excitation.backward(r, means, factors, gfactors, gmeans, false)
	if gx.V != nil && op.excitation.needsInputGrad {
		gpu.Divide(op.g.stream, gmeans.V, gmeans.V, float32(op.outputShape.numPixels()))
		op.plan.BackwardData(op.g.stream, factors.V, gmeans.V, gy, gx, accumulate)
	}
}
