package direct

import (
	"unsafe"

	"convoy/internal/numeric/threads"
	"convoy/kernels/internal/elementwise"
	"convoy/kernels/internal/gemm"
	"convoy/kernels/internal/integer"
	"convoy/kernels/internal/split"
	"convoy/kernels/internal/strips"
	"convoy/kernels/internal/tensor"
)

// A weightGradientPass computes the backward-weights pass of the direct
// convolution. A task computes the gradients of one block of the weights: a
// range of kernel rows, input channels and output channels. The task sums over
// the pixels one K block at a time, so that the K block's input rows and output
// gradients stay in the cache. A stack holds the sums of the micro-batches that
// wait for their siblings in the fixed summation tree.
//
// In the GEMM, a tile's rows are the weights (kw, c) of one kernel row, its
// columns are output channels, and the sum runs over pixels. A weightGradientPass
// holds the state of the current call, so only one goroutine may call it at a
// time.
type weightGradientPass struct {
	shape        tensor.Conv
	gemmKernels  *gemm.Kernels
	kBlockLayout split.WeightGradKBlockLayout
	// nonPaddingPercent is the percentage of the products whose input row lies
	// inside the image, and not in its zero padding.
	nonPaddingPercent int
	// panelGroupPartition divides the panels of output channels into groups that one
	// micro-kernel computes together. Only the sparse micro-kernels take more
	// than one panel at a time.
	panelGroupPartition split.Partition
	weightPartition
	// usesSplitK is true if the threads sum different K blocks of pixels for
	// the same weights, as in a split-K GEMM. See weights_splitk.go.
	usesSplitK bool
	// kBlocks lists all K blocks of the current call's sum over the pixels. It
	// is empty if the pool has only one thread.
	kBlocks []split.TreeSumKBlock
	// partitionCacheKey is the number of threads and the number of K blocks for
	// which weightPartition was chosen. The partition is chosen again when they
	// change.
	partitionCacheKey [2]int
	splitKSum         split.ParallelSplitKSum
	currentCall       weightGradientCall
}

// A weightGradientCall holds the arguments of one backward-weights call, and the
// optimisations that were chosen for that call.
type weightGradientCall struct {
	pool             *threads.Pool
	x, gy            strips.ConvInput
	microBatchBounds []int
	gw, gb           []float32
	// splitKTotals holds the finished gradient sums of all weight blocks, if
	// the threads have split the sum over the pixels (split-K).
	splitKTotals []float32
	// fusedBackwardData is the backward-data correlation if the weight
	// gradient's tasks also compute the input gradient, and nil otherwise.
	fusedBackwardData *Correlation
	// skipsZeroInputs is true if the call skips the products of the zeros in the
	// input x. See sparse.go.
	skipsZeroInputs bool
	// skipsPadding is true if the call skips the products with the zero padding
	// above and below the image. See padding.go.
	skipsPadding bool
}

func newWeightGradientPass(s tensor.Conv, mixedPrecision bool) weightGradientPass {
	g := weightGradientPass{shape: s, gemmKernels: gemm.Active().WithBestTileShape(s.KW*s.SingleGroupShape().C, s.O), kBlockLayout: split.NewWeightGradKBlockLayout(s), nonPaddingPercent: nonPaddingPercent(s, false)}
	if mixedPrecision && integer.ShouldQuantise(s.C, s.KW*s.C, s.O) && s.OutH()*s.OutW() >= minPixelsToQuantiseWeightGrad {
		g.gemmKernels = gemm.ActiveInt16Kernels()
	}
	return g
}

// prepareCall stores the arguments for the next call of run, decides whether to
// skip zero inputs, and divides the weight gradient's work among the threads.
func (g *weightGradientPass) prepareCall(call weightGradientCall) {
	panels := split.EvenPartition(g.shape.O, g.gemmKernels.TileWidth).NumParts
	groups := split.Partition{NumItems: panels, NumParts: panels}
	g.currentCall, g.kBlocks = call, g.kBlocks[:0]
	if g.currentCall.skipsZeroInputs = g.shouldSkipZeros(); g.currentCall.skipsZeroInputs {
		groups = g.gemmKernels.GroupPanelsIntoSparseTiles(g.shape.O)
	}
	threads := call.pool.Threads()
	if threads > 1 {
		g.kBlocks = g.kBlockLayout.ListKBlocks(g.kBlocks, call.microBatchBounds)
	}
	if key := [2]int{threads, len(g.kBlocks)}; g.partitionCacheKey != key || g.panelGroupPartition != groups {
		g.partitionCacheKey, g.panelGroupPartition = key, groups
		g.chooseParallelisation(threads)
	}
}

func (g *weightGradientPass) run() {
	g.currentCall.pool.Reserve(g.scratchFloats())
	g.currentCall.skipsPadding = g.shouldSkipPadding()
	g.runTasks()
	if g.currentCall.skipsPadding && hasNegativeZeroOrNonFinite(g.currentCall.gw) {
		g.currentCall.skipsPadding = false
		g.runTasks()
	}
	g.currentCall = weightGradientCall{}
}

func (g *weightGradientPass) runTasks() {
	if g.usesSplitK {
		g.runSplitK()
	} else {
		g.currentCall.pool.Run(g.numBlocks(), (*weightGradientJob)(g))
	}
}

// A weightGradientJob is the thread pool job of backward-weights. Each task
// computes the gradients of one block of the weights, over all pixels.
type weightGradientJob weightGradientPass

// A weightGradientBlock is the block of weights whose gradients one task computes: a
// range of kernel rows, input channels and output channels. It also holds the
// task's scratch buffers. Each thread has its own weightGradientBlock.
type weightGradientBlock struct {
	firstKernelRow, numKernelRows   int
	firstInChannel, numInChannels   int
	firstOutChannel, numOutChannels int
	computesBiasGradient            bool
	// numWeightsPerKernelRow is the number of the block's weights in one kernel row
	// of one output channel: KW·numInChannels. These are the rows of the GEMM.
	numWeightsPerKernelRow int
	// kernelRowTiling divides the weights of one kernel row into micro-kernel
	// tiles.
	kernelRowTiling split.LongTilesFirstTiling
	// endPixel is the exclusive end of the output pixels over which the task
	// sums.
	endPixel    int
	threadState *threadState
	// xBuffer holds the gathered inputs of the current K block of pixels.
	// gyBuffer holds one packed panel of that K block's output gradients.
	xBuffer, gyBuffer []float32
	// bufferedGyStrip is the range of a lazily computed output gradient that
	// gyBuffer already holds, so that the range is not computed twice.
	bufferedGyStrip strips.Strip
	// fusedBackwardGy holds all channels of the output gradient for the current K
	// block, if the task computes both the weight gradient and the input
	// gradient from it. Otherwise it is empty.
	fusedBackwardGy tensor.Maps
	// backwardDataScratch is the scratch memory of the fused input gradient
	// computation.
	backwardDataScratch []float32
	// gradientSums accumulates the block's weight gradients, as [panel][kernel
	// row][kw][input channel][column of the panel]. The bias gradients follow,
	// if computesBiasGradient is set.
	gradientSums []float32
	// prefetchingKernelArgs is the dense or the sparse micro-kernel's argument,
	// whichever this call uses. The task sets its prefetch streams.
	prefetchingKernelArgs           *gemm.Tile
	firstPanelGroup, numPanelGroups int
	// sparseInputs and sparsePartialSums are buffers of the sparse
	// micro-kernels. sparseInputs holds the inputs under one kernel row, with
	// their non-zero mask. sparsePartialSums holds the unfinished sums of one
	// group of panels within a K block.
	sparseInputs, sparsePartialSums []float32
	// inputByteOffsetsByPixel holds the byte offset of each output pixel's inputs in
	// the current K block. Only the sparse path uses it.
	inputByteOffsetsByPixel [split.MaxKBlockSize]uintptr
	// quantisedX and quantisedGy hold the current K block's inputs, and one
	// panel of its output gradients, as 16-bit integers. They are empty in
	// float32.
	quantisedX, quantisedGy []float32
	// addsToExistingSums is true if the micro-kernels add to gradientSums, and false
	// if they overwrite it.
	addsToExistingSums bool
	// transposedPanelMicroKernels are the micro-kernels that compute the block's last
	// panel with rows and columns exchanged, or nil if that panel is not
	// transposed. See weights_transposed.go.
	transposedPanelMicroKernels *gemm.Kernels
	// nonPaddingOutputRows, unless it is empty, restricts the current K block to these
	// output rows of each example. The inputs of the other rows are zero
	// padding.
	nonPaddingOutputRows outputRowRange
}

func (j *weightGradientJob) Do(th *threads.Thread, task int) {
	g := (*weightGradientPass)(j)
	b, stack := g.beginWeightBlock(th, task)
	g.sumMicroBatches(b, g.currentCall.microBatchBounds, stack)
	for o := 0; o < b.numOutChannels; o += g.gemmKernels.TileWidth {
		g.writeWeightGradientPanel(b, o)
	}
	b.clearPointers()
}

// beginWeightBlock sets up the thread's weightGradientBlock for the block of weights with the
// given index, and allocates its buffers from the thread's scratch memory. It
// also returns the unused scratch memory. Call weightGradientBlock.clearPointers when
// the task is done.
func (g *weightGradientPass) beginWeightBlock(th *threads.Thread, block int) (b *weightGradientBlock, freeScratch []float32) {
	ts := threadStateOf(th)
	b = &ts.weightGradientBlock
	g.setWeightBlockBounds(b, block)
	space := th.Space(g.scratchFloats())
	x, gy, data := g.xBufferFloats(g.weightPartition), g.gyBufferFloats(), g.backwardDataScratchFloats()
	b.threadState, b.xBuffer, b.gyBuffer, b.backwardDataScratch = ts, space[:x], space[x:][:gy], space[x+gy:][:data]
	space = space[x+gy+data:]
	x, gy = g.quantisedBufferFloats()
	b.quantisedX, b.quantisedGy, space = space[:x], space[x:][:gy], space[x+gy:]
	masked, carry := g.sparseScratchFloats()
	b.prefetchingKernelArgs, b.sparseInputs, b.sparsePartialSums = &ts.microKernelArgs, space[:masked], space[masked:][:carry]
	if g.currentCall.skipsZeroInputs {
		b.prefetchingKernelArgs = &ts.sparseArgs.Tile
	}
	return b, space[masked+carry:]
}

func (b *weightGradientBlock) clearPointers() {
	b.threadState.clearPointers()
	*b = weightGradientBlock{}
}

// sumMicroBatches computes the block's weight gradients for each micro-batch,
// and adds them in the fixed summation tree. cuts are the boundaries of the
// micro-batches. The total ends up in b.gradientSums.
func (g *weightGradientPass) sumMicroBatches(b *weightGradientBlock, cuts []int, stack []float32) {
	size, pixels := gemm.PaddedColumns(b.numOutChannels, g.gemmKernels.TileWidth)*(b.numKernelRows*b.numWeightsPerKernelRow+1), g.shape.OutH()*g.shape.OutW()
	b.endPixel = cuts[len(cuts)-1] * pixels
	for m := range len(cuts) - 1 {
		low, high := cuts[m]*pixels, cuts[m+1]*pixels
		if low == high {
			continue
		}
		depth, additions := split.TreeSumStackStep(cuts, m)
		// If the micro-batch is a single K block, the micro-kernels add it
		// directly to the sum of its sibling in the summation tree. That saves
		// a separate pass over the sums.
		if b.addsToExistingSums = additions > 0 && g.kBlockLayout.KBlockAt(low, high).NumPixels() == high-low; b.addsToExistingSums {
			depth, additions = depth-1, additions-1
		}
		b.gradientSums = tensor.NthSlice(stack, depth, size)
		for p := low; p < high; b.addsToExistingSums = true {
			kBlock := g.kBlockLayout.KBlockAt(p, high)
			g.processKBlock(b, kBlock)
			p += kBlock.NumPixels()
		}
		for i := range additions {
			elementwise.AddTo(b.threadState.thread, tensor.NthSlice(stack, depth-i-1, size), tensor.NthSlice(stack, depth-i, size))
		}
	}
	b.gradientSums = stack[:size]
}

// processKBlock adds one K block of pixels to the weight gradient. If
// backward-data is fused into this call, it also computes the input gradient of
// these pixels.
func (g *weightGradientPass) processKBlock(b *weightGradientBlock, kBlock split.WeightGradKBlock) {
	if g.currentCall.fusedBackwardData != nil {
		g.computeWeightAndInputGradients(b, kBlock)
	} else {
		g.prefetchNextKBlock(b, kBlock)
		g.accumulateKBlock(b, kBlock)
	}
}

// accumulateKBlock gathers the inputs of one K block of pixels, and adds their
// products with the output gradients to the block's weight gradients. It also
// updates the bias gradient, if the block has one.
func (g *weightGradientPass) accumulateKBlock(b *weightGradientBlock, kBlock split.WeightGradKBlock) {
	s := &g.shape
	rowFloats := ((kBlock.PixelsPerRow-1)*s.StrideW + s.KW) * b.numInChannels
	x := kBlockInputs{unsafe.Pointer(&b.xBuffer[0]), s.StrideW * b.numInChannels, rowFloats, rowFloats}
	switch {
	case g.readsInputInPlace():
		pitch := g.currentCall.x.Pitch
		g.accumulateKernelRows(b, kBlock, 0, 1, kBlockInputs{g.currentCall.x.Address(kBlock.FirstPixel, b.firstInChannel), pitch, kBlock.PixelsPerRow * pitch, 0})
	case s.KH*s.KW == 1:
		pitch := g.gather1x1Inputs(b, kBlock)
		g.accumulateKernelRows(b, kBlock, 0, 1, kBlockInputs{x.base, pitch, kBlock.PixelsPerRow * pitch, 0})
	case kBlock.NumImageRows <= s.OutH():
		x.outputRowStride *= s.StrideH
		g.gatherConsecutiveInputRows(b, kBlock, rowFloats, b.firstKernelRow, (kBlock.NumImageRows-1)*s.StrideH+b.numKernelRows)
		// Kernel rows that need the same output rows are computed together, so
		// that they share the packed panels of output gradients.
		for row, end := 0, 1; row < b.numKernelRows; row, end = end, end+1 {
			outRows, from := g.nonPaddingOutputRows(kBlock, b.firstKernelRow+row), x
			for end < b.numKernelRows && g.nonPaddingOutputRows(kBlock, b.firstKernelRow+end) == outRows {
				end++
			}
			from.base = unsafe.Add(x.base, 4*(row*x.kernelRowStride+outRows.first*x.outputRowStride))
			g.accumulateKernelRows(b, split.WeightGradKBlock{FirstPixel: kBlock.FirstPixel + outRows.first*kBlock.PixelsPerRow, NumImageRows: outRows.count, PixelsPerRow: kBlock.PixelsPerRow}, row, end-row, from)
		}
	default:
		for row := range b.numKernelRows {
			outRows := g.nonPaddingOutputRows(kBlock, b.firstKernelRow+row)
			if outRows.count < s.OutH() {
				b.nonPaddingOutputRows = outRows
			}
			g.gatherInputsForKernelRow(b, kBlock, outRows, rowFloats, b.firstKernelRow+row)
			g.accumulateKernelRows(b, split.WeightGradKBlock{FirstPixel: kBlock.FirstPixel, NumImageRows: kBlock.NumImageRows / s.OutH() * outRows.count, PixelsPerRow: kBlock.PixelsPerRow}, row, 1, x)
			b.nonPaddingOutputRows = outputRowRange{}
		}
	}
	if b.computesBiasGradient {
		g.accumulateBiasGradient(b, kBlock)
	}
}

// kBlockInputs locates the inputs of one K block of the weight gradient. It has
// the address of the first input, and the strides in floats to the inputs of
// the next output pixel, the next output row and the next kernel row.
type kBlockInputs struct {
	base                                          unsafe.Pointer
	pixelStride, outputRowStride, kernelRowStride int
}

// accumulateKernelRows runs the GEMM that adds the products of one K block of
// pixels to the weight gradients of some kernel rows. firstRow counts from the
// block's first kernel row.
func (g *weightGradientPass) accumulateKernelRows(b *weightGradientBlock, kBlock split.WeightGradKBlock, firstRow, rows int, x kBlockInputs) {
	if g.currentCall.skipsZeroInputs {
		g.accumulateKernelRowsSparse(b, kBlock, firstRow, rows, x)
		return
	}
	t, k := &b.threadState.microKernelArgs, kBlock.NumPixels()
	if g.gemmKernels.IsInt16 {
		x, k = g.quantiseInputs(b, kBlock, rows, x), integer.NumInt16Pairs(k)
	}
	t.AKStride, t.ASegmentSkipBytes, t.ClampMin = uintptr(4*x.pixelStride), uintptr(4*(x.outputRowStride-kBlock.PixelsPerRow*x.pixelStride)), tensor.NoClampMin
	t.KPerSegment, t.NumKSegments = uintptr(kBlock.PixelsPerRow), uintptr(kBlock.NumImageRows)
	if t.ASegmentSkipBytes == 0 {
		t.KPerSegment, t.NumKSegments = uintptr(k), 1
	}
	for o := 0; o < b.numOutChannels; o += g.gemmKernels.TileWidth {
		width := gemm.PanelWidth(b.numOutChannels-o, g.gemmKernels.TileWidth)
		t.B, t.BKStride = g.gyPanel(b, kBlock, o, width, rows*b.kernelRowTiling.NumTiles)
		if g.gemmKernels.IsInt16 {
			g.quantiseGyPanel(b, kBlock, t, width)
		}
		g.prefetchNextGyPanel(b, kBlock, o)
		if g.isPanelTransposed(b, o) {
			g.accumulateTransposedPanel(b, o, firstRow, rows, x)
			return
		}
		f := &g.gemmKernels.TileColumnMajorA[width/16]
		t.ARowStride, t.CRowStride, t.AddendRowStride = 4, uintptr(4*width), uintptr(4*width)
		for row := range rows {
			sums := b.gradientSums[(o*b.numKernelRows+(firstRow+row)*width)*b.numWeightsPerKernelRow:]
			for i := 0; i < b.kernelRowTiling.NumTiles; {
				r, n := b.kernelRowTiling.Tile(i)
				t.A = unsafe.Add(x.base, 4*row*x.kernelRowStride+r*int(t.ARowStride))
				i += g.accumulateTiles(b, f[n], b.kernelRowTiling.NumSameLengthTilesFrom(i), &sums[r*width])
			}
		}
	}
}

// accumulateTiles runs microKernel on up to maxTiles adjacent tiles of
// the gradient sums, beginning at the address sums. It returns how many tiles
// it has computed.
func (g *weightGradientPass) accumulateTiles(b *weightGradientBlock, microKernel gemm.MicroKernel, maxTiles int, sums *float32) int {
	t := &b.threadState.microKernelArgs
	t.C, t.Addend = unsafe.Pointer(sums), nil
	if b.addsToExistingSums {
		t.Addend = t.C
	}
	return t.RunTiles(g.gemmKernels, microKernel, maxTiles, &b.threadState.prefetchQueue)
}

// accumulateBiasGradient adds the output gradients of one K block of pixels to
// the bias gradient. Each row of its tiles is 16 output channels, so that
// several independent FMA chains advance at a time.
func (g *weightGradientPass) accumulateBiasGradient(b *weightGradientBlock, kBlock split.WeightGradKBlock) {
	t, sums := &b.threadState.microKernelArgs, b.gradientSums[gemm.PaddedColumns(b.numOutChannels, g.gemmKernels.TileWidth)*b.numKernelRows*b.numWeightsPerKernelRow:]
	t.B, t.BKStride, t.KPerSegment, t.NumKSegments, t.ClampMin = unsafe.Pointer(&gemm.OnesVector), 0, uintptr(kBlock.NumPixels()), 1, tensor.NoClampMin
	t.ARowStride, t.CRowStride, t.AddendRowStride = 4*16, 4*16, 4*16
	for o := 0; o < b.numOutChannels; {
		rows := min(max((b.numOutChannels-o)/16, 1), g.gemmKernels.TileHeight)
		if b.numOutChannels-o <= g.gemmKernels.TileWidth {
			rows = tensor.RoundUp16(b.numOutChannels-o) / 16
		} else if g.computesGyLazily() {
			rows = min(rows, g.gemmKernels.TileWidth/16)
		}
		t.A, t.AKStride = g.gyPanel(b, kBlock, o, 16*rows, 1)
		g.accumulateTiles(b, gemm.Active().TileSeparateAPerColumn[1][rows], 1, &sums[o])
		o += 16 * rows
	}
}

// writeWeightGradientPanel copies one panel of the block's finished sums to the
// weight gradient gw, in PyTorch's layout, and to the bias gradient gb.
// panelFirstChannel counts from the block's first output channel.
func (g *weightGradientPass) writeWeightGradientPanel(b *weightGradientBlock, panelFirstChannel int) {
	s, cols := &g.shape, g.gemmKernels.TileWidth
	channels, kernel, pitch := b.numWeightsPerKernelRow/s.KW, s.KH*s.KW, s.NumWeights()/s.O
	width := gemm.PanelWidth(b.numOutChannels-panelFirstChannel, cols)
	sums := gemm.WeightGradientPanel{
		Sums: b.gradientSums[panelFirstChannel*b.numKernelRows*b.numWeightsPerKernelRow:], NumTaps: b.numKernelRows * s.KW, TapStride: channels * width,
		InChannels: channels, PanelWidth: width, OutChannels: min(width, b.numOutChannels-panelFirstChannel),
	}
	if gw := g.currentCall.gw[(b.firstOutChannel+panelFirstChannel)*pitch+b.firstInChannel*kernel+b.firstKernelRow*s.KW:]; g.isPanelTransposed(b, panelFirstChannel) {
		g.writeTransposedPanel(b, panelFirstChannel, gw)
	} else {
		sums.WriteOIHW(b.threadState.thread, g.gemmKernels, gw, pitch, kernel, b.gyBuffer)
	}
	if b.computesBiasGradient {
		copy(g.currentCall.gb[b.firstOutChannel+panelFirstChannel:][:sums.OutChannels], b.gradientSums[gemm.PaddedColumns(b.numOutChannels, cols)*b.numKernelRows*b.numWeightsPerKernelRow+panelFirstChannel:])
	}
}

// The rest of this file fuses the backward-data pass of a 1×1 convolution into
// the tasks of backward-weights, so that each K block of the feature maps
// passes through the cache only once.

// canFuseBackwardData reports whether the weight gradient's tasks can also
// compute the input gradient. The convolution must be pointwise, each task must
// cover all weights, the weights must fit the cache, and each thread must have
// a task.
func (g *weightGradientPass) canFuseBackwardData(phases backwardDataPhases) bool {
	return g.shape.IsPointwise() && (g.usesSplitK || g.currentCall.pool.Threads() == 1) && g.numBlocks() == 1 && phases[0].weightsFitCache()
}

// backwardDataScratchFloats returns how many floats a task needs to hold and
// quantise the output gradients of one K block for the fused backward-data
// pass. It is 0 if that pass is not fused.
func (g *weightGradientPass) backwardDataScratchFloats() int {
	if g.currentCall.fusedBackwardData == nil {
		return 0
	}
	return split.MaxKBlockSize*conflictFreePitch(g.shape.O) + g.currentCall.fusedBackwardData.quantisedInputFloats(split.MaxKBlockSize) + tensor.MaxVectorFloats
}

// conflictFreePitch returns the pixel stride, in floats, for a scratch copy of
// the given number of channels. It pads a multiple of 32 channels with 16
// floats, so that the pixels spread over all cache sets. Other channel counts
// get no padding.
func conflictFreePitch(channels int) int {
	if channels%32 == 0 {
		return channels + 16
	}
	return channels
}

// computeWeightAndInputGradients adds one K block of pixels to the weight gradient, and
// computes the input gradient of the same pixels while their output gradients
// are in the cache.
func (g *weightGradientPass) computeWeightAndInputGradients(b *weightGradientBlock, kBlock split.WeightGradKBlock) {
	call, c, ts, n := &g.currentCall, g.currentCall.fusedBackwardData, b.threadState, kBlock.NumPixels()
	b.fusedBackwardGy = call.gy.FromPixel(kBlock.FirstPixel)
	if !call.gy.IsMaterialised() {
		b.fusedBackwardGy = tensor.Maps{V: b.backwardDataScratch, Pitch: conflictFreePitch(g.shape.O)}
		call.gy.LoadStrip(ts.thread, b.fusedBackwardGy, strips.Strip{FirstPixel: kBlock.FirstPixel, NumPixels: n, FirstChannel: 0, NumChannels: g.shape.O})
	}
	gx, next := &c.currentCall.out, strips.Strip{FirstPixel: kBlock.FirstPixel + n, NumPixels: min(n, b.endPixel-kBlock.FirstPixel-n), FirstChannel: 0, NumChannels: g.shape.O}
	iterations := g.numPrefetchIterations(b, kBlock)
	ts.prefetchQueue.ScheduleStrip(b.prefetchingKernelArgs, 0, gx.Maps, tensor.Maps{}, strips.Strip{FirstPixel: kBlock.FirstPixel, NumPixels: n, FirstChannel: 0, NumChannels: g.shape.C}, iterations)
	ts.prefetchQueue.ScheduleStrip(b.prefetchingKernelArgs, 1, call.gy.ProducerSecondOperand, tensor.Maps{}, next, iterations)
	g.accumulateKBlock(b, kBlock)

	data := &ts.pixelBlock
	iterations = split.EvenPartition(n, c.gemmKernels.TileHeight).NumParts * c.gemmKernels.NumUnrolledIterations(c.gemmKernels.NumKSteps(g.shape.O)) * split.EvenPartition(g.shape.C, c.gemmKernels.TileWidth).NumParts
	ts.prefetchQueue.ScheduleStrip(&ts.microKernelArgs, 0, call.x.Maps, tensor.Maps{}, strips.Strip{FirstPixel: next.FirstPixel, NumPixels: next.NumPixels, FirstChannel: 0, NumChannels: g.shape.C}, iterations)
	ts.prefetchQueue.ScheduleStrip(&ts.microKernelArgs, 1, call.gy.Maps, tensor.Maps{}, next, iterations)
	data.microKernelArgs, data.prefetchQueue = &ts.microKernelArgs, &ts.prefetchQueue
	data.outPixelStrideBytes = 4 * gx.Pitch
	rows := c.maxTilePixels(b.fusedBackwardGy.Pitch)
	tiles := split.NewLongTilesFirstTiling(n, rows)
	blocks := split.EvenPartition(tiles.NumTiles, max(targetGxStripFloats/(g.shape.C*rows), 4*gemm.MaxTileHeight/rows))
	for i := range blocks.NumParts {
		low, _ := tiles.Tile(blocks.PartStart(i))
		high, _ := tiles.Tile(blocks.PartStart(i + 1))
		data.rowTiling, data.inPixelStrideBytes = split.NewLongTilesFirstTiling(high-low, rows), 4*b.fusedBackwardGy.Pitch
		data.rows = append(data.rowStorage[:0], c.currentCall.newOutputRowPointers(b.fusedBackwardGy.Address(low, 0), kBlock.FirstPixel+low))
		c.quantiseInputs(ts, b.backwardDataScratch[split.MaxKBlockSize*conflictFreePitch(g.shape.O):])
		for o := 0; o < g.shape.C; o += c.gemmKernels.TileWidth {
			c.computeOutChannelPanel(data, o)
		}
		gx.ReportFinishedStrip(ts.thread, strips.Strip{FirstPixel: kBlock.FirstPixel + low, NumPixels: high - low, FirstChannel: 0, NumChannels: g.shape.C})
	}
}

// targetGxStripFloats is about how many floats of the input gradient are
// computed before the output's listener is told of them. So few floats are
// still in the L1 cache when the listener reads them.
const targetGxStripFloats = 8 << 10
