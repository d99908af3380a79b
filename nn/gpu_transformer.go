package nn

import (
	"convoy/kernels"
	"convoy/kernels/gpu"
)

// This file has the GPU's operators for the layers of a vision transformer.

type gpuLayerNormOp struct {
	*layerNormOp
	pass *gpuPass
	plan *gpu.LayerNormalisation
}

func newGPULayerNormOp(g *gpuPass, n *layerNormOp) gpuLayerNormOp {
	return gpuLayerNormOp{n, g, gpu.NewLayerNormalisation(n.shape.C, n.epsilon)}
}

func (n gpuLayerNormOp) forward(r *runContext, x, y kernels.Maps) {
	n.plan.Forward(n.pass.stream, r.numExamples*n.shape.numPixels(), n.pass.param(n.scale), n.pass.param(n.shift), x, y)
}

func (n gpuLayerNormOp) backward(r *runContext, x, _, gy, gx kernels.Maps, _ bool) {
	if gx.V == nil {
		gx = gy
	}
	n.plan.Backward(n.pass.stream, n.shape.numPixels(), r.microBatchOffsets, n.pass.param(n.scale), x, gy, gx, r.paramGrad(n.scale), r.paramGrad(n.shift))
}

type gpuPositionEmbeddingOp struct {
	*positionEmbeddingOp
	stream *gpu.Stream
	plan   *gpu.Positions
}

func newGPUPositionEmbeddingOp(g *gpuPass, e *positionEmbeddingOp) gpuPositionEmbeddingOp {
	return gpuPositionEmbeddingOp{e, g.stream, gpu.NewPositions(e.patchGrid.C, e.patchGrid.H, e.patchGrid.W, e.learnedGridSide)}
}

func (e gpuPositionEmbeddingOp) prepareWeights(r *runContext) {
	e.plan.Pack(e.stream, e.classToken.slice(r.params), e.positionEmbeddings.slice(r.params))
}

func (e gpuPositionEmbeddingOp) forward(r *runContext, x, y kernels.Maps) {
	e.plan.Forward(e.stream, r.numExamples, x, y)
}

func (e gpuPositionEmbeddingOp) backward(r *runContext, _, _, gy, gx kernels.Maps, _ bool) {
	if !e.positionEmbeddings.frozen {
		e.plan.Backward(e.stream, r.microBatchOffsets, gy, r.paramGrad(e.classToken), r.paramGrad(e.positionEmbeddings))
	}
	if gx.V != nil {
		e.plan.BackwardData(e.stream, r.numExamples, gy, gx)
	}
}

type gpuClassAndMeanTokenOp struct {
	*classAndMeanTokenOp
	stream *gpu.Stream
}

// batchGeometry describes the means of all examples as one average pooling. Its input is the row of all
// tokens after the first class token, and its stride skips the other class tokens.
func (t gpuClassAndMeanTokenOp) batchGeometry(numExamples int) kernels.Pool2D {
	s := t.patchMeanGeometry
	s.W, s.StrideW = numExamples*t.inShape.W-1, t.inShape.W
	return s
}

// classTokens returns a view of the tokens m that has only the first token of each example.
func (t gpuClassAndMeanTokenOp) classTokens(m kernels.Maps) kernels.Maps {
	return kernels.Maps{V: m.V, Pitch: t.inShape.W * m.Pitch}
}

func (t gpuClassAndMeanTokenOp) forward(r *runContext, x, y kernels.Maps) {
	gpu.AvgPoolForward(t.stream, t.batchGeometry(r.numExamples), 1, mapsStartingAtPixel(x, 1), y.Window(t.inShape.C))
	gpu.CopyMaps(t.stream, r.numExamples, t.inShape.C, t.classTokens(x), y)
}

func (t gpuClassAndMeanTokenOp) backward(r *runContext, _, _, gy, gx kernels.Maps, _ bool) {
	if gx.V != nil {
		// The pooling writes zeros to the class tokens that it skips, so it must come first.
		gpu.AvgPoolBackward(t.stream, t.batchGeometry(r.numExamples), 1, gy.Window(t.inShape.C), mapsStartingAtPixel(gx, 1), false)
		gpu.CopyMaps(t.stream, r.numExamples, t.inShape.C, gy, t.classTokens(gx))
	}
}

type gpuAttentionOp struct {
	*attentionOp
	stream *gpu.Stream
	plan   *gpu.Attention
}

func newGPUAttentionOp(g *gpuPass, a *attentionOp) gpuAttentionOp {
	return gpuAttentionOp{a, g.stream, gpu.NewAttention(a.shape.numPixels(), a.heads, a.shape.C/a.heads)}
}

func (a gpuAttentionOp) forward(r *runContext, x, y kernels.Maps) {
	a.plan.Forward(a.stream, r.numExamples, x, y)
}

func (a gpuAttentionOp) backward(r *runContext, x, _, gy, gx kernels.Maps, _ bool) {
	if gx.V != nil {
		a.plan.Backward(a.stream, r.numExamples, x, gy, gx)
	}
}

type gpuStandardizedLinearOp struct {
	*standardizedLinearOp
	pass            *gpuPass
	gpuLinear       gpuLinearOp
	standardisation *gpu.Channelwise
}

func newGPUStandardizedLinearOp(g *gpuPass, s *standardizedLinearOp) gpuStandardizedLinearOp {
	return gpuStandardizedLinearOp{s, g, newGPULinearOp(g, s.linear), gpu.NewChannelwise(s.linear.geometry.I, 1)}
}

// prepareWeights packs no weights, because the GPU's fully connected layer reads them in place.
func (s gpuStandardizedLinearOp) prepareWeights(r *runContext) {
	mean, scale, shift := s.standardisationCoefficients(r)
	s.standardisation.Set(s.pass.stream, mean, scale, shift)
}

func (s gpuStandardizedLinearOp) forward(r *runContext, x, y kernels.Maps) {
	s.standardisation.Forward(s.pass.stream, r.numExamples, kernels.FusedActivation{}, x, kernels.Maps{}, s.standardisedInputMaps(r))
	s.gpuLinear.forward(r, s.standardisedInputMaps(r), y)
}

func (s gpuStandardizedLinearOp) backward(r *runContext, x, y, gy, gx kernels.Maps, _ bool) {
	if !s.inputMean.frozen {
		mean, variance := s.pass.param(s.inputMean), s.pass.param(s.inputVariance)
		gpu.InputStatistics(s.pass.stream, r.microBatchOffsets, mean, variance, x, r.paramGrad(s.inputMean), r.paramGrad(s.inputVariance))
	}
	s.gpuLinear.backward(r, s.standardisedInputMaps(r), y, gy, gx, false)
	if s.linear.needsInputGrad {
		s.standardisation.Backward(s.pass.stream, r.numExamples, kernels.FusedActivation{}, x, kernels.Maps{}, gx, gx, false)
	}
}
