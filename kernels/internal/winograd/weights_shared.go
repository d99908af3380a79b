package winograd

import (
	"convoy/internal/numeric/threads"
	"convoy/kernels/internal/gemm"
	"convoy/kernels/internal/split"
	"convoy/kernels/internal/tensor"
)

// This file computes the weight gradient with shared Winograd transforms. If
// many threads each took a part of the weights, they would all transform the
// same tiles. Instead, the threads process one group of tiles at a time: they
// first divide the transforms of the group's tiles among themselves, and then
// its GEMMs. A GEMM task takes whole blocks of the weights or, if there are too
// few blocks, single Winograd points of the blocks.

// A tileGroup is the K blocks of Winograd tiles that the threads transform and
// multiply between two synchronisations, with the buffers that the threads
// share. Only the calling thread changes its fields, between the runs of the
// thread pool.
type tileGroup struct {
	kBlocks         []tileKBlock
	isLast          bool
	xTiles, gyTiles transformedTiles
	// transformPartition divides the tile group's tiles among the tasks that
	// apply the Winograd transforms.
	transformPartition split.Partition
	// workPartition divides the work of the thread pool's current run among its
	// tasks. Depending on the job, the items are weight blocks, pairs of a
	// weight block and a Winograd point, or K blocks.
	workPartition split.Partition
	// sharedAccumulators holds the accumulators that outlive a task: the
	// Winograd-domain sums and the summation tree's stack of each weight block.
	// It is empty if each task keeps them in its own scratch memory.
	sharedAccumulators []float32
}

// tileGroupFloatsPerThread is about how many floats each thread produces for
// one group of tiles of the weight gradient, before the threads synchronise.
// The floats are transformed tiles, or partial sums with split-K.
const tileGroupFloatsPerThread = 64 << 10

// shouldShareTransformedTiles reports whether sharing the transformed tiles among the
// threads is faster than giving each thread a part of the weights and its own
// transforms. The cost model makes sharing a quarter slower, because cores then
// read what other cores have written.
func (g *weightGradientPass) shouldShareTransformedTiles(threads int) bool {
	part := weightPartCost(16*g.inChannelPartition.MaxPartLength(), g.gemmKernels.TileWidth*g.panelPartition.MaxPartLength())
	return 4*threads*part > 5*weightPartCost(tensor.RoundUp16(g.shape.C), g.gemmKernels.TileWidth*g.numPanels())
}

// parallelisesOverPoints reports whether the GEMM tasks are single Winograd
// points of the weight blocks. That is so if tasks of whole weight blocks would
// leave threads idle.
func (g *weightGradientPass) parallelisesOverPoints() bool {
	n := g.pool.Threads()
	return 7*split.EvenPartition(g.numWeightBlocks(), n).NumParts*n > 8*g.numWeightBlocks()
}

// targetTilesPerGroup returns about how many Winograd tiles the threads
// transform and multiply in one tile group. The transformed tiles should
// outweigh the gradient sums, which each tile group reads and writes.
func (g *weightGradientPass) targetTilesPerGroup() int {
	c, o := g.shape.C, g.shape.O
	return min(max(g.pool.Threads()*tileGroupFloatsPerThread/(pointsPerTile*(c+o)), min(4*c*o/(c+o), 256)), g.MaxTransformedGyFloats)
}

// nextSharedTileGroup splits the K blocks of the next tile group with shared
// transforms off the front of kBlocks. If the GEMM tasks are single Winograd
// points, the tile group does not extend past the end of its first micro-batch.
func (g *weightGradientPass) nextSharedTileGroup(kBlocks []tileKBlock) (group, rest []tileKBlock) {
	group, _ = splitOffTileGroup(kBlocks, g.targetTilesPerGroup())
	if g.parallelisesOverPoints() {
		group, _ = splitOffMicroBatch(group)
	}
	return group, kBlocks[len(group):]
}

func (g *weightGradientPass) runSharedTransforms() {
	p, tg := g.pool, &g.currentTileGroup
	maxTiles, carried := 0, 0
	for rest := g.kBlocks; len(rest) > 0; {
		tg.kBlocks, rest = g.nextSharedTileGroup(rest)
		maxTiles = max(maxTiles, countTiles(tg.kBlocks))
		if len(rest) > 0 || g.parallelisesOverPoints() {
			carried = g.numWeightBlocks() * g.blockAccumulatorFloats()
		}
	}
	memory := p.Shared(carried + transformedTilesFloats(maxTiles, g.shape.C, g.inChannelsPerBlock()) + transformedTilesFloats(maxTiles, g.shape.O, g.gemmKernels.TileWidth))
	if carried > 0 {
		tg.sharedAccumulators = memory[:carried]
	}
	p.Reserve(g.tileGroupScratchFloats())
	for rest := g.kBlocks; len(rest) > 0; {
		tg.kBlocks, rest = g.nextSharedTileGroup(rest)
		tiles, free := countTiles(tg.kBlocks), memory[carried:]
		tg.xTiles, free = allocTransformedTiles(free, tiles, g.shape.C, g.inChannelsPerBlock())
		tg.gyTiles, _ = allocTransformedTiles(free, tiles, g.shape.O, g.gemmKernels.TileWidth)
		tg.isLast, tg.transformPartition = len(rest) == 0, split.Partition{NumItems: tiles, NumParts: min(tiles, 2*p.Threads())}
		p.Run(2*tg.transformPartition.NumParts, (*transformTilesJob)(g))
		if g.gemmKernels.IsInt16 {
			p.Run(pointsPerTile, (*quantiseTileGroupJob)(g))
		}
		g.multiplyTileGroup()
	}
	*tg = tileGroup{}
}

func (g *weightGradientPass) multiplyTileGroup() {
	p, tg := g.pool, &g.currentTileGroup
	if !g.parallelisesOverPoints() {
		tg.workPartition = split.Partition{NumItems: g.numWeightBlocks(), NumParts: min(g.numWeightBlocks(), 4*p.Threads())}
		p.Run(tg.workPartition.NumParts, (*accumulateWeightBlocksJob)(g))
		return
	}
	units := pointsPerTile * g.numWeightBlocks()
	tg.workPartition = split.Partition{NumItems: units, NumParts: min(units, 3*p.Threads())}
	p.Run(tg.workPartition.NumParts, (*weightGradPerPointJob)(g))
	if tg.kBlocks[len(tg.kBlocks)-1].endsMicroBatch {
		p.Run(g.numWeightBlocks(), (*finishMicroBatchWeightGradJob)(g))
	}
}

// blockAccumulatorFloats returns the size of one weight block's accumulators:
// its sums at the 36 Winograd points, and its stack of the summation tree.
func (g *weightGradientPass) blockAccumulatorFloats() int {
	return g.blockWinogradDomainSumFloats() + g.treeSumStackFloats()
}

// tileGroupScratchFloats returns how much scratch memory a task needs to transform
// tiles, or to multiply and finish one weight block, within a tileGroup.
func (g *weightGradientPass) tileGroupScratchFloats() int {
	return tileTransformScratchFloats + g.blockSpatialGradFloats() + g.blockAccumulatorFloats()
}

// blockAccumulatorsForTileGroup returns the gradient accumulators of the weight block
// with the given index. They lie in the tile group's shared memory if they must
// outlive the task, and otherwise in the thread's scratch memory.
func (g *weightGradientPass) blockAccumulatorsForTileGroup(th *threads.Thread, block int) weightBlockAccumulators {
	space := th.Space(g.tileGroupScratchFloats())
	accumulators := space[tileTransformScratchFloats+g.blockSpatialGradFloats():]
	if g.currentTileGroup.sharedAccumulators != nil {
		accumulators = tensor.NthSlice(g.currentTileGroup.sharedAccumulators, block, g.blockAccumulatorFloats())
	}
	s := g.newBlockAccumulators(block/g.numPanels()*g.inChannelsPerBlock(), block%g.numPanels()*g.gemmKernels.TileWidth, nil)
	s.winogradDomainSums, s.treeSumStack = accumulators[:g.blockWinogradDomainSumFloats()], accumulators[g.blockWinogradDomainSumFloats():]
	s.transformScratch, s.spatialGradScratch = space[:columnPassScratchFloats], space[tileTransformScratchFloats:][:g.blockSpatialGradFloats()]
	return s
}

// A transformTilesJob applies the Winograd transforms to the tiles of the
// current tile group. Each task transforms a range of the tiles of either x or
// gy into the shared buffers.
type transformTilesJob weightGradientPass

func (j *transformTilesJob) Do(th *threads.Thread, task int) {
	tg, from, to := &j.currentTileGroup, &j.x, &j.currentTileGroup.xTiles
	if task >= tg.transformPartition.NumParts {
		task, from, to = task-tg.transformPartition.NumParts, &j.gy, &tg.gyTiles
	}
	first, n := tg.transformPartition.Part(task)
	tiles := j.x.grid.iterateTiles(tg.kBlocks[0].firstTile+first, n)
	tiles.gemmRow += first
	from.transformTiles(threadStates.Of(th), th.Space(tileTransformScratchFloats), tiles, to)
}

// An accumulateWeightBlocksJob multiplies the current tile group's transformed tiles,
// and adds the products to the weight gradient. Each task handles consecutive
// weight blocks, at all 36 Winograd points.
type accumulateWeightBlocksJob weightGradientPass

func (j *accumulateWeightBlocksJob) Do(th *threads.Thread, task int) {
	g, tg, t := (*weightGradientPass)(j), &j.currentTileGroup, &threadStates.Of(th).microKernelArgs
	for i := tg.workPartition.PartStart(task); i < tg.workPartition.PartStart(task+1); i++ {
		s := g.blockAccumulatorsForTileGroup(th, i)
		var run []tileKBlock
		for runs := tg.kBlocks; len(runs) > 0; {
			run, runs = splitOffMicroBatch(runs)
			g.accumulatePoints(t, &s, tg.xTiles.channelBlock(s.firstInChannel), tg.gyTiles.channelBlock(s.firstOutChannel), tg.kBlocks[0].firstTile, run, 0, pointsPerTile)
			g.flushFinishedSums(th, &s, run[len(run)-1], tg.isLast && len(runs) == 0)
		}
	}
	*t = gemm.Tile{}
}

// A weightGradPerPointJob multiplies the current tile group's transformed tiles,
// and adds the products to the weight gradient. Each task handles a range of
// the pairs of a weight block and a Winograd point.
type weightGradPerPointJob weightGradientPass

func (j *weightGradPerPointJob) Do(th *threads.Thread, task int) {
	g, tg, t := (*weightGradientPass)(j), &j.currentTileGroup, &threadStates.Of(th).microKernelArgs
	for i := tg.workPartition.PartStart(task); i < tg.workPartition.PartStart(task+1); i++ {
		s, point := g.blockAccumulatorsForTileGroup(th, i%g.numWeightBlocks()), i/g.numWeightBlocks()
		g.accumulatePoints(t, &s, tg.xTiles.channelBlock(s.firstInChannel), tg.gyTiles.channelBlock(s.firstOutChannel), tg.kBlocks[0].firstTile, tg.kBlocks, point, point+1)
	}
	*t = gemm.Tile{}
}

// A finishMicroBatchWeightGradJob applies the output transform to a finished
// micro-batch's sums, and adds them in the summation tree. After the last
// micro-batch, it writes the weight gradient. Each task handles one weight
// block.
type finishMicroBatchWeightGradJob weightGradientPass

func (j *finishMicroBatchWeightGradJob) Do(th *threads.Thread, task int) {
	g, tg := (*weightGradientPass)(j), &j.currentTileGroup
	s := g.blockAccumulatorsForTileGroup(th, task)
	g.flushFinishedSums(th, &s, tg.kBlocks[len(tg.kBlocks)-1], tg.isLast)
}
