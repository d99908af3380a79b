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
// sums all K blocks of pixels for one range of the convolution's groups. If
// there are too few group ranges for the threads, the threads instead sum different K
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
	splitKSum split.ParallelSplitKSum
}

// A weightGradientCall holds the arguments of one backward-weights call, and the
// sizes of its tasks' buffers.
type weightGradientCall struct {
	// forwardPasses and backwardPasses have one pass for each range of the
	// convolution's groups. backwardPasses is nil if the call does not compute
	// the input gradient.
	forwardPasses, backwardPasses []*groupRangePass
	x, gy                         strips.ConvInput
	gw, gb                        []float32
	gx                            strips.ConvOutput
	accumulatesGx                 bool

	// gyRowsPerBlock is how many rows of the output gradient a task processes
	// at a time. maxGxRowsPerBlock is the most rows of the input gradient that
	// it computes from them.
	gyRowsPerBlock, maxGxRowsPerBlock int
	// gradientFloatsPerGroupRange is the size of the gradient sums of one range of
	// groups. The weight gradients have the layout [bundle][kh][kw][c][output
	// channel], and the bias gradients follow them.
	gradientFloatsPerGroupRange int
	// maxTreeSumStackDepth is the most micro-batch sums on a task's stack of the
	// summation tree. scratchFloats is the size of each task's scratch memory.
	maxTreeSumStackDepth, scratchFloats int
	splitKTotals                        []float32
}

func (j *weightGradientJob) run(p *threads.Pool, kBlockLayout split.WeightGradKBlockLayout, cuts []int) {
	widest, slabs := j.forwardPasses[0], len(j.forwardPasses)
	j.kBlocks = kBlockLayout.ListKBlocks(j.kBlocks, cuts)
	j.gyRowsPerBlock = min(widest.outputRowsPerBlock(), max(split.MaxKBlockSize/widest.horizontalAxis.outSize, 1))
	j.gradientFloatsPerGroupRange, j.maxTreeSumStackDepth = tensor.RoundUp16(len(widest.stridePhases[0].packedWeights))+widest.outLayout.floatsPerPixel, split.MaxTreeStackDepth(cuts)
	j.scratchFloats = stagingBufferFloats(widest) + widest.taskScratchFloats(j.gyRowsPerBlock) + (j.maxTreeSumStackDepth+1)*j.gradientFloatsPerGroupRange
	rows := max(widest.weightsPerOutChannel(), widest.outLayout.floatsPerPixel)
	if j.backwardPasses != nil {
		j.maxGxRowsPerBlock = j.gyRowsPerBlock * split.EvenPartition(widest.verticalAxis.inSize, widest.verticalAxis.outSize).NumParts
		j.scratchFloats += j.backwardPasses[0].taskScratchFloats(j.maxGxRowsPerBlock)
		rows = max(rows, j.maxGxRowsPerBlock*widest.horizontalAxis.inSize)
		j.gx.ReportMeanSamplePixelsWritten()
	}
	reserveScratch(p, j.scratchFloats, rows)
	if len(j.kBlocks) == 1 || split.IsLoadBalanced(slabs, p.Threads()) {
		p.Run(slabs, j)
	} else {
		j.splitKTotals = j.splitKSum.Compute(p, j.kBlocks, cuts, slabs, j.gradientFloatsPerGroupRange, (*splitKWeightGradientJob)(j))
		p.Run(slabs, (*writeSplitKGradientsJob)(j))
	}
	j.weightGradientCall = weightGradientCall{}
}

func (j *weightGradientJob) Do(th *threads.Thread, groupRange int) {
	t := j.beginGroupRangeTask(th, groupRange, j.kBlocks)
	defer t.threadState.clearPointers()
	memory := t.threadState.allocScratch((j.maxTreeSumStackDepth + 1) * j.gradientFloatsPerGroupRange)
	stack := func(depth int) []float32 { return tensor.NthSlice(memory, depth, j.gradientFloatsPerGroupRange) }
	for i := range j.kBlocks {
		kBlock := &j.kBlocks[i]
		sums := stack(kBlock.TreeStackDepth + 1)
		if kBlock.StartsMicroBatch {
			sums = stack(kBlock.TreeStackDepth)
		}
		t.computeKBlockGradients(kBlock.WeightGradKBlock, sums)
		kBlock.AddToTreeStack(th, sums, stack)
	}
	j.writeGradients(j.forwardPasses[groupRange], stack(0))
}

// A splitKWeightGradientJob computes the partial weight gradients of consecutive K blocks of
// pixels, for one range of the convolution's groups. It implements
// split.KBlockJob.
type splitKWeightGradientJob weightGradientJob

func (j *splitKWeightGradientJob) SumKBlocks(th *threads.Thread, groupRange int, kBlocks []split.TreeSumKBlock, sums tensor.Maps) {
	t := (*weightGradientJob)(j).beginGroupRangeTask(th, groupRange, kBlocks)
	defer t.threadState.clearPointers()
	for i := range kBlocks {
		t.computeKBlockGradients(kBlocks[i].WeightGradKBlock, sums.FromPixel(i).V)
	}
}

// A writeSplitKGradientsJob is the thread pool job that copies the totals of a
// split-K sum to the weight and bias gradients. Each task writes one range of
// the convolution's groups.
type writeSplitKGradientsJob weightGradientJob

func (j *writeSplitKGradientsJob) Do(_ *threads.Thread, groupRange int) {
	j.writeGradients(j.forwardPasses[groupRange], j.splitKTotals[groupRange*j.gradientFloatsPerGroupRange:])
}

func (c *weightGradientCall) writeGradients(p *groupRangePass, sums []float32) {
	for bundle := range p.numGroupBundles {
		outputs := tensor.NthSlice(p.firstWeightIndexByOutputLane, bundle, p.outLayout.floatsPerGroupBundle)
		for _, offset := range p.stridePhases[0].weightOffsets {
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
// covers one range of the convolution's groups. Only the thread that runs the
// task uses it.
type weightGradientTask struct {
	*weightGradientCall
	*groupRangePass
	threadState *threadState
	// inputWindow holds the interleaved rows of the input x that the current block
	// of output rows reads.
	inputWindow inputRowWindow
	// interleavedGy holds the output gradient of the current block of rows, in
	// interleaved channel order.
	interleavedGy    []float32
	backwardDataTask convolutionTask
	// endRow is the exclusive end of the output gradient rows that the task
	// processes completely. Prefetching stops there.
	endRow int
}

func (j *weightGradientJob) beginGroupRangeTask(th *threads.Thread, groupRange int, kBlocks []split.TreeSumKBlock) weightGradientTask {
	ts, p, last := beginTask(th, j.scratchFloats, j.forwardPasses[0]), j.forwardPasses[groupRange], kBlocks[len(kBlocks)-1]
	t := weightGradientTask{weightGradientCall: &j.weightGradientCall, groupRangePass: p, threadState: ts, endRow: (last.FirstPixel + last.NumPixels()) / p.horizontalAxis.outSize}
	t.inputWindow.data, t.interleavedGy = ts.allocScratch(p.verticalAxis.maxInputsFor(j.gyRowsPerBlock)*p.paddedRowFloats()), ts.allocScratch(j.gyRowsPerBlock*p.horizontalAxis.outSize*p.outLayout.pixelStride)
	if j.backwardPasses != nil {
		t.backwardDataTask = j.backwardPasses[groupRange].newTask(ts, j.maxGxRowsPerBlock, &j.gy, tensor.Epilogue{Accumulate: j.accumulatesGx, ClampMin: tensor.NoClampMin}, j.gx.Maps)
	}
	return t
}

// computeKBlockGradients writes the partial weight and bias gradients of one K block of
// pixels to sums. If the call wants the input gradient, computeKBlockGradients also computes
// it for each image row whose last pixel lies in this K block.
func (t *weightGradientTask) computeKBlockGradients(kBlock split.WeightGradKBlock, sums []float32) {
	row, column := kBlock.FirstPixel/t.horizontalAxis.outSize, kBlock.FirstPixel%t.horizontalAxis.outSize
	blocks := split.NewLongTilesFirstTiling(kBlock.NumImageRows, t.gyRowsPerBlock)
	for i := range blocks.NumTiles {
		first, rows := blocks.Tile(i)
		low, high := row+first, row+first+rows
		t.slideInputWindow(t.threadState, &t.inputWindow, &t.x, low, high)
		t.outLayout.loadInterleaved(t.threadState, t.interleavedGy, &t.gy, low*t.horizontalAxis.outSize+column, rows*kBlock.PixelsPerRow)
		t.prefetchNextRows(low, high)
		tile := &t.threadState.microKernelArgs
		tile.ResumesFromC, tile.AddsToC, tile.Addend, tile.ClampMin = isa.BoolToUintptr(i > 0), 0, nil, tensor.NoClampMin
		t.accumulateWeightGradient(t.listInputOffsets(low, high, column, kBlock.PixelsPerRow), sums)
		if t.gb != nil {
			t.accumulateBiasGradient(rows*kBlock.PixelsPerRow, sums[len(t.stridePhases[0].packedWeights):])
		}
		if t.backwardPasses != nil && column+kBlock.PixelsPerRow == t.horizontalAxis.outSize && t.gxRowFor(low) < t.gxRowFor(high) {
			t.backwardDataTask.computeRows(t.threadState, t.gxRowFor(low), t.gxRowFor(high), t.gx.Listener)
		}
	}
}

// gxRowFor returns the first row of the input gradient that the task computes
// together with row gyRow of the output gradient.
func (t *weightGradientTask) gxRowFor(gyRow int) int {
	return gyRow * t.verticalAxis.inSize / t.verticalAxis.outSize
}

// prefetchNextRows makes the micro-kernels for the output rows [low, high)
// prefetch the feature maps of the same number of rows after them.
func (t *weightGradientTask) prefetchNextRows(low, high int) {
	end := min(2*high-low, t.endRow)
	if end <= high {
		return
	}
	gy, iterations := t.outputStrip(high, end), t.numPrefetchIterations(high-low)
	if t.backwardPasses != nil && t.gxRowFor(high) > 0 {
		gy, iterations = t.backwardDataTask.additionalInputStrip(t.gxRowFor(high), t.gxRowFor(end)), iterations+t.backwardDataTask.numPrefetchIterations(t.gxRowFor(high)-t.gxRowFor(low))
	}
	t.threadState.prefetchQueue.ScheduleStrip(&t.threadState.microKernelArgs.Tile, 0, t.x.Maps, t.gx.Maps, t.additionalInputStrip(high, end), iterations)
	t.threadState.prefetchQueue.ScheduleStrip(&t.threadState.microKernelArgs.Tile, 1, t.gy.Maps, t.gy.ProducerSecondOperand, gy, iterations)
}

// listInputOffsets returns the byte offset, in the input row window, of the
// first input of each output pixel in a rectangle. The rectangle has the rows
// [firstRow, endRow), and numColumns columns from firstColumn on.
func (t *weightGradientTask) listInputOffsets(firstRow, endRow, firstColumn, numColumns int) []uintptr {
	list := t.threadState.kStepByteOffsets[:0]
	for row := firstRow; row < endRow; row++ {
		first := (t.verticalAxis.firstPaddedInputOf(row) - t.inputWindow.firstRow) * t.paddedRowFloats()
		for i := range numColumns {
			list = append(list, uintptr(4*(first+(firstColumn+i)*t.horizontalAxis.inStride*t.inLayout.pixelStride)))
		}
	}
	return list
}

// accumulateWeightGradient adds the products of one block of pixels to the FMA
// chains of the weight gradients in sums. inputOffsets locates the inputs of
// each pixel.
func (t *weightGradientTask) accumulateWeightGradient(inputOffsets []uintptr, sums []float32) {
	tile, rows, width := &t.threadState.microKernelArgs, t.threadState.gemmRowOffsets[:0], t.outLayout.floatsPerGroupBundle
	for k, offset := range t.stridePhases[0].inputByteOffsets {
		rows = append(rows, gemm.IndirectRow{AByteOffset: offset, CByteOffset: uintptr(4 * k * width)})
	}
	size := len(rows) * width
	rows, tile.BKStride = t.microKernels.PadRowsToTiles(rows), uintptr(4*t.outLayout.pixelStride)
	for bundle := range t.numGroupBundles {
		tile.A = unsafe.Pointer(&t.inputWindow.data[bundle*t.inLayout.floatsPerGroupBundle])
		for panel := range t.weightPanelTiling.NumTiles {
			vector, vectors := t.weightPanelTiling.Tile(panel)
			tile.B = unsafe.Pointer(&t.interleavedGy[bundle*width+vector*t.microKernels.Lanes])
			tile.C = unsafe.Pointer(&sums[bundle*size+vector*t.microKernels.Lanes])
			t.microKernels.Run(tile, t.groupsInterleavedPerVector, vectors, rows, inputOffsets, &t.threadState.prefetchQueue)
		}
	}
}

// accumulateBiasGradient adds the output gradients of one block of pixels to
// the bias gradients in sums. Each row of its GEMM tiles is one SIMD vector of
// output channels.
func (t *weightGradientTask) accumulateBiasGradient(pixels int, sums []float32) {
	tile, rows, products := &t.threadState.microKernelArgs, t.threadState.gemmRowOffsets[:0], t.threadState.kStepByteOffsets[:pixels]
	for i := 0; i < t.outLayout.floatsPerPixel; i += t.microKernels.Lanes {
		rows = append(rows, gemm.IndirectRow{AByteOffset: uintptr(4 * i), CByteOffset: uintptr(4 * i)})
	}
	for i := range products {
		products[i] = uintptr(4 * i * t.outLayout.pixelStride)
	}
	tile.A, tile.C = unsafe.Pointer(&t.interleavedGy[0]), unsafe.Pointer(&sums[0])
	tile.B, tile.BKStride = unsafe.Pointer(&gemm.OnesVector), 0
	t.microKernels.Run(tile, t.microKernels.Lanes, 1, t.microKernels.PadRowsToTiles(rows), products, &t.threadState.prefetchQueue)
}
