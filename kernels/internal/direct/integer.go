package direct

import (
	"unsafe"

	"convoy/internal/numeric/threads"
	"convoy/kernels/internal/gemm"
	"convoy/kernels/internal/integer"
	"convoy/kernels/internal/split"
	"convoy/kernels/internal/tensor"
)

// This file quantises the operands of the convolution passes that multiply
// 16-bit integers.
//
// Each vector of a dot product gets its own scale. In the forward pass and in
// backward-data, a vector is all inputs under the kernel at one output pixel,
// or all weights of one output channel. In backward-weights, a vector runs over
// the pixels of one K block: it is the inputs that one weight multiplies, or
// the gradients of one output channel. The K blocks and the bias gradient are
// added in float32, as without quantisation.

// minPixelsToQuantiseWeightGrad is the fewest output pixels per example at which the
// weight gradient is computed in 16-bit integers. A micro-batch can be a single
// example, and sums over fewer pixels are too short to repay their
// quantisation.
const minPixelsToQuantiseWeightGrad = 16

// NewQuantisedForward returns the forward pass of the convolution s with operands
// quantised to 16-bit integers, even if the layer is too small to gain speed.
func NewQuantisedForward(s tensor.Conv) *Correlation {
	c := newForwardCorrelation(s, false)
	c.gemmKernels = gemm.ActiveInt16Kernels()
	return &c
}

// packedFloatsPerOutChannel returns the size of one output channel's packed
// weights, in float32 words. Quantised weights take about half as many words,
// plus one for their scale.
func (c *Correlation) packedFloatsPerOutChannel() int {
	if c.gemmKernels.IsInt16 {
		return integer.QuantisedVectorSizeInFloats(c.reductionLength())
	}
	return c.reductionLength()
}

// packQuantisedPanel quantises the weights of width output channels, beginning
// with panelFirstChannel, to 16-bit integers, and packs them into one GEMM panel.
func (c *Correlation) packQuantisedPanel(th *threads.Thread, panel []float32, panelFirstChannel, width int) {
	w, depth, space := c.weightStrides, c.reductionLength(), th.Space(width*c.reductionLength())
	first, dst := unsafe.Pointer(&c.unpackedWeights[w.baseOffset+panelFirstChannel*w.outChannel]), tensor.Maps{V: panel, Pitch: width}
	switch {
	case c.kh*c.kw == 1 && w.inChannel == 1:
		integer.QuantiseRows(th, space, integer.NewSingleRunVectors(first, width, w.outChannel, depth))
		c.gemmKernels.TransposeTo(th, width, c.packedFloatsPerOutChannel(), space, integer.QuantisedRowStride(depth), panel, width)
	case c.kh*c.kw == 1 && w.outChannel == 1:
		integer.QuantiseColumns(th, dst, integer.NewSingleRunVectors(first, width, w.inChannel, depth))
		// Transposing these weights gives the layout [input channel][kernel
		// tap][output channel].
	case c.hasContiguousWeights():
		c.gemmKernels.TransposeTo(th, width, depth, c.unpackedWeights[panelFirstChannel*w.outChannel:], w.outChannel, space, width)
		integer.QuantiseColumns(th, dst, integer.VectorsToQuantise{Data: unsafe.Pointer(&space[0]), NumVectors: width, RowStride: w.inChannel * width, RunsPerVector: w.inChannel, RunStride: width, RunLength: c.inChannels})
	default:
		c.packPanel(th, space, panelFirstChannel, width)
		integer.QuantiseColumns(th, dst, integer.NewSingleRunVectors(unsafe.Pointer(&space[0]), width, width, depth))
	}
}

// quantisedInputFloats returns how many floats of scratch memory hold the
// quantised inputs of the given number of output pixels. It is 0 if the
// correlation computes in float32.
func (c *Correlation) quantisedInputFloats(pixels int) int {
	if !c.gemmKernels.IsInt16 {
		return 0
	}
	return tensor.RoundUp16(pixels * integer.QuantisedRowStride(c.reductionLength()))
}

// quantiseInputs converts the inputs of the thread's pixel block to 16-bit
// integers, stores them in memory, and points the block's rows at them. It does
// nothing if the correlation computes in float32.
func (c *Correlation) quantiseInputs(ts *threadState, memory []float32) {
	if !c.gemmKernels.IsInt16 {
		return
	}
	b, pitch := &ts.pixelBlock, integer.QuantisedRowStride(c.reductionLength())
	width := b.rowTiling.TotalLength()
	for i, row := range b.rows {
		dst := memory[i*width*pitch:]
		integer.QuantiseRows(ts.thread, dst, c.inputPatchMatrix(row.input, width, b.inPixelStrideBytes/4, b.inRowStrideBytes/4))
		b.rows[i].input = unsafe.Pointer(&dst[0])
	}
	b.inPixelStrideBytes = 4 * pitch
}

// inputPatchMatrix describes the implicit im2col matrix of some consecutive
// output pixels, for quantisation. Each of its rows is the input patch under
// the kernel at one pixel. The strides are in floats.
func (c *Correlation) inputPatchMatrix(first unsafe.Pointer, pixels, pixelStride, rowStride int) integer.VectorsToQuantise {
	return integer.VectorsToQuantise{Data: first, NumVectors: pixels, RowStride: pixelStride, RunsPerVector: c.kh, RunStride: rowStride, RunLength: c.kw * c.inChannels}
}

// quantisedBufferFloats returns the sizes, in floats, of a task's buffers for the
// quantised inputs x and for one panel of quantised output gradients gy. Both
// are 0 if the weight gradient is computed in float32.
func (g *weightGradientPass) quantisedBufferFloats() (x, gy int) {
	if !g.gemmKernels.IsInt16 {
		return 0, 0
	}
	channels, _, _ := g.largestWeightBlockSize(g.weightPartition)
	return integer.QuantisedVectorSizeInFloats(split.MaxKBlockSize) * g.kernelRowPartition.MaxPartLength() * conflictFreePitch(g.shape.KW*channels), integer.QuantisedVectorSizeInFloats(split.MaxKBlockSize) * g.gemmKernels.TileWidth
}

// quantiseInputs converts the inputs of a K block of pixels to 16-bit integers,
// for the given number of kernel rows. Two successive pixels form one pair of
// integers, so the returned strides treat each pair as one pixel.
func (g *weightGradientPass) quantiseInputs(b *weightGradientBlock, kBlock split.WeightGradKBlock, kernelRows int, x kBlockInputs) kBlockInputs {
	pitch := conflictFreePitch(b.numWeightsPerKernelRow)
	size := integer.QuantisedVectorSizeInFloats(kBlock.NumPixels()) * pitch
	for row := range kernelRows {
		integer.QuantiseColumns(b.threadState.thread, tensor.Maps{V: b.quantisedX[row*size:], Pitch: pitch}, integer.VectorsToQuantise{
			Data: unsafe.Add(x.base, 4*row*x.kernelRowStride), NumVectors: b.numWeightsPerKernelRow, RowStride: x.pixelStride, RunsPerVector: kBlock.NumImageRows, RunStride: x.outputRowStride, RunLength: kBlock.PixelsPerRow,
		})
	}
	return kBlockInputs{unsafe.Pointer(&b.quantisedX[0]), pitch, kBlock.PixelsPerRow * pitch, size}
}

// quantiseGyPanel converts t.B, a panel of the output gradients of a K
// block of pixels, to 16-bit integers. It then points t.B at the quantised
// copy.
func (g *weightGradientPass) quantiseGyPanel(b *weightGradientBlock, kBlock split.WeightGradKBlock, t *gemm.Tile, width int) {
	integer.QuantiseColumns(b.threadState.thread, tensor.Maps{V: b.quantisedGy, Pitch: width}, integer.VectorsToQuantise{
		Data: t.B, NumVectors: width, RowStride: int(t.BKStride / 4), RunsPerVector: 1, RunLength: kBlock.NumPixels(),
	})
	t.B, t.BKStride = unsafe.Pointer(&b.quantisedGy[0]), uintptr(4*width)
}
