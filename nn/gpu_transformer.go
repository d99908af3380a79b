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

func (g *gpuPass) newLayerNormOp(n *layerNormOp) operator {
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

func (g *gpuPass) newPositionEmbeddingOp(e *positionEmbeddingOp) operator {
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
