package winograd

import (
	"math"
	"unsafe"

	"convoy/internal/numeric/threads"
	"convoy/kernels/internal/split"
	"convoy/kernels/internal/tensor"
)

// This file computes the weight gradient for short micro-batches. If a
// micro-batch has few Winograd tiles, storing its sums at the 36 points takes
// longer than computing them. So one fused kernel does both the GEMMs and the
// output transform, in registers and in the L1 cache. It works on a square of
// the weights: 16 input channels by 16 output channels. The threads share the
// transforms of a group of micro-batches, and then divide the squares among
// themselves.

// A shortSums is the argument of the fused weight gradient kernel for one
// micro-batch with few Winograd tiles. The kernel sums the products of the
// tiles transformedInput and transformedOutputGrad at all 36 points. It
// transforms the sums to a square of weight gradients, [16 input
// channels][kernel taps][16 output channels]. It then pops numPartialSumsToAdd
// squares from the summation tree's stack, adds them, and pushes the result.
// internal/gen depends on the names and the layout.
type shortSums struct {
	// transformedInput and transformedOutputGrad point to the transformed tiles
	// of the input x and of the output gradient gy, as [tile][36 points][16
	// channels]. The tiles are tileMajorStrideFloats apart.
	transformedInput, transformedOutputGrad unsafe.Pointer
	// numTiles is the number of Winograd tiles in the micro-batch, and
	// bytesPerOperand is their total size in each of the two operands.
	numTiles, bytesPerOperand uintptr
	// partialSumStack points to the first free entry of the summation tree's
	// stack. Each entry holds the weight gradients of 16×16 channels.
	partialSumStack     unsafe.Pointer
	numPartialSumsToAdd uintptr
	// scratch points to shortMicroBatchScratchFloats floats, for the kernel's
	// intermediate results.
	scratch   unsafe.Pointer
	constants *winogradConstants
	// inputPrefetchAddress and outputGradPrefetchAddress are the addresses of
	// the next transformed tiles of x and gy to prefetch. In each iteration,
	// the kernel prefetches one cache line at each address, and advances the
	// addresses by inputPrefetchStride and outputGradPrefetchStride bytes.
	inputPrefetchAddress, inputPrefetchStride, outputGradPrefetchAddress, outputGradPrefetchStride uintptr
}

const (
	// tileMajorStrideFloats is the stride between transformed tiles in the
	// layout [tile][36 points][16 channels], with one cache line of padding.
	tileMajorStrideFloats = (pointsPerTile + 1) * 16
	// shortMicroBatchScratchFloats is the size of the scratch memory of the fused
	// weight gradient kernel for short micro-batches.
	shortMicroBatchScratchFloats = 8 * 5 * 6 * 16
)

// defaultMaxShortMicroBatchTiles is the most Winograd tiles in a micro-batch for
// which the weight gradient uses the fused kernel. With so few tiles, storing
// the sums at the 36 points would take longer than computing them.
const defaultMaxShortMicroBatchTiles = 12

// max16x16WeightBlocksPerTaskAxis limits a task of the short micro-batch kernel to this
// many squares of 16×16 weights along the input channels and along the output
// channels. The operands and the summation stacks of so few squares stay in the
// L2 cache.
const max16x16WeightBlocksPerTaskAxis = 2

// shouldUseShortMicroBatchKernel reports whether to compute the weight gradient with
// the fused kernel for short micro-batches. Each micro-batch must be a single K
// block of few tiles, and there must be a square of 16×16 weights for each
// thread. The kernel exists only in float32, and not for every instruction set.
func (g *weightGradientPass) shouldUseShortMicroBatchKernel(threads int) bool {
	squares := tensor.RoundUp16(g.shape.C) / 16 * tensor.RoundUp16(g.shape.O) / 16
	fewTiles := g.longestKBlockTiles <= g.MaxShortMicroBatchTiles && len(g.kBlocks) == g.numMicroBatches()
	return fewTiles && squares >= threads && !g.gemmKernels.IsInt16 && loops.Active().fusedWeightGradByKernelSize[g.shape.KH] != nil
}

// treeSumStackFloatsPer16x16Block returns the size of the summation tree's stack for one
// square of the weights, which has 16 input and 16 output channels.
func (g *weightGradientPass) treeSumStackFloatsPer16x16Block() int {
	return split.MaxTreeStackDepth(g.microBatchBounds) * 16 * g.shape.KH * g.shape.KW * 16
}

func (g *weightGradientPass) runShortMicroBatches() {
	p, tg, c, o := g.pool, &g.currentTileGroup, tensor.RoundUp16(g.shape.C), tensor.RoundUp16(g.shape.O)
	g.shortMicroBatchInChannelParts, g.shortMicroBatchOutChannelParts = split.EvenPartition(c/16, max16x16WeightBlocksPerTaskAxis), split.EvenPartition(o/16, max16x16WeightBlocksPerTaskAxis)
	if p.Threads() > 1 {
		g.shortMicroBatchOutChannelParts.NumParts = max(g.shortMicroBatchOutChannelParts.NumParts, p.Parts(g.shortMicroBatchInChannelParts.NumParts, o/16))
		g.shortMicroBatchInChannelParts.NumParts = max(g.shortMicroBatchInChannelParts.NumParts, p.Parts(g.shortMicroBatchOutChannelParts.NumParts, c/16))
	}
	maxTiles, carried := min(max(g.targetTilesPerGroup(), g.longestKBlockTiles), countTiles(g.kBlocks)), 0
	if maxTiles < countTiles(g.kBlocks) {
		carried = c / 16 * o / 16 * g.treeSumStackFloatsPer16x16Block()
	}
	memory := p.Shared(carried + (c+o)/16*maxTiles*tileMajorStrideFloats)
	p.Reserve(g.shortMicroBatchTaskFloats())
	for rest := g.kBlocks; len(rest) > 0; {
		tg.kBlocks, rest = splitOffTileGroup(rest, maxTiles)
		tiles := countTiles(tg.kBlocks)
		tg.xTiles = transformedTiles{data: memory[carried:], numTiles: tiles, paddedChannels: c, channelsPerBlock: 16, isTileMajor: true}
		tg.gyTiles = transformedTiles{data: tg.xTiles.data[c/16*tiles*tileMajorStrideFloats:], numTiles: tiles, paddedChannels: o, channelsPerBlock: 16, isTileMajor: true}
		tg.sharedAccumulators, tg.isLast, tg.transformPartition = memory[:carried], len(rest) == 0, split.Partition{NumItems: tiles, NumParts: min(tiles, max(p.Threads(), tiles*c/2048))}
		p.Run(2*tg.transformPartition.NumParts, (*shortMicroBatchTransformJob)(g))
		p.Run(g.shortMicroBatchInChannelParts.NumParts*g.shortMicroBatchOutChannelParts.NumParts, (*shortMicroBatchWeightGradJob)(g))
	}
	*tg = tileGroup{}
}

// shortMicroBatchTaskFloats returns how much scratch memory each task needs if the
// weight gradient uses the fused kernel for short micro-batches.
func (g *weightGradientPass) shortMicroBatchTaskFloats() int {
	return max(tileTransformScratchFloats, shortMicroBatchScratchFloats+g.shortMicroBatchInChannelParts.MaxPartLength()*g.shortMicroBatchOutChannelParts.MaxPartLength()*g.treeSumStackFloatsPer16x16Block())
}

// A shortMicroBatchTransformJob transforms the tiles of x and gy like a
// transformTilesJob. The fused kernel cannot skip the Winograd points that edge
// tiles do not need, so the job sets these points to −0 in x and to +0 in gy.
// Their products are then −0, which changes no sum.
type shortMicroBatchTransformJob weightGradientPass

func (j *shortMicroBatchTransformJob) Do(th *threads.Thread, task int) {
	(*transformTilesJob)(j).Do(th, task)
	g, to := (*weightGradientPass)(j), &j.currentTileGroup.gyTiles
	var blank [16]float32
	if task < g.currentTileGroup.transformPartition.NumParts {
		to = &j.currentTileGroup.xTiles
		for i := range blank {
			blank[i] = float32(math.Copysign(0, -1))
		}
	}
	first, n := g.currentTileGroup.transformPartition.Part(task % g.currentTileGroup.transformPartition.NumParts)
	for point := range pointsPerTile {
		_, run, period := g.tileRunsNeedingPoint(point, to.numTiles)
		for tile := first; tile < first+n && run < period; tile++ {
			for c := 0; c < to.paddedChannels && tile%period >= run; c += 16 {
				*(*[16]float32)(to.data[(c/16*to.numTiles+tile)*tileMajorStrideFloats+16*point:]) = blank
			}
		}
	}
}

// A shortMicroBatchWeightGradJob runs the fused weight gradient kernel on the short
// micro-batches of the current tile group. Each task handles a rectangle of the
// squares of 16×16 weights.
type shortMicroBatchWeightGradJob weightGradientPass

func (j *shortMicroBatchWeightGradJob) Do(th *threads.Thread, task int) {
	g, tg, s, space := (*weightGradientPass)(j), &j.currentTileGroup, &threadStates.Of(th).shortMicroBatchArgs, th.Space((*weightGradientPass)(j).shortMicroBatchTaskFloats())
	row, rows := g.shortMicroBatchInChannelParts.Part(task / g.shortMicroBatchOutChannelParts.NumParts)
	column, columns := g.shortMicroBatchOutChannelParts.Part(task % g.shortMicroBatchOutChannelParts.NumParts)
	taps, stacks, kernel := g.shape.KH*g.shape.KW, space[shortMicroBatchScratchFloats:], loops.Active().fusedWeightGradByKernelSize[g.shape.KH]
	if len(tg.sharedAccumulators) > 0 {
		stacks = tg.sharedAccumulators[(row*g.shortMicroBatchOutChannelParts.NumItems+column*rows)*g.treeSumStackFloatsPer16x16Block():]
	}
	// The kernel call for each square of 16×16 weights prefetches an equal
	// share of the next micro-batch's transformed tiles.
	step := uintptr(4 * tileMajorStrideFloats / loops.Active().fusedPrefetchesPerTile)
	*s = shortSums{scratch: unsafe.Pointer(&space[0]), constants: &transformCoefficients, inputPrefetchStride: step/uintptr(columns) + 1, outputGradPrefetchStride: step/uintptr(rows) + 1}
	for i, kb := range tg.kBlocks {
		s.numTiles, s.bytesPerOperand, s.numPartialSumsToAdd = uintptr(kb.numTiles), uintptr(4*tileMajorStrideFloats*kb.numTiles), uintptr(kb.numTreeSumMergesAfter)
		tile, last := kb.firstTile-tg.kBlocks[0].firstTile, i == len(tg.kBlocks)-1
		vNext, dNext, vShare, dShare := s.bytesPerOperand, s.bytesPerOperand, s.bytesPerOperand/uintptr(columns), s.bytesPerOperand/uintptr(rows)
		// After the tile group's last micro-batch, prefetch the tiles of the
		// first micro-batch for the next task.
		if last {
			vNext, dNext = uintptr(-4*tileMajorStrideFloats*tile), uintptr(4*tileMajorStrideFloats*(columns*tg.gyTiles.numTiles-tile))
		}
		for c := range columns {
			for r := range rows {
				stack := tensor.NthSlice(stacks, c*rows+r, g.treeSumStackFloatsPer16x16Block())
				s.transformedInput = unsafe.Pointer(&tg.xTiles.data[((row+r)*tg.xTiles.numTiles+tile)*tileMajorStrideFloats])
				s.transformedOutputGrad = unsafe.Pointer(&tg.gyTiles.data[((column+c)*tg.gyTiles.numTiles+tile)*tileMajorStrideFloats])
				s.inputPrefetchAddress, s.outputGradPrefetchAddress = uintptr(s.transformedInput)+vNext+uintptr(c)*vShare, uintptr(s.transformedOutputGrad)+dNext+uintptr(r)*dShare
				s.partialSumStack = unsafe.Pointer(&stack[kb.treeSumStackDepth*16*taps*16])
				kernel(s)
				if channel, o := 16*(row+r), 16*(column+c); last && tg.isLast {
					g.gemmKernels.TransposeTo(th, min(16, g.shape.C-channel)*taps, min(16, g.shape.O-o), stack, 16, g.gw[(o*g.shape.C+channel)*taps:], g.shape.C*taps)
				}
			}
		}
	}
	*s = shortSums{}
}
