package nn

import (
	"convoy/kernels"
	"convoy/kernels/gpu"
)

// This file has the GPU's operators for activations, residual additions and dropout.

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
