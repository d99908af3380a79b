package nn

import "convoy/kernels"

// fullInputConvToLinear is the graph rewrite that turns a convolution whose
// kernel is as large as its input, such as LeNet-5's C5, into a fully connected
// layer. The GEMM of that layer is many times faster than a convolution with
// one output pixel.
var fullInputConvToLinear = graphRewrite{
	name: "whole-conv", modes: forTrainingAndInference, changesRounding: true,
	description: "a convolution whose kernel covers its input is a matrix product",
	apply: func(s rewriteSite) {
		l := s.nodeAt(0)
		c, ok := l.op.(*convOp)
		if !ok || s.net.options.Direct || c.sparseConnections != nil || c.geometry.Groups > 1 || !kernelCoversInput(c.geometry) {
			return
		}
		flat := kernels.Linear{I: l.inShape.Len(), O: c.geometry.O}
		w := &fullInputConvOp{linearOp: linearOp{geometry: flat, kernelPlan: kernels.NewFullyConnected(flat), needsInputGrad: c.needsInputGrad, weights: c.weights, bias: c.bias}, inShape: l.inShape}
		l.layerSummaries[0].Conv = nil
		w.fillSummaryInfo(l.layerSummaries[0])
		s.fuseNodes(1, w)
	},
}

// kernelCoversInput reports whether convolution s has no padding, and a kernel
// exactly as large as its input, which has more than one pixel. Such a kernel
// cannot be dilated, so the dilation needs no check.
func kernelCoversInput(s kernels.Conv) bool {
	return s.PadH == 0 && s.PadW == 0 && s.KH == s.H && s.KW == s.W && s.H*s.W > 1
}

// fullInputConvOp computes a convolution whose kernel covers its whole input as
// a fully connected layer. It first flattens the input to the order [C][H][W],
// which is the order of the weights.
type fullInputConvOp struct {
	linearOp
	inShape Shape

	flatInputBuffer, flatGradInputBuffer []float32
	// flatInput is the flattened input of the current pass, which the backward
	// pass needs for the weight gradient.
	flatInput kernels.Maps
}

func (op *fullInputConvOp) sharePackedWeights(from weightPacker) {
	op.kernelPlan.Share(from.(*fullInputConvOp).kernelPlan)
}

func (op *fullInputConvOp) memoryBytes(microBatchOffsets []int) (packedBytes, activationBytes int) {
	packedBytes, _ = op.linearOp.memoryBytes(microBatchOffsets)
	return packedBytes, 2 * bytesPerFloat * microBatchOffsets[len(microBatchOffsets)-1] * op.inShape.Len()
}

func (op *fullInputConvOp) forward(r *runContext, x, y kernels.Maps) {
	op.linearOp.forward(r, op.flatten(r, x), y)
}

// flatten stores the input x as vectors in op.flatInput, and returns them.
func (op *fullInputConvOp) flatten(r *runContext, x kernels.Maps) kernels.Maps {
	op.flatInput = r.mapsInBuffer(&op.flatInputBuffer, flattenOp{op.inShape}.outShape())
	r.mapsToNCHW(op.inShape, x, op.flatInput.V)
	return op.flatInput
}

func (op *fullInputConvOp) backward(r *runContext, _, y, gy, gx kernels.Maps, _ bool) {
	op.backwardThrough(&op.linearOp, r, y, gy, gx)
}

// backwardThrough runs the backward pass with linear, the fully connected layer's operator on the CPU or
// on a device.
func (op *fullInputConvOp) backwardThrough(linear operator, r *runContext, y, gy, gx kernels.Maps) {
	var vector kernels.Maps
	if op.needsInputGrad {
		vector = r.mapsInBuffer(&op.flatGradInputBuffer, flattenOp{op.inShape}.outShape())
	}
	linear.backward(r, op.flatInput, y, gy, vector, false)
	if op.needsInputGrad {
		r.nchwToMaps(op.inShape, vector.V, gx)
	}
}
