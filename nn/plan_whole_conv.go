package nn

import "convoy/kernels"

// fullInputConvToLinear replaces a convolution whose kernel is as large as its input, as in LeNet-5's C5.
// Such a convolution is a fully connected layer, whose kernels are many times faster than those of
// a convolution with one output pixel.
var fullInputConvToLinear = graphRewrite{
	name: "whole-conv", modes: forTrainingAndInference, changesRounding: true,
	description: "a convolution whose kernel covers its input is a matrix product",
	apply: func(s rewriteSite) {
		l := s.nodeAt(0)
		c, ok := l.op.(*convOp)
		if !ok || s.net.options.Direct || c.sparseTable != nil || c.geometry.Groups > 1 || !kernelCoversInput(c.geometry) {
			return
		}
		flat := kernels.Linear{I: l.inShape.Len(), O: c.geometry.O}
		w := &fullInputConvOp{linearOp: linearOp{geometry: flat, plan: kernels.NewFullyConnected(flat), needsInputGrad: c.needsInputGrad, weights: c.weights, bias: c.bias}, inShape: l.inShape}
		l.layerInfos[0].Conv = nil
		w.fillInfo(l.layerInfos[0])
		s.fuseNodes(1, w)
	},
}

// kernelCoversInput reports whether a kernel has one tap for each of several pixels. Without padding, it then
// has no room for a dilation.
func kernelCoversInput(s kernels.Conv) bool {
	return s.PadH == 0 && s.PadW == 0 && s.KH == s.H && s.KW == s.W && s.H*s.W > 1
}

// fullInputConvOp flattens its input, as Flatten does: the weights have that order.
type fullInputConvOp struct {
	linearOp
	inShape Shape

	flatInputBuffer, flatGradInputBuffer []float32
	flatInput                            kernels.Maps // x, in this pass
}

func (w *fullInputConvOp) sharePackedWeights(from weightPacker) {
	w.plan.Share(from.(*fullInputConvOp).plan)
}

func (w *fullInputConvOp) memoryBytes(cuts []int) (packed, activations int) {
	packed, _ = w.linearOp.memoryBytes(cuts)
	return packed, 2 * bytesPerFloat * cuts[len(cuts)-1] * w.inShape.Len()
}

func (w *fullInputConvOp) forward(r *runContext, x, y kernels.Maps) {
	w.flatInput = r.mapsInBuffer(&w.flatInputBuffer, flattenOp{w.inShape}.outShape())
	kernels.MapsToNCHW(r.pool, r.numExamples, w.inShape.C, w.inShape.numPixels(), x, w.flatInput.V)
	w.linearOp.forward(r, w.flatInput, y)
}

func (w *fullInputConvOp) backward(r *runContext, _, y, gy, gx kernels.Maps, _ bool) {
	var vector kernels.Maps
	if w.needsInputGrad {
		vector = r.mapsInBuffer(&w.flatGradInputBuffer, flattenOp{w.inShape}.outShape())
	}
	w.linearOp.backward(r, w.flatInput, y, gy, vector, false)
	if w.needsInputGrad {
		kernels.NCHWToMaps(r.pool, r.numExamples, w.inShape.C, w.inShape.numPixels(), vector.V, gx)
	}
}
