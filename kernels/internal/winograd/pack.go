package winograd

import (
	"unsafe"

	"convoy/internal/numeric/floats"
	"convoy/internal/numeric/threads"
	"convoy/kernels/internal/gemm"
	"convoy/kernels/internal/split"
	"convoy/kernels/internal/tensor"
)

// inChannelsPerPackStep is how many input channels a task gathers into scratch
// memory at a time while it packs the weights.
const inChannelsPerPackStep = 16

// packWeights applies Winograd's filter transform to the weights w, and packs
// the result into GEMM panels. If the pass transforms its weights on the fly,
// packWeights packs them untransformed.
func (cp *convolutionPass) packWeights(p *threads.Pool, w []float32) {
	if cp.TransformsWeightsOnTheFly {
		cp.packUntransformedWeights(p, w)
		return
	}
	cp.packedWeights = floats.GrownAligned(cp.packedWeights, pointsPerTile*cp.weightFloatsPerPoint)
	cp.unpackedWeights = w
	if cp.GEMMKernels.IsInt16 {
		p.Reserve(cp.quantiseScratchFloats())
		p.Run(cp.numPanels(), (*transformAndQuantiseWeightsJob)(cp))
	} else {
		p.Reserve(columnPassScratchFloats + cp.packScratchFloats())
		cp.packChannelPartition = split.EvenPartition(cp.inChannels, 4*inChannelsPerPackStep)
		cp.packChannelPartition.NumParts = max(cp.packChannelPartition.NumParts, p.Parts(cp.numPanels(), cp.inChannels/inChannelsPerPackStep))
		p.Run(cp.numPanels()*cp.packChannelPartition.NumParts, (*transformAndPackWeightsJob)(cp))
	}
	cp.unpackedWeights = nil
}

func (cp *convolutionPass) packScratchFloats() int {
	return 2 * cp.kernelSize * cp.kernelSize * inChannelsPerPackStep * cp.GEMMKernels.TileWidth
}

// A transformAndPackWeightsJob is the thread pool job that transforms and packs the
// weights. Each task handles a range of input channels of one GEMM panel.
type transformAndPackWeightsJob convolutionPass

func (j *transformAndPackWeightsJob) Do(th *threads.Thread, task int) {
	cp := (*convolutionPass)(j)
	slices := cp.packChannelPartition
	o, slice := task/slices.NumParts*cp.GEMMKernels.TileWidth, task%slices.NumParts
	cp.transformWeightPanel(th, o, slices.PartStart(slice), slices.PartStart(slice+1), cp.packedWeights[o*cp.inChannels:], cp.weightFloatsPerPoint)
}

// transformWeightPanel applies Winograd's filter transform to the weights of
// the input channels [firstChannel, endChannel), for the GEMM panel that begins
// at the output channel firstOutChannel. dst has the layout [36 points][input
// channel][column of the panel], with pointStride floats between the points.
func (cp *convolutionPass) transformWeightPanel(th *threads.Thread, firstOutChannel, firstChannel, endChannel int, dst []float32, pointStride int) {
	space := th.Space(columnPassScratchFloats + cp.packScratchFloats())
	taps, width := space[columnPassScratchFloats:], cp.panelWidth(firstOutChannel)
	t := &threadStates.Of(th).transformArgs
	*t = transform{
		srcRowStride: uintptr(4 * cp.kernelSize * width), srcColumnStride: uintptr(4 * width), channelsDiv16: uintptr(width / 16),
		dstRowStride: uintptr(4 * 6 * pointStride), dstColumnStride: uintptr(4 * pointStride),
		scratch: unsafe.Pointer(&space[0]), constants: &transformCoefficients,
	}
	for k := firstChannel; k < endChannel; k += inChannelsPerPackStep {
		depth := min(inChannelsPerPackStep, endChannel-k)
		cp.gatherWeights(th, taps, firstOutChannel, k, depth)
		for d := range depth {
			t.src, t.dst = unsafe.Pointer(&taps[d*cp.kernelSize*cp.kernelSize*width]), unsafe.Pointer(&dst[(k+d)*width])
			loops.Active().transforms[Kernel2+cp.kernelSize-2](t)
		}
	}
	*t = transform{}
}

// gatherWeights copies the untransformed weights of numChannels input channels
// and of one panel of output channels to the first half of scratch. The layout
// is [input channel][kernel tap][column of the panel], and zero columns pad the
// last panel. For backward-data, gatherWeights rotates the kernel by 180°.
func (cp *convolutionPass) gatherWeights(th *threads.Thread, scratch []float32, firstOutChannel, firstChannel, numChannels int) {
	n, width := cp.kernelSize*cp.kernelSize, cp.panelWidth(firstOutChannel)
	w, present := cp.unpackedWeights[firstChannel*cp.inChannelWeightStride+firstOutChannel*cp.outChannelWeightStride:], min(width, cp.outChannels-firstOutChannel)
	taps, temp := scratch[:len(scratch)/2], scratch[len(scratch)/2:]
	if present < width {
		clear(taps)
	}
	if !cp.flipsKernel {
		cp.GEMMKernels.TransposeTo(th, present, numChannels*n, w, cp.outChannelWeightStride, taps, width)
		return
	}
	cp.GEMMKernels.TransposeTo(th, numChannels, present*n, w, cp.inChannelWeightStride, temp, inChannelsPerPackStep)
	for tap := range n {
		cp.GEMMKernels.TransposeTo(th, present, numChannels, temp[tap*inChannelsPerPackStep:], n*inChannelsPerPackStep, taps[(n-1-tap)*width:], n*width)
	}
}

// The Winograd transform makes the weights of a 3×3 kernel four times as large.
// If they serve only a few tiles, reading them from memory takes longer than
// the multiplications. So the pass can store the weights untransformed. It then
// transforms them on the fly into the L2 cache, for one panel of output
// channels and one K block of input channels at a time. The results are
// bit-identical.

// maxBlockTilesForOnTheFlyWeights is the most Winograd tiles in a block, if the pass
// transforms its weights on the fly. The products of that many tiles with one
// weight panel stay in the cache beside the transformed weights.
const maxBlockTilesForOnTheFlyWeights = 64

// optimiseForSmallBatches prepares the pass for calls with few examples.
// Weights that exceed the cache should be read only once for all tiles of an
// example. So it either switches to transforming the weights on the fly, or
// enlarges the blocks of tiles.
func (cp *convolutionPass) optimiseForSmallBatches() {
	switch {
	case !cp.GEMMKernels.IsInt16 && !cp.weightsFitL3() && cp.kernelSize == 3 && cp.outputTileGrid.tilesPerImage() <= maxBlockTilesForOnTheFlyWeights:
		cp.TransformsWeightsOnTheFly, cp.GEMMKernels, cp.MaxTilesPerBlock = true, gemm.Active(), maxBlockTilesForOnTheFlyWeights
	case pointsPerTile*cp.weightFloatsPerPoint > 3*gemm.L2OperandBudgetFloats:
		cp.MaxTilesPerBlock = max(cp.MaxTilesPerBlock, maxBlockTilesForOnTheFlyWeights)
	}
}

// channelKBlocks returns how the sum over the input channels is divided into K
// blocks, each of which is one FMA chain.
func (cp *convolutionPass) channelKBlocks() split.Partition {
	return split.EvenPartition(cp.inChannels, MaxKBlockChannels)
}

// untransformedWeights returns the packed but untransformed weights of the K
// block that begins at firstChannel, in the panel that begins at firstOutChannel.
// Their layout is [kernel tap][input channel][column of the panel]. The slice
// extends to the end of all weights.
func (cp *convolutionPass) untransformedWeights(firstOutChannel, firstChannel int) []float32 {
	return cp.packedWeights[cp.kernelSize*cp.kernelSize*(firstOutChannel*cp.inChannels+firstChannel*cp.panelWidth(firstOutChannel)):]
}

func (cp *convolutionPass) packUntransformedWeights(p *threads.Pool, w []float32) {
	cp.packedWeights = floats.GrownAligned(cp.packedWeights, cp.kernelSize*cp.kernelSize*cp.inChannels*tensor.RoundUp16(cp.outChannels))
	cp.unpackedWeights = w
	p.Reserve(cp.packScratchFloats())
	p.Run(cp.numPanels()*cp.channelKBlocks().NumParts, (*packUntransformedWeightsJob)(cp))
	cp.unpackedWeights = nil
}

// A packUntransformedWeightsJob packs the weights without the Winograd transform, for
// a pass that transforms them on the fly. Each task copies one K block of input
// channels of one GEMM panel.
type packUntransformedWeightsJob convolutionPass

func (j *packUntransformedWeightsJob) Do(th *threads.Thread, task int) {
	cp := (*convolutionPass)(j)
	o, taps := task/cp.channelKBlocks().NumParts*cp.GEMMKernels.TileWidth, cp.kernelSize*cp.kernelSize
	k, n := cp.channelKBlocks().Part(task % cp.channelKBlocks().NumParts)
	space, width, u := th.Space(cp.packScratchFloats()), cp.panelWidth(o), cp.untransformedWeights(o, k)
	for first := 0; first < n; first += inChannelsPerPackStep {
		depth := min(inChannelsPerPackStep, n-first)
		cp.gatherWeights(th, space, o, k+first, depth)
		cp.GEMMKernels.PackPanels(th, gemm.PanelGather{
			Src: unsafe.Pointer(&space[0]), SrcRowStride: uintptr(4 * taps * width),
			Dst: unsafe.Pointer(&u[first*width]), DstPanelStride: uintptr(4 * n * width),
			NumRows: uintptr(depth), NumPanels: uintptr(taps), PanelColumnsDiv16: uintptr(width / 16),
		})
	}
}

// onTheFlyWeightsScratchLayout returns the shapes, without memory, of the three buffers
// of a pass that transforms its weights on the fly. They hold the transformed
// inputs of one K block, the products of one weight panel, and the transformed
// weights of that K block and panel. The rows of the weights' matrices are
// input channels.
func (cp *convolutionPass) onTheFlyWeightsScratchLayout() (inputs, products, weights transformedTiles) {
	layout := func(rows, channels int) transformedTiles {
		return transformedTiles{numTiles: rows, paddedChannels: channels, channelsPerBlock: channels}
	}
	tiles, channels := cp.tileBlockPartition.MaxPartLength(), cp.channelKBlocks().MaxPartLength()
	return layout(tiles, tensor.RoundUp16(channels)), layout(tiles, cp.GEMMKernels.TileWidth), layout(channels, cp.GEMMKernels.TileWidth)
}

// onTheFlyWeightsScratchFloats returns how much scratch memory a task needs if the pass
// transforms its weights on the fly.
func (cp *convolutionPass) onTheFlyWeightsScratchFloats() int {
	v, m, u := cp.onTheFlyWeightsScratchLayout()
	return tileTransformScratchFloats + u.sizeInFloats() + m.sizeInFloats() + cp.channelKBlocks().NumParts*v.sizeInFloats()
}

// An onTheFlyWeightsConvJob is the thread pool job of a pass that transforms
// its weights on the fly. Each task computes a range of output channels for one
// block of Winograd tiles.
type onTheFlyWeightsConvJob convolutionPass

func (j *onTheFlyWeightsConvJob) Do(th *threads.Thread, task int) {
	cp := (*convolutionPass)(j)
	ts, space := threadStates.Of(th), th.Space(cp.onTheFlyWeightsScratchFloats())
	v, m, u := cp.onTheFlyWeightsScratchLayout()
	u.data = space[tileTransformScratchFloats:]
	m.data = u.data[u.sizeInFloats():]
	memory, kBlocks, size := m.data[m.sizeInFloats():], cp.channelKBlocks(), v.sizeInFloats()
	inputs := func(kBlock int) transformedTiles {
		_, n := kBlocks.Part(kBlock)
		p, _ := allocTransformedTiles(memory[kBlock*size:], v.numTiles, n, tensor.RoundUp16(n))
		// Do not limit the slice's length, because accumulateKBlock prefetches
		// past the last point's matrix.
		p.data = memory[kBlock*size:]
		return p
	}
	b, weights := tileBlock{products: m.channelBlock(0)}, u.channelBlock(0)
	b.firstTile, b.numTiles = cp.tileBlockPartition.Part(task / cp.panelTaskPartition.NumParts)
	b.iterator = cp.outputTileGrid.iterateTiles(b.firstTile, b.numTiles).groupedByEdgeKind()
	for i := range kBlocks.NumParts {
		in, to := cp.in.channelWindow(kBlocks.Part(i)), inputs(i)
		in.transformTiles(ts, space, b.iterator, &to)
	}
	first, panels := cp.panelTaskPartition.Part(task % cp.panelTaskPartition.NumParts)
	for panel := first; panel < first+panels; panel++ {
		b.firstOutChannel = panel * cp.GEMMKernels.TileWidth
		b.endOutChannel = b.firstOutChannel + cp.panelWidth(b.firstOutChannel)
		for i := range kBlocks.NumParts {
			from := inputs(i)
			b.transformedInputs = from.channelBlock(0)
			cp.transformKBlockWeights(&ts.transformArgs, space, b.firstOutChannel, i, &weights)
			cp.accumulateKBlock(&ts.microKernelArgs, &b, i, &weights)
		}
		cp.transformOutputs(&ts.transformArgs, space, &b)
	}
}

// transformKBlockWeights applies Winograd's filter transform on the fly, to the
// weights of one K block of input channels in the panel that begins at
// firstOutChannel. It writes the result to the buffer to.
func (cp *convolutionPass) transformKBlockWeights(args *transform, scratch []float32, firstOutChannel, kBlock int, to *transformedChannelBlock) {
	k, n := cp.channelKBlocks().Part(kBlock)
	tap := n * cp.panelWidth(firstOutChannel)
	*args = transform{
		src: unsafe.Pointer(&cp.untransformedWeights(firstOutChannel, k)[0]), srcRowStride: uintptr(4 * cp.kernelSize * tap), srcColumnStride: uintptr(4 * tap),
		dst: to.address(0, 0, 0), dstRowStride: uintptr(4 * 6 * to.pointStride), dstColumnStride: uintptr(4 * to.pointStride),
		channelsDiv16: uintptr(tap / 16), scratch: unsafe.Pointer(&scratch[0]), constants: &transformCoefficients,
	}
	loops.Active().transforms[Kernel2+cp.kernelSize-2](args)
	*args = transform{}
}

// accumulateKBlock runs the GEMMs of one K block of input channels at all 36
// points, and accumulates them in b.products. Meanwhile it prefetches the
// weights of the next K block, and the transformed inputs of the next point.
func (cp *convolutionPass) accumulateKBlock(t *gemm.Tile, b *tileBlock, kBlock int, weights *transformedChannelBlock) {
	k, n := cp.channelKBlocks().Part(kBlock)
	width := b.endOutChannel - b.firstOutChannel
	*t = gemm.Tile{
		ARowStride: uintptr(4 * b.transformedInputs.tileStride), BKStride: uintptr(4 * width), CRowStride: uintptr(4 * b.products.tileStride), AddendRowStride: uintptr(4 * b.products.tileStride),
		KPerSegment: uintptr(n), NumKSegments: 1, ClampMin: tensor.NoClampMin,
	}
	iterations, next := split.EvenPartition(b.numTiles, cp.GEMMKernels.TileHeight).NumParts*cp.GEMMKernels.NumUnrolledIterations(n), cp.untransformedWeights(b.firstOutChannel, k+n)
	t.PrefetchStreams[0].SetRange(next[:min(len(next), cp.kernelSize*cp.kernelSize*(n+1)*width)], pointsPerTile*iterations*5/6)
	for point := range pointsPerTile {
		first, tiles := b.iterator.gemmRowsNeedingPoint(point)
		if tiles == 0 {
			continue
		}
		if next := b.transformedInputs.data[(point+1)*b.transformedInputs.pointStride:]; b.numTiles > cp.GEMMKernels.TileHeight {
			t.PrefetchStreams[1].SetRange(next[:min(len(next), b.transformedInputs.pointStride)], iterations)
		}
		t.B = weights.address(point, 0, 0)
		cp.runGEMM(t, width, tiles, b.transformedInputs.address(point, first, 0), b.products.address(point, first, 0), kBlock > 0)
	}
	*t = gemm.Tile{}
}
