package direct

import (
	"convoy/internal/numeric/threads"
	"convoy/kernels/internal/depthwise"
	"convoy/kernels/internal/elementwise"
	"convoy/kernels/internal/integer"
	"convoy/kernels/internal/split"
	"convoy/kernels/internal/strips"
	"convoy/kernels/internal/tensor"
)

// An invertedResidualTask holds the buffers and the position of one task of a
// fused inverted residual block. Only the thread that runs the task uses it.
type invertedResidualTask struct {
	*invertedResidualJob
	threadState *threadState
	// firstTaskChannel and numTaskChannels are the first index and the number of
	// the expanded channels that this task computes.
	firstTaskChannel, numTaskChannels int
	// channelBlockOffset and numBlockChannels are the first index and the number of
	// the channels that the task is processing at the moment. The index counts
	// from firstTaskChannel.
	channelBlockOffset, numBlockChannels int

	// expansionInput is the input from which the current strip's rows are
	// expanded: the block's input x itself, or a padded or quantised copy of
	// it.
	expansionInput tensor.Maps
	// firstExpandedRow is the row of the expansion's output whose inputs begin
	// at expansionInput. expansionInputWidth is the number of pixels in each row of
	// expansionInput.
	firstExpandedRow, expansionInputWidth int
	// strideH and strideW are the expansion convolution's strides within
	// expansionInput. They are 1 for a quantised copy, which has one patch for
	// each output pixel.
	strideH, strideW int

	paddedInput, sparseScratch, quantisedInput []float32
	expandedRows                               depthwise.RowRing
	depthwiseOutputStrip                       tensor.Maps
}

func (j *invertedResidualJob) Do(th *threads.Thread, task int) {
	ts, scratch := threadStateOf(th), th.Space(j.scratchFloats)
	take := func(n int) (v []float32) {
		v, scratch = scratch[:n], scratch[n:]
		return v
	}
	t := invertedResidualTask{invertedResidualJob: j, threadState: ts, expandedRows: j.expandedRowRingLayout}
	ts.depthwiseState.AttachPrefetchQueue(th)
	ts.depthwiseState.InputRowOffsets, scratch = depthwise.AllocOffsetTable(scratch, j.inputRowsPerDepthwiseCall())
	// Without an expansion, nothing writes the ring's padding channels.
	// Clear them, because stale subnormal numbers in these SIMD lanes would
	// slow the arithmetic down.
	if j.expansion == nil && j.paddedDepthwiseChannels > j.depthwiseStage.C {
		clear(scratch[:j.expandedRowRingLayout.BufferFloats()])
	}
	scratch = t.expandedRows.InitFromScratch(scratch)
	t.depthwiseOutputStrip = tensor.Maps{V: take(j.depthwiseOutputStripFloats()), Pitch: j.expandedPixelStride}
	ts.pixelBlock.microKernelArgs, t.paddedInput = &ts.microKernelArgs, take(j.paddedInputFloats())
	t.quantisedInput, t.sparseScratch = take(j.quantisedInputFloats()), take(j.sparseScratchFloats())
	first, panels := j.channelTaskPartition.Part(task / j.rowPartition.NumParts)
	t.firstTaskChannel = first * j.panelChannels
	t.numTaskChannels = min(panels*j.panelChannels, j.paddedDepthwiseChannels-t.firstTaskChannel)
	height := j.depthwiseStage.OutH()
	for row, end := j.rowPartition.PartStart(task%j.rowPartition.NumParts), j.rowPartition.PartStart(task%j.rowPartition.NumParts+1); row < end; {
		n := min(end-row, height-row%height)
		t.computeOutputRows(row/height, row%height, row%height+n)
		row += n
	}
	ts.clearPointers()
	ts.depthwiseState = depthwise.ConvKernelState{}
}

// computeOutputRows runs the fused expansion, depthwise convolution and
// projection for the output rows [low, high) of one example, strip by strip.
func (t *invertedResidualTask) computeOutputRows(example, low, high int) {
	s, height, width := &t.depthwiseStage, t.depthwiseStage.OutH(), t.depthwiseStage.OutW()
	next := max(low*s.StrideH-s.PadH, 0) // the first row that the expansion has not computed yet
	for row := low; row < high; row += t.rowsPerStrip {
		rows, pixel := min(t.rowsPerStrip, high-row), (example*height+row)*width
		t.threadState.pixelBlock.weightsUncached = row == low
		out := t.depthwiseOutputStrip
		if t.depthwiseOutput.V != nil {
			out = t.depthwiseOutput.FromPixel(pixel).ChannelWindow(t.firstTaskChannel)
		}
		end := t.expandedRowEnd(row + rows)
		t.prepareExpansionInput(example, next, end)
		for t.channelBlockOffset = 0; t.channelBlockOffset < t.numTaskChannels; t.channelBlockOffset += t.channelBlockSize {
			t.numBlockChannels = min(t.channelBlockSize, t.numTaskChannels-t.channelBlockOffset)
			t.expandAndConvolveStrip(row, row+rows, next, out)
		}
		next = end
		switch {
		case t.depthwiseOutput.V != nil:
		case t.hasProjection():
			t.projectStrip(pixel, rows*width)
			// The channels of y are not a multiple of 16, so whole vectors cannot
			// be stored there. Copy the valid channels from the strip buffer.
		default:
			elementwise.CopyMapsOnThread(t.threadState.thread, rows*width, min(t.numTaskChannels, s.C-t.firstTaskChannel), t.depthwiseOutputStrip, t.y.FromPixel(pixel).ChannelWindow(t.firstTaskChannel))
		}
	}
}

// expandedRowEnd returns the exclusive end of the expanded rows that the
// depthwise convolution reads for the output rows before outputRowEnd.
func (t *invertedResidualTask) expandedRowEnd(outputRowEnd int) int {
	s := &t.depthwiseStage
	return min((outputRowEnd-1)*s.StrideH-s.PadH+s.KH, s.H)
}

// expandAndConvolveStrip computes the rows [firstRow, endRow) of the depthwise
// convolution for the current block of channels, and expands their input rows
// as needed. The expanded rows before nextExpandedRow are already in the ring
// buffer.
func (t *invertedResidualTask) expandAndConvolveStrip(firstRow, endRow, nextExpandedRow int, out tensor.Maps) {
	for row := firstRow; row < endRow; row += t.outputRowsPerDepthwiseCall {
		last := min(row+t.outputRowsPerDepthwiseCall, endRow)
		if end := t.expandedRowEnd(last); nextExpandedRow < end {
			t.computeExpansionRows(nextExpandedRow, end)
			nextExpandedRow = end
		}
		t.computeDepthwiseRows(row, last-row, out.FromPixel((row-firstRow)*t.depthwisePass.OutGeometry.Width))
	}
}

// prepareExpansionInput sets expansionInput to the inputs of the expanded rows
// [firstRow, endRow) of one example. It pads and quantises these inputs if the
// expansion needs that.
func (t *invertedResidualTask) prepareExpansionInput(example, firstRow, endRow int) {
	c, s := t.expansion, &t.depthwiseStage
	t.firstExpandedRow = firstRow
	switch {
	case firstRow == endRow:
		return
	case len(t.paddedInput) == 0:
		t.expansionInput, t.expansionInputWidth = t.x.FromPixel((example*s.H+firstRow)*s.W), s.W
	default:
		t.expansionInput, t.expansionInputWidth = tensor.Maps{V: t.paddedInput, Pitch: c.inChannels}, c.paddedInputWidth()
		c.copyPaddedRows(t.threadState, t.paddedInput[:c.inputRowCount(endRow-firstRow)*t.expansionInputWidth*c.inChannels], &strips.ConvInput{Maps: t.x}, example, c.inputOriginRow+firstRow*c.strideH)
	}
	if c == nil {
		return
	}
	t.strideH, t.strideW = c.strideH, c.strideW
	if c.gemmKernels.IsInt16 {
		quantised := tensor.Maps{V: t.quantisedInput, Pitch: integer.QuantisedRowStride(c.reductionLength())}
		for h := range endRow - firstRow {
			integer.QuantiseRows(t.threadState.thread, quantised.FromPixel(h*s.W).V, c.inputPatchMatrix(t.expansionInput.Address(h*c.strideH*t.expansionInputWidth, 0), s.W, t.expansionInput.Pitch*c.strideW, t.expansionInput.Pitch*t.expansionInputWidth))
		}
		t.expansionInput, t.expansionInputWidth, t.strideH, t.strideW = quantised, s.W, 1, 1
	}
}

// expandedRow returns row h of the expanded feature maps in the ring buffer,
// for the current block of channels and without the zero padding.
func (t *invertedResidualTask) expandedRow(h int) tensor.Maps {
	return t.expandedRows.Row(h).ChannelWindow(t.channelBlockOffset)
}

// computeExpansionRows writes the rows [low, high) of the expansion convolution
// to the ring buffer, for the current block of channels. If the inverted
// residual block has no expansion, it copies the input rows.
func (t *invertedResidualTask) computeExpansionRows(low, high int) {
	c, b, s, first := t.expansion, &t.threadState.pixelBlock, &t.depthwiseStage, t.firstTaskChannel+t.channelBlockOffset
	if c == nil {
		present := min(t.numBlockChannels, s.C-first)
		for h := low; h < high; h++ {
			elementwise.CopyMapsOnThread(t.threadState.thread, s.W, present, t.expansionInput.FromPixel((h-t.firstExpandedRow)*s.W).ChannelWindow(first), t.expandedRow(h))
		}
		return
	}
	b.rows, b.rowTiling, b.firstOutChannel = b.rowStorage[:0], t.expansionTiling, first
	b.inPixelStrideBytes, b.inRowStrideBytes, b.outPixelStrideBytes = 4*t.expansionInput.Pitch*t.strideW, 4*t.expansionInput.Pitch*t.expansionInputWidth, 4*t.expandedPixelStride
	for h := low; h < high; h++ {
		b.rows = append(b.rows, outputRowPointers{input: t.expansionInput.Address((h-t.firstExpandedRow)*t.strideH*t.expansionInputWidth, 0), output: t.expandedRow(h).Address(0, 0)})
	}
	for o := first; o < first+t.numBlockChannels; o += c.gemmKernels.TileWidth {
		c.computeOutChannelPanel(b, o)
	}
	for h := low; h < high; h++ {
		t.applyUnfusedActivation(t.threadState, t.stages[0].Activation, t.expandedRow(h), s.W, t.numBlockChannels)
	}
}

// computeDepthwiseRows computes numRows output rows of the depthwise
// convolution and its activation, for the current block of channels. out begins
// at the first channel of the task's channel group.
func (t *invertedResidualTask) computeDepthwiseRows(firstRow, numRows int, out tensor.Maps) {
	f := &t.threadState.depthwiseState
	rows := t.depthwisePass.PrepareInputRowOffsets(f, &t.depthwisePass.StridePhases[0], &t.expandedRows, firstRow, numRows, out)
	t.depthwisePass.ConvolveRows(f, &rows, &t.depthwiseEpilogue, t.firstTaskChannel+t.channelBlockOffset, t.channelBlockOffset, t.numBlockChannels)
	t.applyUnfusedActivation(t.threadState, t.depthwiseStage.Activation, out.ChannelWindow(t.channelBlockOffset), numRows*t.depthwisePass.OutGeometry.Width, t.numBlockChannels)
}

// projectStrip applies the 1×1 projection to the task's strip of depthwise
// outputs. It writes the given number of pixels of the block's output y,
// beginning at firstPixel.
func (t *invertedResidualTask) projectStrip(firstPixel, pixels int) {
	c, b := &t.projectionForCall, &t.threadState.pixelBlock
	b.rows = append(b.rowStorage[:0], c.currentCall.newOutputRowPointers(t.depthwiseOutputStrip.Address(0, 0), firstPixel))
	b.rowTiling, b.firstOutChannel = split.NewLongTilesFirstTiling(pixels, c.gemmKernels.TileHeight), 0
	b.inPixelStrideBytes, b.outPixelStrideBytes, b.residualPixelStrideBytes = 4*t.expandedPixelStride, 4*c.currentCall.out.Pitch, 4*c.currentCall.Residual.Pitch
	if c.canSkipZeroInputs && c.gemmKernels.ShouldSkipZeros(t.threadState.thread, &strips.ConvInput{Maps: t.depthwiseOutputStrip}, pixels, c.inChannels) {
		c.computeNonZeroMask(t.threadState, t.sparseScratch)
		spans := c.gemmKernels.GroupPanelsIntoSparseTiles(c.outChannels)
		for i := range spans.NumParts {
			c.computeSparsePanelGroup(t.threadState, spans, i)
		}
		return
	}
	c.quantiseInputs(t.threadState, t.quantisedInput)
	for o := 0; o < c.outChannels; o += c.gemmKernels.TileWidth {
		c.computeOutChannelPanel(b, o)
	}
}
