package winograd

import (
	"math"
	"math/bits"

	"convoy/internal/numeric/threads"
	"convoy/kernels/internal/elementwise"
	"convoy/kernels/internal/gemm"
	"convoy/kernels/internal/split"
	"convoy/kernels/internal/tensor"
)

// The first half of this file gives each task the whole weight gradient of one
// micro-batch. That suits layers whose gradient sums at all 36 points are
// small. Only the task's own thread then writes and reads the transformed
// tiles, most of which stay in its core's cache. Writing to memory that another
// core has read takes several times as long.

// maxSumFloatsPerMicroBatchTask is the most Winograd-domain gradient sums (36·C·O) for
// which a task may compute a whole micro-batch. Each such task holds all these
// sums in its scratch memory.
const maxSumFloatsPerMicroBatchTask = 1 << 20

// minTilesPerMicroBatchTask returns the fewest Winograd tiles that a
// micro-batch needs to become a separate task. With that many, the transformed
// tiles have at least as many floats as the gradient sums. It returns
// math.MaxInt if the layer has too many weights for such tasks.
func minTilesPerMicroBatchTask(s tensor.Conv) int {
	if pointsPerTile*s.C*s.O > maxSumFloatsPerMicroBatchTask {
		return math.MaxInt
	}
	return (s.C*s.O + s.C + s.O - 1) / (s.C + s.O)
}

// totalWinogradDomainSumFloats returns the size of the gradient sums of all weights in the
// Winograd domain, at all 36 points.
func (g *weightGradientPass) totalWinogradDomainSumFloats() int {
	return g.numWeightBlocks() * g.blockWinogradDomainSumFloats()
}

func (g *weightGradientPass) totalSpatialGradFloats() int {
	return g.numWeightBlocks() * g.blockSpatialGradFloats()
}

// numWeightBlocks returns into how many blocks the weights are divided. A block
// is a range of input channels and one panel of output channels.
func (g *weightGradientPass) numWeightBlocks() int {
	return (g.shape.C + g.inChannelsPerBlock() - 1) / g.inChannelsPerBlock() * g.numPanels()
}

// shouldUseTaskPerMicroBatch reports whether each task should compute the weight
// gradient of one whole micro-batch. The micro-batches must be large enough,
// and numerous enough to keep the threads busy to the end.
func (g *weightGradientPass) shouldUseTaskPerMicroBatch(threads int) bool {
	n := g.numMicroBatches()
	return split.IsLoadBalanced(n, threads) && countTiles(g.kBlocks)/n >= g.MinTilesPerMicroBatchTask
}

// numMicroBatches returns the number of non-empty micro-batches in the current
// call.
func (g *weightGradientPass) numMicroBatches() int { return len(g.firstKBlockByMicroBatch) - 1 }

// microBatchScratchFloats returns how much scratch memory a task needs for the
// transformed tiles of one K block and the gradient sums of all weights.
func (g *weightGradientPass) microBatchScratchFloats() int {
	n := g.longestKBlockTiles
	return tileTransformScratchFloats + transformedTilesFloats(n, g.shape.C, g.inChannelsPerBlock()) + transformedTilesFloats(n, g.gemmKernels.TileWidth, g.gemmKernels.TileWidth) + g.totalWinogradDomainSumFloats()
}

func (g *weightGradientPass) runPerMicroBatch() {
	p, n := g.pool, g.numMicroBatches()
	g.partialSums = p.Shared(n * g.totalSpatialGradFloats())
	p.Reserve(g.microBatchScratchFloats())
	p.Run(n, (*microBatchWeightGradientJob)(g))
	p.Run(g.numWeightBlocks(), (*reduceMicroBatchesJob)(g))
}

// A microBatchWeightGradientJob is a thread pool job in which each task computes the whole
// weight gradient of one micro-batch.
type microBatchWeightGradientJob weightGradientPass

func (j *microBatchWeightGradientJob) Do(th *threads.Thread, task int) {
	g := (*weightGradientPass)(j)
	scratch := th.Space(g.microBatchScratchFloats())
	sums := scratch[len(scratch)-g.totalWinogradDomainSumFloats():]
	kBlocks := g.kBlocks[g.firstKBlockByMicroBatch[task]:g.firstKBlockByMicroBatch[task+1]]
	for i, kb := range kBlocks {
		g.transformAndAccumulate(th, kb, kBlocks[i+1:], sums)
	}
	threadStates.Of(th).microKernelArgs = gemm.Tile{}
	for o := 0; o < g.shape.O; o += g.gemmKernels.TileWidth {
		for c := 0; c < g.shape.C; c += g.inChannelsPerBlock() {
			s := g.newBlockAccumulators(c, o, sums)
			s.treeSumStack, s.transformScratch = g.microBatchGradientBuffer(&s, task), scratch[:columnPassScratchFloats]
			g.pushMicroBatchSum(th, &s, tileKBlock{})
		}
	}
}

// transformAndAccumulate transforms the Winograd tiles of one K block, and adds
// their products to the gradient sums of all weights. following lists the K
// blocks that the thread computes next, for prefetching.
func (g *weightGradientPass) transformAndAccumulate(th *threads.Thread, kb tileKBlock, following []tileKBlock, sums []float32) {
	ts, rest := threadStates.Of(th), th.Space(g.microBatchScratchFloats())
	scratch, tiles := rest[:tileTransformScratchFloats], g.x.grid.iterateTiles(kb.firstTile, kb.numTiles)
	v, rest := allocTransformedTiles(rest[tileTransformScratchFloats:], kb.numTiles, g.shape.C, g.inChannelsPerBlock())
	g.x.transformTiles(ts, scratch, tiles, &v)
	g.quantiseTiles(th, &v, []tileKBlock{kb})
	for o := 0; o < g.shape.O; o += g.gemmKernels.TileWidth {
		gy := g.gy.channelWindow(o, g.gemmKernels.TileWidth)
		d, _ := allocTransformedTiles(rest, kb.numTiles, gy.channels, tensor.RoundUp16(gy.channels))
		gy.transformTiles(ts, scratch, tiles, &d)
		g.quantiseTiles(th, &d, []tileKBlock{kb})
		if g.tilesStayCached {
			g.prefetchNextTiles(&ts.microKernelArgs, kb, following, o)
		}
		for c := 0; c < g.shape.C; c += g.inChannelsPerBlock() {
			s := g.newBlockAccumulators(c, o, sums)
			g.accumulatePoints(&ts.microKernelArgs, &s, v.channelBlock(c), d.channelBlock(0), kb.firstTile, []tileKBlock{kb}, 0, pointsPerTile)
		}
	}
}

// prefetchNextTiles makes the micro-kernel t prefetch the feature maps that the
// thread transforms next. These are the next panel of gy in the same K block
// or, after the last panel, x and gy of the following K block.
func (g *weightGradientPass) prefetchNextTiles(t *gemm.Tile, kb tileKBlock, following []tileKBlock, firstOutChannel int) {
	iterations := pointsPerTile * g.gemmRowTiling(g.shape.C, min(g.gemmKernels.TileWidth, tensor.RoundUp16(g.shape.O-firstOutChannel))).NumTiles * g.gemmKernels.NumUnrolledIterations(g.gemmKernels.NumKSteps(kb.numTiles))
	if firstOutChannel += g.gemmKernels.TileWidth; firstOutChannel >= g.shape.O {
		if len(following) == 0 {
			return
		}
		firstOutChannel, kb = 0, following[0]
		g.x.prefetch(&t.PrefetchStreams[1], kb.firstTile, kb.firstTile+kb.numTiles, iterations)
	}
	gy := g.gy.channelWindow(firstOutChannel, g.gemmKernels.TileWidth)
	gy.prefetch(&t.PrefetchStreams[0], kb.firstTile, kb.firstTile+kb.numTiles, iterations)
}

// newBlockAccumulators describes the weight block that begins at the given input and
// output channel. sums holds the Winograd-domain sums of all weight blocks, and
// the result points to this block's part. sums may be nil if the caller does
// not need that part.
func (g *weightGradientPass) newBlockAccumulators(firstInChannel, firstOutChannel int, sums []float32) weightBlockAccumulators {
	size := g.blockWinogradDomainSumFloats()
	s := weightBlockAccumulators{
		firstInChannel: firstInChannel, numInChannels: min(g.inChannelsPerBlock(), g.shape.C-firstInChannel),
		firstOutChannel: firstOutChannel, panelWidth: min(g.gemmKernels.TileWidth, tensor.RoundUp16(g.shape.O-firstOutChannel)),
	}
	if sums != nil {
		s.winogradDomainSums = sums[g.weightBlockIndex(&s)*size:][:size]
	}
	return s
}

func (g *weightGradientPass) weightBlockIndex(s *weightBlockAccumulators) int {
	return s.firstInChannel/g.inChannelsPerBlock()*g.numPanels() + s.firstOutChannel/g.gemmKernels.TileWidth
}

// microBatchGradientBuffer returns the buffer for the gradient of the weight block s
// from a single micro-batch, after the output transform.
func (g *weightGradientPass) microBatchGradientBuffer(s *weightBlockAccumulators, microBatch int) []float32 {
	size := g.totalSpatialGradFloats() / g.numWeightBlocks()
	return g.partialSums[(g.weightBlockIndex(s)*g.numMicroBatches()+microBatch)*size:][:size]
}

// A reduceMicroBatchesJob adds the weight gradients of all micro-batches in the
// fixed summation tree, and writes the total to gw. Each task handles one block
// of the weights.
type reduceMicroBatchesJob weightGradientPass

func (j *reduceMicroBatchesJob) Do(th *threads.Thread, task int) {
	g := (*weightGradientPass)(j)
	s := g.newBlockAccumulators(task/g.numPanels()*g.inChannelsPerBlock(), task%g.numPanels()*g.gemmKernels.TileWidth, nil)
	// Each entry of the summation tree's stack accumulates in place, in the
	// buffer of the first micro-batch of its subtree.
	var stack [bits.UintSize][]float32
	for batch, end := range g.firstKBlockByMicroBatch[1:] {
		last := g.kBlocks[end-1]
		stack[last.treeSumStackDepth] = g.microBatchGradientBuffer(&s, batch)
		for i := range last.numTreeSumMergesAfter {
			elementwise.AddTo(th, stack[last.treeSumStackDepth-i-1], stack[last.treeSumStackDepth-i])
		}
	}
	s.treeSumStack = stack[0]
	g.writeGradients(th, &s, th.Space(g.blockSpatialGradFloats()))
}

// The rest of this file cuts the weights into one part for each thread: a range
// of input channels by a range of output channels. Each thread transforms the
// tiles of x and gy that its part needs. Transforming some channels twice costs
// less than reading what another core has written, and less than overwriting
// what another core has read.

// transformCostInFMAsPerPoint is the cost of the Winograd transform of one channel
// of one tile, for the cost model. It is the number of multiply-adds at each of
// the 36 points that take as long.
const transformCostInFMAsPerPoint = 32

// partitionWeights divides the weights into at most one part for each thread,
// along the input channels and the panels of output channels. It chooses the
// division with the lowest estimated time.
func (g *weightGradientPass) partitionWeights(threads int) {
	g.inChannelPartition, g.panelPartition = split.CheapestThreadGrid(threads, tensor.RoundUp16(g.shape.C)/16, g.numPanels(), func(groups, panels int) int {
		return weightPartCost(16*groups, g.gemmKernels.TileWidth*panels)
	})
}

// weightPartCost estimates the time to transform and multiply one Winograd tile
// for the given numbers of input and output channels. The unit is one
// multiply-add at each of the 36 points.
func weightPartCost(inChannels, outChannels int) int {
	return inChannels*outChannels + (inChannels+outChannels)*transformCostInFMAsPerPoint
}

// sizeWeightPartBuffers sizes the buffers of runPerWeightPart. It finds the most
// tiles that a task transforms at a time, and which gradient sums the task must
// carry from one group of tiles to the next.
func (g *weightGradientPass) sizeWeightPartBuffers() {
	g.largestTileGroupTiles, g.maxMicroBatchTilesInGroup, g.crossGroupPointSumFloats, g.numCrossGroupChannelBlocks = 0, 0, 0, 1
	var group, run []tileKBlock
	for rest := g.kBlocks; len(rest) > 0; {
		group, rest = splitOffTileGroup(rest, g.weightPartTileGroupLimit())
		g.largestTileGroupTiles = max(g.largestTileGroupTiles, countTiles(group))
		if len(rest) > 0 {
			g.numCrossGroupChannelBlocks = (16*g.inChannelPartition.MaxPartLength() + g.inChannelsPerBlock() - 1) / g.inChannelsPerBlock()
		}
		if !group[len(group)-1].endsMicroBatch {
			g.crossGroupPointSumFloats = g.blockWinogradDomainSumFloats()
		}
		for len(group) > 0 {
			run, group = splitOffMicroBatch(group)
			g.maxMicroBatchTilesInGroup = max(g.maxMicroBatchTilesInGroup, countTiles(run))
		}
	}
}

// crossGroupSumFloatsPerBlock returns the size of the gradient sums that one weight
// block carries from one group of tiles to the next: the summation tree's stack
// and, if needed, the Winograd-domain sums.
func (g *weightGradientPass) crossGroupSumFloatsPerBlock() int {
	return g.crossGroupPointSumFloats + g.treeSumStackFloats()
}

// weightPartBufferFloats returns how much of the pool's shared memory one task of
// runPerWeightPart needs, for its carried sums and its transformed tiles.
func (g *weightGradientPass) weightPartBufferFloats() int {
	panels := g.panelPartition.MaxPartLength()
	return g.numCrossGroupChannelBlocks*panels*g.crossGroupSumFloatsPerBlock() +
		transformedTilesFloats(g.largestTileGroupTiles, panels*g.gemmKernels.TileWidth, g.gemmKernels.TileWidth) +
		transformedTilesFloats(g.maxMicroBatchTilesInGroup, g.inChannelsPerBlock(), g.inChannelsPerBlock())
}

// weightPartScratchFloats returns how much of its thread's scratch memory one task of
// runPerWeightPart needs.
func (g *weightGradientPass) weightPartScratchFloats() int {
	return tileTransformScratchFloats + g.blockWinogradDomainSumFloats() + g.blockSpatialGradFloats()
}

func (g *weightGradientPass) runPerWeightPart() {
	g.sizeWeightPartBuffers()
	parts := g.inChannelPartition.NumParts * g.panelPartition.NumParts
	g.weightPartBuffers = g.pool.Shared(parts * g.weightPartBufferFloats())
	g.pool.Reserve(g.weightPartScratchFloats())
	g.pool.Run(parts, (*partitionedWeightGradientJob)(g))
}

// weightPartTileGroupLimit returns the most Winograd tiles that a task of
// runPerWeightPart should transform in one tile group, so that its transformed
// gy stays within MaxTransformedGyFloats.
func (g *weightGradientPass) weightPartTileGroupLimit() int {
	return g.MaxTransformedGyFloats / (pointsPerTile * g.gemmKernels.TileWidth * g.panelPartition.MaxPartLength())
}

// splitOffTileGroup splits the K blocks of one tile group, with at most about
// maxTiles tiles, off the front of kBlocks. The tile group consists of whole
// micro-batches, or of a part of one micro-batch that is too large. It has at
// least one K block.
func splitOffTileGroup(kBlocks []tileKBlock, maxTiles int) (group, rest []tileKBlock) {
	n, tiles, whole := 0, 0, 0
	for n < len(kBlocks) && (n == 0 || tiles+kBlocks[n].numTiles <= maxTiles) {
		tiles += kBlocks[n].numTiles
		n++
		if kBlocks[n-1].endsMicroBatch {
			whole = n
		}
	}
	if whole > 0 {
		n = whole
	}
	return kBlocks[:n], kBlocks[n:]
}

// splitOffMicroBatch splits a list of K blocks into those that belong to the
// first micro-batch, and the rest.
func splitOffMicroBatch(kBlocks []tileKBlock) (microBatch, rest []tileKBlock) {
	n := 1
	for n < len(kBlocks) && !kBlocks[n].startsMicroBatch {
		n++
	}
	return kBlocks[:n], kBlocks[n:]
}

// countTiles returns the total number of Winograd tiles in a list of
// consecutive K blocks.
func countTiles(kBlocks []tileKBlock) int {
	last := kBlocks[len(kBlocks)-1]
	return last.firstTile + last.numTiles - kBlocks[0].firstTile
}

// A partitionedWeightGradientJob is a thread pool job in which each task computes the
// gradients of one part of the weights. The task sums over all Winograd tiles,
// one group of tiles after another.
type partitionedWeightGradientJob weightGradientPass

func (j *partitionedWeightGradientJob) Do(th *threads.Thread, task int) {
	g := (*weightGradientPass)(j)
	row, panel := task/g.panelPartition.NumParts, task%g.panelPartition.NumParts
	p := weightGradientTask{
		pass: g, thread: th, threadState: threadStates.Of(th),
		firstInChannel: 16 * g.inChannelPartition.PartStart(row), endInChannel: min(16*g.inChannelPartition.PartStart(row+1), g.shape.C),
		firstOutChannel: g.gemmKernels.TileWidth * g.panelPartition.PartStart(panel), endOutChannel: min(g.gemmKernels.TileWidth*g.panelPartition.PartStart(panel+1), g.shape.O),
	}
	scratch, memory := th.Space(g.weightPartScratchFloats()), g.weightPartBuffers[task*g.weightPartBufferFloats():][:g.weightPartBufferFloats()]
	p.transformScratch, scratch = scratch[:tileTransformScratchFloats], scratch[tileTransformScratchFloats:]
	p.winogradDomainSums, p.spatialGradScratch = scratch[:g.blockWinogradDomainSumFloats()], scratch[g.blockWinogradDomainSumFloats():]
	carried := g.numCrossGroupChannelBlocks * g.panelPartition.MaxPartLength() * g.crossGroupSumFloatsPerBlock()
	p.crossTileGroupSums, p.transformedTileBuffer = memory[:carried], memory[carried:]
	for rest := g.kBlocks; len(rest) > 0; {
		var group []tileKBlock
		group, rest = splitOffTileGroup(rest, g.weightPartTileGroupLimit())
		p.accumulateTileGroup(group, len(rest) == 0)
	}
	p.threadState.microKernelArgs = gemm.Tile{}
}

// A weightGradientTask is the state of a task that computes the weight gradients for
// the input channels [firstInChannel, endInChannel) and the output channels
// [firstOutChannel, endOutChannel). Only the thread that runs the task uses it.
type weightGradientTask struct {
	pass                           *weightGradientPass
	thread                         *threads.Thread
	threadState                    *threadState
	firstInChannel, endInChannel   int
	firstOutChannel, endOutChannel int
	transformScratch               []float32
	// winogradDomainSums and spatialGradScratch hold the current weight block's gradient sums
	// before and after Winograd's output transform.
	winogradDomainSums, spatialGradScratch []float32
	// crossTileGroupSums holds the gradient sums that outlive a group of tiles, as
	// [block of input channels][panel]. If there is only one tile group, all
	// blocks of input channels reuse the same memory.
	crossTileGroupSums []float32
	// transformedTileBuffer holds the Winograd-transformed tiles of gy and x for the
	// current tile group.
	transformedTileBuffer []float32
}

// accumulateTileGroup adds one group of Winograd tiles to the part's gradient
// sums, and writes the weight gradients after the last tile group. It
// transforms the tiles of gy for the whole tile group at once. It transforms
// the tiles of x for one block of input channels and one micro-batch at a time,
// so that they stay in the core's L2 cache for all panels of output channels.
func (p *weightGradientTask) accumulateTileGroup(group []tileKBlock, isLastGroup bool) {
	g, first := p.pass, group[0].firstTile
	gy := g.gy.channelWindow(p.firstOutChannel, p.endOutChannel-p.firstOutChannel)
	d, rest := allocTransformedTiles(p.transformedTileBuffer, countTiles(group), gy.channels, g.gemmKernels.TileWidth)
	gy.transformTiles(p.threadState, p.transformScratch, g.x.grid.iterateTiles(first, countTiles(group)), &d)
	g.quantiseTiles(p.thread, &d, group)
	for c := p.firstInChannel; c < p.endInChannel; c += g.inChannelsPerBlock() {
		x := g.x.channelWindow(c, min(g.inChannelsPerBlock(), p.endInChannel-c))
		var run []tileKBlock
		for runs := group; len(runs) > 0; {
			run, runs = splitOffMicroBatch(runs)
			begin, tiles := run[0].firstTile, countTiles(run)
			v, _ := allocTransformedTiles(rest, tiles, x.channels, tensor.RoundUp16(x.channels))
			x.transformTiles(p.threadState, p.transformScratch, g.x.grid.iterateTiles(begin, tiles), &v)
			g.quantiseTiles(p.thread, &v, run)
			for o := p.firstOutChannel; o < p.endOutChannel; o += g.gemmKernels.TileWidth {
				s, b := p.blockAccumulators(c, x.channels, o), d.channelBlock(o-p.firstOutChannel)
				b.data = b.data[(begin-first)*b.tileStride:]
				g.accumulatePoints(&p.threadState.microKernelArgs, &s, v.channelBlock(0), b, begin, run, 0, pointsPerTile)
				g.flushFinishedSums(p.thread, &s, run[len(run)-1], isLastGroup && len(runs) == 0)
			}
		}
	}
}

// blockAccumulators returns the gradient accumulators for numInChannels input channels
// from firstInChannel on, and for the panel of output channels that begins at
// firstOutChannel.
func (p *weightGradientTask) blockAccumulators(firstInChannel, numInChannels, firstOutChannel int) weightBlockAccumulators {
	g := p.pass
	i := (firstOutChannel - p.firstOutChannel) / g.gemmKernels.TileWidth
	if g.numCrossGroupChannelBlocks > 1 {
		i += (firstInChannel - p.firstInChannel) / g.inChannelsPerBlock() * g.panelPartition.MaxPartLength()
	}
	carried := p.crossTileGroupSums[i*g.crossGroupSumFloatsPerBlock():][:g.crossGroupSumFloatsPerBlock()]
	s := weightBlockAccumulators{
		firstInChannel: firstInChannel, numInChannels: numInChannels, firstOutChannel: firstOutChannel, panelWidth: min(g.gemmKernels.TileWidth, tensor.RoundUp16(g.shape.O-firstOutChannel)),
		winogradDomainSums: p.winogradDomainSums, treeSumStack: carried[g.crossGroupPointSumFloats:], spatialGradScratch: p.spatialGradScratch, transformScratch: p.transformScratch[:columnPassScratchFloats],
	}
	if g.crossGroupPointSumFloats > 0 {
		s.winogradDomainSums = carried
	}
	return s
}
