package direct

import (
	"convoy/internal/numeric/threads"
	"convoy/kernels/internal/split"
	"convoy/kernels/internal/tensor"
)

// This file computes the weight gradient as a split-K GEMM. A layer with few
// weights has few weight blocks to divide among threads, and each block reads
// all feature maps. So the threads instead sum different K blocks of pixels,
// and split.ParallelSplitKSum adds their partial sums in the fixed order.

// splitKCyclesPerPixel estimates the CPU cycles that the busiest thread spends
// on each output pixel, if the threads sum different K blocks of pixels. The
// result is comparable with that of busiestThreadCyclesPerPixel.
func (g *weightGradientPass) splitKCyclesPerPixel(d weightPartition, threads int) float64 {
	n := len(g.kBlocks)
	last := g.kBlocks[n-1]
	stored := float64(g.shape.NumWeights()*n) / float64((last.FirstPixel+last.NumPixels())*threads) // storing and adding a partial sum costs one cycle
	return g.blockCyclesPerPixel(d)*float64(split.EvenPartition(n*d.numBlocks(), threads).NumParts)/float64(n) + stored
}

// runSplitK computes the weight gradient with the K blocks of pixels divided
// among the threads, and then writes the totals to gw and gb.
func (g *weightGradientPass) runSplitK() {
	p := g.currentCall.pool
	_, outputs, weights := g.largestWeightBlockSize(g.weightPartition)
	g.currentCall.splitKTotals = g.splitKSum.Compute(p, g.kBlocks, g.currentCall.microBatchBounds, g.numBlocks(), outputs*(weights+1), (*splitKWeightGradientJob)(g))
	p.Run(g.numBlocks()*outputs/g.gemmKernels.TileWidth, (*writeSplitKGradientsJob)(g))
}

// A splitKWeightGradientJob computes the partial weight gradients of consecutive K blocks of
// pixels, for one block of the weights. It implements split.KBlockJob.
type splitKWeightGradientJob weightGradientPass

func (j *splitKWeightGradientJob) SumKBlocks(th *threads.Thread, block int, kBlocks []split.TreeSumKBlock, sums tensor.Maps) {
	g, last := (*weightGradientPass)(j), kBlocks[len(kBlocks)-1]
	b, _ := g.beginWeightBlock(th, block)
	b.endPixel = last.FirstPixel + last.NumPixels()
	for i := range kBlocks {
		b.gradientSums = sums.FromPixel(i).V
		g.processKBlock(b, kBlocks[i].WeightGradKBlock)
	}
	b.clearPointers()
}

// A writeSplitKGradientsJob is the thread pool job that copies the totals of a
// split-K sum to the weight and bias gradients. Each task writes one panel of
// one weight block.
type writeSplitKGradientsJob weightGradientPass

func (j *writeSplitKGradientsJob) Do(th *threads.Thread, task int) {
	g := (*weightGradientPass)(j)
	b, _ := g.beginWeightBlock(th, task%g.numBlocks())
	b.gradientSums = tensor.NthSlice(g.currentCall.splitKTotals, task%g.numBlocks(), len(g.currentCall.splitKTotals)/g.numBlocks())
	if o := task / g.numBlocks() * g.gemmKernels.TileWidth; o < b.numOutChannels {
		g.writeWeightGradientPanel(b, o)
	}
	b.clearPointers()
}
