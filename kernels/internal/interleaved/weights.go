package interleaved

import (
	"unsafe"

	"convoy/internal/numeric/threads"
	"convoy/kernels/internal/gemm"
	"convoy/kernels/internal/isa"
	"convoy/kernels/internal/split"
	"convoy/kernels/internal/strips"
	"convoy/kernels/internal/tensor"
)

// A weightGradientJob is the thread pool job of backward-weights. Each task
// sums all K blocks of pixels for one slab of the convolution's groups. If
// there are too few slabs for the threads, the threads instead sum different K
// blocks (split-K).
//
// In the GEMM, a tile's rows are the weights (kh, kw, c) of one bundle of
// interleaved groups, its columns are the bundle's output channels, and the sum
// runs over pixels. A K block passes through the cache in blocks of image rows,
// and each block continues the FMA chains of the previous one. The input
// gradient is computed after each block, so that the feature maps are read from
// memory only once.
type weightGradientJob struct {
	weightGradientCall
	kBlocks   []split.TreeSumKBlock
	splitKSum split.ParallelSum
}

// A weightGradientCall holds the arguments of one backward-weights call, and the
// sizes of its tasks' buffers.
type weightGradientCall struct {
	// forwardPasses and backwardPasses have one pass for each slab of the
	// convolution's groups. backwardPasses is nil if the call does not compute
	// the input gradient.
	forwardPasses, backwardPasses []*slabPass
	x, gy                         strips.Input
	gw, gb                        []float32
	gx                            strips.Sink
	accumulatesGx                 bool

	// gyRowsPerBlock is how many rows of the output gradient a task processes
	// at a time. maxGxRowsPerBlock is the most rows of the input gradient that
	// it computes from them.
	gyRowsPerBlock, maxGxRowsPerBlock int
	// slabGradientFloats is the size of the gradient sums of one slab of
	// groups. The weight gradients have the layout [bundle][kh][kw][c][output
	// channel], and the bias gradients follow them.
	slabGradientFloats int
	// treeStackDepth is the most micro-batch sums on a task's stack of the
	// summation tree. scratchFloats is the size of each task's scratch memory.
	treeStackDepth, scratchFloats int
	splitKTotals                  []float32
}

func (j *weightGradientJob) run(p *threads.Pool, kBlockLayout split.PixelKBlockLayout, cuts []int) {
	widest, slabs := j.forwardPasses[0], len(j.forwardPasses)
	j.kBlocks = kBlockLayout.ListKBlocks(j.kBlocks, cuts)
	j.gyRowsPerBlock = min(widest.outputRowsPerBlock(), max(split.MaxKBlockSize/widest.columns.outSize, 1))
	j.slabGradientFloats, j.treeStackDepth = tensor.RoundUp16(len(widest.phases[0].packedWeights))+widest.outLayout.floatsPerPixel, split.MaxTreeStackDepth(cuts)
	j.scratchFloats = stagingBufferFloats(widest) + widest.taskScratchFloats(j.gyRowsPerBlock) + (j.treeStackDepth+1)*j.slabGradientFloats
	rows := max(widest.weightsPerOutput(), widest.outLayout.floatsPerPixel)
	if j.backwardPasses != nil {
		j.maxGxRowsPerBlock = j.gyRowsPerBlock * split.EvenPartition(widest.rows.inSize, widest.rows.outSize).NumParts
		j.scratchFloats += j.backwardPasses[0].taskScratchFloats(j.maxGxRowsPerBlock)
		rows = max(rows, j.maxGxRowsPerBlock*widest.columns.inSize)
		j.gx.ReportSamplesWritten()
	}
	reserveScratch(p, j.scratchFloats, rows)
	if len(j.kBlocks) == 1 || split.IsLoadBalanced(slabs, p.Threads()) {
		p.Run(slabs, j)
	} else {
		j.splitKTotals = j.splitKSum.Compute(p, j.kBlocks, cuts, slabs, j.slabGradientFloats, (*splitKJob)(j))
		p.Run(slabs, (*writeGradientsJob)(j))
	}
	j.weightGradientCall = weightGradientCall{}
}

func (j *weightGradientJob) Do(th *threads.Thread, slab int) {
	t := j.beginSlab(th, slab, j.kBlocks)
	defer t.threadState.clearPointers()
	memory := t.threadState.allocScratch((j.treeStackDepth + 1) * j.slabGradientFloats)
	stack := func(depth int) []float32 { return tensor.NthSlice(memory, depth, j.slabGradientFloats) }
	for i := range j.kBlocks {
		kBlock := &j.kBlocks[i]
		sums := stack(kBlock.TreeStackDepth + 1)
		if kBlock.StartsMicroBatch {
			sums = stack(kBlock.TreeStackDepth)
		}
		t.sumKBlock(kBlock.PixelKBlock, sums)
		kBlock.AddToTreeStack(th, sums, stack)
	}
	j.writeGradients(j.forwardPasses[slab], stack(0))
}

// A splitKJob computes the partial weight gradients of consecutive K blocks of
// pixels, for one slab of the convolution's groups. It implements
// split.KBlockJob.
type splitKJob weightGradientJob

func (j *splitKJob) SumKBlocks(th *threads.Thread, slab int, kBlocks []split.TreeSumKBlock, sums tensor.Maps) {
	t := (*weightGradientJob)(j).beginSlab(th, slab, kBlocks)
	defer t.threadState.clearPointers()
	for i := range kBlocks {
		t.sumKBlock(kBlocks[i].PixelKBlock, sums.FromPixel(i).V)
	}
}

// A writeGradientsJob is the thread pool job that copies the totals of a
// split-K sum to the weight and bias gradients. Each task writes one slab of
// the convolution's groups.
type writeGradientsJob weightGradientJob

func (j *writeGradientsJob) Do(_ *threads.Thread, slab int) {
	j.writeGradients(j.forwardPasses[slab], j.splitKTotals[slab*j.slabGradientFloats:])
}

func (c *weightGradientCall) writeGradients(p *slabPass, sums []float32) {
	for bundle := range p.numBundles {
		outputs := tensor.NthSlice(p.weightIndexByOutput, bundle, p.outLayout.bundleFloats)
		for _, offset := range p.phases[0].weightOffsets {
			scatter(c.gw[offset:], sums, outputs)
			sums = sums[len(outputs):]
		}
	}
	for i, o := range p.outLayout.channelByPosition {
		if c.gb != nil && o >= 0 {
			c.gb[p.outLayout.firstChannel+o] = sums[i]
		}
	}
}

// scatter sets dst[indices[i]] = src[i] for each index that is not negative.
func scatter(dst, src []float32, indices []int32) {
	src = src[:len(indices)]
	for i, at := range indices {
		if uint(at) < uint(len(dst)) {
			dst[at] = src[i]
		}
	}
}

// A weightGradientTask holds the buffers of one task of backward-weights, which
// covers one slab of the convolution's groups. Only the thread that runs the
// task uses it.
type weightGradientTask struct {
	*weightGradientCall
	*slabPass
	threadState *threadState
	// window holds the interleaved rows of the input x that the current block
	// of output rows reads.
	window inputRowWindow
	// interleavedGy holds the output gradient of the current block of rows, in
	// interleaved channel order.
	interleavedGy []float32
	backwardData  convolutionTask
	// endRow is the exclusive end of the output gradient rows that the task
	// processes completely. Prefetching stops there.
	endRow int
}

func (j *weightGradientJob) beginSlab(th *threads.Thread, slab int, kBlocks []split.TreeSumKBlock) weightGradientTask {
	ts, p, last := beginTask(th, j.scratchFloats, j.forwardPasses[0]), j.forwardPasses[slab], kBlocks[len(kBlocks)-1]
	t := weightGradientTask{weightGradientCall: &j.weightGradientCall, slabPass: p, threadState: ts, endRow: (last.FirstPixel + last.NumPixels()) / p.columns.outSize}
	t.window.data, t.interleavedGy = ts.allocScratch(p.rows.maxInputsFor(j.gyRowsPerBlock)*p.paddedRowFloats()), ts.allocScratch(j.gyRowsPerBlock*p.columns.outSize*p.outLayout.pitch)
	if j.backwardPasses != nil {
		t.backwardData = j.backwardPasses[slab].newTask(ts, j.maxGxRowsPerBlock, &j.gy, tensor.Epilogue{Accumulate: j.accumulatesGx, ClampMin: tensor.NoClampMin}, j.gx.Maps)
	}
	return t
}

// sumKBlock writes the partial weight and bias gradients of one K block of
// pixels to sums. If the call wants the input gradient, sumKBlock also computes
// it for each image row whose last pixel lies in this K block.
func (t *weightGradientTask) sumKBlock(kBlock split.PixelKBlock, sums []float32) {
	row, column := kBlock.FirstPixel/t.columns.outSize, kBlock.FirstPixel%t.columns.outSize
	blocks := split.NewTiling(kBlock.NumImageRows, t.gyRowsPerBlock)
	for i := range blocks.NumTiles {
		first, rows := blocks.Tile(i)
		low, high := row+first, row+first+rows
		t.slideInputWindow(t.threadState, &t.window, &t.x, low, high)
		t.outLayout.loadInterleaved(t.threadState, t.interleavedGy, &t.gy, low*t.columns.outSize+column, rows*kBlock.PixelsPerRow)
		t.prefetchNextRows(low, high)
		tile := &t.threadState.tile
		tile.ResumesFromC, tile.AddsToC, tile.Addend, tile.ClampMin = isa.BoolToUintptr(i > 0), 0, nil, tensor.NoClampMin
		t.accumulateWeightGradient(t.listInputOffsets(low, high, column, kBlock.PixelsPerRow), sums)
		if t.gb != nil {
			t.accumulateBiasGradient(rows*kBlock.PixelsPerRow, sums[len(t.phases[0].packedWeights):])
		}
		if t.backwardPasses != nil && column+kBlock.PixelsPerRow == t.columns.outSize && t.gxRowFor(low) < t.gxRowFor(high) {
			t.backwardData.computeRows(t.threadState, t.gxRowFor(low), t.gxRowFor(high), t.gx.Listener)
		}
	}
}

// gxRowFor returns the first row of the input gradient that the task computes
// together with row gyRow of the output gradient.
func (t *weightGradientTask) gxRowFor(gyRow int) int { return gyRow * t.rows.inSize / t.rows.outSize }

// prefetchNextRows makes the micro-kernels for the output rows [low, high)
// prefetch the feature maps of the same number of rows after them.
func (t *weightGradientTask) prefetchNextRows(low, high int) {
	end := min(2*high-low, t.endRow)
	if end <= high {
		return
	}
	gy, iterations := t.outputStrip(high, end), t.prefetchIterations(high-low)
	if t.backwardPasses != nil && t.gxRowFor(high) > 0 {
		gy, iterations = t.backwardData.newInputsFor(t.gxRowFor(high), t.gxRowFor(end)), iterations+t.backwardData.prefetchIterations(t.gxRowFor(high)-t.gxRowFor(low))
	}
	t.threadState.prefetchQueue.ScheduleStrip(&t.threadState.tile.Tile, 0, t.x.Maps, t.gx.Maps, t.newInputsFor(high, end), iterations)
	t.threadState.prefetchQueue.ScheduleStrip(&t.threadState.tile.Tile, 1, t.gy.Maps, t.gy.SecondOperand, gy, iterations)
}

// listInputOffsets returns the byte offset, in the input row window, of the
// first input of each output pixel in a rectangle. The rectangle has the rows
// [firstRow, endRow), and numColumns columns from firstColumn on.
func (t *weightGradientTask) listInputOffsets(firstRow, endRow, firstColumn, numColumns int) []uintptr {
	list := t.threadState.productOffsets[:0]
	for row := firstRow; row < endRow; row++ {
		first := (t.rows.firstInputOf(row) - t.window.firstRow) * t.paddedRowFloats()
		for i := range numColumns {
			list = append(list, uintptr(4*(first+(firstColumn+i)*t.columns.inStride*t.inLayout.pitch)))
		}
	}
	return list
}

// accumulateWeightGradient adds the products of one block of pixels to the FMA
// chains of the weight gradients in sums. inputOffsets locates the inputs of
// each pixel.
func (t *weightGradientTask) accumulateWeightGradient(inputOffsets []uintptr, sums []float32) {
	tile, rows, width := &t.threadState.tile, t.threadState.rowOffsets[:0], t.outLayout.bundleFloats
	for k, offset := range t.phases[0].inputByteOffsets {
		rows = append(rows, gemm.IndirectRow{AByteOffset: offset, CByteOffset: uintptr(4 * k * width)})
	}
	size := len(rows) * width
	rows, tile.BKStride = t.kernels.PadRowsToTiles(rows), uintptr(4*t.outLayout.pitch)
	for bundle := range t.numBundles {
		tile.A = unsafe.Pointer(&t.window.data[bundle*t.inLayout.bundleFloats])
		for panel := range t.panels.NumTiles {
			vector, vectors := t.panels.Tile(panel)
			tile.B = unsafe.Pointer(&t.interleavedGy[bundle*width+vector*t.kernels.Lanes])
			tile.C = unsafe.Pointer(&sums[bundle*size+vector*t.kernels.Lanes])
			t.kernels.Run(tile, t.groupsPerBundle, vectors, rows, inputOffsets, &t.threadState.prefetchQueue)
		}
	}
}

// accumulateBiasGradient adds the output gradients of one block of pixels to
// the bias gradients in sums. Each row of its GEMM tiles is one SIMD vector of
// output channels.
func (t *weightGradientTask) accumulateBiasGradient(pixels int, sums []float32) {
	tile, rows, products := &t.threadState.tile, t.threadState.rowOffsets[:0], t.threadState.productOffsets[:pixels]
	for i := 0; i < t.outLayout.floatsPerPixel; i += t.kernels.Lanes {
		rows = append(rows, gemm.IndirectRow{AByteOffset: uintptr(4 * i), CByteOffset: uintptr(4 * i)})
	}
	for i := range products {
		products[i] = uintptr(4 * i * t.outLayout.pitch)
	}
	tile.A, tile.C = unsafe.Pointer(&t.interleavedGy[0]), unsafe.Pointer(&sums[0])
	tile.B, tile.BKStride = unsafe.Pointer(&gemm.OnesVector), 0
	t.kernels.Run(tile, t.kernels.Lanes, 1, t.kernels.PadRowsToTiles(rows), products, &t.threadState.prefetchQueue)
}
