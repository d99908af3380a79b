package direct

import (
	"unsafe"

	"convoy/kernels/internal/gemm"
	"convoy/kernels/internal/split"
	"convoy/kernels/internal/strips"
	"convoy/kernels/internal/tensor"
)

// A weightPartition divides the weights into blocks for the backward-weights
// pass, along kernel rows, input channels and output channels. Each task
// computes the gradients of one block.
type weightPartition struct {
	kernelRowPartition split.Partition
	// inChannelVectorPartition divides the input channels among the weight blocks, in
	// units of 16 channels.
	inChannelVectorPartition split.Partition
	// outChannelPartition divides the output channels among the weight blocks, in
	// units of weightGradientPass.panelGroupPartition.
	outChannelPartition split.Partition
}

// maxWeightBlockFloats is how many floats of gradient sums and gathered inputs
// a task should have at most. It is most of an L2 cache. The cost model makes
// larger blocks of weights a quarter slower.
const maxWeightBlockFloats = 288 << 10

// chooseParallelisation divides the weights into blocks, and decides by a cost
// model whether the threads also split the sum over the pixels (split-K).
func (g *weightGradientPass) chooseParallelisation(threads int) {
	g.weightPartition, g.usesSplitK = g.cheapestPartition(threads), false
	if len(g.kBlocks) < 2 {
		return
	}
	blocksCost, d := g.busiestThreadCyclesPerPixel(g.weightPartition, threads), g.cheapestPartition(split.EvenPartition(threads, len(g.kBlocks)).NumParts)
	// With split-K, the input gradient can be fused into the same tasks.
	// Without it, backward-data needs another pass over the feature maps,
	// so add that cost.
	if g.shape.IsPointwise() && d.numBlocks() == 1 {
		blocksCost += float64(2*(g.shape.C+g.shape.O)) / float64(threads)
	}
	if g.splitKCyclesPerPixel(d, threads) < blocksCost {
		g.weightPartition, g.usesSplitK = d, true
	}
}

// cheapestPartition tries all partitions of the weights into blocks, and
// returns the one with the shortest estimated time on the given number of
// threads. The cost of a task is its multiply-adds, plus the copies that make
// its operands contiguous.
func (g *weightGradientPass) cheapestPartition(threads int) (best weightPartition) {
	s, minCost := g.shape, -1.0
	panelGroups, vectors := g.panelGroupPartition.NumParts, tensor.RoundUp16(s.SingleGroupShape().C)/16
	for rows := 1; rows <= s.KH; rows++ {
		for channels := 1; channels <= vectors; channels++ {
			for outputs := 1; outputs <= panelGroups; outputs++ {
				d := weightPartition{split.Partition{NumItems: s.KH, NumParts: rows}, split.Partition{NumItems: vectors, NumParts: channels}, split.Partition{NumItems: panelGroups, NumParts: outputs}}
				if c := g.busiestThreadCyclesPerPixel(d, threads); minCost < 0 || c < minCost {
					minCost, best = c, d
				}
			}
		}
	}
	return best
}

// largestWeightBlockSize returns the size of the largest weight block of the
// partition d: its numbers of input channels, of output channels, and of
// weights for each output channel.
func (g *weightGradientPass) largestWeightBlockSize(d weightPartition) (channels, outputs, weightsPerOutput int) {
	channels, outputs = min(16*d.inChannelVectorPartition.MaxPartLength(), g.shape.C), min(d.outChannelPartition.MaxPartLength()*g.panelGroupPartition.MaxPartLength(), g.panelGroupPartition.NumItems)*g.gemmKernels.TileWidth
	taps := d.kernelRowPartition.MaxPartLength() * g.shape.KW
	return channels, outputs, taps * channels
}

// busiestThreadCyclesPerPixel estimates the CPU cycles that the busiest thread spends
// on each output pixel, if the weights are partitioned by d.
func (g *weightGradientPass) busiestThreadCyclesPerPixel(d weightPartition, threads int) float64 {
	return g.blockCyclesPerPixel(d) * float64((d.numBlocks()+threads-1)/threads)
}

// blockCyclesPerPixel estimates the CPU cycles for each output pixel of one
// task, which computes the largest weight block of the partition d.
func (g *weightGradientPass) blockCyclesPerPixel(d weightPartition) float64 {
	s := &g.shape
	channels, outputs, weights := g.largestWeightBlockSize(d)
	products := weights * outputs / 16
	copied := outputs + min(s.StrideH, s.KH)*min(s.StrideW, s.KW)*channels
	if g.kBlockLayout.ExamplesPerKBlock > 1 {
		copied *= d.kernelRowPartition.MaxPartLength()
	}
	cycles := products + copied + 16
	if weights*outputs+2*g.xBufferFloats(d) > maxWeightBlockFloats {
		cycles += cycles / 4
	}
	// A block with only some of the kernel rows writes its gradients with
	// scalar stores, which is slower.
	if d.kernelRowPartition.NumParts > 1 {
		cycles += products / 4
	}
	return float64(cycles)
}

func (d weightPartition) numBlocks() int {
	return d.kernelRowPartition.NumParts * d.inChannelVectorPartition.NumParts * d.outChannelPartition.NumParts
}

// setWeightBlockBounds sets the ranges of kernel rows, input channels and output
// channels in b to those of the given task.
func (g *weightGradientPass) setWeightBlockBounds(b *weightGradientBlock, task int) {
	row, task := task%g.kernelRowPartition.NumParts, task/g.kernelRowPartition.NumParts
	channel, share := task%g.inChannelVectorPartition.NumParts, task/g.inChannelVectorPartition.NumParts
	b.firstKernelRow, b.numKernelRows = g.kernelRowPartition.Part(row)
	b.firstInChannel = 16 * g.inChannelVectorPartition.PartStart(channel)
	b.numInChannels = min(16*g.inChannelVectorPartition.PartStart(channel+1), g.shape.SingleGroupShape().C) - b.firstInChannel
	b.computesBiasGradient = g.currentCall.gb != nil && row == 0 && channel == 0
	b.numWeightsPerKernelRow = g.shape.KW * b.numInChannels
	b.kernelRowTiling = split.NewLongTilesFirstTiling(b.numWeightsPerKernelRow, g.gemmKernels.TileHeight)
	b.firstPanelGroup, b.numPanelGroups = g.outChannelPartition.Part(share)
	b.firstOutChannel = g.panelGroupPartition.PartStart(b.firstPanelGroup) * g.gemmKernels.TileWidth
	b.numOutChannels = min(g.panelGroupPartition.PartStart(b.firstPanelGroup+b.numPanelGroups)*g.gemmKernels.TileWidth, g.shape.O) - b.firstOutChannel
	b.transposedPanelMicroKernels = g.chooseTransposedMicroKernels(b)
}

// xBufferFloats returns the size of the buffer for the gathered inputs of one K
// block of pixels, if the weights are partitioned by d.
func (g *weightGradientPass) xBufferFloats(d weightPartition) int {
	s, q := &g.shape, &g.kBlockLayout
	channels, _, _ := g.largestWeightBlockSize(d)
	if s.KH*s.KW == 1 {
		return max(q.ExamplesPerKBlock, 1) * q.ImageRowsByKBlock.MaxPartLength() * q.ImageColumnsByKBlock.MaxPartLength() * (tensor.RoundUp16(channels) + 16)
	}
	rowFloats := ((q.ImageColumnsByKBlock.MaxPartLength()-1)*s.StrideW + s.KW) * channels
	rows := (q.ImageRowsByKBlock.MaxPartLength()-1)*s.StrideH + d.kernelRowPartition.MaxPartLength()
	return tensor.RoundUp16(rowFloats * max(rows, q.ExamplesPerKBlock*s.OutH()))
}

// gyBufferFloats returns the size of the buffer for a packed panel of output
// gradients. gemm.WeightGradientPanel.WriteOIHW reuses that buffer as temporary memory.
func (g *weightGradientPass) gyBufferFloats() int {
	return max(split.MaxKBlockSize*g.panelGroupPartition.MaxPartLength(), min(16, g.shape.C)*g.shape.KH*g.shape.KW) * g.gemmKernels.TileWidth
}

func (g *weightGradientPass) scratchFloats() int {
	_, outputs, weights := g.largestWeightBlockSize(g.weightPartition)
	masked, carry := g.sparseScratchFloats()
	x, gy := g.quantisedBufferFloats()
	return x + gy + g.xBufferFloats(g.weightPartition) + g.gyBufferFloats() + g.backwardDataScratchFloats() + masked + carry + split.MaxTreeStackDepth(g.currentCall.microBatchBounds)*outputs*(weights+1)
}

// The rest of this file gathers, packs and prefetches the inputs and output
// gradients for the micro-kernels of backward-weights.

// maxTilesReadingUnpackedGy is the most micro-kernel tiles that read a panel of
// output gradients in place, if its stride causes cache conflicts. With more
// tiles, a contiguous copy saves more time than it takes.
const maxTilesReadingUnpackedGy = 16

// gyPanel returns the GEMM operand B: the output gradients of one K block
// for width channels, beginning at panelFirstChannel. It returns their address and
// the stride between pixels in bytes. It packs them only if needed or faster;
// tiles is how many tiles will read the panel.
func (g *weightGradientPass) gyPanel(b *weightGradientBlock, kBlock split.WeightGradKBlock, panelFirstChannel, width, tiles int) (unsafe.Pointer, uintptr) {
	if b.nonPaddingOutputRows.count > 0 {
		return g.packNonPaddingGyRows(b, kBlock, panelFirstChannel, width)
	}
	gy := g.outputGradientView(b, kBlock, panelFirstChannel)
	spread := gy.Pitch%(2*width) != 0 // at this stride, the pixels spread over all cache sets
	if !g.computesGyLazily() && gy.HasRoomFor(kBlock.NumPixels(), width) && (tiles <= maxTilesReadingUnpackedGy || spread || g.gemmKernels.IsInt16) {
		return gy.Address(0, 0), uintptr(4 * gy.Pitch)
	}
	return g.packedGyPanel(b, kBlock, panelFirstChannel, width)
}

// outputGradientView returns a view of gy that begins at the K block's first
// pixel and at the channel panelFirstChannel, which counts from the weight block's
// first output channel.
func (g *weightGradientPass) outputGradientView(b *weightGradientBlock, kBlock split.WeightGradKBlock, panelFirstChannel int) tensor.Maps {
	if b.fusedBackwardGy.V != nil {
		return b.fusedBackwardGy.ChannelWindow(b.firstOutChannel + panelFirstChannel)
	}
	return g.currentCall.gy.FromPixel(kBlock.FirstPixel).ChannelWindow(b.firstOutChannel + panelFirstChannel)
}

// packedGyPanel returns the output gradients of one K block for width
// channels as a contiguous panel, and copies them if necessary. It returns the
// panel's address, and the stride between pixels in bytes.
func (g *weightGradientPass) packedGyPanel(b *weightGradientBlock, kBlock split.WeightGradKBlock, panelFirstChannel, width int) (unsafe.Pointer, uintptr) {
	switch gy, n := g.outputGradientView(b, kBlock, panelFirstChannel), kBlock.NumPixels(); {
	case g.computesGyLazily():
		if s := (strips.Strip{FirstPixel: kBlock.FirstPixel, NumPixels: n, FirstChannel: b.firstOutChannel + panelFirstChannel, NumChannels: min(width, b.numOutChannels-panelFirstChannel)}); s != b.bufferedGyStrip {
			// Clear the panel's padding columns, because stale subnormal numbers
			// there would slow the arithmetic down.
			if s.NumChannels < width && b.bufferedGyStrip.NumPixels == 0 {
				clear(b.gyBuffer[:split.MaxKBlockSize*width])
			}
			g.currentCall.gy.LoadStrip(b.threadState.thread, tensor.Maps{V: b.gyBuffer, Pitch: width}, s)
			b.bufferedGyStrip = s
		}
		// The panel's padding columns would read past the end of gy, so pad
		// them with zeros. Elsewhere they harmlessly read the floats that
		// follow.
	case !gy.HasRoomFor(n, width):
		for i := range n {
			tensor.PackPaddedRow(tensor.NthSlice(b.gyBuffer, i, width), gy.V[i*gy.Pitch:], b.numOutChannels-panelFirstChannel, 1)
		}
	case gy.Pitch == width:
		return gy.Address(0, 0), uintptr(4 * gy.Pitch)
	default:
		g.gemmKernels.PackPixelsIntoPanel(b.threadState.thread, b.gyBuffer, gy, n, width, width)
	}
	return unsafe.Pointer(&b.gyBuffer[0]), uintptr(4 * width)
}

// computesGyLazily reports whether the output gradient is not stored in memory,
// so that the task must compute each panel of it on demand.
func (g *weightGradientPass) computesGyLazily() bool {
	return g.currentCall.fusedBackwardData == nil && !g.currentCall.gy.IsMaterialised()
}

// readsInputInPlace reports whether the micro-kernels read the input x
// directly, without a gathered copy. That requires a pointwise convolution. The
// dense float32 path still copies wide maps whose pixel stride is a multiple of
// 256 floats, because they would use few cache sets.
func (g *weightGradientPass) readsInputInPlace() bool {
	return g.shape.IsPointwise() && g.currentCall.x.IsMaterialised() && (g.currentCall.skipsZeroInputs || g.gemmKernels.IsInt16 || g.currentCall.x.Pitch%256 != 0 || g.currentCall.x.Pitch <= 512)
}

// gather1x1Inputs copies the input pixels of one K block of a 1×1 convolution
// to b.xBuffer, and applies the stride and the padding. It returns the stride
// between the copied pixels, in floats.
func (g *weightGradientPass) gather1x1Inputs(b *weightGradientBlock, kBlock split.WeightGradKBlock) (pitch int) {
	s, x := &g.shape, &g.currentCall.x
	pitch = conflictFreePitch(b.numInChannels)
	if s.IsPointwise() {
		x.LoadStrip(b.threadState.thread, tensor.Maps{V: b.xBuffer, Pitch: pitch}, strips.Strip{FirstPixel: kBlock.FirstPixel, NumPixels: kBlock.NumPixels(), FirstChannel: b.firstInChannel, NumChannels: b.numInChannels})
		return pitch
	}
	outH, outW := s.OutH(), s.OutW()
	for i := range kBlock.NumImageRows {
		outRow := kBlock.FirstPixel/outW + i
		example, h, w := outRow/outH, outRow%outH*s.StrideH-s.PadH, kBlock.FirstPixel%outW*s.StrideW-s.PadW
		for j := range kBlock.PixelsPerRow {
			if dst := b.xBuffer[(i*kBlock.PixelsPerRow+j)*pitch:][:b.numInChannels]; h < 0 || h >= s.H || w < 0 || w >= s.W {
				clear(dst)
			} else {
				x.LoadStrip(b.threadState.thread, tensor.Maps{V: dst, Pitch: b.numInChannels}, strips.Strip{FirstPixel: (example*s.H+h)*s.W + w, NumPixels: 1, FirstChannel: b.firstInChannel, NumChannels: b.numInChannels})
			}
			w += s.StrideW
		}
	}
	return pitch
}

// gatherConsecutiveInputRows copies numRows input rows to b.xBuffer, with their
// zero padding. The first one is the row under kernelRow at the K block's first
// output pixel. The K block must lie within one example.
func (g *weightGradientPass) gatherConsecutiveInputRows(b *weightGradientBlock, kBlock split.WeightGradKBlock, rowFloats, kernelRow, numRows int) {
	s := &g.shape
	example, oh, ow := kBlock.FirstPixel/(s.OutH()*s.OutW()), kBlock.FirstPixel/s.OutW()%s.OutH(), kBlock.FirstPixel%s.OutW()
	top := oh*s.StrideH + kernelRow - s.PadH
	for i := range numRows {
		g.gatherInputRow(b, b.xBuffer[i*rowFloats:][:rowFloats], example, top+i, ow*s.StrideW-s.PadW)
	}
}

// gatherInputsForKernelRow copies to b.xBuffer the input row that lies under
// kernelRow, for each of the output rows outRows of each example in the K
// block.
func (g *weightGradientPass) gatherInputsForKernelRow(b *weightGradientBlock, kBlock split.WeightGradKBlock, outRows outputRowRange, rowFloats, kernelRow int) {
	s := &g.shape
	first := kBlock.FirstPixel / (s.OutH() * s.OutW())
	for e := range kBlock.NumImageRows / s.OutH() {
		for i := range outRows.count {
			g.gatherInputRow(b, tensor.NthSlice(b.xBuffer, e*outRows.count+i, rowFloats), first+e, (outRows.first+i)*s.StrideH+kernelRow-s.PadH, -s.PadW)
		}
	}
}

func (g *weightGradientPass) gatherInputRow(b *weightGradientBlock, dst []float32, example, row, firstColumn int) {
	s := &g.shape
	if row < 0 || row >= s.H {
		clear(dst)
		return
	}
	g.currentCall.x.LoadPaddedRow(b.threadState.thread, dst, strips.Strip{FirstPixel: (example*s.H + row) * s.W, NumPixels: s.W, FirstChannel: b.firstInChannel, NumChannels: b.numInChannels}, firstColumn)
}

// prefetchesGyPerPanel reports whether each panel of output gradients is
// prefetched while the previous panel is computed. That saves room in the
// cache, but needs enough tiles in each panel. Otherwise all output gradients
// of the next K block are prefetched at once.
func (g *weightGradientPass) prefetchesGyPerPanel(b *weightGradientBlock) bool {
	return g.currentCall.fusedBackwardData == nil && !g.currentCall.skipsZeroInputs && b.numOutChannels > 128 && b.numKernelRows*b.numWeightsPerKernelRow > 64
}

// prefetchNextKBlock makes the micro-kernels of the given K block prefetch the
// inputs and output gradients of the same number of pixels after it.
func (g *weightGradientPass) prefetchNextKBlock(b *weightGradientBlock, kBlock split.WeightGradKBlock) {
	s, ts, gy, next := &g.shape, b.threadState, &g.currentCall.gy, kBlock.FirstPixel+kBlock.NumPixels()
	n, iterations := min(kBlock.NumPixels(), b.endPixel-next), g.numPrefetchIterations(b, kBlock)
	if n == 0 {
		return
	}
	if low, high := g.inputPixelEnd(next), g.inputPixelEnd(next+n); low < high && s.StrideH <= s.KH {
		ts.prefetchQueue.ScheduleStrip(b.prefetchingKernelArgs, 0, g.currentCall.x.Maps, tensor.Maps{}, strips.Strip{FirstPixel: low, NumPixels: high - low, FirstChannel: b.firstInChannel, NumChannels: b.numInChannels}, iterations)
	}
	if !g.prefetchesGyPerPanel(b) {
		ts.prefetchQueue.ScheduleStrip(b.prefetchingKernelArgs, 1, gy.Maps, gy.ProducerSecondOperand, strips.Strip{FirstPixel: next, NumPixels: n, FirstChannel: b.firstOutChannel, NumChannels: b.numOutChannels}, iterations)
	}
}

// numPrefetchIterations returns how many loop iterations the micro-kernels make
// for all tiles of one K block. Each iteration can issue a prefetch.
func (g *weightGradientPass) numPrefetchIterations(b *weightGradientBlock, kBlock split.WeightGradKBlock) int {
	if g.currentCall.skipsZeroInputs {
		return split.EvenPartition(kBlock.NumPixels(), gemm.SparseKStepsPerCall).NumParts * b.numKernelRows * b.numWeightsPerKernelRow * b.numPanelGroups
	}
	return g.gemmKernels.NumUnrolledIterations(g.gemmKernels.NumKSteps(kBlock.NumPixels())) * b.numKernelRows * b.kernelRowTiling.NumTiles * split.EvenPartition(b.numOutChannels, g.gemmKernels.TileWidth).NumParts
}

// inputPixelEnd returns the exclusive end, as a pixel index, of the input rows
// that the output pixels before outputPixelEnd read. Both indices count the
// pixels of all examples.
func (g *weightGradientPass) inputPixelEnd(outputPixelEnd int) int {
	s := &g.shape
	outRow := (outputPixelEnd - 1) / s.OutW()
	return (outRow/s.OutH()*s.H + min(max(outRow%s.OutH()*s.StrideH-s.PadH+s.KH, 0), s.H)) * s.W
}

// prefetchNextGyPanel makes the micro-kernels of the panel at panelFirstChannel
// prefetch the next panel of output gradients, or the next two panels if they
// are narrow.
func (g *weightGradientPass) prefetchNextGyPanel(b *weightGradientBlock, kBlock split.WeightGradKBlock, panelFirstChannel int) {
	width := max(g.gemmKernels.TileWidth, gemm.PrefetchUnitBytes/4)
	if panelFirstChannel%width != 0 || !g.prefetchesGyPerPanel(b) {
		return
	}
	if panelFirstChannel += width; panelFirstChannel >= b.numOutChannels {
		panelFirstChannel, kBlock.FirstPixel = 0, kBlock.FirstPixel+kBlock.NumPixels()
	}
	if n := min(kBlock.NumPixels(), b.endPixel-kBlock.FirstPixel); n > 0 {
		b.threadState.prefetchQueue.ScheduleStrip(&b.threadState.microKernelArgs, 1, g.currentCall.gy.Maps, g.currentCall.gy.ProducerSecondOperand, strips.Strip{FirstPixel: kBlock.FirstPixel, NumPixels: n, FirstChannel: b.firstOutChannel + panelFirstChannel, NumChannels: min(width, b.numOutChannels-panelFirstChannel)}, n)
	}
}
