package direct

import (
	"unsafe"

	"convoy/internal/numeric/threads"
	"convoy/kernels/internal/gemm"
	"convoy/kernels/internal/split"
	"convoy/kernels/internal/strips"
	"convoy/kernels/internal/tensor"
)

// targetPixelBlockFloats is about how many input and output floats a block of pixels
// has, if all weights fit the cache. The block must stay in the L2 cache
// together with the weights.
const targetPixelBlockFloats = 48 << 10

// maxLazyInputFloatsPerBlock is about how many floats of a lazily computed input one
// block of flattened pixels loads into scratch memory. It is half of an L1
// cache, so the micro-kernels find these inputs there.
const maxLazyInputFloatsPerBlock = 6 << 10

// maxCopiedInputFloatsPerBlock bounds a task's scratch memory: it is about the most
// input floats that one pixel block pads or quantises. A block still has at
// least one output row, even if that row needs more.
const maxCopiedInputFloatsPerBlock = 1 << 22

// maxPixelBlockRows is the most rows of output pixels in one cache block. It is the
// size of the fixed array pixelBlock.rowStorage.
const maxPixelBlockRows = 32

// A pixelBlock is a cache block of a convolution: some equally long rows of
// output pixels. A task computes one panel of output channels after another for
// these pixels, so their inputs stay in the cache. Each thread has its own
// pixelBlock. All strides are in bytes.
type pixelBlock struct {
	rows []outputRowPointers
	// rowTiling divides the pixels of one row of the block into micro-kernel
	// tiles.
	rowTiling                               split.LongTilesFirstTiling
	inPixelStrideBytes, outPixelStrideBytes int
	residualPixelStrideBytes                int
	// inRowStrideBytes is the stride in bytes between the inputs under successive
	// kernel rows.
	inRowStrideBytes int
	// firstOutChannel is the output channel to which the output pointer of each
	// row points.
	firstOutChannel int
	// weightsUncached is true if the weights are not in the cache yet. The
	// micro-kernels then prefetch the weights, even if they are small enough to
	// stay cached later.
	weightsUncached bool
	microKernelArgs *gemm.Tile
	// prefetchQueue holds the memory ranges that the micro-kernels prefetch
	// next. It may be nil.
	prefetchQueue *gemm.PrefetchQueue
	// sparsePartialSums holds the unfinished sums of a K block between calls of
	// a sparse micro-kernel, for one group of weight panels.
	sparsePartialSums []float32
	// nonZeroMask points to a bit mask for the sparse micro-kernels. It has one
	// bit for each input under the kernel at each output pixel, and the bit is
	// set unless the input is zero.
	nonZeroMask unsafe.Pointer
	rowStorage  [maxPixelBlockRows]outputRowPointers
}

// An outputRowPointers is one row of output pixels in a cache block. It holds the
// addresses of the row's first input, first output and first residual input.
// The residual address is nil if the call adds no residual.
type outputRowPointers struct {
	input, output, residual unsafe.Pointer
	// kernelRowsInTopPadding and kernelRowsInBottomPadding count the kernel rows that lie in
	// the zero padding above and below the image, for this output row. A value
	// of 0 or less means none.
	kernelRowsInTopPadding, kernelRowsInBottomPadding int
}

// newOutputRowPointers returns the addresses of a row of pixels that reads from input.
// The row's output and residual input begin at the pixel with the index
// firstOutputPixel.
func (call *correlationCall) newOutputRowPointers(input unsafe.Pointer, firstOutputPixel int) outputRowPointers {
	row := outputRowPointers{input: input, output: call.out.Address(firstOutputPixel, 0)}
	if call.Residual.V != nil {
		row.residual = call.Residual.Address(firstOutputPixel, 0)
	}
	return row
}

func (c *Correlation) weightsFitCache() bool {
	return len(c.packedWeights) <= gemm.L2OperandBudgetFloats
}

// writesAllPixels reports whether the correlation writes every pixel of its
// output maps. One stride phase of a strided backward-data pass does not.
func (c *Correlation) writesAllPixels() bool {
	return c.outGrid == stridedPixelGrid{c.outH, c.outW, 0, 0, 1, 1}
}

// partitionWork divides the output pixels of a call into cache-sized blocks,
// and divides the blocks and the output channels among tasks. Each block leaves
// room in the cache for the outputs of numPhases stride phases.
func (c *Correlation) partitionWork(p *threads.Pool, examples, numPhases int) {
	call := &c.currentCall
	inside := c.inputOriginRow >= 0 && c.inputOriginColumn >= 0 && c.inputOriginRow+c.inputRowCount(c.outH) <= c.inH && c.inputOriginColumn+c.paddedInputWidth() <= c.inW
	call.copiesPaddedInput = !inside || c.kw > 1 && call.in.Pitch != c.inChannels
	call.treatsPixelsAsOneRow = !call.copiesPaddedInput && c.writesAllPixels() && c.outH == c.inH && c.outW == c.inW
	call.copiesPaddedInput = call.copiesPaddedInput || !call.treatsPixelsAsOneRow && !call.in.IsMaterialised()
	call.numOutputPixels, call.maxTilePixels = examples*c.outH*c.outW, c.maxTilePixels(call.in.Pitch)
	if c.computesLazyInputPerBlock() || c.gemmKernels.IsInt16 {
		call.maxTilePixels = c.gemmKernels.TileHeight
	}
	units, pixels := examples*c.outH, c.outW
	if call.treatsPixelsAsOneRow {
		tiles := split.EvenPartition(call.numOutputPixels, call.maxTilePixels)
		call.maxTilePixels = tiles.MaxPartLength()
		units, pixels = tiles.NumParts, call.maxTilePixels
	}
	inputs := pixels * min(c.strideH, c.kh) * min(c.strideW, c.kw) * c.inChannels
	limit := gemm.L2OperandBudgetFloats / max(inputs, c.quantisedInputFloats(pixels))
	if c.weightsFitCache() {
		limit = targetPixelBlockFloats / (inputs + c.quantisedInputFloats(pixels) + numPhases*pixels*c.outChannels)
	}
	if c.computesLazyInputPerBlock() && c.weightsFitCache() {
		limit = min(limit, maxLazyInputFloatsPerBlock/inputs)
	}
	panels, minPixels := split.EvenPartition(c.outChannels, c.gemmKernels.TileWidth).NumParts, 4*gemm.MaxTileHeight
	call.panelGroupPartition = (split.Partition{NumItems: panels, NumParts: panels})
	if call.skipsZeroInputs {
		call.panelGroupPartition, minPixels = c.gemmKernels.GroupPanelsIntoSparseTiles(c.outChannels), minPixelsPerSparseBlock
	}
	limit = min(max(limit, (minPixels+pixels-1)/pixels), maxPixelBlockRows)
	if c.gemmKernels.IsInt16 {
		limit = min(limit, max(maxCopiedInputFloatsPerBlock/c.quantisedInputFloats(pixels), 1))
	}
	if call.copiesPaddedInput {
		limit = min(limit, max(maxCopiedInputFloatsPerBlock/(max(c.strideH, c.kh)*c.paddedInputWidth()*c.inChannels), 1))
	}
	call.panelTaskPartition = c.partitionPanelGroups(p.Threads(), units, pixels)
	threads := p.Threads() / call.panelTaskPartition.NumParts
	call.pixelBlockPartition = split.Partition{NumItems: units, NumParts: min(units, split.EvenPartition(units, limit*threads).NumParts*threads)}
	call.blockTaskPartition = split.Partition{NumItems: call.pixelBlockPartition.NumParts, NumParts: min(call.pixelBlockPartition.NumParts, 8*threads)}
}

// computesLazyInputPerBlock reports whether the input is computed lazily and the call
// flattens its pixels. A task then computes the inputs of each pixel block into
// scratch memory before it multiplies them.
func (c *Correlation) computesLazyInputPerBlock() bool {
	return c.currentCall.treatsPixelsAsOneRow && !c.currentCall.in.IsMaterialised()
}

// maxTilePixels returns the most output pixels (GEMM rows) that a micro-kernel
// tile should have, if the input pixels are inputPitch floats apart.
func (c *Correlation) maxTilePixels(inputPitch int) int {
	// At a multiple of 4 KiB, all rows of a tile map to the same cache set,
	// so use fewer rows.
	if inputPitch*c.strideW%1024 == 0 {
		return min(c.gemmKernels.TileHeight, 8)
	}
	return c.gemmKernels.TileHeight
}

// partitionPanelGroups divides the groups of weight panels, and so the output
// channels, among threads. It does so only if the weights exceed the cache and
// there are few output pixels, as in the last layers for one image. Each thread
// then reads only its part of the weights. The pixels come in units (rows or
// tiles) of pixelsPerUnit each.
func (c *Correlation) partitionPanelGroups(threads, units, pixelsPerUnit int) split.Partition {
	groups := c.currentCall.panelGroupPartition
	if c.weightsFitCache() || units*pixelsPerUnit > c.outChannels {
		return split.Partition{NumItems: groups.NumParts, NumParts: 1}
	}
	const loadCost = 4 // the cost of loading a weight or an input, in multiply-adds
	_, parts := split.CheapestThreadGrid(threads, units, groups.NumParts, func(units, n int) int {
		return (units*pixelsPerUnit + loadCost) * (n*groups.MaxPartLength()*c.gemmKernels.TileWidth + loadCost)
	})
	return parts
}

// inputRowCount returns how many input rows, including the padding, are needed
// to compute the given number of consecutive output rows.
func (c *Correlation) inputRowCount(outputRows int) int { return (outputRows-1)*c.strideH + c.kh }

func (c *Correlation) paddedInputWidth() int { return (c.outW-1)*c.strideW + c.kw }

// scratchFloats returns how many floats of scratch memory each task of the
// current call needs.
func (c *Correlation) scratchFloats() int {
	n := c.sparseScratchFloats() + c.quantisedInputFloats(c.currentCall.pixelBlockPartition.MaxPartLength()*c.pixelsPerRowOrTile())
	if c.computesLazyInputPerBlock() {
		n += c.currentCall.pixelBlockPartition.MaxPartLength() * c.currentCall.maxTilePixels * conflictFreePitch(c.inChannels)
	}
	if c.currentCall.copiesPaddedInput {
		rows := c.currentCall.pixelBlockPartition.MaxPartLength()
		examples := min(rows, rows/c.outH+2)
		n += min(rows*c.strideH+examples*c.kh, examples*c.inputRowCount(min(rows, c.outH))) * c.paddedInputWidth() * c.inChannels
	}
	return n
}

// sparseScratchFloats returns how many floats at the start of a task's scratch
// memory hold the partial sums and the non-zero mask of the sparse
// micro-kernels. It is 0 if the call does not skip zeros.
func (c *Correlation) sparseScratchFloats() int {
	if !c.currentCall.skipsZeroInputs {
		return 0
	}
	return c.maskAndPartialSumFloats(c.currentCall.pixelBlockPartition.MaxPartLength() * c.pixelsPerRowOrTile())
}

// pixelsPerRowOrTile returns the number of output pixels in the unit of
// which cache blocks consist: one image row, or one micro-kernel tile if the
// call flattens its pixels.
func (c *Correlation) pixelsPerRowOrTile() int {
	if c.currentCall.treatsPixelsAsOneRow {
		return c.currentCall.maxTilePixels
	}
	return c.outW
}

// blockPixelRange returns the range [first, end) of the output pixels in the
// given cache block.
func (c *Correlation) blockPixelRange(block int) (first, end int) {
	call, unit := &c.currentCall, c.pixelsPerRowOrTile()
	return call.pixelBlockPartition.PartStart(block) * unit, min(call.pixelBlockPartition.PartStart(block+1)*unit, call.numOutputPixels)
}

// preparePixelBlock makes the output pixels [firstPixel, endPixel) the thread's
// current block. It pads, loads and quantises their inputs into scratch as
// needed. The pixels must be whole image rows unless the call flattens its
// pixels.
func (c *Correlation) preparePixelBlock(ts *threadState, firstPixel, endPixel int, scratch []float32) {
	quantised := c.quantisedInputFloats(endPixel - firstPixel)
	c.stageInputsAndSetPointers(ts, firstPixel, endPixel, scratch[quantised:])
	c.quantiseInputs(ts, scratch[:quantised])
}

// stageInputsAndSetPointers sets the addresses and strides of the thread's pixel block
// for a range of output pixels. It copies the inputs to scratch if they need
// padding or are computed lazily. It does not quantise them.
func (c *Correlation) stageInputsAndSetPointers(ts *threadState, firstPixel, endPixel int, scratch []float32) {
	call, o, b := &c.currentCall, &c.outGrid, &ts.pixelBlock
	b.microKernelArgs, b.prefetchQueue = &ts.microKernelArgs, &ts.prefetchQueue
	b.rows = b.rowStorage[:0]
	b.outPixelStrideBytes, b.inPixelStrideBytes, b.residualPixelStrideBytes = 4*call.out.Pitch, 4*call.in.Pitch, 4*call.Residual.Pitch
	if call.treatsPixelsAsOneRow {
		in := call.in.FromPixel(firstPixel)
		if c.computesLazyInputPerBlock() {
			in = tensor.Maps{V: scratch, Pitch: conflictFreePitch(c.inChannels)}
			call.in.LoadStrip(ts.thread, in, strips.Strip{FirstPixel: firstPixel, NumPixels: endPixel - firstPixel, FirstChannel: 0, NumChannels: c.inChannels})
		}
		b.rowTiling, b.inPixelStrideBytes = split.NewLongTilesFirstTiling(endPixel-firstPixel, call.maxTilePixels), 4*in.Pitch
		b.rows = append(b.rows, call.newOutputRowPointers(in.Address(0, 0), firstPixel))
		return
	}
	b.rowTiling, b.inRowStrideBytes = split.NewLongTilesFirstTiling(c.outW, call.maxTilePixels), c.inW*b.inPixelStrideBytes
	if call.copiesPaddedInput {
		b.inPixelStrideBytes, b.inRowStrideBytes = 4*c.inChannels, 4*c.inChannels*c.paddedInputWidth()
	}
	b.inPixelStrideBytes *= c.strideW
	b.outPixelStrideBytes *= o.strideW
	for row, endPixel := firstPixel/c.outW, endPixel/c.outW; row < endPixel; {
		example, low := row/c.outH, row%c.outH
		rows, top := min(endPixel-row, c.outH-low), c.inputOriginRow+low*c.strideH
		var in unsafe.Pointer
		if call.copiesPaddedInput {
			in = unsafe.Pointer(&scratch[0])
			size := c.inputRowCount(rows) * b.inRowStrideBytes / 4
			c.copyPaddedRows(ts, scratch[:size], &call.in, example, top)
			scratch = scratch[size:]
		} else {
			in = call.in.Address((example*c.inH+top)*c.inW+c.inputOriginColumn, 0)
		}
		for r := range rows {
			pixel := (example*o.fullMapHeight+o.firstRow+(low+r)*o.strideH)*o.fullMapWidth + o.firstColumn
			outRow, h := call.newOutputRowPointers(unsafe.Add(in, r*c.strideH*b.inRowStrideBytes), pixel), top+r*c.strideH
			outRow.kernelRowsInTopPadding, outRow.kernelRowsInBottomPadding = -h, h+c.kh-c.inH
			b.rows = append(b.rows, outRow)
		}
		row += rows
	}
}

// copyPaddedRows fills dst with consecutive input rows of one example,
// beginning at firstRow and at the column inputOriginColumn. It writes zeros for
// the padding outside of the image.
func (c *Correlation) copyPaddedRows(ts *threadState, dst []float32, in *strips.ConvInput, example, firstRow int) {
	rowFloats := c.paddedInputWidth() * c.inChannels
	for h := firstRow; len(dst) > 0; h++ {
		row := dst[:rowFloats]
		dst = dst[rowFloats:]
		if h < 0 || h >= c.inH {
			clear(row)
		} else {
			in.LoadPaddedRow(ts.thread, row, strips.Strip{FirstPixel: (example*c.inH + h) * c.inW, NumPixels: c.inW, FirstChannel: 0, NumChannels: c.inChannels}, c.inputOriginColumn)
		}
	}
}

// inputPixelEnd returns the exclusive end of the input pixels that the output
// pixels before outputPixelEnd read. Both indices count the pixels of all
// examples.
func (c *Correlation) inputPixelEnd(outputPixelEnd int) int {
	if c.currentCall.treatsPixelsAsOneRow {
		return outputPixelEnd
	}
	row := outputPixelEnd/c.outW - 1
	return (row/c.outH*c.inH + min(max(c.inputOriginRow+c.inputRowCount(row%c.outH+1), 0), c.inH)) * c.inW
}

// prefetchBlock makes the micro-kernels of the current block b prefetch the
// inputs and outputs of the pixel block nextBlock, which must not be the first
// block. The prefetches are spread over the given number of loop iterations.
func (c *Correlation) prefetchBlock(b *pixelBlock, nextBlock, iterations int) {
	in, out := &c.currentCall.in, &c.currentCall.out
	first, end := c.blockPixelRange(nextBlock)
	skipsInputRows := c.strideH > c.kh
	if low, high := c.inputPixelEnd(first), c.inputPixelEnd(end); low < high && !skipsInputRows {
		b.prefetchQueue.ScheduleStrip(b.microKernelArgs, 0, in.Maps, in.ProducerSecondOperand, strips.Strip{FirstPixel: low, NumPixels: high - low, FirstChannel: 0, NumChannels: c.inChannels}, iterations)
	}
	if c.weightsFitCache() && c.writesAllPixels() {
		b.prefetchQueue.ScheduleStrip(b.microKernelArgs, 1, out.Maps, out.ListenerMapsToPrefetch, strips.Strip{FirstPixel: first, NumPixels: end - first, FirstChannel: 0, NumChannels: c.outChannels}, iterations)
	}
}
