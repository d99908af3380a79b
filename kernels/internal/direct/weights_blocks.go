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
	kernelRows split.Partition
	// inChannelVectors divides the input channels among the weight blocks, in
	// units of 16 channels.
	inChannelVectors split.Partition
	// outputGroups divides the output channels among the weight blocks, in
	// units of weightGradient.panelGroups.
	outputGroups split.Partition
}

// maxWeightBlockFloats is how many floats of gradient sums and gathered inputs
// a task should have at most. It is most of an L2 cache. The cost model makes
// larger blocks of weights a quarter slower.
const maxWeightBlockFloats = 288 << 10

// chooseParallelisation divides the weights into blocks, and decides by a cost
// model whether the threads also split the sum over the pixels (split-K).
func (g *weightGradient) chooseParallelisation(threads int) {
	g.weightPartition, g.usesSplitK = g.cheapestPartition(threads), false
	if len(g.kBlocks) < 2 {
		return
	}
	blocksCost, d := g.threadCyclesPerPixel(g.weightPartition, threads), g.cheapestPartition(split.Even(threads, len(g.kBlocks)).Parts)
	// With split-K, the input gradient can be fused into the same tasks.
	// Without it, backward-data needs another pass over the feature maps,
	// so add that cost.
	if g.shape.Pointwise() && d.numBlocks() == 1 {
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
func (g *weightGradient) cheapestPartition(threads int) (best weightPartition) {
	s, minCost := g.shape, -1.0
	panelGroups, vectors := g.panelGroups.Parts, tensor.Round16(s.Group().C)/16
	for rows := 1; rows <= s.KH; rows++ {
		for channels := 1; channels <= vectors; channels++ {
			for outputs := 1; outputs <= panelGroups; outputs++ {
				d := weightPartition{split.Partition{N: s.KH, Parts: rows}, split.Partition{N: vectors, Parts: channels}, split.Partition{N: panelGroups, Parts: outputs}}
				if c := g.threadCyclesPerPixel(d, threads); minCost < 0 || c < minCost {
					minCost, best = c, d
				}
			}
		}
	}
	return best
}

// largestBlockSize returns the size of the largest weight block of the
// partition d: its numbers of input channels, of output channels, and of
// weights for each output channel.
func (g *weightGradient) largestBlockSize(d weightPartition) (channels, outputs, weightsPerOutput int) {
	channels, outputs = min(16*d.inChannelVectors.Longest(), g.shape.C), min(d.outputGroups.Longest()*g.panelGroups.Longest(), g.panelGroups.N)*g.gemm.Cols
	taps := d.kernelRows.Longest() * g.shape.KW
	return channels, outputs, taps * channels
}

// threadCyclesPerPixel estimates the CPU cycles that the busiest thread spends
// on each output pixel, if the weights are partitioned by d.
func (g *weightGradient) threadCyclesPerPixel(d weightPartition, threads int) float64 {
	return g.blockCyclesPerPixel(d) * float64((d.numBlocks()+threads-1)/threads)
}

// blockCyclesPerPixel estimates the CPU cycles for each output pixel of one
// task, which computes the largest weight block of the partition d.
func (g *weightGradient) blockCyclesPerPixel(d weightPartition) float64 {
	s := &g.shape
	channels, outputs, weights := g.largestBlockSize(d)
	products := weights * outputs / 16
	copied := outputs + min(s.StrideH, s.KH)*min(s.StrideW, s.KW)*channels
	if g.kBlockLayout.Examples > 1 {
		copied *= d.kernelRows.Longest()
	}
	cycles := products + copied + 16
	if weights*outputs+2*g.xBufferFloats(d) > maxWeightBlockFloats {
		cycles += cycles / 4
	}
	// A block with only some of the kernel rows writes its gradients with
	// scalar stores, which is slower.
	if d.kernelRows.Parts > 1 {
		cycles += products / 4
	}
	return float64(cycles)
}

func (d weightPartition) numBlocks() int {
	return d.kernelRows.Parts * d.inChannelVectors.Parts * d.outputGroups.Parts
}

// setBlockBounds sets the ranges of kernel rows, input channels and output
// channels in b to those of the given task.
func (g *weightGradient) setBlockBounds(b *weightBlock, task int) {
	row, task := task%g.kernelRows.Parts, task/g.kernelRows.Parts
	channel, share := task%g.inChannelVectors.Parts, task/g.inChannelVectors.Parts
	b.firstKernelRow, b.kernelRows = g.kernelRows.Part(row)
	b.firstInChannel = 16 * g.inChannelVectors.From(channel)
	b.inChannels = min(16*g.inChannelVectors.From(channel+1), g.shape.Group().C) - b.firstInChannel
	b.computesBias = g.call.gb != nil && row == 0 && channel == 0
	b.kernelRowWeights = g.shape.KW * b.inChannels
	b.kernelRowTiling = split.NewTiling(b.kernelRowWeights, g.gemm.Rows)
	b.firstPanelGroup, b.numPanelGroups = g.outputGroups.Part(share)
	b.firstOutChannel = g.panelGroups.From(b.firstPanelGroup) * g.gemm.Cols
	b.outChannels = min(g.panelGroups.From(b.firstPanelGroup+b.numPanelGroups)*g.gemm.Cols, g.shape.O) - b.firstOutChannel
	b.transposedKernels = g.chooseTransposedKernels(b)
}

// xBufferFloats returns the size of the buffer for the gathered inputs of one K
// block of pixels, if the weights are partitioned by d.
func (g *weightGradient) xBufferFloats(d weightPartition) int {
	s, q := &g.shape, &g.kBlockLayout
	channels, _, _ := g.largestBlockSize(d)
	if s.KH*s.KW == 1 {
		return max(q.Examples, 1) * q.Lines.Longest() * q.Parts.Longest() * (tensor.Round16(channels) + 16)
	}
	rowFloats := ((q.Parts.Longest()-1)*s.StrideW + s.KW) * channels
	rows := (q.Lines.Longest()-1)*s.StrideH + d.kernelRows.Longest()
	return tensor.Round16(rowFloats * max(rows, q.Examples*s.OutH()))
}

// gyBufferFloats returns the size of the buffer for a packed panel of output
// gradients. gemm.TapSums.Write reuses that buffer as temporary memory.
func (g *weightGradient) gyBufferFloats() int {
	return max(split.Piece*g.panelGroups.Longest(), min(16, g.shape.C)*g.shape.KH*g.shape.KW) * g.gemm.Cols
}

func (g *weightGradient) scratchFloats() int {
	_, outputs, weights := g.largestBlockSize(g.weightPartition)
	masked, carry := g.sparseScratchFloats()
	x, gy := g.quantisedFloats()
	return x + gy + g.xBufferFloats(g.weightPartition) + g.gyBufferFloats() + g.backwardDataScratchFloats() + masked + carry + split.StackDepth(g.call.cuts)*outputs*(weights+1)
}

// The rest of this file gathers, packs and prefetches the inputs and output
// gradients for the micro-kernels of backward-weights.

// maxTilesWithoutPacking is the most micro-kernel tiles that read a panel of
// output gradients in place, if its stride causes cache conflicts. With more
// tiles, a contiguous copy saves more time than it takes.
const maxTilesWithoutPacking = 16

// gradientPanel returns the GEMM operand B: the output gradients of one K block
// for width channels, beginning at firstOutput. It returns their address and
// the stride between pixels in bytes. It packs them only if needed or faster;
// tiles is how many tiles will read the panel.
func (g *weightGradient) gradientPanel(b *weightBlock, kBlock split.PixelPiece, firstOutput, width, tiles int) (unsafe.Pointer, uintptr) {
	if b.clippedRows.count > 0 {
		return g.loadClippedGradientPanel(b, kBlock, firstOutput, width)
	}
	gy := g.outputGradientView(b, kBlock, firstOutput)
	spread := gy.Pitch%(2*width) != 0 // at this stride, the pixels spread over all cache sets
	if !g.computesGyLazily() && gy.Holds(kBlock.Pixels(), width) && (tiles <= maxTilesWithoutPacking || spread || g.gemm.Integer) {
		return gy.At(0, 0), uintptr(4 * gy.Pitch)
	}
	return g.packedGradientPanel(b, kBlock, firstOutput, width)
}

// outputGradientView returns a view of gy that begins at the K block's first
// pixel and at the channel firstOutput, which counts from the weight block's
// first output channel.
func (g *weightGradient) outputGradientView(b *weightBlock, kBlock split.PixelPiece, firstOutput int) tensor.Maps {
	if b.sharedGy.V != nil {
		return b.sharedGy.Window(b.firstOutChannel + firstOutput)
	}
	return g.call.gy.From(kBlock.P).Window(b.firstOutChannel + firstOutput)
}

// packedGradientPanel returns the output gradients of one K block for width
// channels as a contiguous panel, and copies them if necessary. It returns the
// panel's address, and the stride between pixels in bytes.
func (g *weightGradient) packedGradientPanel(b *weightBlock, kBlock split.PixelPiece, firstOutput, width int) (unsafe.Pointer, uintptr) {
	switch gy, n := g.outputGradientView(b, kBlock, firstOutput), kBlock.Pixels(); {
	case g.computesGyLazily():
		if s := (strips.Strip{Pixel: kBlock.P, Pixels: n, Channel: b.firstOutChannel + firstOutput, Channels: min(width, b.outChannels-firstOutput)}); s != b.bufferedGyStrip {
			// Clear the panel's padding columns, because stale subnormal numbers
			// there would slow the arithmetic down.
			if s.Channels < width && b.bufferedGyStrip.Pixels == 0 {
				clear(b.gyBuffer[:split.Piece*width])
			}
			g.call.gy.Load(b.threadState.thread, tensor.Maps{V: b.gyBuffer, Pitch: width}, s)
			b.bufferedGyStrip = s
		}
		// The panel's padding columns would read past the end of gy, so pad
		// them with zeros. Elsewhere they harmlessly read the floats that
		// follow.
	case !gy.Holds(n, width):
		for i := range n {
			tensor.PackRow(tensor.Plane(b.gyBuffer, i, width), gy.V[i*gy.Pitch:], b.outChannels-firstOutput, 1)
		}
	case gy.Pitch == width:
		return gy.At(0, 0), uintptr(4 * gy.Pitch)
	default:
		g.gemm.GatherPanel(b.threadState.thread, b.gyBuffer, gy, n, width, width)
	}
	return unsafe.Pointer(&b.gyBuffer[0]), uintptr(4 * width)
}

// computesGyLazily reports whether the output gradient is not stored in memory,
// so that the task must compute each panel of it on demand.
func (g *weightGradient) computesGyLazily() bool {
	return g.call.fusedBackwardData == nil && !g.call.gy.Stored()
}

// readsInputInPlace reports whether the micro-kernels read the input x
// directly, without a gathered copy. That requires a pointwise convolution. The
// dense float32 path still copies wide maps whose pixel stride is a multiple of
// 256 floats, because they would use few cache sets.
func (g *weightGradient) readsInputInPlace() bool {
	return g.shape.Pointwise() && g.call.x.Stored() && (g.call.skipsZeros || g.gemm.Integer || g.call.x.Pitch%256 != 0 || g.call.x.Pitch <= 512)
}

// gather1x1Inputs copies the input pixels of one K block of a 1×1 convolution
// to b.xBuffer, and applies the stride and the padding. It returns the stride
// between the copied pixels, in floats.
func (g *weightGradient) gather1x1Inputs(b *weightBlock, kBlock split.PixelPiece) (pitch int) {
	s, x := &g.shape, &g.call.x
	pitch = conflictFreePitch(b.inChannels)
	if s.Pointwise() {
		x.Load(b.threadState.thread, tensor.Maps{V: b.xBuffer, Pitch: pitch}, strips.Strip{Pixel: kBlock.P, Pixels: kBlock.Pixels(), Channel: b.firstInChannel, Channels: b.inChannels})
		return pitch
	}
	outH, outW := s.OutH(), s.OutW()
	for i := range kBlock.Lines {
		outRow := kBlock.P/outW + i
		example, h, w := outRow/outH, outRow%outH*s.StrideH-s.PadH, kBlock.P%outW*s.StrideW-s.PadW
		for j := range kBlock.Width {
			if dst := b.xBuffer[(i*kBlock.Width+j)*pitch:][:b.inChannels]; h < 0 || h >= s.H || w < 0 || w >= s.W {
				clear(dst)
			} else {
				x.Load(b.threadState.thread, tensor.Maps{V: dst, Pitch: b.inChannels}, strips.Strip{Pixel: (example*s.H+h)*s.W + w, Pixels: 1, Channel: b.firstInChannel, Channels: b.inChannels})
			}
			w += s.StrideW
		}
	}
	return pitch
}

// gatherConsecutiveInputRows copies numRows input rows to b.xBuffer, with their
// zero padding. The first one is the row under kernelRow at the K block's first
// output pixel. The K block must lie within one example.
func (g *weightGradient) gatherConsecutiveInputRows(b *weightBlock, kBlock split.PixelPiece, rowFloats, kernelRow, numRows int) {
	s := &g.shape
	example, oh, ow := kBlock.P/(s.OutH()*s.OutW()), kBlock.P/s.OutW()%s.OutH(), kBlock.P%s.OutW()
	top := oh*s.StrideH + kernelRow - s.PadH
	for i := range numRows {
		g.gatherInputRow(b, b.xBuffer[i*rowFloats:][:rowFloats], example, top+i, ow*s.StrideW-s.PadW)
	}
}

// gatherInputsForKernelRow copies to b.xBuffer the input row that lies under
// kernelRow, for each of the output rows outRows of each example in the K
// block.
func (g *weightGradient) gatherInputsForKernelRow(b *weightBlock, kBlock split.PixelPiece, outRows rowRange, rowFloats, kernelRow int) {
	s := &g.shape
	first := kBlock.P / (s.OutH() * s.OutW())
	for e := range kBlock.Lines / s.OutH() {
		for i := range outRows.count {
			g.gatherInputRow(b, tensor.Plane(b.xBuffer, e*outRows.count+i, rowFloats), first+e, (outRows.first+i)*s.StrideH+kernelRow-s.PadH, -s.PadW)
		}
	}
}

func (g *weightGradient) gatherInputRow(b *weightBlock, dst []float32, example, row, firstColumn int) {
	s := &g.shape
	if row < 0 || row >= s.H {
		clear(dst)
		return
	}
	g.call.x.LoadRow(b.threadState.thread, dst, strips.Strip{Pixel: (example*s.H + row) * s.W, Pixels: s.W, Channel: b.firstInChannel, Channels: b.inChannels}, firstColumn)
}

// prefetchesPerPanel reports whether each panel of output gradients is
// prefetched while the previous panel is computed. That saves room in the
// cache, but needs enough tiles in each panel. Otherwise all output gradients
// of the next K block are prefetched at once.
func (g *weightGradient) prefetchesPerPanel(b *weightBlock) bool {
	return g.call.fusedBackwardData == nil && !g.call.skipsZeros && b.outChannels > 128 && b.kernelRows*b.kernelRowWeights > 64
}

// prefetchNextKBlock makes the micro-kernels of the given K block prefetch the
// inputs and output gradients of the same number of pixels after it.
func (g *weightGradient) prefetchNextKBlock(b *weightBlock, kBlock split.PixelPiece) {
	s, ts, gy, next := &g.shape, b.threadState, &g.call.gy, kBlock.P+kBlock.Pixels()
	n, iterations := min(kBlock.Pixels(), b.endPixel-next), g.prefetchIterations(b, kBlock)
	if n == 0 {
		return
	}
	if low, high := g.inputPixelEnd(next), g.inputPixelEnd(next+n); low < high && s.StrideH <= s.KH {
		ts.prefetchQueue.Fetch(b.prefetchingTile, 0, g.call.x.Maps, tensor.Maps{}, strips.Strip{Pixel: low, Pixels: high - low, Channel: b.firstInChannel, Channels: b.inChannels}, iterations)
	}
	if !g.prefetchesPerPanel(b) {
		ts.prefetchQueue.Fetch(b.prefetchingTile, 1, gy.Maps, gy.Second, strips.Strip{Pixel: next, Pixels: n, Channel: b.firstOutChannel, Channels: b.outChannels}, iterations)
	}
}

// prefetchIterations returns how many loop iterations the micro-kernels make
// for all tiles of one K block. Each iteration can issue a prefetch.
func (g *weightGradient) prefetchIterations(b *weightBlock, kBlock split.PixelPiece) int {
	if g.call.skipsZeros {
		return split.Even(kBlock.Pixels(), gemm.SparseDepth).Parts * b.kernelRows * b.kernelRowWeights * b.numPanelGroups
	}
	return g.gemm.Iterations(g.gemm.Depth(kBlock.Pixels())) * b.kernelRows * b.kernelRowTiling.Parts * split.Even(b.outChannels, g.gemm.Cols).Parts
}

// inputPixelEnd returns the exclusive end, as a pixel index, of the input rows
// that the output pixels before outputPixelEnd read. Both indices count the
// pixels of all examples.
func (g *weightGradient) inputPixelEnd(outputPixelEnd int) int {
	s := &g.shape
	outRow := (outputPixelEnd - 1) / s.OutW()
	return (outRow/s.OutH()*s.H + min(max(outRow%s.OutH()*s.StrideH-s.PadH+s.KH, 0), s.H)) * s.W
}

// prefetchNextGradientPanel makes the micro-kernels of the panel at firstOutput
// prefetch the next panel of output gradients, or the next two panels if they
// are narrow.
func (g *weightGradient) prefetchNextGradientPanel(b *weightBlock, kBlock split.PixelPiece, firstOutput int) {
	width := max(g.gemm.Cols, gemm.IterationBytes/4)
	if firstOutput%width != 0 || !g.prefetchesPerPanel(b) {
		return
	}
	if firstOutput += width; firstOutput >= b.outChannels {
		firstOutput, kBlock.P = 0, kBlock.P+kBlock.Pixels()
	}
	if n := min(kBlock.Pixels(), b.endPixel-kBlock.P); n > 0 {
		b.threadState.prefetchQueue.Fetch(&b.threadState.tile, 1, g.call.gy.Maps, g.call.gy.Second, strips.Strip{Pixel: kBlock.P, Pixels: n, Channel: b.firstOutChannel + firstOutput, Channels: min(width, b.outChannels-firstOutput)}, n)
	}
}
