package winograd

import (
	"convoy/internal/numeric/threads"
	"convoy/kernels/internal/elementwise"
	"convoy/kernels/internal/gemm"
	"convoy/kernels/internal/split"
	"convoy/kernels/internal/tensor"
)

// This file computes the weight gradient as a split-K GEMM, which suits K
// blocks whose gradient sums are far smaller than their transformed tiles. Each
// thread transforms and multiplies whole K blocks, and stores their sums in the
// Winograd domain. These sums are added afterwards in the fixed order. So the
// transformed tiles stay in one core's cache.

// shouldUseSplitK reports whether the threads should sum different K blocks of
// tiles. The sums of a K block must be far smaller than its transformed tiles,
// and each micro-batch must have enough K blocks to keep all threads busy.
func (g *weightGradientPass) shouldUseSplitK(threads int) bool {
	kBlocks := len(g.kBlocks) / g.numMicroBatches()
	return 3*g.shape.C*g.shape.O <= (g.shape.C+g.shape.O)*g.longestKBlockTiles && split.IsLoadBalanced(kBlocks, threads)
}

func (g *weightGradientPass) runSplitK() {
	p, tg, size := g.pool, &g.currentTileGroup, g.totalWinogradDomainSumFloats()
	maxKBlocks, carried := max(tileGroupFloatsPerThread/size, 1)*p.Threads(), g.numWeightBlocks()*g.blockAccumulatorFloats()
	memory := p.Shared(carried + min(maxKBlocks, len(g.kBlocks))*size)
	tg.sharedAccumulators, g.partialSums = memory[:carried], memory[carried:]
	p.Reserve(max(g.microBatchScratchFloats(), g.tileGroupScratchFloats()))
	var run []tileKBlock
	for rest := g.kBlocks; len(rest) > 0; {
		for run, rest = splitOffMicroBatch(rest); len(run) > 0; {
			tg.kBlocks, run = run[:min(maxKBlocks, len(run))], run[min(maxKBlocks, len(run)):]
			tg.workPartition = split.Partition{NumItems: len(tg.kBlocks), NumParts: min(len(tg.kBlocks), 2*p.Threads())}
			p.Run(tg.workPartition.NumParts, (*splitKWeightGradientJob)(g))
			tg.workPartition = split.Partition{NumItems: pointsPerTile * g.numWeightBlocks(), NumParts: min(pointsPerTile*g.numWeightBlocks(), p.Threads())}
			p.Run(tg.workPartition.NumParts, (*reduceKBlocksJob)(g))
		}
		tg.isLast = len(rest) == 0
		p.Run(g.numWeightBlocks(), (*finishMicroBatchWeightGradJob)(g))
	}
	*tg = tileGroup{}
}

// A splitKWeightGradientJob is the thread pool job that computes partial weight gradients in
// the Winograd domain. Each task transforms and multiplies consecutive K blocks
// of tiles, and stores the sums of each K block separately.
type splitKWeightGradientJob weightGradientPass

func (j *splitKWeightGradientJob) Do(th *threads.Thread, task int) {
	g := (*weightGradientPass)(j)
	first, n := g.currentTileGroup.workPartition.Part(task)
	for i := first; i < first+n; i++ {
		alone := g.currentTileGroup.kBlocks[i]
		alone.startsMicroBatch = true
		g.transformAndAccumulate(th, alone, g.currentTileGroup.kBlocks[i+1:first+n], tensor.NthSlice(g.partialSums, i, g.totalWinogradDomainSumFloats()))
	}
	threadStates.Of(th).microKernelArgs = gemm.Tile{}
}

// A reduceKBlocksJob adds the partial sums of a group of K blocks in order, to
// the totals of their micro-batch. Each task handles a range of the pairs of a
// weight block and a Winograd point.
type reduceKBlocksJob weightGradientPass

func (j *reduceKBlocksJob) Do(th *threads.Thread, task int) {
	g, tg, size := (*weightGradientPass)(j), &j.currentTileGroup, (*weightGradientPass)(j).blockGradMatrixFloats()
	for unit := tg.workPartition.PartStart(task); unit < tg.workPartition.PartStart(task+1); unit++ {
		total := tg.sharedAccumulators[unit/pointsPerTile*g.blockAccumulatorFloats()+unit%pointsPerTile*size:][:size]
		for i, kb := range tg.kBlocks {
			if sums := g.partialSums[i*g.totalWinogradDomainSumFloats()+unit*size:][:size]; kb.startsMicroBatch {
				copy(total, sums)
			} else {
				elementwise.AddTo(th, total, sums)
			}
		}
	}
}
