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
// Each task computes a range of output rows for one slab of the convolution's
// groups. The tasks only read the job's fields.
type convolutionJob struct {
	passes   []*slabPass
	x        strips.Input
	epilogue tensor.Epilogue
	y        strips.Sink

	// rowPartition divides the output rows of all examples among tasks.
	rowPartition split.Partition
	// rowsPerBlock is how many output rows a task computes at a time.
	// scratchFloats is the size of each task's scratch memory.
	rowsPerBlock, scratchFloats int
}

func (j *convolutionJob) run(p *threads.Pool, examples int) {
	if widest := j.passes[0]; examples > 0 {
		rows := examples * widest.rows.outSize
		j.rowsPerBlock, j.rowPartition = min(widest.outputRowsPerBlock(), rows), split.Partition{NumItems: rows, NumParts: 1}
		if p.Threads() > 1 {
			j.rowPartition.NumParts = p.Parts(len(j.passes), min(rows, max(p.Threads(), rows/j.rowsPerBlock)))
		}
		j.scratchFloats = stagingBufferFloats(widest) + widest.taskScratchFloats(j.rowsPerBlock)
		reserveScratch(p, j.scratchFloats, j.rowsPerBlock*widest.columns.outSize)
		p.Run(len(j.y.SamplePixels)*len(j.passes), (*samplePixelsJob)(j))
		j.y.ReportSamplesWritten()
		p.Run(j.rowPartition.NumParts*len(j.passes), j)
	}
	*j = convolutionJob{}
}

func (j *convolutionJob) Do(th *threads.Thread, task int) {
	ts := beginTask(th, j.scratchFloats, j.passes[0])
	defer ts.clearPointers()
	s := j.passes[task/j.rowPartition.NumParts].newTask(ts, j.rowsPerBlock, &j.x, j.epilogue, j.y.Maps)
	first, rows := j.rowPartition.Part(task % j.rowPartition.NumParts)
	for low, end := first, first+rows; low < end; low += j.rowsPerBlock {
		high := min(low+j.rowsPerBlock, end)
		iterations := s.prefetchIterations(high - low)
		ts.prefetchQueue.ScheduleStrip(&ts.tile.Tile, 0, j.x.Maps, j.x.SecondOperand, s.newInputsFor(high, min(high+j.rowsPerBlock, end)), iterations)
		ts.prefetchQueue.ScheduleStrip(&ts.tile.Tile, 1, j.y.Maps, j.y.ListenerOperand, s.outputStrip(low, high), iterations)
		s.computeRows(ts, low, high, j.y.Listener)
	}
}

// A samplePixelsJob computes in advance the few output pixels that the output's
// listener needs first (strips.Sink.SamplePixels). Each task computes the image row
// of one such pixel, for one slab of the groups.
type samplePixelsJob convolutionJob

func (j *samplePixelsJob) Do(th *threads.Thread, task int) {
	p, i := j.passes[task%len(j.passes)], task/len(j.passes)
	row := j.y.SamplePixels[i] / p.columns.fullOutSize
	if i > 0 && j.y.SamplePixels[i-1]/p.columns.fullOutSize == row {
		return
	}
	ts := beginTask(th, j.scratchFloats, j.passes[0])
	defer ts.clearPointers()
	s := p.newTask(ts, 1, &j.x, j.epilogue, j.y.Maps)
	s.computeRows(ts, row, row+1, nil)
}

// A convolutionTask holds the buffers of one task that computes successive
// blocks of output rows of the forward or backward-data pass. Only the thread
// that runs the task uses it.
type convolutionTask struct {
	*slabPass
	x *strips.Input
	y tensor.Maps
	tensor.Epilogue
	window inputRowWindow
	// blockOutputs holds the outputs of the current block of rows, in
	// interleaved channel order.
	blockOutputs []float32
}

// taskScratchFloats returns how much scratch memory a convolutionTask needs for
// its input rows, outputs and bias, if it computes at most rowsPerBlock output
// rows at a time.
func (p *slabPass) taskScratchFloats(rowsPerBlock int) int {
	return p.rows.maxInputsFor(rowsPerBlock)*p.paddedRowFloats() + (rowsPerBlock*p.columns.outSize+1)*p.outLayout.pitch
}

// newTask returns a convolutionTask for this pass, and interleaves the bias for
// it. It allocates taskScratchFloats of the thread's scratch memory.
func (p *slabPass) newTask(ts *threadState, rowsPerBlock int, x *strips.Input, e tensor.Epilogue, y tensor.Maps) convolutionTask {
	s := convolutionTask{slabPass: p, x: x, y: y, Epilogue: e}
	s.window.data, s.blockOutputs = ts.allocScratch(p.rows.maxInputsFor(rowsPerBlock)*p.paddedRowFloats()), ts.allocScratch(rowsPerBlock*p.columns.outSize*p.outLayout.pitch)
	if e.Bias != nil {
		s.Bias = ts.allocScratch(p.outLayout.pitch)
		for i, o := range p.outLayout.channelByPosition {
			s.Bias[i] = e.Bias[p.outLayout.firstChannel+max(o, 0)]
		}
	}
	return s
}

// outputStrip returns the region of the output maps that consists of the rows
// [firstRow, endRow) and the pass's output channels.
func (p *slabPass) outputStrip(firstRow, endRow int) strips.Strip {
	return p.outLayout.strip(firstRow*p.columns.fullOutSize, (endRow-firstRow)*p.columns.fullOutSize)
}

// prefetchIterations returns about how many loop iterations the micro-kernels
// make for the given number of output rows. Each iteration can issue a
// prefetch.
func (p *slabPass) prefetchIterations(outputRows int) int {
	return p.numBundles * p.panels.NumTiles * p.kernels.PrefetchIterations(p.rows.ceilDivOutStride(outputRows)*p.columns.ceilDivOutStride(p.columns.outSize), p.weightsPerOutput())
}

// targetOutputStripFloats is about how many output floats are stored before the
// output's listener is told of them. So few floats are still in the L1 cache
// when the listener reads them.
const targetOutputStripFloats = 2 << 10

// computeRows computes the output rows [firstRow, endRow) and stores them in
// the feature maps. It passes the finished outputs to listener, unless that is
// nil.
func (s *convolutionTask) computeRows(ts *threadState, firstRow, endRow int, listener strips.Listener) {
	s.slideInputWindow(ts, &s.window, s.x, firstRow, endRow)
	if s.Accumulate {
		s.loadExistingOutputs(ts, firstRow, endRow)
	} else if !s.rows.coversAllOutputs() || !s.columns.coversAllOutputs() {
		clear(s.blockOutputs[:(endRow-firstRow)*s.columns.outSize*s.outLayout.pitch])
	}
	for i := range s.phases {
		if pixels := s.listPixelOffsets(ts, &s.phases[i], firstRow, endRow); len(pixels) > 0 {
			s.runPhaseGEMM(ts, &s.phases[i], pixels)
		}
	}
	s.storeOutputs(ts, firstRow, endRow, listener)
}

// loadExistingOutputs interleaves the current values of the output rows
// [firstRow, endRow) into blockOutputs, so that the convolution can accumulate
// into them.
func (s *convolutionTask) loadExistingOutputs(ts *threadState, firstRow, endRow int) {
	y, block := strips.Input{Maps: s.y}, s.outputStrip(firstRow, endRow)
	if s.outLayout.bands == nil {
		s.outLayout.loadInterleaved(ts, s.blockOutputs, &y, block.FirstPixel, block.NumPixels)
		return
	}
	for row := firstRow; row < endRow; row++ {
		s.outLayout.loadBands(ts, s.blockOutputs[(row-firstRow)*s.columns.outSize*s.outLayout.pitch:], &y, s.outputStrip(row, row+1), 0)
	}
}

// storeOutputs de-interleaves the output rows [firstRow, endRow) from
// blockOutputs into the feature maps. It passes the finished outputs to
// listener, unless that is nil.
func (s *convolutionTask) storeOutputs(ts *threadState, firstRow, endRow int, listener strips.Listener) {
	block, y := s.outputStrip(firstRow, endRow), strips.Sink{Listener: listener}
	if s.outLayout.bands != nil {
		for row := firstRow; row < endRow; row++ {
			s.outLayout.storeBands(ts, s.y, s.blockOutputs[(row-firstRow)*s.columns.outSize*s.outLayout.pitch:], s.outputStrip(row, row+1))
		}
		y.ReportFinishedStrip(ts.thread, block)
		return
	}
	chunk := max(targetOutputStripFloats/block.NumChannels&^3, 16)
	for i := 0; i < block.NumPixels; i += chunk {
		n := min(chunk, block.NumPixels-i)
		s.outLayout.storeDeinterleaved(ts, s.y, s.blockOutputs[i*s.outLayout.pitch:], block.FirstPixel+i, n)
		y.ReportFinishedStrip(ts.thread, s.outLayout.strip(block.FirstPixel+i, n))
	}
}

// listPixelOffsets builds the row table of the indirect GEMM: the input and
// output byte offsets of each pixel of the stride phase f in the output rows
// [firstRow, endRow).
func (s *convolutionTask) listPixelOffsets(ts *threadState, f *stridePhase, firstRow, endRow int) []gemm.IndirectRow {
	list, rows, columns := ts.rowOffsets[:0], &s.rows, &s.columns
	for example := firstRow / rows.outSize; example*rows.outSize < endRow; example++ {
		top := example*rows.outSize + f.rows.FirstInputPosition
		for i := max(rows.ceilDivOutStride(firstRow-top), 0); i < f.rows.NumInputPositions && top+i*rows.outStride < endRow; i++ {
			row := example*rows.paddedInSize + f.rows.FirstOutputPosition + i*rows.inStride - rows.firstPaddedInput - s.window.firstRow
			in := row*columns.paddedInSize + f.columns.FirstOutputPosition - columns.firstPaddedInput
			out := (top+i*rows.outStride-firstRow)*columns.outSize + f.columns.FirstInputPosition
			for range f.columns.NumInputPositions {
				list = append(list, gemm.IndirectRow{AByteOffset: uintptr(4 * in * s.inLayout.pitch), CByteOffset: uintptr(4 * out * s.outLayout.pitch)})
				in, out = in+columns.inStride, out+columns.outStride
			}
		}
	}
	ts.rowOffsets = s.kernels.PadRowsToTiles(list)
	return ts.rowOffsets
}

// runPhaseGEMM computes all output channels of the listed pixels of the stride
// phase f with the indirect GEMM micro-kernels, and applies the epilogue.
func (s *convolutionTask) runPhaseGEMM(ts *threadState, f *stridePhase, pixels []gemm.IndirectRow) {
	t, width, lanes := &ts.tile, s.outLayout.bundleFloats, s.kernels.Lanes
	t.BKStride, t.ResumesFromC, t.Addend = uintptr(4*width), 0, nil
	for bundle := range s.numBundles {
		t.A = unsafe.Pointer(&s.window.data[bundle*s.inLayout.bundleFloats])
		for panel := range s.panels.NumTiles {
			vector, vectors := s.panels.Tile(panel)
			t.C = unsafe.Pointer(&s.blockOutputs[bundle*width+vector*lanes])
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
				s.kernels.Run(t, s.groupsPerBundle, vectors, pixels, f.inputByteOffsets[first:][:k.NumKernelRows*k.ProductsPerRow], &ts.prefetchQueue)
				first += k.NumKernelRows * k.ProductsPerRow
			}
		}
	}
}
