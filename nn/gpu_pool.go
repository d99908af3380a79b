package nn

import (
	"convoy/kernels"
	"convoy/kernels/gpu"
)

// This file has the GPU's operators for pooling, the parameter-free shortcut and local response normalisation.

// gpuMaxPoolOp keeps its argmaxIndices in a device slice.
type gpuMaxPoolOp struct {
	*maxPoolOp
	stream *gpu.Stream
}

func (m gpuMaxPoolOp) forward(r *runContext, x, y kernels.Maps) {
	var arg []uint8
	if r.training && m.needsInputGrad {
		arg = gpu.Grow(m.stream, &m.argmaxIndices, r.numExamples*m.geometry.ArgBytes())
	}
	gpu.MaxPoolForward(m.stream, m.geometry, r.numExamples, x, y, arg)
}

func (m gpuMaxPoolOp) backward(r *runContext, _, _, gy, gx kernels.Maps, accumulate bool) {
	if gx.V != nil && m.needsInputGrad {
		gpu.MaxPoolBackward(m.stream, m.geometry, r.numExamples, gy, m.argmaxIndices, gx, accumulate)
	}
}

type gpuAvgPoolOp struct {
	*avgPoolOp
	stream *gpu.Stream
}

func (a gpuAvgPoolOp) forward(r *runContext, x, y kernels.Maps) {
	gpu.AvgPoolForward(a.stream, a.geometry, r.numExamples, x, y)
}

func (a gpuAvgPoolOp) backward(r *runContext, _, _, gy, gx kernels.Maps, accumulate bool) {
	if gx.V != nil {
		gpu.AvgPoolBackward(a.stream, a.geometry, r.numExamples, gy, gx, accumulate)
	}
}

type gpuZeroPadShortcutOp struct {
	*zeroPadShortcutOp
	stream *gpu.Stream
}

func (w gpuZeroPadShortcutOp) forward(r *runContext, x, y kernels.Maps) {
	gpu.ClearMaps(w.stream, r.numExamples*w.outShape().numPixels(), w.outChannels, y)
	gpu.AvgPoolForward(w.stream, w.geometry, r.numExamples, x, y.Window(w.numLeadingZeroChannels))
}

func (w gpuZeroPadShortcutOp) backward(r *runContext, _, _, gy, gx kernels.Maps, accumulate bool) {
	if gx.V != nil {
		gpu.AvgPoolBackward(w.stream, w.geometry, r.numExamples, gy.Window(w.numLeadingZeroChannels), gx, accumulate)
	}
}

type gpuLRNOp struct {
	*lrnOp
	stream *gpu.Stream
}

func (l gpuLRNOp) forward(r *runContext, x, y kernels.Maps) {
	gpu.LRNForward(l.stream, l.settings, r.numExamples*l.shape.numPixels(), l.shape.C, x, y)
}

func (l gpuLRNOp) backward(r *runContext, x, _, gy, gx kernels.Maps, _ bool) {
	if gx.V != nil {
		gpu.LRNBackward(l.stream, l.settings, r.numExamples*l.shape.numPixels(), l.shape.C, x, gy, gx)
	}
}
