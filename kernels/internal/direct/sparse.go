package direct

import (
	"unsafe"

	"convoy/kernels/internal/gemm"
	"convoy/kernels/internal/split"
	"convoy/kernels/internal/tensor"
)

// This file exploits activation sparsity: the convolution skips the products of
// inputs that are zero, as many are after a ReLU.

// minPixelsPerSparseBlock is the fewest output pixels that a cache block should
// have when the sparse micro-kernels run. That many pixels reuse each part of
// the weights while it is in the L1 cache.
const minPixelsPerSparseBlock = 128

// maxSparseKernelTaps is the largest kernel, in taps (7×7), for which zero
// inputs are skipped. The non-zero mask repeats each input for every tap, so it
// grows with the kernel.
const maxSparseKernelTaps = 49

// preferSparsePanelWidth switches to the micro-kernels whose weight panels have
// the width that the sparse micro-kernels need, if these support the layer's
// channel counts. Call it before Pack.
func (c *Correlation) preferSparsePanelWidth() {
	for _, i := range gemm.Active().WiderTileVariants {
		if !c.gemmKernels.IsInt16 && c.inChannels%16 == 0 && i.GroupPanelsIntoSparseTiles(c.outChannels).NumParts > 0 {
			c.gemmKernels = i
		}
	}
}

// supportsSparseKernels reports whether the sparse micro-kernels, which skip
// zero inputs, support the correlation's kernel size and channel counts.
func (c *Correlation) supportsSparseKernels() bool {
	return c.inChannels%16 == 0 && c.kh*c.kw <= maxSparseKernelTaps && c.kw*c.inChannels >= gemm.SparseKStepsPerCall/2 && c.gemmKernels.GroupPanelsIntoSparseTiles(c.outChannels).NumParts > 0
}

// maskBytesPerKernelRow returns the size of the non-zero mask for the inputs
// under one kernel row at one output pixel. The mask has one bit for each
// input.
func (c *Correlation) maskBytesPerKernelRow() int { return c.kw * c.inChannels / 8 }

// sparsePartialSumFloats returns how many floats hold the unfinished sums of
// the given number of output pixels between calls of a sparse micro-kernel.
func (c *Correlation) sparsePartialSumFloats(pixels int) int {
	return pixels * c.gemmKernels.GroupPanelsIntoSparseTiles(c.outChannels).MaxPartLength() * c.gemmKernels.TileWidth
}

// maskAndPartialSumFloats returns how many floats of scratch memory the sparse
// micro-kernels need for the partial sums and the non-zero mask of some output
// pixels. It includes padding, because the end of the mask is read as a whole
// word.
func (c *Correlation) maskAndPartialSumFloats(pixels int) int {
	return c.sparsePartialSumFloats(pixels) + tensor.RoundUp16(pixels*c.kh*c.maskBytesPerKernelRow()/4+3)
}

// computeNonZeroMask builds the bit mask of the non-zero inputs of the thread's
// pixel block. memory must have the size that maskAndPartialSumFloats returns.
func (c *Correlation) computeNonZeroMask(ts *threadState, memory []float32) {
	b, run := &ts.pixelBlock, c.maskBytesPerKernelRow()
	width := b.rowTiling.TotalLength()
	carry := c.sparsePartialSumFloats(len(b.rows) * width)
	b.sparsePartialSums, b.nonZeroMask = memory[:carry], unsafe.Pointer(&memory[carry])
	for i, outRow := range b.rows {
		for row := range c.kh {
			ts.nonZeroMaskArgs = gemm.MaskScan{
				X: unsafe.Add(outRow.input, row*b.inRowStrideBytes), XRowStride: uintptr(b.inPixelStrideBytes), NumRows: uintptr(width), ColumnsDiv16: uintptr(run / 2),
				NonZeroMasks: unsafe.Add(b.nonZeroMask, (i*width*c.kh+row)*run), MaskStride: uintptr(c.kh * run),
			}
			c.gemmKernels.BuildRowNonZeroMasks(&ts.nonZeroMaskArgs)
		}
	}
}

// numSparsePrefetchIterations returns how many loop iterations the sparse
// micro-kernels make to compute one group of weight panels for the block b.
// Each iteration can issue a prefetch.
func (c *Correlation) numSparsePrefetchIterations(b *pixelBlock) int {
	return len(b.rows) * b.rowTiling.TotalLength() * c.kh * split.EvenPartition(c.kw*c.inChannels, gemm.SparseKStepsPerCall).NumParts
}

// computeSparsePanelGroup computes the output channels of one group of weight
// panels for the thread's pixel block, and skips the zero inputs. Call
// computeNonZeroMask first.
func (c *Correlation) computeSparsePanelGroup(ts *threadState, groups split.Partition, group int) {
	b, s := &ts.pixelBlock, &ts.sparseArgs
	panel, panels := groups.Part(group)
	s.Tile.ARowStride, s.APrefetchDistanceBytes = uintptr(b.inPixelStrideBytes), gemm.SparsePrefetchDistanceRows*uintptr(b.inPixelStrideBytes)
	s.PanelStride, s.MaskRowStride = uintptr(4*c.gemmKernels.TileWidth*c.reductionLength()), uintptr(c.kh*c.maskBytesPerKernelRow())
	for i, p := range c.kBlocks {
		for row := p.FirstKernelRow; row < p.FirstKernelRow+p.NumKernelRows; row++ {
			for k := p.FirstProductInRow &^ 7; k < p.FirstProductInRow+p.ProductsPerRow; k += gemm.SparseKStepsPerCall { // start at a byte boundary of the non-zero mask
				c.accumulateSparseChunk(ts, sparseKChunk{panelFirstChannel: panel * c.gemmKernels.TileWidth, numPanels: panels, kBlockIndex: i, kernelRow: row, kOffsetInKernelRow: k})
			}
		}
	}
}

// A sparseKChunk is the part of a K block that one call of a sparse micro-kernel
// sums: at most gemm.SparseKStepsPerCall products of one kernel row, beginning with
// kOffsetInKernelRow. It covers numPanels weight panels, beginning at the output
// channel panelFirstChannel.
type sparseKChunk struct{ panelFirstChannel, numPanels, kBlockIndex, kernelRow, kOffsetInKernelRow int }

// accumulateSparseChunk runs the sparse micro-kernel on one chunk of a K block,
// for all rows of the thread's pixel block. The last chunk of a K block adds
// the finished sums to the output.
func (c *Correlation) accumulateSparseChunk(ts *threadState, chunk sparseKChunk) {
	b, s, t, p := &ts.pixelBlock, &ts.sparseArgs, &ts.sparseArgs.Tile, c.kBlocks[chunk.kBlockIndex]
	cols, width, first := c.gemmKernels.TileWidth, b.rowTiling.TotalLength(), chunk.kernelRow*c.kw*c.inChannels+chunk.kOffsetInKernelRow
	columns, left := chunk.numPanels*cols, p.FirstProductInRow+p.ProductsPerRow-chunk.kOffsetInKernelRow
	n := min(left, gemm.SparseKStepsPerCall)
	begins, ends := chunk.kernelRow == p.FirstKernelRow && chunk.kOffsetInKernelRow <= p.FirstProductInRow, chunk.kernelRow == p.FirstKernelRow+p.NumKernelRows-1 && n == left
	t.B = unsafe.Pointer(&c.packedWeights[chunk.panelFirstChannel*c.reductionLength()+first*cols])
	s.BPrefetchAddress = uintptr(t.B) + uintptr(4*cols*n)
	if first+n == c.reductionLength() {
		s.BPrefetchAddress += uintptr(chunk.numPanels-1) * s.PanelStride
	}
	for j, row := range b.rows {
		t.A, s.NonZeroMasks = unsafe.Add(row.input, chunk.kernelRow*b.inRowStrideBytes+4*chunk.kOffsetInKernelRow), unsafe.Add(b.nonZeroMask, j*width*int(s.MaskRowStride)+first/8)
		s.NumBRowsToPrefetch = 0
		if b.weightsUncached || !c.weightsFitCache() {
			s.NumBRowsToPrefetch = uintptr(max(gemm.SparseKStepsPerCall-j*width, 0))
		}
		s.SetKRange(max(p.FirstProductInRow-chunk.kOffsetInKernelRow, 0), n, begins, &b.sparsePartialSums[j*width*columns])
		if ends {
			c.setSparseKBlockOutput(b, t, row, chunk.panelFirstChannel, chunk.kBlockIndex)
		}
		s.Run(c.gemmKernels.SparseRowMajorA[chunk.numPanels], width, columns, b.prefetchQueue)
		s.BPrefetchAddress += uintptr(4 * cols * width)
	}
}

// setSparseKBlockOutput sets the output address and the epilogue of the sparse
// tile t, so that the micro-kernel adds the finished K block to the row's
// output channels from panelFirstChannel on.
func (c *Correlation) setSparseKBlockOutput(b *pixelBlock, t *gemm.Tile, row outputRowPointers, panelFirstChannel, kBlock int) {
	t.C, t.CRowStride = unsafe.Add(row.output, 4*(panelFirstChannel-b.firstOutChannel)), uintptr(b.outPixelStrideBytes)
	if c.setEpilogue(t, panelFirstChannel, kBlock) {
		t.Addend = t.C
	}
	if kBlock == len(c.kBlocks)-1 && row.residual != nil {
		t.Residual, t.ResidualRowStride = unsafe.Add(row.residual, 4*panelFirstChannel), uintptr(b.residualPixelStrideBytes)
	}
}

// The rest of this file skips the zero inputs in the backward-weights pass.
// There, each row of the sparse GEMM is one weight (kw, c) of a kernel row, and
// the sum runs over the pixels of one K block.

// sparseInputFloatsPer16Rows is the size of the buffer for 16 rows of the sparse
// weight gradient GEMM, over one K block of pixels. The buffer holds their
// non-zero mask, [pixels/32][16], and then their inputs, [pixels][16]. One
// cache line of padding avoids conflict misses between such buffers.
const sparseInputFloatsPer16Rows = 16 * (split.MaxKBlockSize/32 + split.MaxKBlockSize + 1)

// shouldSkipZeros reports whether the weight gradient should use the sparse
// micro-kernels. They must support the shape, the micro-batches must have
// enough pixels for long sums, and a sample of x must have enough zeros.
func (g *weightGradientPass) shouldSkipZeros() bool {
	s, call := &g.shape, &g.currentCall
	n := call.microBatchBounds[len(call.microBatchBounds)-1]
	return s.C%16 == 0 && s.KH*s.KW <= maxSparseKernelTaps && g.gemmKernels.GroupPanelsIntoSparseTiles(s.O).NumParts > 0 &&
		n*s.OutH()*s.OutW() >= gemm.SparseKStepsPerCall/2*(len(call.microBatchBounds)-1) &&
		g.gemmKernels.ShouldSkipZeros(call.pool.Caller(), &call.x, n*s.H*s.W, s.C)
}

// sparseScratchFloats returns the sizes, in floats, of a task's two buffers for
// the sparse micro-kernels: the copied inputs with their non-zero mask, and the
// partial sums. Both are 0 if the call does not skip zeros.
func (g *weightGradientPass) sparseScratchFloats() (inputsAndMask, partialSums int) {
	if !g.currentCall.skipsZeroInputs {
		return 0, 0
	}
	channels, _, _ := g.largestWeightBlockSize(g.weightPartition)
	run := g.shape.KW * channels
	return run / 16 * sparseInputFloatsPer16Rows, run * g.panelGroupPartition.MaxPartLength() * g.gemmKernels.TileWidth
}

// accumulateKernelRowsSparse adds the products of one K block of pixels to the
// weight gradients of some kernel rows. Unlike accumulateKernelRows, it skips
// the inputs that are zero.
func (g *weightGradientPass) accumulateKernelRowsSparse(b *weightGradientBlock, kBlock split.WeightGradKBlock, firstRow, rows int, x kBlockInputs) {
	for i := range kBlock.NumImageRows {
		for j := range kBlock.PixelsPerRow {
			b.inputByteOffsetsByPixel[i*kBlock.PixelsPerRow+j] = uintptr(4 * (i*x.outputRowStride + j*x.pixelStride))
		}
	}
	for row := range rows {
		g.computeNonZeroMask(b, unsafe.Add(x.base, 4*row*x.kernelRowStride), kBlock.NumPixels())
		for group := b.firstPanelGroup; group < b.firstPanelGroup+b.numPanelGroups; group++ {
			panel, panels := g.panelGroupPartition.Part(group)
			g.accumulateSparsePanelGroup(b, kBlock, firstRow+row, panel*g.gemmKernels.TileWidth-b.firstOutChannel, panels)
		}
	}
}

// computeNonZeroMask copies the inputs under one kernel row, for the given
// number of output pixels, to b.sparseInputs. It also builds the bit mask of
// the inputs that are not zero.
func (g *weightGradientPass) computeNonZeroMask(b *weightGradientBlock, x unsafe.Pointer, pixels int) {
	for p := 0; p < pixels; p += 32 {
		b.threadState.nonZeroMaskArgs = gemm.MaskScan{
			X: x, RowOffsets: &b.inputByteOffsetsByPixel[p], NumRows: uintptr(min(32, pixels-p)), ColumnsDiv16: uintptr(b.numWeightsPerKernelRow / 16),
			NonZeroMasks: unsafe.Pointer(&b.sparseInputs[p/32*16]), PackedColumns: unsafe.Pointer(&b.sparseInputs[16*(split.MaxKBlockSize/32+p)]), MaskStride: 4 * sparseInputFloatsPer16Rows,
		}
		g.gemmKernels.BuildColumnNonZeroMasks(&b.threadState.nonZeroMaskArgs)
	}
}

// accumulateSparsePanelGroup adds the products of a K block's non-zero inputs
// to the weight gradients of one kernel row. It covers the given number of
// panels of output channels, beginning at panelFirstChannel.
func (g *weightGradientPass) accumulateSparsePanelGroup(b *weightGradientBlock, kBlock split.WeightGradKBlock, kernelRow, panelFirstChannel, panels int) {
	s, cols, pixels := &b.threadState.sparseArgs, g.gemmKernels.TileWidth, kBlock.NumPixels()
	t, columns := &s.Tile, panels*cols
	gy, step := g.packedGyPanel(b, kBlock, panelFirstChannel, columns)
	if !g.gemmKernels.AllFinite(b.threadState.thread, gy, pixels*columns) {
		b.markAllInputsNonZero()
	}
	t.ARowStride, t.CRowStride, s.MaskRowStride, s.APrefetchDistanceBytes, s.PanelStride = 4, uintptr(4*cols), 4, 4*sparseInputFloatsPer16Rows, uintptr(4*cols*b.numKernelRows*b.numWeightsPerKernelRow)
	for k := 0; k < pixels; k += gemm.SparseKStepsPerCall {
		t.B = unsafe.Add(gy, uintptr(k)*step)
		for r := 0; r < b.numWeightsPerKernelRow; r += 16 {
			group := b.sparseInputs[r/16*sparseInputFloatsPer16Rows:]
			t.A, s.NonZeroMasks = unsafe.Pointer(&group[16*(split.MaxKBlockSize/32+k)]), unsafe.Pointer(&group[k/32*16])
			s.SetKRange(0, min(pixels-k, gemm.SparseKStepsPerCall), k == 0, &b.sparsePartialSums[r*columns])
			if k+gemm.SparseKStepsPerCall >= pixels {
				t.C = unsafe.Pointer(&b.gradientSums[(panelFirstChannel*b.numKernelRows+kernelRow*cols)*b.numWeightsPerKernelRow+r*cols])
				if b.addsToExistingSums {
					t.Addend, t.AddendRowStride = t.C, t.CRowStride
				}
			}
			s.Run(g.gemmKernels.SparseColumnMajorA[panels], 16, columns, &b.threadState.prefetchQueue)
		}
	}
}

// markAllInputsNonZero sets every bit of the non-zero mask, so that the sparse
// micro-kernels skip nothing. Zero inputs cannot be skipped if an output
// gradient is not finite, because 0·∞ is NaN.
func (b *weightGradientBlock) markAllInputsNonZero() {
	for group := range b.numWeightsPerKernelRow / 16 {
		mask := unsafe.Slice((*uint32)(unsafe.Pointer(&b.sparseInputs[group*sparseInputFloatsPer16Rows])), 16*split.MaxKBlockSize/32)
		for i := range mask {
			mask[i] = 1<<32 - 1
		}
	}
}
