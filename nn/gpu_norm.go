package nn

import (
	"convoy/kernels"
	"convoy/kernels/gpu"
)

// This file has the GPU's operators for batch and group normalisation, and for LayerScale, which uses the same
// kernels.

type gpuBatchOrGroupNormOp struct {
	*batchOrGroupNormOp
	g    *gpuPass
	plan *gpu.Normalisation
}

func newGPUBatchOrGroupNormOp(g *gpuPass, op *batchOrGroupNormOp) gpuBatchOrGroupNormOp {
	return gpuBatchOrGroupNormOp{op, g, gpu.NewNormalisation(op.geometry)}
}

func (op gpuBatchOrGroupNormOp) forward(r *runContext, x, y kernels.Maps) {
	op.plan.Forward(op.g.stream, r.effectiveMicroBatchOffsets(), op.g.param(op.scale), op.g.param(op.shift), op.activation, x, op.shortcut, y)
}

func (op gpuBatchOrGroupNormOp) backward(r *runContext, x, _, gy, gx kernels.Maps, accumulate bool) {
	op.plan.Backward(op.g.stream, op.activation, x, op.shortcut, gy, gx, accumulate)
	op.writeParamGrads(r)
}

func (op gpuBatchOrGroupNormOp) writeParamGrads(r *runContext) {
	op.plan.Gradients(op.g.stream, r.paramGrad(op.scale), r.paramGrad(op.shift))
}

type gpuBatchNormOp struct {
	*batchNormOp
	g                *gpuPass
	withBatchStats   gpuBatchOrGroupNormOp
	withRunningStats *gpu.Channelwise
}

func newGPUBatchNormOp(g *gpuPass, op *batchNormOp) gpuBatchNormOp {
	return gpuBatchNormOp{op, g, newGPUBatchOrGroupNormOp(g, op.batchOrGroupNormOp), gpu.NewChannelwise(op.geometry.C, 1)}
}

func (op gpuBatchNormOp) prepareWeights(r *runContext) {
	if !op.usesBatchStats(r) {
		op.foldGammaWithRunningVar(r)
		op.withRunningStats.Set(op.g.stream, op.runningMean.slice(r.params), op.gammaOverRunningStdDev, op.shift.slice(r.params))
	}
}

func (op gpuBatchNormOp) forward(r *runContext, x, y kernels.Maps) {
	if !op.usesBatchStats(r) {
		op.withRunningStats.Forward(op.g.stream, r.numExamples*op.geometry.Pixels, op.activation, x, op.shortcut, y)
		return
	}
	op.withBatchStats.forward(r, x, y)
	if op.shift.frozen { // the backward pass may stop before it reaches this layer
		op.writeBatchStatsToGradBuffer(r)
	}
}

func (op gpuBatchNormOp) writeBatchStatsToGradBuffer(r *runContext) {
	op.withBatchStats.plan.Statistics(op.g.stream, op.g.param(op.runningVar), r.paramGrad(op.runningMean), r.paramGrad(op.runningVar))
}

func (op gpuBatchNormOp) backward(r *runContext, x, y, gy, gx kernels.Maps, accumulate bool) {
	switch s := op.g.stream; {
	case op.usesBatchStats(r):
		op.withBatchStats.backward(r, x, y, gy, gx, accumulate)
		op.writeBatchStatsToGradBuffer(r)
	case op.shift.frozen:
		op.withRunningStats.Backward(s, r.numExamples*op.geometry.Pixels, op.activation, x, op.shortcut, gy, gx, accumulate)
	default:
		op.withBatchStats.plan.BackwardGiven(s, r.microBatchOffsets, op.withRunningStats, op.g.param(op.runningVar), op.activation, x, op.shortcut, gy, gx, accumulate)
		op.withBatchStats.writeParamGrads(r)
	}
}

type gpuLayerScaleOp struct {
	*layerScaleOp
	g            *gpuPass
	scaling      gpuConstantScaleOp
	gradientPlan *gpu.Normalisation
	uploadedOnes []float32
}

func newGPULayerScaleOp(g *gpuPass, op *layerScaleOp) *gpuLayerScaleOp {
	shape := kernels.Norm{C: op.outputShape.C, Pixels: op.outputShape.numPixels()}
	return &gpuLayerScaleOp{layerScaleOp: op, g: g, scaling: newGPUConstantScaleOp(g, op.constantScaleOp), gradientPlan: gpu.NewNormalisation(shape)}
}

func (op *gpuLayerScaleOp) prepareWeights(r *runContext) {
	if op.uploadedOnes == nil {
		op.allocateConstants()
		gpu.Store(op.g.stream, &op.uploadedOnes, op.ones)
	}
	op.scaling.plan.Set(op.g.stream, op.zeros, op.gamma.slice(r.params), op.zeros)
}

func (op *gpuLayerScaleOp) forward(r *runContext, x, y kernels.Maps) { op.scaling.forward(r, x, y) }

func (op *gpuLayerScaleOp) backward(r *runContext, x, y, gy, gx kernels.Maps, accumulate bool) {
	if op.gamma.frozen {
		op.scaling.backward(r, x, y, gy, gx, accumulate)
		return
	}
	op.gradientPlan.BackwardGiven(op.g.stream, r.microBatchOffsets, op.scaling.plan, op.uploadedOnes, op.activation, x, op.shortcut, gy, gx, accumulate)
	op.gradientPlan.Gradients(op.g.stream, r.paramGrad(op.gamma), nil)
}
