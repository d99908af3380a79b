package winograd

import (
	"unsafe"

	"convoy/internal/numeric/threads"
	"convoy/kernels/internal/gemm"
	"convoy/kernels/internal/integer"
	"convoy/kernels/internal/split"
	"convoy/kernels/internal/tensor"
)

// A convolutionPass is the forward or the backward-data pass of a Winograd
// convolution. It holds the packed weights and the state of the current call,
// so only one goroutine may call it at a time.
type convolutionPass struct {
	GEMMKernels *gemm.Kernels
	// kernelSize is the height and width of the convolution's kernel: 3 or 5.
	kernelSize int
	// inChannels and outChannels are the numbers of channels that the pass
	// reads and writes. Backward-data exchanges those of the layer.
	inChannels, outChannels int
	in, out                 imagePatches
	outputTileGrid          tileGrid

	// inChannelWeightStride and outChannelWeightStride locate the unpacked
	// weights, in floats. The weight of tap (i, j) from input channel k to
	// output channel o has the index k·inChannelWeightStride +
	// o·outChannelWeightStride + kernelSize·i + j. If flipsKernel is set, the
	// pass rotates the taps by 180°.
	inChannelWeightStride, outChannelWeightStride int
	flipsKernel                                   bool

	// packedWeights holds the transformed weights as GEMM panels, in the layout
	// [36 points][panel][input channel][column of the panel]. The last panel
	// may be narrower. The points are weightFloatsPerPoint floats apart.
	packedWeights        []float32
	weightFloatsPerPoint int
	// TransformsWeightsOnTheFly is true if packedWeights holds the weights without the Winograd
	// transform, and the tasks transform them on the fly. See pack.go.
	TransformsWeightsOnTheFly bool

	// MaxTilesPerBlock is the most Winograd tiles in a block. One task does a block's
	// input transform, GEMMs and output transform, so that no core writes to
	// memory that another core has read. The task reads the weights once for
	// each block.
	MaxTilesPerBlock int

	// unpackedWeights is the caller's weights while they are being packed, and
	// nil otherwise. It and the fields below belong to the current call.
	unpackedWeights []float32
	// packChannelPartition divides the input channels of one weight panel among
	// the tasks that pack the panel.
	packChannelPartition split.Partition
	tensor.Epilogue
	// tileBlockPartition divides the Winograd tiles of all examples into cache-sized
	// blocks.
	tileBlockPartition split.Partition
	// blockTaskPartition divides the blocks of Winograd tiles among tasks.
	blockTaskPartition split.Partition
	// panelTaskPartition divides the weight panels, and so the output channels,
	// among tasks.
	panelTaskPartition split.Partition
}

const (
	// maxL3WeightFloats is the most transformed weights that still arrive fast
	// enough from the L3 cache. Up to this size, the blocks of tiles are small.
	// With more weights, there are as few blocks as possible, because each
	// block reads all weights again. A block then has up to a quarter more
	// floats than the weights.
	maxL3WeightFloats = 5 << 18
	// targetTileBlockFloats is about how many floats of transformed tiles a
	// block has if the weights fit the L3 cache. So few tiles stay in the L2
	// cache beside the prefetched feature maps.
	targetTileBlockFloats = 36 << 10
)

func (cp *convolutionPass) chooseKernelsAndTiling(quantised bool) {
	cp.GEMMKernels = chooseGEMMKernels(quantised, gemm.TileHeightCommonMultiple, cp.outChannels)
	cp.outputTileGrid = newTileGrid(cp.out.imageH, cp.out.imageW, 7-cp.kernelSize)
	cp.out.grid, cp.out.patchSize = cp.outputTileGrid, cp.outputTileGrid.tileSize
	cp.in.grid, cp.in.patchSize, cp.in.transformKind = cp.outputTileGrid, 6, Inputs6
	cp.weightFloatsPerPoint = cp.packedFloatsPerOutChannel()*tensor.RoundUp16(cp.outChannels) + 16
	cp.MaxTilesPerBlock = max(36, targetTileBlockFloats/(pointsPerTile*tensor.RoundUp16(max(cp.inChannels, cp.outChannels))))
	if !cp.weightsFitL3() {
		cp.MaxTilesPerBlock = (cp.weightFloatsPerPoint + cp.weightFloatsPerPoint/4) / (cp.inChannels + cp.outChannels + 32)
	}
	// Each image is a single Winograd tile, so even a whole batch has few
	// tiles.
	if cp.outputTileGrid.tilesPerImage() == 1 {
		cp.optimiseForSmallBatches()
	}
}

func (cp *convolutionPass) weightsFitL3() bool {
	return pointsPerTile*cp.weightFloatsPerPoint <= maxL3WeightFloats
}

// weightsFitL2 reports whether the transformed weights are small enough to stay
// in the L2 cache, so that they need no prefetching.
func (cp *convolutionPass) weightsFitL2() bool {
	return pointsPerTile*cp.weightFloatsPerPoint <= gemm.L2OperandBudgetFloats/2
}

// uses16x16MicroKernel reports whether the GEMMs use rowMajorGEMM16x16, the special
// micro-kernel for 16 input channels and at most 16 output channels.
func (cp *convolutionPass) uses16x16MicroKernel() bool {
	return cp.inChannels == 16 && cp.outChannels <= 16 && loops.Active().rowMajorGEMM16x16 != nil
}

func (cp *convolutionPass) numPanels() int {
	return (cp.outChannels + cp.GEMMKernels.TileWidth - 1) / cp.GEMMKernels.TileWidth
}

// panelWidth returns the number of columns, a multiple of 16, of the weight
// panel that begins at the output channel firstOutChannel.
func (cp *convolutionPass) panelWidth(firstOutChannel int) int {
	return min(cp.GEMMKernels.TileWidth, tensor.RoundUp16(cp.outChannels-firstOutChannel))
}

// scratchLayout returns the shapes, without memory, of a tile block's
// transformed inputs and of its GEMM products. The inputs begin inputsOffset
// floats after the start of the products. The two buffers overlap: the products
// of a point overwrite the inputs of earlier points, which are already in the
// cache.
func (cp *convolutionPass) scratchLayout() (inputs, products transformedTiles, inputsOffset int) {
	layout := func(channels int) transformedTiles {
		p := transformedTiles{numTiles: cp.tileBlockPartition.MaxPartLength(), paddedChannels: channels, channelsPerBlock: channels}
		if channels%128 == 0 {
			p.rowPaddingFloats = 16
		}
		return p
	}
	outputs := min(cp.GEMMKernels.TileWidth*cp.panelTaskPartition.MaxPartLength(), tensor.RoundUp16(cp.outChannels))
	inputs, products = layout(tensor.RoundUp16(cp.inChannels)), layout(outputs)
	return inputs, products, max(products.pointMatrixFloats(products.channelsPerBlock), products.sizeInFloats()-inputs.sizeInFloats()+inputs.pointMatrixFloats(inputs.channelsPerBlock))
}

// scratchFloats returns how many floats of scratch memory each task of the
// current call needs.
func (cp *convolutionPass) scratchFloats() int {
	v, _, offset := cp.scratchLayout()
	return tileTransformScratchFloats + offset + v.sizeInFloats() + cp.quantisedInputFloats()
}

func (cp *convolutionPass) packedWeightBytes() int {
	planes := pointsPerTile
	if cp.TransformsWeightsOnTheFly {
		planes = cp.kernelSize * cp.kernelSize
	}
	return 4 * (planes*cp.weightFloatsPerPoint + tensor.RoundUp16(cp.outChannels))
}

// run convolves the feature maps x of a batch with the packed weights, applies
// the epilogue e, and writes the result to y.
func (cp *convolutionPass) run(p *threads.Pool, examples int, x tensor.Maps, e tensor.Epilogue, y tensor.Maps) {
	if examples == 0 {
		return
	}
	cp.in.maps, cp.out.maps, cp.Epilogue = x, y, e
	cp.partitionWork(examples*cp.outputTileGrid.tilesPerImage(), p.Threads())
	if cp.TransformsWeightsOnTheFly {
		p.Reserve(cp.onTheFlyWeightsScratchFloats())
		p.Run(cp.tileBlockPartition.NumParts*cp.panelTaskPartition.NumParts, (*onTheFlyWeightsConvJob)(cp))
	} else {
		p.Reserve(cp.scratchFloats())
		p.Run(cp.blockTaskPartition.NumParts*cp.panelTaskPartition.NumParts, (*convolveTileBlocksJob)(cp))
	}
	cp.in.maps, cp.out.maps, cp.Epilogue = tensor.Maps{}, tensor.Maps{}, tensor.Epilogue{}
}

// weightLoadCostInTiles is the cost of reading the weights from memory once,
// for the cost model. It is the number of Winograd tiles whose multiplications
// take as long.
const weightLoadCostInTiles = 16

// partitionWork divides the Winograd tiles among the threads, and cuts each
// thread's tiles into as few blocks as possible. If there are few tiles, it
// also divides the output channels among the threads.
func (cp *convolutionPass) partitionWork(tiles, threads int) {
	cp.tileBlockPartition, cp.panelTaskPartition = split.CheapestThreadGrid(threads, tiles, cp.numPanels(), func(tiles, panels int) int {
		return (tiles + weightLoadCostInTiles) * (cp.GEMMKernels.TileWidth*panels + transformCostInFMAsPerPoint)
	})
	cp.tileBlockPartition.NumParts *= split.EvenPartition(cp.tileBlockPartition.MaxPartLength(), cp.MaxTilesPerBlock).NumParts
	cp.blockTaskPartition = split.Partition{NumItems: cp.tileBlockPartition.NumParts, NumParts: min(cp.tileBlockPartition.NumParts, 8*threads)}
	// Use a single task, because a block of tiles prefetches the next block
	// only within the same task.
	if threads == 1 {
		cp.blockTaskPartition.NumParts = 1
	}
}

// A convolveTileBlocksJob is the thread pool job of the forward or backward-data pass.
// Each task computes a range of output channels for consecutive blocks of
// Winograd tiles.
type convolveTileBlocksJob convolutionPass

// A tileBlock is the work that a task transforms and multiplies at a time:
// consecutive Winograd tiles, for a range of output channels. Only the thread
// that runs the task uses it.
type tileBlock struct {
	firstTile, numTiles int
	// numTilesInNextBlock is the number of tiles in the task's next block, whose
	// inputs are prefetched. It is 0 for the task's last block.
	numTilesInNextBlock int
	iterator            tileIterator
	// firstOutChannel and endOutChannel are the start and the exclusive end of the
	// output channels that the block computes.
	firstOutChannel, endOutChannel int
	// transformedInputs holds the block's tiles after the input transform.
	// products holds the GEMM results before the output transform.
	transformedInputs, products transformedChannelBlock
	// quantisedInputs holds the transformed inputs at the current Winograd
	// point as 16-bit integers. It is empty in float32.
	quantisedInputs []float32
}

func (j *convolveTileBlocksJob) Do(th *threads.Thread, task int) {
	cp := (*convolutionPass)(j)
	first, blocks := cp.blockTaskPartition.Part(task / cp.panelTaskPartition.NumParts)
	panel, panels := cp.panelTaskPartition.Part(task % cp.panelTaskPartition.NumParts)
	from, end := panel*cp.GEMMKernels.TileWidth, min((panel+panels)*cp.GEMMKernels.TileWidth, tensor.RoundUp16(cp.outChannels))
	ts, space := threadStates.Of(th), th.Space(cp.scratchFloats())
	inputs, products, offset := cp.scratchLayout()
	inputs.data, products.data = space[tileTransformScratchFloats+offset:], space[tileTransformScratchFloats:]
	for i := first; i < first+blocks; i++ {
		b := tileBlock{firstOutChannel: from, endOutChannel: end, transformedInputs: inputs.channelBlock(0), products: products.channelBlock(0), quantisedInputs: space[len(space)-cp.quantisedInputFloats():]}
		b.firstTile, b.numTiles = cp.tileBlockPartition.Part(i)
		b.iterator = cp.outputTileGrid.iterateTiles(b.firstTile, b.numTiles).groupedByEdgeKind()
		cp.in.transformTiles(ts, space, b.iterator, &inputs)
		if i+1 < first+blocks {
			_, b.numTilesInNextBlock = cp.tileBlockPartition.Part(i + 1)
		}
		cp.multiplyAllPoints(th, &ts.microKernelArgs, &b)
		cp.transformOutputs(&ts.transformArgs, space, &b)
	}
}

// multiplyAllPoints computes b.products, with one GEMM at each of the 36
// Winograd points. Meanwhile it prefetches the next weights. It also prefetches
// the feature maps if the cache has room for them, and otherwise the
// transformed inputs of the next point.
func (cp *convolutionPass) multiplyAllPoints(th *threads.Thread, t *gemm.Tile, b *tileBlock) {
	*t = gemm.Tile{ARowStride: uintptr(4 * b.transformedInputs.tileStride), CRowStride: uintptr(4 * b.products.tileStride), AddendRowStride: uintptr(4 * b.products.tileStride), NumKSegments: 1, ClampMin: tensor.NoClampMin}
	panelIterations := split.EvenPartition(b.numTiles, cp.GEMMKernels.TileHeight).NumParts * cp.GEMMKernels.NumUnrolledIterations(cp.GEMMKernels.NumKSteps(cp.inChannels))
	if cp.uses16x16MicroKernel() {
		panelIterations = max(1, b.numTiles/8*2)
	}
	iterations := panelIterations * split.EvenPartition(b.endOutChannel-b.firstOutChannel, cp.GEMMKernels.TileWidth).NumParts
	middle := max(1, pointsPerTile*(b.endOutChannel-b.firstOutChannel)/(b.endOutChannel-b.firstOutChannel+cp.inChannels))
	for point := range pointsPerTile {
		if cp.GEMMKernels.IsInt16 {
			cp.quantiseInputs(th, b, point)
		}
		switch {
		case !cp.weightsFitL3():
			t.PrefetchStreams[1].SetRange(tensor.NthSlice(b.transformedInputs.data, min(point+1, pointsPerTile-1), b.transformedInputs.pointStride), iterations)
		case cp.weightsFitL2():
			if point == 0 {
				cp.prefetchOutputs(&t.PrefetchStreams[1], b, pointsPerTile*iterations)
				cp.prefetchNextInputs(&t.PrefetchStreams[0], b, pointsPerTile*iterations)
			}
		case point == 0:
			cp.prefetchOutputs(&t.PrefetchStreams[1], b, middle*iterations)
		case point == middle:
			cp.prefetchNextInputs(&t.PrefetchStreams[1], b, (pointsPerTile-middle)*iterations)
		}
		for o := b.firstOutChannel; o < b.endOutChannel; o += cp.GEMMKernels.TileWidth {
			switch next := o + cp.GEMMKernels.TileWidth; {
			case cp.weightsFitL2():
			case next < b.endOutChannel:
				t.PrefetchStreams[0].SetRange(cp.weightPanel(point, next), panelIterations)
			case len(cp.packedWeights) > gemm.L2OperandBudgetFloats/2:
				t.PrefetchStreams[0].SetRange(cp.weightPanel((point+1)%pointsPerTile, b.firstOutChannel), panelIterations)
			}
			cp.multiplyPanel(t, b, point, o)
		}
	}
	*t = gemm.Tile{}
}

// prefetchOutputs sets the stream f to prefetch the output pixels that the
// output transform of the block b writes. If the call adds a residual input, f
// prefetches that instead.
func (cp *convolutionPass) prefetchOutputs(f *gemm.Prefetch, b *tileBlock, iterations int) {
	out := cp.out.channelWindow(b.firstOutChannel, b.endOutChannel-b.firstOutChannel)
	// Prefetch the residual input rather than the output, because a load
	// that misses the cache stalls the core longer than a store does.
	if cp.Residual.V != nil {
		out.maps = cp.Residual.ChannelWindow(b.firstOutChannel)
	}
	out.prefetch(f, b.firstTile, b.firstTile+b.numTiles, iterations)
}

// prefetchNextInputs sets the stream f to prefetch the input pixels of the
// block of tiles after b.
func (cp *convolutionPass) prefetchNextInputs(f *gemm.Prefetch, b *tileBlock, iterations int) {
	cp.in.prefetch(f, b.firstTile+b.numTiles, b.firstTile+b.numTiles+b.numTilesInNextBlock, iterations)
}

// weightPanel returns the GEMM panel of transformed weights at one of the 36
// Winograd points, for the output channels from firstOutChannel on.
func (cp *convolutionPass) weightPanel(point, firstOutChannel int) []float32 {
	return cp.packedWeights[point*cp.weightFloatsPerPoint+firstOutChannel*cp.packedFloatsPerOutChannel():][:cp.packedFloatsPerOutChannel()*cp.panelWidth(firstOutChannel)]
}

// multiplyPanel multiplies the block's transformed inputs at one of the 36
// Winograd points by the weight panel that begins at firstOutChannel. It writes the
// result to b.products.
func (cp *convolutionPass) multiplyPanel(t *gemm.Tile, b *tileBlock, point, firstOutChannel int) {
	first, tiles := b.iterator.gemmRowsNeedingPoint(point)
	if tiles == 0 {
		return
	}
	u, width := cp.weightPanel(point, firstOutChannel), cp.panelWidth(firstOutChannel)
	kBlocks, c := cp.channelKBlocks(), b.products.address(point, first, firstOutChannel-b.firstOutChannel)
	if cp.uses16x16MicroKernel() {
		t.A, t.B, t.C, t.KPerSegment = b.transformedInputs.address(point, first, 0), unsafe.Pointer(&u[0]), c, uintptr(tiles)
		loops.Active().rowMajorGEMM16x16(t)
		t.PrefetchStreams[0].AdvanceIfStripDone()
		t.PrefetchStreams[1].AdvanceIfStripDone()
		return
	}
	t.BKStride = uintptr(4 * width)
	if cp.GEMMKernels.IsInt16 {
		t.ARowStride, t.B, t.KPerSegment = uintptr(4*integer.QuantisedRowStride(cp.inChannels)), unsafe.Pointer(&u[0]), uintptr(integer.NumInt16Pairs(cp.inChannels))
		cp.runGEMM(t, width, tiles, unsafe.Pointer(&b.quantisedInputs[0]), c, false)
		return
	}
	for i := range kBlocks.NumParts {
		k, n := kBlocks.Part(i)
		t.B, t.KPerSegment = unsafe.Pointer(&u[k*width]), uintptr(n)
		cp.runGEMM(t, width, tiles, b.transformedInputs.address(point, first, k), c, i > 0)
	}
}

// runGEMM multiplies the matrix at the address a, which has a row for each
// Winograd tile, by the weight panel in t.B. It writes the product to c, or
// adds it to c if accumulate is true.
func (cp *convolutionPass) runGEMM(t *gemm.Tile, width, numTiles int, a, c unsafe.Pointer, accumulate bool) {
	f, rows := &cp.GEMMKernels.TileRowMajorA[width/16], split.NewLongTilesFirstTiling(numTiles, cp.GEMMKernels.TileHeight)
	t.Addend = nil
	for j := 0; j < rows.NumTiles; {
		row, height := rows.Tile(j)
		t.A, t.C = unsafe.Add(a, row*int(t.ARowStride)), unsafe.Add(c, row*int(t.CRowStride))
		if accumulate {
			t.Addend = t.C
		}
		j += t.RunTiles(cp.GEMMKernels, f[height], rows.NumSameLengthTilesFrom(j), nil)
	}
}

// transformOutputs applies Winograd's output transform and the epilogue to
// b.products, and writes the result to the output feature maps.
func (cp *convolutionPass) transformOutputs(t *transform, scratch []float32, b *tileBlock) {
	step, y := cp.outputTileGrid.tileSize, &cp.out
	f := loops.Active().transforms[Outputs2+step-2]
	*t = transform{
		scratch: unsafe.Pointer(&scratch[0]), constants: &transformCoefficients, clampMin: cp.ClampMin,
		srcRowStride: uintptr(4 * 6 * b.products.pointStride), srcColumnStride: uintptr(4 * b.products.pointStride),
	}
	t.dstRowStride, t.dstColumnStride = uintptr(4*y.imageW*y.maps.Pitch), uintptr(4*y.maps.Pitch)
	t.residualRowStride, t.residualColumnStride = uintptr(4*y.imageW*cp.Residual.Pitch), uintptr(4*cp.Residual.Pitch)
	whole, w := min(b.endOutChannel, cp.outChannels&^15), b.iterator
	t.channelsDiv16 = uintptr((whole - b.firstOutChannel) / 16)
	for w.next() {
		pixel := (w.example*y.imageH+w.tileTopRow)*y.imageW + w.tileLeftColumn
		t.outOfBoundsBits = outOfBoundsMask(step, w.tileTopRow, y.imageH) | outOfBoundsMask(step, w.tileLeftColumn, y.imageW)<<8
		if whole > b.firstOutChannel {
			t.src, t.numTailChannels = b.products.address(0, w.gemmRow, 0), 0
			cp.setOutputPointers(t, pixel, b.firstOutChannel)
			f(t)
		}
		if whole < b.endOutChannel {
			t.src, t.numTailChannels = b.products.address(0, w.gemmRow, whole-b.firstOutChannel), uintptr(cp.outChannels-whole)
			cp.setOutputPointers(t, pixel, whole)
			f(t)
		}
	}
	*t = transform{}
}

// setOutputPointers points the output transform t at the given pixel and
// channel of the output maps. It also sets the values that t adds: the existing
// output or the bias, and the residual input.
func (cp *convolutionPass) setOutputPointers(t *transform, pixel, channel int) {
	t.dst = cp.out.maps.Address(pixel, channel)
	if cp.Accumulate {
		t.addend, t.addendRowStride, t.addendColumnStride = t.dst, t.dstRowStride, t.dstColumnStride
	} else if cp.Bias != nil {
		t.addend = unsafe.Pointer(&cp.Bias[channel])
	}
	if cp.Residual.V != nil {
		t.residual = cp.Residual.Address(pixel, channel)
	}
}
