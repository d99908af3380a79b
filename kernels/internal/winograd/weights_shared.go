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
	// carriedSums holds the accumulators that outlive a task: the
	// Winograd-domain sums and the summation tree's stack of each weight block.
	// It is empty if each task keeps them in its own scratch memory.
	carriedSums []float32
}

// tileGroupFloatsPerThread is about how many floats each thread produces for
// one group of tiles of the weight gradient, before the threads synchronise.
// The floats are transformed tiles, or partial sums with split-K.
const tileGroupFloatsPerThread = 64 << 10

// shouldShareTransforms reports whether sharing the transformed tiles among the
// threads is faster than giving each thread a part of the weights and its own
// transforms. The cost model makes sharing a quarter slower, because cores then
// read what other cores have written.
func (g *weightGradient) shouldShareTransforms(threads int) bool {
	part := weightPartCost(16*g.inChannelPartition.MaxPartLength(), g.gemm.TileWidth*g.panelPartition.MaxPartLength())
	return 4*threads*part > 5*weightPartCost(tensor.RoundUp16(g.shape.C), g.gemm.TileWidth*g.numPanels())
}

// parallelisesOverPoints reports whether the GEMM tasks are single Winograd
// points of the weight blocks. That is so if tasks of whole weight blocks would
// leave threads idle.
func (g *weightGradient) parallelisesOverPoints() bool {
	n := g.pool.Threads()
	return 7*split.EvenPartition(g.numWeightBlocks(), n).NumParts*n > 8*g.numWeightBlocks()
}

// targetTilesPerGroup returns about how many Winograd tiles the threads
// transform and multiply in one tile group. The transformed tiles should
// outweigh the gradient sums, which each tile group reads and writes.
func (g *weightGradient) targetTilesPerGroup() int {
	c, o := g.shape.C, g.shape.O
	return min(max(g.pool.Threads()*tileGroupFloatsPerThread/(pointsPerTile*(c+o)), min(4*c*o/(c+o), 256)), g.MaxTransformedGyFloats)
}

// nextSharedTileGroup splits the K blocks of the next tile group with shared
// transforms off the front of kBlocks. If the GEMM tasks are single Winograd
// points, the tile group does not extend past the end of its first micro-batch.
func (g *weightGradient) nextSharedTileGroup(kBlocks []tileKBlock) (group, rest []tileKBlock) {
	group, _ = splitOffTileGroup(kBlocks, g.targetTilesPerGroup())
	if g.parallelisesOverPoints() {
		group, _ = splitOffMicroBatch(group)
	}
	return group, kBlocks[len(group):]
}

func (g *weightGradient) runSharedTransforms() {
	p, tg := g.pool, &g.currentGroup
	maxTiles, carried := 0, 0
	for rest := g.kBlocks; len(rest) > 0; {
		tg.kBlocks, rest = g.nextSharedTileGroup(rest)
		maxTiles = max(maxTiles, countTiles(tg.kBlocks))
		if len(rest) > 0 || g.parallelisesOverPoints() {
			carried = g.numWeightBlocks() * g.blockAccumulatorFloats()
		}
	}
	memory := p.Shared(carried + transformedTilesFloats(maxTiles, g.shape.C, g.inChannelsPerBlock()) + transformedTilesFloats(maxTiles, g.shape.O, g.gemm.TileWidth))
	if carried > 0 {
		tg.carriedSums = memory[:carried]
	}
	p.Reserve(g.tileGroupScratchFloats())
	for rest := g.kBlocks; len(rest) > 0; {
		tg.kBlocks, rest = g.nextSharedTileGroup(rest)
		tiles, free := countTiles(tg.kBlocks), memory[carried:]
		tg.xTiles, free = allocTransformedTiles(free, tiles, g.shape.C, g.inChannelsPerBlock())
		tg.gyTiles, _ = allocTransformedTiles(free, tiles, g.shape.O, g.gemm.TileWidth)
		tg.isLast, tg.transformPartition = len(rest) == 0, split.Partition{NumItems: tiles, NumParts: min(tiles, 2*p.Threads())}
		p.Run(2*tg.transformPartition.NumParts, (*transformTilesJob)(g))
		if g.gemm.IsInt16 {
			p.Run(pointsPerTile, (*quantiseTileGroupJob)(g))
		}
		g.multiplyTileGroup()
	}
	*tg = tileGroup{}
}

func (g *weightGradient) multiplyTileGroup() {
	p, tg := g.pool, &g.currentGroup
	if !g.parallelisesOverPoints() {
		tg.workPartition = split.Partition{NumItems: g.numWeightBlocks(), NumParts: min(g.numWeightBlocks(), 4*p.Threads())}
		p.Run(tg.workPartition.NumParts, (*accumulateBlocksJob)(g))
		return
	}
	units := pointsPerTile * g.numWeightBlocks()
	tg.workPartition = split.Partition{NumItems: units, NumParts: min(units, 3*p.Threads())}
	p.Run(tg.workPartition.NumParts, (*accumulatePointsJob)(g))
	if tg.kBlocks[len(tg.kBlocks)-1].endsMicroBatch {
		p.Run(g.numWeightBlocks(), (*finishMicroBatchJob)(g))
	}
}

// blockAccumulatorFloats returns the size of one weight block's accumulators:
// its sums at the 36 Winograd points, and its stack of the summation tree.
func (g *weightGradient) blockAccumulatorFloats() int {
	return g.pointSumFloats() + g.treeStackFloats()
}

// tileGroupScratchFloats returns how much scratch memory a task needs to transform
// tiles, or to multiply and finish one weight block, within a tileGroup.
func (g *weightGradient) tileGroupScratchFloats() int {
	return tileScratchFloats + g.tapSumFloats() + g.blockAccumulatorFloats()
}

// blockSumsForTileGroup returns the gradient accumulators of the weight block
// with the given index. They lie in the tile group's shared memory if they must
// outlive the task, and otherwise in the thread's scratch memory.
func (g *weightGradient) blockSumsForTileGroup(th *threads.Thread, block int) weightBlockSums {
	space := th.Space(g.tileGroupScratchFloats())
	accumulators := space[tileScratchFloats+g.tapSumFloats():]
	if g.currentGroup.carriedSums != nil {
		accumulators = tensor.NthSlice(g.currentGroup.carriedSums, block, g.blockAccumulatorFloats())
	}
	s := g.newBlockSums(block/g.numPanels()*g.inChannelsPerBlock(), block%g.numPanels()*g.gemm.TileWidth, nil)
	s.pointSums, s.treeStack = accumulators[:g.pointSumFloats()], accumulators[g.pointSumFloats():]
	s.transformScratch, s.tapScratch = space[:transformScratchFloats], space[tileScratchFloats:][:g.tapSumFloats()]
	return s
}

// A transformTilesJob applies the Winograd transforms to the tiles of the
// current tile group. Each task transforms a range of the tiles of either x or
// gy into the shared buffers.
type transformTilesJob weightGradient

func (j *transformTilesJob) Do(th *threads.Thread, task int) {
	tg, from, to := &j.currentGroup, &j.x, &j.currentGroup.xTiles
	if task >= tg.transformPartition.NumParts {
		task, from, to = task-tg.transformPartition.NumParts, &j.gy, &tg.gyTiles
	}
	first, n := tg.transformPartition.Part(task)
	tiles := j.x.grid.iterateTiles(tg.kBlocks[0].firstTile+first, n)
	tiles.matrixRow += first
	from.transformTiles(threadStates.Of(th), th.Space(tileScratchFloats), tiles, to)
}

// An accumulateBlocksJob multiplies the current tile group's transformed tiles,
// and adds the products to the weight gradient. Each task handles consecutive
// weight blocks, at all 36 Winograd points.
type accumulateBlocksJob weightGradient

func (j *accumulateBlocksJob) Do(th *threads.Thread, task int) {
	g, tg, t := (*weightGradient)(j), &j.currentGroup, &threadStates.Of(th).tile
	for i := tg.workPartition.PartStart(task); i < tg.workPartition.PartStart(task+1); i++ {
		s := g.blockSumsForTileGroup(th, i)
		var run []tileKBlock
		for runs := tg.kBlocks; len(runs) > 0; {
			run, runs = splitOffMicroBatch(runs)
			g.accumulatePoints(t, &s, tg.xTiles.channelBlock(s.firstInChannel), tg.gyTiles.channelBlock(s.firstOutput), tg.kBlocks[0].firstTile, run, 0, pointsPerTile)
			g.finishKBlocks(th, &s, run[len(run)-1], tg.isLast && len(runs) == 0)
		}
	}
	*t = gemm.Tile{}
}

// An accumulatePointsJob multiplies the current tile group's transformed tiles,
// and adds the products to the weight gradient. Each task handles a range of
// the pairs of a weight block and a Winograd point.
type accumulatePointsJob weightGradient

func (j *accumulatePointsJob) Do(th *threads.Thread, task int) {
	g, tg, t := (*weightGradient)(j), &j.currentGroup, &threadStates.Of(th).tile
	for i := tg.workPartition.PartStart(task); i < tg.workPartition.PartStart(task+1); i++ {
		s, point := g.blockSumsForTileGroup(th, i%g.numWeightBlocks()), i/g.numWeightBlocks()
		g.accumulatePoints(t, &s, tg.xTiles.channelBlock(s.firstInChannel), tg.gyTiles.channelBlock(s.firstOutput), tg.kBlocks[0].firstTile, tg.kBlocks, point, point+1)
	}
	*t = gemm.Tile{}
}

// A finishMicroBatchJob applies the output transform to a finished
// micro-batch's sums, and adds them in the summation tree. After the last
// micro-batch, it writes the weight gradient. Each task handles one weight
// block.
type finishMicroBatchJob weightGradient

func (j *finishMicroBatchJob) Do(th *threads.Thread, task int) {
	g, tg := (*weightGradient)(j), &j.currentGroup
	s := g.blockSumsForTileGroup(th, task)
	g.finishKBlocks(th, &s, tg.kBlocks[len(tg.kBlocks)-1], tg.isLast)
}
