package direct

import (
	"unsafe"

	"convoy/internal/numeric/threads"
	"convoy/kernels/internal/gemm"
	"convoy/kernels/internal/split"
	"convoy/kernels/internal/strips"
	"convoy/kernels/internal/tensor"
)

// targetBlockFloats is about how many input and output floats a block of pixels
// has, if all weights fit the cache. The block must stay in the L2 cache
// together with the weights.
const targetBlockFloats = 48 << 10

// maxLazyInputFloats is about how many floats of a lazily computed input one
// block of flattened pixels loads into scratch memory. It is half of an L1
// cache, so the micro-kernels find these inputs there.
const maxLazyInputFloats = 6 << 10

// maxCopiedInputFloats bounds a task's scratch memory: it is about the most
// input floats that one pixel block pads or quantises. A block still has at
// least one output row, even if that row needs more.
const maxCopiedInputFloats = 1 << 22

// maxBlockRows is the most rows of output pixels in one cache block. It is the
// size of the fixed array pixelBlock.rowStorage.
const maxBlockRows = 32

// A pixelBlock is a cache block of a convolution: some equally long rows of
// output pixels. A task computes one panel of output channels after another for
// these pixels, so their inputs stay in the cache. Each thread has its own
// pixelBlock. All strides are in bytes.
type pixelBlock struct {
	rows []pixelRow
	// rowTiling divides the pixels of one row of the block into micro-kernel
	// tiles.
	rowTiling                   split.Tiling
	inPixelBytes, outPixelBytes int
	residualPixelBytes          int
	// inRowBytes is the stride in bytes between the inputs under successive
	// kernel rows.
	inRowBytes int
	// firstOutChannel is the output channel to which the output pointer of each
	// row points.
	firstOutChannel int
	// weightsUncached is true if the weights are not in the cache yet. The
	// micro-kernels then prefetch the weights, even if they are small enough to
	// stay cached later.
	weightsUncached bool
	tile            *gemm.Tile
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
	rowStorage  [maxBlockRows]pixelRow
}

// A pixelRow is one row of output pixels in a cache block. It holds the
// addresses of the row's first input, first output and first residual input.
// The residual address is nil if the call adds no residual.
type pixelRow struct {
	input, output, residual unsafe.Pointer
	// paddingRowsAbove and paddingRowsBelow count the kernel rows that lie in
	// the zero padding above and below the image, for this output row. A value
	// of 0 or less means none.
	paddingRowsAbove, paddingRowsBelow int
}

// newPixelRow returns the addresses of a row of pixels that reads from input.
// The row's output and residual input begin at the pixel with the index
// firstOutputPixel.
func (call *correlationCall) newPixelRow(input unsafe.Pointer, firstOutputPixel int) pixelRow {
	row := pixelRow{input: input, output: call.out.Address(firstOutputPixel, 0)}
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
	call := &c.call
	inside := c.firstInputRow >= 0 && c.firstInputColumn >= 0 && c.firstInputRow+c.inputRowCount(c.outH) <= c.inH && c.firstInputColumn+c.paddedInputWidth() <= c.inW
	call.copiesPaddedInput = !inside || c.kw > 1 && call.in.Pitch != c.inChannels
	call.flattensPixels = !call.copiesPaddedInput && c.writesAllPixels() && c.outH == c.inH && c.outW == c.inW
	call.copiesPaddedInput = call.copiesPaddedInput || !call.flattensPixels && !call.in.IsMaterialised()
	call.numOutputPixels, call.maxTilePixels = examples*c.outH*c.outW, c.maxTilePixels(call.in.Pitch)
	if c.loadsLazyInput() || c.gemm.IsInt16 {
		call.maxTilePixels = c.gemm.TileHeight
	}
	units, pixels := examples*c.outH, c.outW
	if call.flattensPixels {
		tiles := split.EvenPartition(call.numOutputPixels, call.maxTilePixels)
		call.maxTilePixels = tiles.MaxPartLength()
		units, pixels = tiles.NumParts, call.maxTilePixels
	}
	inputs := pixels * min(c.strideH, c.kh) * min(c.strideW, c.kw) * c.inChannels
	limit := gemm.L2OperandBudgetFloats / max(inputs, c.quantisedInputFloats(pixels))
	if c.weightsFitCache() {
		limit = targetBlockFloats / (inputs + c.quantisedInputFloats(pixels) + numPhases*pixels*c.outChannels)
	}
	if c.loadsLazyInput() && c.weightsFitCache() {
		limit = min(limit, maxLazyInputFloats/inputs)
	}
	panels, minPixels := split.EvenPartition(c.outChannels, c.gemm.TileWidth).NumParts, 4*gemm.MaxTileHeight
	call.panelGroups = (split.Partition{NumItems: panels, NumParts: panels})
	if call.skipsZeros {
		call.panelGroups, minPixels = c.gemm.SparsePanelGroups(c.outChannels), minSparseBlockPixels
	}
	limit = min(max(limit, (minPixels+pixels-1)/pixels), maxBlockRows)
	if c.gemm.IsInt16 {
		limit = min(limit, max(maxCopiedInputFloats/c.quantisedInputFloats(pixels), 1))
	}
	if call.copiesPaddedInput {
		limit = min(limit, max(maxCopiedInputFloats/(max(c.strideH, c.kh)*c.paddedInputWidth()*c.inChannels), 1))
	}
	call.panelTaskPartition = c.partitionPanelGroups(p.Threads(), units, pixels)
	threads := p.Threads() / call.panelTaskPartition.NumParts
	call.pixelBlocks = split.Partition{NumItems: units, NumParts: min(units, split.EvenPartition(units, limit*threads).NumParts*threads)}
	call.blockTaskPartition = split.Partition{NumItems: call.pixelBlocks.NumParts, NumParts: min(call.pixelBlocks.NumParts, 8*threads)}
}

// loadsLazyInput reports whether the input is computed lazily and the call
// flattens its pixels. A task then computes the inputs of each pixel block into
// scratch memory before it multiplies them.
func (c *Correlation) loadsLazyInput() bool {
	return c.call.flattensPixels && !c.call.in.IsMaterialised()
}

// maxTilePixels returns the most output pixels (GEMM rows) that a micro-kernel
// tile should have, if the input pixels are inputPitch floats apart.
func (c *Correlation) maxTilePixels(inputPitch int) int {
	// At a multiple of 4 KiB, all rows of a tile map to the same cache set,
	// so use fewer rows.
	if inputPitch*c.strideW%1024 == 0 {
		return min(c.gemm.TileHeight, 8)
	}
	return c.gemm.TileHeight
}

// partitionPanelGroups divides the groups of weight panels, and so the output
// channels, among threads. It does so only if the weights exceed the cache and
// there are few output pixels, as in the last layers for one image. Each thread
// then reads only its part of the weights. The pixels come in units (rows or
// tiles) of pixelsPerUnit each.
func (c *Correlation) partitionPanelGroups(threads, units, pixelsPerUnit int) split.Partition {
	groups := c.call.panelGroups
	if c.weightsFitCache() || units*pixelsPerUnit > c.outChannels {
		return split.Partition{NumItems: groups.NumParts, NumParts: 1}
	}
	const loadCost = 4 // the cost of loading a weight or an input, in multiply-adds
	_, parts := split.CheapestThreadGrid(threads, units, groups.NumParts, func(units, n int) int {
		return (units*pixelsPerUnit + loadCost) * (n*groups.MaxPartLength()*c.gemm.TileWidth + loadCost)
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
	n := c.sparseScratchFloats() + c.quantisedInputFloats(c.call.pixelBlocks.MaxPartLength()*c.pixelsPerPartitionUnit())
	if c.loadsLazyInput() {
		n += c.call.pixelBlocks.MaxPartLength() * c.call.maxTilePixels * conflictFreePitch(c.inChannels)
	}
	if c.call.copiesPaddedInput {
		rows := c.call.pixelBlocks.MaxPartLength()
		examples := min(rows, rows/c.outH+2)
		n += min(rows*c.strideH+examples*c.kh, examples*c.inputRowCount(min(rows, c.outH))) * c.paddedInputWidth() * c.inChannels
	}
	return n
}

// sparseScratchFloats returns how many floats at the start of a task's scratch
// memory hold the partial sums and the non-zero mask of the sparse
// micro-kernels. It is 0 if the call does not skip zeros.
func (c *Correlation) sparseScratchFloats() int {
	if !c.call.skipsZeros {
		return 0
	}
	return c.maskAndPartialSumFloats(c.call.pixelBlocks.MaxPartLength() * c.pixelsPerPartitionUnit())
}

// pixelsPerPartitionUnit returns the number of output pixels in the unit of
// which cache blocks consist: one image row, or one micro-kernel tile if the
// call flattens its pixels.
func (c *Correlation) pixelsPerPartitionUnit() int {
	if c.call.flattensPixels {
		return c.call.maxTilePixels
	}
	return c.outW
}

// blockPixelRange returns the range [first, end) of the output pixels in the
// given cache block.
func (c *Correlation) blockPixelRange(block int) (first, end int) {
	call, unit := &c.call, c.pixelsPerPartitionUnit()
	return call.pixelBlocks.PartStart(block) * unit, min(call.pixelBlocks.PartStart(block+1)*unit, call.numOutputPixels)
}

// prepareBlock makes the output pixels [firstPixel, endPixel) the thread's
// current block. It pads, loads and quantises their inputs into scratch as
// needed. The pixels must be whole image rows unless the call flattens its
// pixels.
func (c *Correlation) prepareBlock(ts *threadState, firstPixel, endPixel int, scratch []float32) {
	quantised := c.quantisedInputFloats(endPixel - firstPixel)
	c.setBlockAddresses(ts, firstPixel, endPixel, scratch[quantised:])
	c.quantiseInputs(ts, scratch[:quantised])
}

// setBlockAddresses sets the addresses and strides of the thread's pixel block
// for a range of output pixels. It copies the inputs to scratch if they need
// padding or are computed lazily. It does not quantise them.
func (c *Correlation) setBlockAddresses(ts *threadState, firstPixel, end int, scratch []float32) {
	call, o, b := &c.call, &c.outGrid, &ts.pixelBlock
	b.tile, b.prefetchQueue = &ts.tile, &ts.prefetchQueue
	b.rows = b.rowStorage[:0]
	b.outPixelBytes, b.inPixelBytes, b.residualPixelBytes = 4*call.out.Pitch, 4*call.in.Pitch, 4*call.Residual.Pitch
	if call.flattensPixels {
		in := call.in.FromPixel(firstPixel)
		if c.loadsLazyInput() {
			in = tensor.Maps{V: scratch, Pitch: conflictFreePitch(c.inChannels)}
			call.in.LoadStrip(ts.thread, in, strips.Strip{FirstPixel: firstPixel, NumPixels: end - firstPixel, FirstChannel: 0, NumChannels: c.inChannels})
		}
		b.rowTiling, b.inPixelBytes = split.NewTiling(end-firstPixel, call.maxTilePixels), 4*in.Pitch
		b.rows = append(b.rows, call.newPixelRow(in.Address(0, 0), firstPixel))
		return
	}
	b.rowTiling, b.inRowBytes = split.NewTiling(c.outW, call.maxTilePixels), c.inW*b.inPixelBytes
	if call.copiesPaddedInput {
		b.inPixelBytes, b.inRowBytes = 4*c.inChannels, 4*c.inChannels*c.paddedInputWidth()
	}
	b.inPixelBytes *= c.strideW
	b.outPixelBytes *= o.strideW
	for row, end := firstPixel/c.outW, end/c.outW; row < end; {
		example, low := row/c.outH, row%c.outH
		rows, top := min(end-row, c.outH-low), c.firstInputRow+low*c.strideH
		var in unsafe.Pointer
		if call.copiesPaddedInput {
			in = unsafe.Pointer(&scratch[0])
			size := c.inputRowCount(rows) * b.inRowBytes / 4
			c.copyPaddedRows(ts, scratch[:size], &call.in, example, top)
			scratch = scratch[size:]
		} else {
			in = call.in.Address((example*c.inH+top)*c.inW+c.firstInputColumn, 0)
		}
		for r := range rows {
			pixel := (example*o.mapH+o.firstRow+(low+r)*o.strideH)*o.mapW + o.firstColumn
			outRow, h := call.newPixelRow(unsafe.Add(in, r*c.strideH*b.inRowBytes), pixel), top+r*c.strideH
			outRow.paddingRowsAbove, outRow.paddingRowsBelow = -h, h+c.kh-c.inH
			b.rows = append(b.rows, outRow)
		}
		row += rows
	}
}

// copyPaddedRows fills dst with consecutive input rows of one example,
// beginning at firstRow and at the column firstInputColumn. It writes zeros for
// the padding outside of the image.
func (c *Correlation) copyPaddedRows(ts *threadState, dst []float32, in *strips.Input, example, firstRow int) {
	rowFloats := c.paddedInputWidth() * c.inChannels
	for h := firstRow; len(dst) > 0; h++ {
		row := dst[:rowFloats]
		dst = dst[rowFloats:]
		if h < 0 || h >= c.inH {
			clear(row)
		} else {
			in.LoadPaddedRow(ts.thread, row, strips.Strip{FirstPixel: (example*c.inH + h) * c.inW, NumPixels: c.inW, FirstChannel: 0, NumChannels: c.inChannels}, c.firstInputColumn)
		}
	}
}

// inputPixelEnd returns the exclusive end of the input pixels that the output
// pixels before outputPixelEnd read. Both indices count the pixels of all
// examples.
func (c *Correlation) inputPixelEnd(outputPixelEnd int) int {
	if c.call.flattensPixels {
		return outputPixelEnd
	}
	row := outputPixelEnd/c.outW - 1
	return (row/c.outH*c.inH + min(max(c.firstInputRow+c.inputRowCount(row%c.outH+1), 0), c.inH)) * c.inW
}

// prefetchBlock makes the micro-kernels of the current block b prefetch the
// inputs and outputs of the pixel block nextBlock, which must not be the first
// block. The prefetches are spread over the given number of loop iterations.
func (c *Correlation) prefetchBlock(b *pixelBlock, nextBlock, iterations int) {
	in, out := &c.call.in, &c.call.out
	first, end := c.blockPixelRange(nextBlock)
	skipsInputRows := c.strideH > c.kh
	if low, high := c.inputPixelEnd(first), c.inputPixelEnd(end); low < high && !skipsInputRows {
		b.prefetchQueue.ScheduleStrip(b.tile, 0, in.Maps, in.SecondOperand, strips.Strip{FirstPixel: low, NumPixels: high - low, FirstChannel: 0, NumChannels: c.inChannels}, iterations)
	}
	if c.weightsFitCache() && c.writesAllPixels() {
		b.prefetchQueue.ScheduleStrip(b.tile, 1, out.Maps, out.ListenerOperand, strips.Strip{FirstPixel: first, NumPixels: end - first, FirstChannel: 0, NumChannels: c.outChannels}, iterations)
	}
}
