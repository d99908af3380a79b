package interleaved

import (
	"unsafe"

	"convoy/internal/numeric/threads"
	"convoy/kernels/internal/gemm"
	"convoy/kernels/internal/isa"
	"convoy/kernels/internal/split"
	"convoy/kernels/internal/strips"
	"convoy/kernels/internal/tensor"
)

// A convolutionJob is the thread pool job of one forward or backward-data call.
// Each task computes a range of output rows for one range of the convolution's
// groups. The tasks only read the job's fields.
type convolutionJob struct {
	groupRangePasses []*groupRangePass
	x                strips.ConvInput
	epilogue         tensor.Epilogue
	y                strips.ConvOutput

	// rowPartition divides the output rows of all examples among tasks.
	rowPartition split.Partition
	// rowsPerBlock is how many output rows a task computes at a time.
	// scratchFloats is the size of each task's scratch memory.
	rowsPerBlock, scratchFloats int
}

func (j *convolutionJob) run(p *threads.Pool, examples int) {
	if widest := j.groupRangePasses[0]; examples > 0 {
		rows := examples * widest.verticalAxis.outSize
		j.rowsPerBlock, j.rowPartition = min(widest.outputRowsPerBlock(), rows), split.Partition{NumItems: rows, NumParts: 1}
		if p.Threads() > 1 {
			j.rowPartition.NumParts = p.Parts(len(j.groupRangePasses), min(rows, max(p.Threads(), rows/j.rowsPerBlock)))
		}
		j.scratchFloats = stagingBufferFloats(widest) + widest.taskScratchFloats(j.rowsPerBlock)
		reserveScratch(p, j.scratchFloats, j.rowsPerBlock*widest.horizontalAxis.outSize)
		p.Run(len(j.y.MeanSamplePixels)*len(j.groupRangePasses), (*precomputeSamplePixelsJob)(j))
		j.y.ReportMeanSamplePixelsWritten()
		p.Run(j.rowPartition.NumParts*len(j.groupRangePasses), j)
	}
	*j = convolutionJob{}
}

func (j *convolutionJob) Do(th *threads.Thread, task int) {
	ts := beginTask(th, j.scratchFloats, j.groupRangePasses[0])
	defer ts.clearPointers()
	s := j.groupRangePasses[task/j.rowPartition.NumParts].newTask(ts, j.rowsPerBlock, &j.x, j.epilogue, j.y.Maps)
	first, rows := j.rowPartition.Part(task % j.rowPartition.NumParts)
	for low, end := first, first+rows; low < end; low += j.rowsPerBlock {
		high := min(low+j.rowsPerBlock, end)
		iterations := s.numPrefetchIterations(high - low)
		ts.prefetchQueue.ScheduleStrip(&ts.microKernelArgs.Tile, 0, j.x.Maps, j.x.ProducerSecondOperand, s.additionalInputStrip(high, min(high+j.rowsPerBlock, end)), iterations)
		ts.prefetchQueue.ScheduleStrip(&ts.microKernelArgs.Tile, 1, j.y.Maps, j.y.ListenerMapsToPrefetch, s.outputStrip(low, high), iterations)
		s.computeRows(ts, low, high, j.y.Listener)
	}
}

// A precomputeSamplePixelsJob computes in advance the few output pixels that the output's
// listener needs first (strips.ConvOutput.MeanSamplePixels). Each task computes the image row
// of one such pixel, for one group range.
type precomputeSamplePixelsJob convolutionJob

func (j *precomputeSamplePixelsJob) Do(th *threads.Thread, task int) {
	p, i := j.groupRangePasses[task%len(j.groupRangePasses)], task/len(j.groupRangePasses)
	row := j.y.MeanSamplePixels[i] / p.horizontalAxis.outSizeAcrossAllBands
	if i > 0 && j.y.MeanSamplePixels[i-1]/p.horizontalAxis.outSizeAcrossAllBands == row {
		return
	}
	ts := beginTask(th, j.scratchFloats, j.groupRangePasses[0])
	defer ts.clearPointers()
	s := p.newTask(ts, 1, &j.x, j.epilogue, j.y.Maps)
	s.computeRows(ts, row, row+1, nil)
}

// A convolutionTask holds the buffers of one task that computes successive
// blocks of output rows of the forward or backward-data pass. Only the thread
// that runs the task uses it.
type convolutionTask struct {
	*groupRangePass
	x *strips.ConvInput
	y tensor.Maps
	tensor.Epilogue
	inputWindow inputRowWindow
	// interleavedOutputRows holds the outputs of the current block of rows, in
	// interleaved channel order.
	interleavedOutputRows []float32
}

// taskScratchFloats returns how much scratch memory a convolutionTask needs for
// its input rows, outputs and bias, if it computes at most rowsPerBlock output
// rows at a time.
func (p *groupRangePass) taskScratchFloats(rowsPerBlock int) int {
	return p.verticalAxis.maxInputsFor(rowsPerBlock)*p.paddedRowFloats() + (rowsPerBlock*p.horizontalAxis.outSize+1)*p.outLayout.pixelStride
}

// newTask returns a convolutionTask for this pass, and interleaves the bias for
// it. It allocates taskScratchFloats of the thread's scratch memory.
func (p *groupRangePass) newTask(ts *threadState, rowsPerBlock int, x *strips.ConvInput, e tensor.Epilogue, y tensor.Maps) convolutionTask {
	s := convolutionTask{groupRangePass: p, x: x, y: y, Epilogue: e}
	s.inputWindow.data, s.interleavedOutputRows = ts.allocScratch(p.verticalAxis.maxInputsFor(rowsPerBlock)*p.paddedRowFloats()), ts.allocScratch(rowsPerBlock*p.horizontalAxis.outSize*p.outLayout.pixelStride)
	if e.Bias != nil {
		s.Bias = ts.allocScratch(p.outLayout.pixelStride)
		for i, o := range p.outLayout.channelByPosition {
			s.Bias[i] = e.Bias[p.outLayout.firstChannel+max(o, 0)]
		}
	}
	return s
}

// outputStrip returns the region of the output maps that consists of the rows
// [firstRow, endRow) and the pass's output channels.
func (p *groupRangePass) outputStrip(firstRow, endRow int) strips.Strip {
	return p.outLayout.featureMapStrip(firstRow*p.horizontalAxis.outSizeAcrossAllBands, (endRow-firstRow)*p.horizontalAxis.outSizeAcrossAllBands)
}

// numPrefetchIterations returns about how many loop iterations the micro-kernels
// make for the given number of output rows. Each iteration can issue a
// prefetch.
func (p *groupRangePass) numPrefetchIterations(outputRows int) int {
	return p.numGroupBundles * p.weightPanelTiling.NumTiles * p.microKernels.NumUnrolledIterations(p.verticalAxis.ceilDivOutStride(outputRows)*p.horizontalAxis.ceilDivOutStride(p.horizontalAxis.outSize), p.weightsPerOutChannel())
}

// targetOutputStripFloats is about how many output floats are stored before the
// output's listener is told of them. So few floats are still in the L1 cache
// when the listener reads them.
const targetOutputStripFloats = 2 << 10

// computeRows computes the output rows [firstRow, endRow) and stores them in
// the feature maps. It passes the finished outputs to listener, unless that is
// nil.
func (s *convolutionTask) computeRows(ts *threadState, firstRow, endRow int, listener strips.ConvOutputListener) {
	s.slideInputWindow(ts, &s.inputWindow, s.x, firstRow, endRow)
	if s.Accumulate {
		s.loadExistingOutputs(ts, firstRow, endRow)
	} else if !s.verticalAxis.tapsReachAllOutputs() || !s.horizontalAxis.tapsReachAllOutputs() {
		clear(s.interleavedOutputRows[:(endRow-firstRow)*s.horizontalAxis.outSize*s.outLayout.pixelStride])
	}
	for i := range s.stridePhases {
		if pixels := s.listPixelOffsets(ts, &s.stridePhases[i], firstRow, endRow); len(pixels) > 0 {
			s.runStridePhaseGEMM(ts, &s.stridePhases[i], pixels)
		}
	}
	s.storeOutputs(ts, firstRow, endRow, listener)
}

// loadExistingOutputs interleaves the current values of the output rows
// [firstRow, endRow) into interleavedOutputRows, so that the convolution can accumulate
// into them.
func (s *convolutionTask) loadExistingOutputs(ts *threadState, firstRow, endRow int) {
	y, block := strips.ConvInput{Maps: s.y}, s.outputStrip(firstRow, endRow)
	if s.outLayout.bands == nil {
		s.outLayout.loadInterleaved(ts, s.interleavedOutputRows, &y, block.FirstPixel, block.NumPixels)
		return
	}
	for row := firstRow; row < endRow; row++ {
		s.outLayout.loadRowInterleavingBands(ts, s.interleavedOutputRows[(row-firstRow)*s.horizontalAxis.outSize*s.outLayout.pixelStride:], &y, s.outputStrip(row, row+1), 0)
	}
}

// storeOutputs de-interleaves the output rows [firstRow, endRow) from
// interleavedOutputRows into the feature maps. It passes the finished outputs to
// listener, unless that is nil.
func (s *convolutionTask) storeOutputs(ts *threadState, firstRow, endRow int, listener strips.ConvOutputListener) {
	block, y := s.outputStrip(firstRow, endRow), strips.ConvOutput{Listener: listener}
	if s.outLayout.bands != nil {
		for row := firstRow; row < endRow; row++ {
			s.outLayout.storeRowDeinterleavingBands(ts, s.y, s.interleavedOutputRows[(row-firstRow)*s.horizontalAxis.outSize*s.outLayout.pixelStride:], s.outputStrip(row, row+1))
		}
		y.ReportFinishedStrip(ts.thread, block)
		return
	}
	chunk := max(targetOutputStripFloats/block.NumChannels&^3, 16)
	for i := 0; i < block.NumPixels; i += chunk {
		n := min(chunk, block.NumPixels-i)
		s.outLayout.storeDeinterleaved(ts, s.y, s.interleavedOutputRows[i*s.outLayout.pixelStride:], block.FirstPixel+i, n)
		y.ReportFinishedStrip(ts.thread, s.outLayout.featureMapStrip(block.FirstPixel+i, n))
	}
}

// listPixelOffsets builds the row table of the indirect GEMM: the input and
// output byte offsets of each pixel of the stride phase f in the output rows
// [firstRow, endRow).
func (s *convolutionTask) listPixelOffsets(ts *threadState, f *stridePhase, firstRow, endRow int) []gemm.IndirectRow {
	list, rows, columns := ts.gemmRowOffsets[:0], &s.verticalAxis, &s.horizontalAxis
	for example := firstRow / rows.outSize; example*rows.outSize < endRow; example++ {
		top := example*rows.outSize + f.rowPhase.FirstInputPosition
		for i := max(rows.ceilDivOutStride(firstRow-top), 0); i < f.rowPhase.NumInputPositions && top+i*rows.outStride < endRow; i++ {
			row := example*rows.paddedInSize + f.rowPhase.FirstOutputPosition + i*rows.inStride - rows.firstPaddedInput - s.inputWindow.firstRow
			in := row*columns.paddedInSize + f.columnPhase.FirstOutputPosition - columns.firstPaddedInput
			out := (top+i*rows.outStride-firstRow)*columns.outSize + f.columnPhase.FirstInputPosition
			for range f.columnPhase.NumInputPositions {
				list = append(list, gemm.IndirectRow{AByteOffset: uintptr(4 * in * s.inLayout.pixelStride), CByteOffset: uintptr(4 * out * s.outLayout.pixelStride)})
				in, out = in+columns.inStride, out+columns.outStride
			}
		}
	}
	ts.gemmRowOffsets = s.microKernels.PadRowsToTiles(list)
	return ts.gemmRowOffsets
}

// runStridePhaseGEMM computes all output channels of the listed pixels of the stride
// phase f with the indirect GEMM micro-kernels, and applies the epilogue.
func (s *convolutionTask) runStridePhaseGEMM(ts *threadState, f *stridePhase, pixels []gemm.IndirectRow) {
	t, width, lanes := &ts.microKernelArgs, s.outLayout.floatsPerGroupBundle, s.microKernels.Lanes
	t.BKStride, t.ResumesFromC, t.Addend = uintptr(4*width), 0, nil
	for bundle := range s.numGroupBundles {
		t.A = unsafe.Pointer(&s.inputWindow.data[bundle*s.inLayout.floatsPerGroupBundle])
		for panel := range s.weightPanelTiling.NumTiles {
			vector, vectors := s.weightPanelTiling.Tile(panel)
			t.C = unsafe.Pointer(&s.interleavedOutputRows[bundle*width+vector*lanes])
			if s.Bias != nil {
				t.Addend = unsafe.Pointer(&s.Bias[bundle*width+vector*lanes])
			}
			first := 0
			for i, k := range f.kBlocks {
				t.B = unsafe.Pointer(&f.packedWeights[(bundle*len(f.inputByteOffsets)+first)*width+vector*lanes])
				t.AddsToC, t.ClampMin, t.ClampMax = isa.BoolToUintptr(i > 0 || s.Accumulate), tensor.NoClampMin, 0
				if i == len(f.kBlocks)-1 {
					t.ClampMin, t.ClampMax = s.ClampMin, s.ClampMax
				}
				s.microKernels.Run(t, s.groupsInterleavedPerVector, vectors, pixels, f.inputByteOffsets[first:][:k.NumKernelRows*k.ProductsPerRow], &ts.prefetchQueue)
				first += k.NumKernelRows * k.ProductsPerRow
			}
		}
	}
}
