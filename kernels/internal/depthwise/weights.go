package depthwise

import (
	"unsafe"

	"convoy/internal/numeric/threads"
	"convoy/kernels/internal/split"
	"convoy/kernels/internal/tensor"
)

// This file computes the gradients of a depthwise convolution's weights and
// bias. The sum over the pixels is cut into K blocks. Each K block has its own
// partial sums, [vector of channels][kernel taps and bias][lane], so that any
// thread can compute any K block. The K blocks are then added in their fixed
// order, on the stack that split.TreeSumStackStep describes.

// maxPendingWeightGradFloats bounds the memory of the weight gradient: it is about the
// most floats of partial sums that wait to be added. A call with more K blocks
// processes them in several groups.
const maxPendingWeightGradFloats = 256 << 10

// weightGradientFloats returns the size of one set of weight and bias
// gradients, with the channels padded to a multiple of 16.
func (j *convolutionJob) weightGradientFloats() int {
	return tensor.RoundUp16(j.shape.C) * (j.shape.KH*j.shape.KW + 1)
}

// kBlockWeightGradSums returns the buffer for the partial weight gradients of one K block
// of the group that is being computed. These buffers follow the stack of the
// summation tree in the shared memory.
func (j *convolutionJob) kBlockWeightGradSums(kBlock int) []float32 {
	return tensor.NthSlice(j.sharedWeightGradSums, split.MaxTreeStackDepth(j.microBatchBounds)+kBlock-j.firstStripOrKBlock, j.weightGradientFloats())
}

// runWithWeightGradient runs a backward call that includes the weight gradient.
// The threads compute the partial sums of one group of K blocks at a time, and
// then add them in the fixed order.
func (j *convolutionJob) runWithWeightGradient() {
	j.listKBlocksAndStrips()
	p, size := j.pool, j.weightGradientFloats()
	kBlockGroups := split.EvenPartition(len(j.kBlocks), max(maxPendingWeightGradFloats/size, j.tasksPerChannelBlock()))
	j.sharedWeightGradSums = p.Shared((split.MaxTreeStackDepth(j.microBatchBounds) + kBlockGroups.MaxPartLength()) * size)
	for i := range kBlockGroups.NumParts {
		j.runStripsOrKBlocks(kBlockGroups.Part(i))
		p.Run(j.gradientReductionPartition().NumParts, (*reduceKBlocksJob)(j))
	}
}

// listKBlocksAndStrips cuts the weight gradient's sum over the output pixels
// into K blocks, and cuts each K block into strips of rows.
func (j *convolutionJob) listKBlocksAndStrips() {
	height, width := j.shape.OutH(), j.shape.OutW()
	j.kBlocks, j.firstStripByKBlock = split.NewWeightGradKBlockLayout(*j.shape).ListKBlocks(j.kBlocks, j.microBatchBounds), append(j.firstStripByKBlock[:0], 0)
	for _, q := range j.kBlocks {
		for row, end := q.FirstPixel/width, q.FirstPixel/width+q.NumImageRows; row < end; row += height {
			j.appendStrips(rowRange{row / height, row % height, row%height + min(q.NumImageRows, height)}, q.FirstPixel%width, q.PixelsPerRow)
		}
		j.firstStripByKBlock = append(j.firstStripByKBlock, len(j.strips))
	}
}

// accumulateWeightGradient adds the products of one strip of rows to the
// partial weight and bias gradients of the strip's K block. If startsKBlock is
// true, it zeroes these sums first. It calls or records the kernels only for
// the given number of channels, counted from the task's first channel.
func (t *taskState) accumulateWeightGradient(strip *rowStrip, startsKBlock bool, channels int) {
	s, a, lanes := t.shape, &t.weightGradientArgs, loops.Active().lanes
	taps, rows, shape := s.KH*s.KW, strip.high-strip.low, loops.Active().chooseRowLayout(s.KW, s.StrideW, true)
	sums := t.kBlockWeightGradSums(strip.kBlockIndex)[t.firstChannel*(taps+1):]
	if startsKBlock {
		clear(sums[:tensor.RoundUp16(t.numChannels)*(taps+1)])
	}
	x := t.savedInputRowRange(strip)
	t.savedInputRing.fillRowOffsets(t.savedInputRowOffsets[:(x.high-x.low)*shape.offsetEntriesPerKernelRow], x.low, strip.firstColumn*s.StrideW-s.PadW, shape.offsetEntriesPerKernelRow)
	t.inputRing.fillRowOffsets(t.InputRowOffsets[:rows], strip.low, strip.firstColumn, 1)
	a.outputGradRowOffsets, a.numOutputRows, a.outputPixelsPerRow = unsafe.Pointer(&t.InputRowOffsets[0]), uintptr(rows), uintptr(strip.width)
	a.inputPixelStride, a.outputGradPixelStride = uintptr(4*shape.inputPixelStep*t.savedInputRing.pixelStride), uintptr(4*t.inputRing.pixelStride)
	a.inputBytesToNextWindow, a.offsetTableRowStride = uintptr(shape.specialisedStride-shape.specialisedKernelWidth)*a.inputPixelStride, unsafe.Sizeof(a.numOutputRows)*uintptr(s.StrideH*shape.offsetEntriesPerKernelRow)
	groups := split.NewLongTilesFirstTiling(s.KH*shape.offsetEntriesPerKernelRow, shape.maxWeightGradRows)
	for c := 0; c < channels; c += lanes {
		a.input, a.outputGrad = unsafe.Pointer(&t.savedInputRing.data[c]), unsafe.Pointer(&t.inputRing.data[c])
		a.biasGrad = unsafe.Pointer(&sums[c*(taps+1)+taps*lanes])
		for i := range groups.NumTiles {
			line, n := groups.Tile(i)
			a.inputRowOffsets, a.weightGrad = unsafe.Pointer(&t.savedInputRowOffsets[line]), unsafe.Pointer(&sums[c*(taps+1)+line*shape.specialisedKernelWidth*lanes])
			if t.callRecorder != nil {
				t.callRecorder.weightGradientCalls = append(t.callRecorder.weightGradientCalls, recordedCall[depthwiseSums]{shape.weightGradByKernelRows[n], *a})
			} else {
				shape.weightGradByKernelRows[n](a)
			}
			a.biasGrad = unsafe.Pointer(&t.discardedBiasSums)
		}
		if c%16 == 0 {
			t.prefetcher.issueBurst()
		}
	}
}

// A reduceKBlocksJob adds the partial weight gradients of one group of K blocks
// to the stack of the summation tree. After the last group, it writes the
// totals to gw and gb. Each task handles a range of channels.
type reduceKBlocksJob convolutionJob

// gradientReductionPartition divides the channels, in units of 16, among the tasks that
// add the partial weight gradients.
func (j *convolutionJob) gradientReductionPartition() split.Partition {
	vectors := tensor.RoundUp16(j.shape.C) / 16
	return split.Partition{NumItems: vectors, NumParts: min(vectors, max(j.pool.Threads(), j.weightGradientFloats()/threads.TaskFloats))}
}

func (s *reduceKBlocksJob) Do(th *threads.Thread, task int) {
	j := (*convolutionJob)(s)
	taps := j.shape.KH * j.shape.KW
	first, n := j.gradientReductionPartition().Part(task)
	taskSlice := func(sums []float32) []float32 { return sums[16*first*(taps+1):][:16*n*(taps+1)] }
	stack := func(i int) []float32 {
		return taskSlice(tensor.NthSlice(j.sharedWeightGradSums, i, j.weightGradientFloats()))
	}
	end := j.firstStripOrKBlock + j.workPartition.NumItems
	for i := j.firstStripOrKBlock; i < end; i++ {
		j.kBlocks[i].AddToTreeStack(th, taskSlice(j.kBlockWeightGradSums(i)), stack)
	}
	if end == len(j.kBlocks) {
		j.writeGradients(16*first, min(16*(first+n), j.shape.C))
	}
}

// writeGradients copies the finished sums of the channels [firstChannel,
// endChannel) from the bottom of the summation tree's stack to the weight
// gradient gw and the bias gradient gb.
func (j *convolutionJob) writeGradients(firstChannel, endChannel int) {
	lanes, taps := loops.Active().lanes, j.shape.KH*j.shape.KW
	for c := firstChannel; c < endChannel; c++ {
		lane := c & (lanes - 1)
		sums := j.sharedWeightGradSums[(c-lane)*(taps+1)+lane:]
		tensor.PackPaddedRow(tensor.NthSlice(j.gw, c, taps), sums, taps, lanes)
		if j.gb != nil {
			j.gb[c] = sums[taps*lanes]
		}
	}
}
