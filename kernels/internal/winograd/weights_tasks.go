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

// maxMicroBatchSumFloats is the most Winograd-domain gradient sums (36·C·O) for
// which a task may compute a whole micro-batch. Each such task holds all these
// sums in its scratch memory.
const maxMicroBatchSumFloats = 1 << 20

// minTilesPerMicroBatchTask returns the fewest Winograd tiles that a
// micro-batch needs to become a separate task. With that many, the transformed
// tiles have at least as many floats as the gradient sums. It returns
// math.MaxInt if the layer has too many weights for such tasks.
func minTilesPerMicroBatchTask(s tensor.Conv) int {
	if pointsPerTile*s.C*s.O > maxMicroBatchSumFloats {
		return math.MaxInt
	}
	return (s.C*s.O + s.C + s.O - 1) / (s.C + s.O)
}

// allPointSumFloats returns the size of the gradient sums of all weights in the
// Winograd domain, at all 36 points.
func (g *weightGradient) allPointSumFloats() int { return g.numWeightBlocks() * g.pointSumFloats() }

func (g *weightGradient) allTapSumFloats() int { return g.numWeightBlocks() * g.tapSumFloats() }

// numWeightBlocks returns into how many blocks the weights are divided. A block
// is a range of input channels and one panel of output channels.
func (g *weightGradient) numWeightBlocks() int {
	return (g.shape.C + g.inChannelsPerBlock() - 1) / g.inChannelsPerBlock() * g.numPanels()
}

// shouldRunPerMicroBatch reports whether each task should compute the weight
// gradient of one whole micro-batch. The micro-batches must be large enough,
// and numerous enough to keep the threads busy to the end.
func (g *weightGradient) shouldRunPerMicroBatch(threads int) bool {
	n := g.numMicroBatches()
	return split.IsLoadBalanced(n, threads) && countTiles(g.kBlocks)/n >= g.MinTilesPerMicroBatchTask
}

// numMicroBatches returns the number of non-empty micro-batches in the current
// call.
func (g *weightGradient) numMicroBatches() int { return len(g.firstKBlockByMicroBatch) - 1 }

// microBatchScratchFloats returns how much scratch memory a task needs for the
// transformed tiles of one K block and the gradient sums of all weights.
func (g *weightGradient) microBatchScratchFloats() int {
	n := g.longestKBlockTiles
	return tileScratchFloats + transformedTilesFloats(n, g.shape.C, g.inChannelsPerBlock()) + transformedTilesFloats(n, g.gemm.TileWidth, g.gemm.TileWidth) + g.allPointSumFloats()
}

func (g *weightGradient) runPerMicroBatch() {
	p, n := g.pool, g.numMicroBatches()
	g.partialSums = p.Shared(n * g.allTapSumFloats())
	p.Reserve(g.microBatchScratchFloats())
	p.Run(n, (*microBatchJob)(g))
	p.Run(g.numWeightBlocks(), (*reduceMicroBatchesJob)(g))
}

// A microBatchJob is a thread pool job in which each task computes the whole
// weight gradient of one micro-batch.
type microBatchJob weightGradient

func (j *microBatchJob) Do(th *threads.Thread, task int) {
	g := (*weightGradient)(j)
	scratch := th.Space(g.microBatchScratchFloats())
	sums := scratch[len(scratch)-g.allPointSumFloats():]
	kBlocks := g.kBlocks[g.firstKBlockByMicroBatch[task]:g.firstKBlockByMicroBatch[task+1]]
	for i, kb := range kBlocks {
		g.transformAndAccumulate(th, kb, kBlocks[i+1:], sums)
	}
	threadStates.Of(th).tile = gemm.Tile{}
	for o := 0; o < g.shape.O; o += g.gemm.TileWidth {
		for c := 0; c < g.shape.C; c += g.inChannelsPerBlock() {
			s := g.newBlockSums(c, o, sums)
			s.treeStack, s.transformScratch = g.microBatchGradient(&s, task), scratch[:transformScratchFloats]
			g.pushMicroBatchSum(th, &s, tileKBlock{})
		}
	}
}

// transformAndAccumulate transforms the Winograd tiles of one K block, and adds
// their products to the gradient sums of all weights. following lists the K
// blocks that the thread computes next, for prefetching.
func (g *weightGradient) transformAndAccumulate(th *threads.Thread, kb tileKBlock, following []tileKBlock, sums []float32) {
	ts, rest := threadStates.Of(th), th.Space(g.microBatchScratchFloats())
	scratch, tiles := rest[:tileScratchFloats], g.x.grid.iterateTiles(kb.firstTile, kb.numTiles)
	v, rest := allocTransformedTiles(rest[tileScratchFloats:], kb.numTiles, g.shape.C, g.inChannelsPerBlock())
	g.x.transformTiles(ts, scratch, tiles, &v)
	g.quantiseTiles(th, &v, []tileKBlock{kb})
	for o := 0; o < g.shape.O; o += g.gemm.TileWidth {
		gy := g.gy.channelWindow(o, g.gemm.TileWidth)
		d, _ := allocTransformedTiles(rest, kb.numTiles, gy.channels, tensor.RoundUp16(gy.channels))
		gy.transformTiles(ts, scratch, tiles, &d)
		g.quantiseTiles(th, &d, []tileKBlock{kb})
		if g.tilesStayCached {
			g.prefetchNextTiles(&ts.tile, kb, following, o)
		}
		for c := 0; c < g.shape.C; c += g.inChannelsPerBlock() {
			s := g.newBlockSums(c, o, sums)
			g.accumulatePoints(&ts.tile, &s, v.channelBlock(c), d.channelBlock(0), kb.firstTile, []tileKBlock{kb}, 0, pointsPerTile)
		}
	}
}

// prefetchNextTiles makes the micro-kernel t prefetch the feature maps that the
// thread transforms next. These are the next panel of gy in the same K block
// or, after the last panel, x and gy of the following K block.
func (g *weightGradient) prefetchNextTiles(t *gemm.Tile, kb tileKBlock, following []tileKBlock, firstOutput int) {
	iterations := pointsPerTile * g.gemmRowTiling(g.shape.C, min(g.gemm.TileWidth, tensor.RoundUp16(g.shape.O-firstOutput))).NumTiles * g.gemm.PrefetchIterations(g.gemm.NumKSteps(kb.numTiles))
	if firstOutput += g.gemm.TileWidth; firstOutput >= g.shape.O {
		if len(following) == 0 {
			return
		}
		firstOutput, kb = 0, following[0]
		g.x.prefetch(&t.PrefetchStreams[1], kb.firstTile, kb.firstTile+kb.numTiles, iterations)
	}
	gy := g.gy.channelWindow(firstOutput, g.gemm.TileWidth)
	gy.prefetch(&t.PrefetchStreams[0], kb.firstTile, kb.firstTile+kb.numTiles, iterations)
}

// newBlockSums describes the weight block that begins at the given input and
// output channel. sums holds the Winograd-domain sums of all weight blocks, and
// the result points to this block's part. sums may be nil if the caller does
// not need that part.
func (g *weightGradient) newBlockSums(firstInChannel, firstOutput int, sums []float32) weightBlockSums {
	size := g.pointSumFloats()
	s := weightBlockSums{
		firstInChannel: firstInChannel, numInChannels: min(g.inChannelsPerBlock(), g.shape.C-firstInChannel),
		firstOutput: firstOutput, panelWidth: min(g.gemm.TileWidth, tensor.RoundUp16(g.shape.O-firstOutput)),
	}
	if sums != nil {
		s.pointSums = sums[g.weightBlockIndex(&s)*size:][:size]
	}
	return s
}

func (g *weightGradient) weightBlockIndex(s *weightBlockSums) int {
	return s.firstInChannel/g.inChannelsPerBlock()*g.numPanels() + s.firstOutput/g.gemm.TileWidth
}

// microBatchGradient returns the buffer for the gradient of the weight block s
// from a single micro-batch, after the output transform.
func (g *weightGradient) microBatchGradient(s *weightBlockSums, microBatch int) []float32 {
	size := g.allTapSumFloats() / g.numWeightBlocks()
	return g.partialSums[(g.weightBlockIndex(s)*g.numMicroBatches()+microBatch)*size:][:size]
}

// A reduceMicroBatchesJob adds the weight gradients of all micro-batches in the
// fixed summation tree, and writes the total to gw. Each task handles one block
// of the weights.
type reduceMicroBatchesJob weightGradient

func (j *reduceMicroBatchesJob) Do(th *threads.Thread, task int) {
	g := (*weightGradient)(j)
	s := g.newBlockSums(task/g.numPanels()*g.inChannelsPerBlock(), task%g.numPanels()*g.gemm.TileWidth, nil)
	// Each entry of the summation tree's stack accumulates in place, in the
	// buffer of the first micro-batch of its subtree.
	var stack [bits.UintSize][]float32
	for batch, end := range g.firstKBlockByMicroBatch[1:] {
		last := g.kBlocks[end-1]
		stack[last.treeStackDepth] = g.microBatchGradient(&s, batch)
		for i := range last.treeAdditions {
			elementwise.AddTo(th, stack[last.treeStackDepth-i-1], stack[last.treeStackDepth-i])
		}
	}
	s.treeStack = stack[0]
	g.writeGradients(th, &s, th.Space(g.tapSumFloats()))
}

// The rest of this file cuts the weights into one part for each thread: a range
// of input channels by a range of output channels. Each thread transforms the
// tiles of x and gy that its part needs. Transforming some channels twice costs
// less than reading what another core has written, and less than overwriting
// what another core has read.

// transformCostInProducts is the cost of the Winograd transform of one channel
// of one tile, for the cost model. It is the number of multiply-adds at each of
// the 36 points that take as long.
const transformCostInProducts = 32

// partitionWeights divides the weights into at most one part for each thread,
// along the input channels and the panels of output channels. It chooses the
// division with the lowest estimated time.
func (g *weightGradient) partitionWeights(threads int) {
	g.inChannelPartition, g.panelPartition = split.CheapestThreadGrid(threads, tensor.RoundUp16(g.shape.C)/16, g.numPanels(), func(groups, panels int) int {
		return weightPartCost(16*groups, g.gemm.TileWidth*panels)
	})
}

// weightPartCost estimates the time to transform and multiply one Winograd tile
// for the given numbers of input and output channels. The unit is one
// multiply-add at each of the 36 points.
func weightPartCost(inChannels, outputs int) int {
	return inChannels*outputs + (inChannels+outputs)*transformCostInProducts
}

// measurePartMemory sizes the buffers of runPerWeightPart. It finds the most
// tiles that a task transforms at a time, and which gradient sums the task must
// carry from one group of tiles to the next.
func (g *weightGradient) measurePartMemory() {
	g.maxGroupTiles, g.maxMicroBatchRunTiles, g.carriedPointSumFloats, g.carriedChannelBlocks = 0, 0, 0, 1
	var group, run []tileKBlock
	for rest := g.kBlocks; len(rest) > 0; {
		group, rest = splitOffTileGroup(rest, g.maxTilesPerPartGroup())
		g.maxGroupTiles = max(g.maxGroupTiles, countTiles(group))
		if len(rest) > 0 {
			g.carriedChannelBlocks = (16*g.inChannelPartition.MaxPartLength() + g.inChannelsPerBlock() - 1) / g.inChannelsPerBlock()
		}
		if !group[len(group)-1].endsMicroBatch {
			g.carriedPointSumFloats = g.pointSumFloats()
		}
		for len(group) > 0 {
			run, group = splitOffMicroBatch(group)
			g.maxMicroBatchRunTiles = max(g.maxMicroBatchRunTiles, countTiles(run))
		}
	}
}

// carriedFloatsPerBlock returns the size of the gradient sums that one weight
// block carries from one group of tiles to the next: the summation tree's stack
// and, if needed, the Winograd-domain sums.
func (g *weightGradient) carriedFloatsPerBlock() int {
	return g.carriedPointSumFloats + g.treeStackFloats()
}

// partMemoryFloats returns how much of the pool's shared memory one task of
// runPerWeightPart needs, for its carried sums and its transformed tiles.
func (g *weightGradient) partMemoryFloats() int {
	panels := g.panelPartition.MaxPartLength()
	return g.carriedChannelBlocks*panels*g.carriedFloatsPerBlock() +
		transformedTilesFloats(g.maxGroupTiles, panels*g.gemm.TileWidth, g.gemm.TileWidth) +
		transformedTilesFloats(g.maxMicroBatchRunTiles, g.inChannelsPerBlock(), g.inChannelsPerBlock())
}

// partScratchFloats returns how much of its thread's scratch memory one task of
// runPerWeightPart needs.
func (g *weightGradient) partScratchFloats() int {
	return tileScratchFloats + g.pointSumFloats() + g.tapSumFloats()
}

func (g *weightGradient) runPerWeightPart() {
	g.measurePartMemory()
	parts := g.inChannelPartition.NumParts * g.panelPartition.NumParts
	g.partMemory = g.pool.Shared(parts * g.partMemoryFloats())
	g.pool.Reserve(g.partScratchFloats())
	g.pool.Run(parts, (*weightPartsJob)(g))
}

// maxTilesPerPartGroup returns the most Winograd tiles that a task of
// runPerWeightPart should transform in one tile group, so that its transformed
// gy stays within MaxTransformedGyFloats.
func (g *weightGradient) maxTilesPerPartGroup() int {
	return g.MaxTransformedGyFloats / (pointsPerTile * g.gemm.TileWidth * g.panelPartition.MaxPartLength())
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

// A weightPartsJob is a thread pool job in which each task computes the
// gradients of one part of the weights. The task sums over all Winograd tiles,
// one group of tiles after another.
type weightPartsJob weightGradient

func (j *weightPartsJob) Do(th *threads.Thread, task int) {
	g := (*weightGradient)(j)
	row, panel := task/g.panelPartition.NumParts, task%g.panelPartition.NumParts
	p := weightPart{
		gradient: g, thread: th, threadState: threadStates.Of(th),
		firstInChannel: 16 * g.inChannelPartition.PartStart(row), endInChannel: min(16*g.inChannelPartition.PartStart(row+1), g.shape.C),
		firstOutput: g.gemm.TileWidth * g.panelPartition.PartStart(panel), endOutput: min(g.gemm.TileWidth*g.panelPartition.PartStart(panel+1), g.shape.O),
	}
	scratch, memory := th.Space(g.partScratchFloats()), g.partMemory[task*g.partMemoryFloats():][:g.partMemoryFloats()]
	p.scratch, scratch = scratch[:tileScratchFloats], scratch[tileScratchFloats:]
	p.pointSums, p.tapScratch = scratch[:g.pointSumFloats()], scratch[g.pointSumFloats():]
	carried := g.carriedChannelBlocks * g.panelPartition.MaxPartLength() * g.carriedFloatsPerBlock()
	p.carriedSums, p.tileMemory = memory[:carried], memory[carried:]
	for rest := g.kBlocks; len(rest) > 0; {
		var group []tileKBlock
		group, rest = splitOffTileGroup(rest, g.maxTilesPerPartGroup())
		p.accumulateTileGroup(group, len(rest) == 0)
	}
	p.threadState.tile = gemm.Tile{}
}

// A weightPart is the state of a task that computes the weight gradients for
// the input channels [firstInChannel, endInChannel) and the output channels
// [firstOutput, endOutput). Only the thread that runs the task uses it.
type weightPart struct {
	gradient                     *weightGradient
	thread                       *threads.Thread
	threadState                  *threadState
	firstInChannel, endInChannel int
	firstOutput, endOutput       int
	scratch                      []float32
	// pointSums and tapScratch hold the current weight block's gradient sums
	// before and after Winograd's output transform.
	pointSums, tapScratch []float32
	// carriedSums holds the gradient sums that outlive a group of tiles, as
	// [block of input channels][panel]. If there is only one tile group, all
	// blocks of input channels reuse the same memory.
	carriedSums []float32
	// tileMemory holds the Winograd-transformed tiles of gy and x for the
	// current tile group.
	tileMemory []float32
}

// accumulateTileGroup adds one group of Winograd tiles to the part's gradient
// sums, and writes the weight gradients after the last tile group. It
// transforms the tiles of gy for the whole tile group at once. It transforms
// the tiles of x for one block of input channels and one micro-batch at a time,
// so that they stay in the core's L2 cache for all panels of output channels.
func (p *weightPart) accumulateTileGroup(group []tileKBlock, isLastGroup bool) {
	g, first := p.gradient, group[0].firstTile
	gy := g.gy.channelWindow(p.firstOutput, p.endOutput-p.firstOutput)
	d, rest := allocTransformedTiles(p.tileMemory, countTiles(group), gy.channels, g.gemm.TileWidth)
	gy.transformTiles(p.threadState, p.scratch, g.x.grid.iterateTiles(first, countTiles(group)), &d)
	g.quantiseTiles(p.thread, &d, group)
	for c := p.firstInChannel; c < p.endInChannel; c += g.inChannelsPerBlock() {
		x := g.x.channelWindow(c, min(g.inChannelsPerBlock(), p.endInChannel-c))
		var run []tileKBlock
		for runs := group; len(runs) > 0; {
			run, runs = splitOffMicroBatch(runs)
			begin, tiles := run[0].firstTile, countTiles(run)
			v, _ := allocTransformedTiles(rest, tiles, x.channels, tensor.RoundUp16(x.channels))
			x.transformTiles(p.threadState, p.scratch, g.x.grid.iterateTiles(begin, tiles), &v)
			g.quantiseTiles(p.thread, &v, run)
			for o := p.firstOutput; o < p.endOutput; o += g.gemm.TileWidth {
				s, b := p.blockSums(c, x.channels, o), d.channelBlock(o-p.firstOutput)
				b.data = b.data[(begin-first)*b.tileStride:]
				g.accumulatePoints(&p.threadState.tile, &s, v.channelBlock(0), b, begin, run, 0, pointsPerTile)
				g.finishKBlocks(p.thread, &s, run[len(run)-1], isLastGroup && len(runs) == 0)
			}
		}
	}
}

// blockSums returns the gradient accumulators for numInChannels input channels
// from firstInChannel on, and for the panel of output channels that begins at
// firstOutput.
func (p *weightPart) blockSums(firstInChannel, numInChannels, firstOutput int) weightBlockSums {
	g := p.gradient
	i := (firstOutput - p.firstOutput) / g.gemm.TileWidth
	if g.carriedChannelBlocks > 1 {
		i += (firstInChannel - p.firstInChannel) / g.inChannelsPerBlock() * g.panelPartition.MaxPartLength()
	}
	carried := p.carriedSums[i*g.carriedFloatsPerBlock():][:g.carriedFloatsPerBlock()]
	s := weightBlockSums{
		firstInChannel: firstInChannel, numInChannels: numInChannels, firstOutput: firstOutput, panelWidth: min(g.gemm.TileWidth, tensor.RoundUp16(g.shape.O-firstOutput)),
		pointSums: p.pointSums, treeStack: carried[g.carriedPointSumFloats:], tapScratch: p.tapScratch, transformScratch: p.scratch[:transformScratchFloats],
	}
	if g.carriedPointSumFloats > 0 {
		s.pointSums = carried
	}
	return s
}
