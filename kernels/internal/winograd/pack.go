package winograd

import (
	"unsafe"

	"convoy/internal/numeric/floats"
	"convoy/internal/numeric/threads"
	"convoy/kernels/internal/gemm"
	"convoy/kernels/internal/split"
	"convoy/kernels/internal/tensor"
)

// packChannelBlockSize is how many input channels a task gathers into scratch
// memory at a time while it packs the weights.
const packChannelBlockSize = 16

// packWeights applies Winograd's filter transform to the weights w, and packs
// the result into GEMM panels. If the pass transforms its weights on the fly,
// packWeights packs them untransformed.
func (cp *convolutionPass) packWeights(p *threads.Pool, w []float32) {
	if cp.TransformsWeightsOnTheFly {
		cp.packUntransformed(p, w)
		return
	}
	cp.packedWeights = floats.GrownAligned(cp.packedWeights, pointsPerTile*cp.weightFloatsPerPoint)
	cp.unpackedWeights = w
	if cp.Gemm.IsInt16 {
		p.Reserve(cp.quantiseScratchFloats())
		p.Run(cp.numPanels(), (*quantiseWeightsJob)(cp))
	} else {
		p.Reserve(transformScratchFloats + cp.packScratchFloats())
		cp.packChannelPartition = split.EvenPartition(cp.inChannels, 4*packChannelBlockSize)
		cp.packChannelPartition.NumParts = max(cp.packChannelPartition.NumParts, p.Parts(cp.numPanels(), cp.inChannels/packChannelBlockSize))
		p.Run(cp.numPanels()*cp.packChannelPartition.NumParts, (*packWeightsJob)(cp))
	}
	cp.unpackedWeights = nil
}

func (cp *convolutionPass) packScratchFloats() int {
	return 2 * cp.kernelSize * cp.kernelSize * packChannelBlockSize * cp.Gemm.TileWidth
}

// A packWeightsJob is the thread pool job that transforms and packs the
// weights. Each task handles a range of input channels of one GEMM panel.
type packWeightsJob convolutionPass

func (j *packWeightsJob) Do(th *threads.Thread, task int) {
	cp := (*convolutionPass)(j)
	slices := cp.packChannelPartition
	o, slice := task/slices.NumParts*cp.Gemm.TileWidth, task%slices.NumParts
	cp.transformWeightPanel(th, o, slices.PartStart(slice), slices.PartStart(slice+1), cp.packedWeights[o*cp.inChannels:], cp.weightFloatsPerPoint)
}

// transformWeightPanel applies Winograd's filter transform to the weights of
// the input channels [firstChannel, endChannel), for the GEMM panel that begins
// at the output channel firstOutput. dst has the layout [36 points][input
// channel][column of the panel], with pointStride floats between the points.
func (cp *convolutionPass) transformWeightPanel(th *threads.Thread, firstOutput, firstChannel, endChannel int, dst []float32, pointStride int) {
	space := th.Space(transformScratchFloats + cp.packScratchFloats())
	taps, width := space[transformScratchFloats:], cp.panelWidth(firstOutput)
	t := &threadStates.Of(th).transformArgs
	*t = transform{
		srcRowStride: uintptr(4 * cp.kernelSize * width), srcColumnStride: uintptr(4 * width), channelsDiv16: uintptr(width / 16),
		dstRowStride: uintptr(4 * 6 * pointStride), dstColumnStride: uintptr(4 * pointStride),
		scratch: unsafe.Pointer(&space[0]), constants: &transformCoefficients,
	}
	for k := firstChannel; k < endChannel; k += packChannelBlockSize {
		depth := min(packChannelBlockSize, endChannel-k)
		cp.gatherWeights(th, taps, firstOutput, k, depth)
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
func (cp *convolutionPass) gatherWeights(th *threads.Thread, scratch []float32, firstOutput, firstChannel, numChannels int) {
	n, width := cp.kernelSize*cp.kernelSize, cp.panelWidth(firstOutput)
	w, present := cp.unpackedWeights[firstChannel*cp.inChannelWeightStride+firstOutput*cp.outChannelWeightStride:], min(width, cp.outChannels-firstOutput)
	taps, temp := scratch[:len(scratch)/2], scratch[len(scratch)/2:]
	if present < width {
		clear(taps)
	}
	if !cp.flipsKernel {
		cp.Gemm.TransposeTo(th, present, numChannels*n, w, cp.outChannelWeightStride, taps, width)
		return
	}
	cp.Gemm.TransposeTo(th, numChannels, present*n, w, cp.inChannelWeightStride, temp, packChannelBlockSize)
	for tap := range n {
		cp.Gemm.TransposeTo(th, present, numChannels, temp[tap*packChannelBlockSize:], n*packChannelBlockSize, taps[(n-1-tap)*width:], n*width)
	}
}

// The Winograd transform makes the weights of a 3×3 kernel four times as large.
// If they serve only a few tiles, reading them from memory takes longer than
// the multiplications. So the pass can store the weights untransformed. It then
// transforms them on the fly into the L2 cache, for one panel of output
// channels and one K block of input channels at a time. The results are
// bit-identical.

// maxOnTheFlyBlockTiles is the most Winograd tiles in a block, if the pass
// transforms its weights on the fly. The products of that many tiles with one
// weight panel stay in the cache beside the transformed weights.
const maxOnTheFlyBlockTiles = 64

// optimiseForSmallBatches prepares the pass for calls with few examples.
// Weights that exceed the cache should be read only once for all tiles of an
// example. So it either switches to transforming the weights on the fly, or
// enlarges the blocks of tiles.
func (cp *convolutionPass) optimiseForSmallBatches() {
	switch {
	case !cp.Gemm.IsInt16 && !cp.weightsFitL3() && cp.kernelSize == 3 && cp.grid.tilesPerImage() <= maxOnTheFlyBlockTiles:
		cp.TransformsWeightsOnTheFly, cp.Gemm, cp.MaxTilesPerBlock = true, gemm.Active(), maxOnTheFlyBlockTiles
	case pointsPerTile*cp.weightFloatsPerPoint > 3*gemm.L2OperandBudgetFloats:
		cp.MaxTilesPerBlock = max(cp.MaxTilesPerBlock, maxOnTheFlyBlockTiles)
	}
}

// channelKBlocks returns how the sum over the input channels is divided into K
// blocks, each of which is one FMA chain.
func (cp *convolutionPass) channelKBlocks() split.Partition {
	return split.EvenPartition(cp.inChannels, MaxKBlockChannels)
}

// untransformedWeights returns the packed but untransformed weights of the K
// block that begins at firstChannel, in the panel that begins at firstOutput.
// Their layout is [kernel tap][input channel][column of the panel]. The slice
// extends to the end of all weights.
func (cp *convolutionPass) untransformedWeights(firstOutput, firstChannel int) []float32 {
	return cp.packedWeights[cp.kernelSize*cp.kernelSize*(firstOutput*cp.inChannels+firstChannel*cp.panelWidth(firstOutput)):]
}

func (cp *convolutionPass) packUntransformed(p *threads.Pool, w []float32) {
	cp.packedWeights = floats.GrownAligned(cp.packedWeights, cp.kernelSize*cp.kernelSize*cp.inChannels*tensor.RoundUp16(cp.outChannels))
	cp.unpackedWeights = w
	p.Reserve(cp.packScratchFloats())
	p.Run(cp.numPanels()*cp.channelKBlocks().NumParts, (*packUntransformedJob)(cp))
	cp.unpackedWeights = nil
}

// A packUntransformedJob packs the weights without the Winograd transform, for
// a pass that transforms them on the fly. Each task copies one K block of input
// channels of one GEMM panel.
type packUntransformedJob convolutionPass

func (j *packUntransformedJob) Do(th *threads.Thread, task int) {
	cp := (*convolutionPass)(j)
	o, taps := task/cp.channelKBlocks().NumParts*cp.Gemm.TileWidth, cp.kernelSize*cp.kernelSize
	k, n := cp.channelKBlocks().Part(task % cp.channelKBlocks().NumParts)
	space, width, u := th.Space(cp.packScratchFloats()), cp.panelWidth(o), cp.untransformedWeights(o, k)
	for first := 0; first < n; first += packChannelBlockSize {
		depth := min(packChannelBlockSize, n-first)
		cp.gatherWeights(th, space, o, k+first, depth)
		cp.Gemm.PackPanels(th, gemm.PanelGather{
			Src: unsafe.Pointer(&space[0]), SrcRowStride: uintptr(4 * taps * width),
			Dst: unsafe.Pointer(&u[first*width]), DstPanelStride: uintptr(4 * n * width),
			NumRows: uintptr(depth), NumPanels: uintptr(taps), PanelColumnsDiv16: uintptr(width / 16),
		})
	}
}

// onTheFlyTransformLayout returns the shapes, without memory, of the three buffers
// of a pass that transforms its weights on the fly. They hold the transformed
// inputs of one K block, the products of one weight panel, and the transformed
// weights of that K block and panel. The rows of the weights' matrices are
// input channels.
func (cp *convolutionPass) onTheFlyTransformLayout() (inputs, products, weights transformedTiles) {
	layout := func(rows, channels int) transformedTiles {
		return transformedTiles{numTiles: rows, paddedChannels: channels, channelsPerBlock: channels}
	}
	tiles, channels := cp.tileBlocks.MaxPartLength(), cp.channelKBlocks().MaxPartLength()
	return layout(tiles, tensor.RoundUp16(channels)), layout(tiles, cp.Gemm.TileWidth), layout(channels, cp.Gemm.TileWidth)
}

// onTheFlyTransformScratchFloats returns how much scratch memory a task needs if the pass
// transforms its weights on the fly.
func (cp *convolutionPass) onTheFlyTransformScratchFloats() int {
	v, m, u := cp.onTheFlyTransformLayout()
	return tileScratchFloats + u.sizeInFloats() + m.sizeInFloats() + cp.channelKBlocks().NumParts*v.sizeInFloats()
}

// An onTheFlyWeightsConvJob is the thread pool job of a pass that transforms
// its weights on the fly. Each task computes a range of output channels for one
// block of Winograd tiles.
type onTheFlyWeightsConvJob convolutionPass

func (j *onTheFlyWeightsConvJob) Do(th *threads.Thread, task int) {
	cp := (*convolutionPass)(j)
	ts, space := threadStates.Of(th), th.Space(cp.onTheFlyTransformScratchFloats())
	v, m, u := cp.onTheFlyTransformLayout()
	u.data = space[tileScratchFloats:]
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
	b.firstTile, b.numTiles = cp.tileBlocks.Part(task / cp.panelTaskPartition.NumParts)
	b.iterator = cp.grid.iterateTiles(b.firstTile, b.numTiles).groupedByEdgeKind()
	for i := range kBlocks.NumParts {
		in, to := cp.in.channelWindow(kBlocks.Part(i)), inputs(i)
		in.transformTiles(ts, space, b.iterator, &to)
	}
	first, panels := cp.panelTaskPartition.Part(task % cp.panelTaskPartition.NumParts)
	for panel := first; panel < first+panels; panel++ {
		b.firstOutput = panel * cp.Gemm.TileWidth
		b.endOutput = b.firstOutput + cp.panelWidth(b.firstOutput)
		for i := range kBlocks.NumParts {
			from := inputs(i)
			b.transformedInputs = from.channelBlock(0)
			cp.transformKBlockWeights(&ts.transformArgs, space, b.firstOutput, i, &weights)
			cp.accumulateKBlock(&ts.tile, &b, i, &weights)
		}
		cp.transformOutputs(&ts.transformArgs, space, &b)
	}
}

// transformKBlockWeights applies Winograd's filter transform on the fly, to the
// weights of one K block of input channels in the panel that begins at
// firstOutput. It writes the result to the buffer to.
func (cp *convolutionPass) transformKBlockWeights(t *transform, scratch []float32, firstOutput, kBlock int, to *transformedBlock) {
	k, n := cp.channelKBlocks().Part(kBlock)
	tap := n * cp.panelWidth(firstOutput)
	*t = transform{
		src: unsafe.Pointer(&cp.untransformedWeights(firstOutput, k)[0]), srcRowStride: uintptr(4 * cp.kernelSize * tap), srcColumnStride: uintptr(4 * tap),
		dst: to.address(0, 0, 0), dstRowStride: uintptr(4 * 6 * to.pointStride), dstColumnStride: uintptr(4 * to.pointStride),
		channelsDiv16: uintptr(tap / 16), scratch: unsafe.Pointer(&scratch[0]), constants: &transformCoefficients,
	}
	loops.Active().transforms[Kernel2+cp.kernelSize-2](t)
	*t = transform{}
}

// accumulateKBlock runs the GEMMs of one K block of input channels at all 36
// points, and accumulates them in b.products. Meanwhile it prefetches the
// weights of the next K block, and the transformed inputs of the next point.
func (cp *convolutionPass) accumulateKBlock(t *gemm.Tile, b *tileBlock, kBlock int, weights *transformedBlock) {
	k, n := cp.channelKBlocks().Part(kBlock)
	width := b.endOutput - b.firstOutput
	*t = gemm.Tile{
		ARowStride: uintptr(4 * b.transformedInputs.tileStride), BKStride: uintptr(4 * width), CRowStride: uintptr(4 * b.products.tileStride), AddendRowStride: uintptr(4 * b.products.tileStride),
		KPerSegment: uintptr(n), NumKSegments: 1, ClampMin: tensor.NoClampMin,
	}
	iterations, next := split.EvenPartition(b.numTiles, cp.Gemm.TileHeight).NumParts*cp.Gemm.PrefetchIterations(n), cp.untransformedWeights(b.firstOutput, k+n)
	t.PrefetchStreams[0].SetRange(next[:min(len(next), cp.kernelSize*cp.kernelSize*(n+1)*width)], pointsPerTile*iterations*5/6)
	for point := range pointsPerTile {
		first, tiles := b.iterator.rowsNeedingPoint(point)
		if tiles == 0 {
			continue
		}
		if next := b.transformedInputs.data[(point+1)*b.transformedInputs.pointStride:]; b.numTiles > cp.Gemm.TileHeight {
			t.PrefetchStreams[1].SetRange(next[:min(len(next), b.transformedInputs.pointStride)], iterations)
		}
		t.B = weights.address(point, 0, 0)
		cp.runGEMM(t, width, tiles, b.transformedInputs.address(point, first, 0), b.products.address(point, first, 0), kBlock > 0)
	}
	*t = gemm.Tile{}
}
