package depthwise

import (
	"convoy/internal/numeric/threads"
	"convoy/kernels/internal/split"
	"convoy/kernels/internal/strips"
	"convoy/kernels/internal/tensor"
)

// convolutionCall holds the arguments of one call of a depthwise convolution. A call
// computes the forward pass, or the input gradient, the weight gradient, or
// both gradients.
type convolutionCall struct {
	pool        *threads.Pool
	shape       *tensor.Conv
	numExamples int
	// inputOrOutputGrad is the input x in the forward pass, and the output gradient gy in the
	// backward pass.
	inputOrOutputGrad strips.ConvInput

	// pass is the forward or the backward-data pass, which computes out from
	// inputOrOutputGrad. It is nil if the call computes only the weight gradient.
	pass *Pass
	tensor.Epilogue
	out strips.ConvOutput

	// savedInput is the layer's input in a backward call. Only the weight gradient reads
	// it.
	savedInput       strips.ConvInput
	microBatchBounds []int
	gw, gb           []float32
	// sharedWeightGradSums is the memory that the weight gradient's tasks share. It holds
	// the stack of the summation tree, followed by the partial sums of the K
	// blocks that wait to be added.
	sharedWeightGradSums []float32
}

// A convolutionJob is the thread pool job of one call of a depthwise
// convolution. A task takes one block of channels through successive strips of
// rows, and prefetches the next strip while it computes the current one. The
// job belongs to the pool's calling thread, and the tasks only read its fields.
type convolutionJob struct {
	convolutionCall
	taskLayout
	fusedNeighbourLayers

	strips []rowStrip
	// kBlocks divides the weight gradient's sum over the pixels. Each K block
	// is one FMA chain for each weight. Calls without a weight gradient do not
	// use it.
	kBlocks []split.TreeSumKBlock
	// firstStripByKBlock holds the index in strips of each K block's first
	// strip, followed by the total number of strips.
	firstStripByKBlock []int
	// firstStripOrKBlock is the first work item of the thread pool's current run,
	// and workPartition divides that run's items among the tasks. A work item
	// is a K block if the call computes the weight gradient, and otherwise a
	// strip of rows.
	firstStripOrKBlock int
	workPartition      split.Partition
}

// A taskLayout describes how a call's channels and rows are divided, and the
// sizes of the buffers in each task's scratch memory.
type taskLayout struct {
	// channelBlockPartition divides the channels among tasks, in units of 16 channels.
	channelBlockPartition split.Partition
	// maxStripRows is the most image rows that a task computes at a time.
	maxStripRows int
	// ringPixelStride is the stride between pixels, in floats, of a ring buffer that
	// holds all channels of a channel block.
	ringPixelStride                       int
	inputRingLayout, savedInputRingLayout RowRing
	// ringsPerOperand is the number of ring buffers that a task has for each
	// input. It is 1, or one for every 16 channels if the loops are fused.
	ringsPerOperand        int
	verticalReceptiveField receptiveField
	verticalConvStride     int
	// rowOffsetTableLen and savedInputOffsetTableLen are the numbers of entries in the
	// tables of row offsets for the input and for x. outputStagingFloats is the size
	// of the buffer in which fused loops collect their outputs.
	rowOffsetTableLen, savedInputOffsetTableLen, outputStagingFloats int
	// numRowOffsetTables is how many tables of input row offsets a task has. Fused
	// loops need an additional table for each stride phase.
	numRowOffsetTables int
	// scratchFloats is the total size of a task's offset tables, ring buffers
	// and staging buffer.
	scratchFloats int
}

// A rowStrip is the unit of work that a task computes at a time: a few rows of
// the convolution's output. If the call computes only the input gradient, the
// rows are row steps of backward-data. A strip covers only a range of columns
// if a K block of the weight gradient is shorter than an image row.
type rowStrip struct {
	rowRange
	firstColumn, width int
	kBlockIndex        int
}

const (
	// targetStripFloats is about how many floats a strip of rows has in the
	// larger of the input and output maps. The backward pass keeps up to ten
	// such strips in the L2 cache.
	targetStripFloats = 16 << 10
	// maxChannelsWithoutBlocking is the most channels that are never split into blocks
	// to fit the cache. Image rows with all their channels are contiguous, and
	// memory delivers long contiguous runs faster.
	maxChannelsWithoutBlocking = 160
)

var (
	jobsByThread       = threads.NewLocal[convolutionJob]()
	taskStatesByThread = threads.NewLocal[taskState]()
)

func (j *convolutionJob) run(call convolutionCall) {
	if call.numExamples == 0 {
		return
	}
	j.convolutionCall, j.strips = call, j.strips[:0]
	j.partitionWork()
	j.planScratchLayout()
	if j.out.Listener != nil {
		j.pool.Run(min(len(j.out.MeanSamplePixels), j.pool.Threads())*j.channelBlockPartition.NumParts, (*precomputeSamplePixelsJob)(j))
		j.out.ReportMeanSamplePixelsWritten()
	}
	if j.gw != nil {
		j.runWithWeightGradient()
	} else {
		for example := range j.numExamples {
			j.appendStrips(rowRange{example, 0, j.pass.outputRowsPerStridePhase()}, 0, 0)
		}
		j.runStripsOrKBlocks(0, len(j.strips))
	}
	j.convolutionCall, j.fusedNeighbourLayers = convolutionCall{}, fusedNeighbourLayers{}
}

// partitionWork divides the channels into blocks, chooses how many image rows a
// task computes at a time, and decides whether to fuse the loops.
func (j *convolutionJob) partitionWork() {
	s, threads := j.shape, j.pool.Threads()
	// stepPixels is the number of pixels that one output row covers in the
	// larger of the input and output maps.
	vectors, stepPixels := tensor.RoundUp16(s.C)/16, max(s.W*s.StrideH, s.OutW())
	j.channelBlockPartition = split.EvenPartition(vectors, max(targetStripFloats/(stepPixels*min(s.OutH(), 8)), maxChannelsWithoutBlocking)/16)
	if stepPixels*s.C <= maxRowFloatsWithoutBlocking() {
		j.channelBlockPartition.NumParts = 1
	}
	if needed := min(j.balancedChannelBlockCount(threads), vectors); needed > j.channelBlockPartition.NumParts {
		j.channelBlockPartition.NumParts = needed
		// Drop the output's listener. The task that finishes a K block's last
		// channel block would run the listener for all channels, while the
		// other threads wait.
		if j.gw != nil {
			j.out = strips.ConvOutput{Maps: j.out.Maps}
		}
	}
	j.maxStripRows = min(max(targetStripFloats/(stepPixels*j.maxChannelsPerBlock()), 1), s.OutH(), split.EvenPartition(j.numExamples*s.OutH(), j.tasksPerChannelBlock()).NumParts)
	j.fusedNeighbourLayers = j.chooseLoopFusion(stepPixels)
	if j.isFused() {
		j.maxStripRows = 1
	}
}

// balancedChannelBlockCount returns into how many blocks the channels must be
// divided so that all threads get an even share of the work. Small feature maps
// have too few rows for that.
func (j *convolutionJob) balancedChannelBlockCount(threads int) int {
	rows := j.numExamples * j.shape.OutH()
	if j.gw == nil {
		return split.EvenPartition(threads, rows).NumParts
	}
	// With a weight gradient, each task takes whole K blocks of pixels. The
	// last K block may be short, as with 16 examples of 7×7 pixels.
	pixels := rows * j.shape.OutW()
	kBlockPixels := split.NewWeightGradKBlockLayout(*j.shape).KBlockAt(0, pixels).NumPixels()
	rounds := func(blocks int) int { return split.EvenPartition(blocks*pixels, threads*kBlockPixels).NumParts }
	minBlocks := split.EvenPartition(threads*kBlockPixels, pixels).NumParts
	best := minBlocks
	for blocks := minBlocks + 1; blocks < 2*minBlocks; blocks++ {
		if rounds(blocks)*best < rounds(best)*blocks {
			best = blocks
		}
	}
	return best
}

func (j *convolutionJob) maxChannelsPerBlock() int {
	return min(16*j.channelBlockPartition.MaxPartLength(), j.shape.C)
}

// tasksPerChannelBlock returns among how many tasks the rows of one channel
// block should be divided. The number is kept small, because the first strip of
// each task is not prefetched.
func (j *convolutionJob) tasksPerChannelBlock() int {
	threads := j.pool.Threads()
	if threads == 1 {
		return 1
	}
	each := min(max(j.numExamples*j.shape.InputElements()/(threads*16*targetStripFloats), 1), 6)
	n := split.EvenPartition(each*threads, j.channelBlockPartition.NumParts).NumParts
	for n*j.channelBlockPartition.NumParts%threads != 0 {
		n++
	}
	return n
}

// planScratchLayout computes the sizes of a task's ring buffers, offset tables
// and staging buffer, and reserves that scratch memory for each thread.
func (j *convolutionJob) planScratchLayout() {
	s, pitch := j.shape, j.maxChannelsPerBlock()
	if pitch%64 == 0 {
		pitch = ConflictFreePitch(pitch)
	}
	j.ringPixelStride, j.ringsPerOperand, j.numRowOffsetTables, j.outputStagingFloats = pitch, 1, 1, 0
	in, columns, width := stridedMapSize{s.OutH(), s.OutW(), 1, 1}, receptiveField{0, 1}, s.OutW()
	j.verticalReceptiveField, j.savedInputRingLayout, j.rowOffsetTableLen, j.savedInputOffsetTableLen = receptiveField{0, 1}, RowRing{}, j.maxStripRows, 0
	if d := j.pass; d != nil {
		in, columns, j.verticalReceptiveField = d.inGeometry, columns.extendedBy(d.columnStridePhases), j.verticalReceptiveField.extendedBy(d.rowStridePhases)
		width = max(width, split.EvenPartition(d.OutGeometry.Width, d.OutGeometry.strideW).NumParts)
		steps := j.maxStripRows + max(d.outputRowsPerStridePhase()-s.OutH(), 0)
		j.rowOffsetTableLen = j.verticalReceptiveField.inputLength(steps, in.strideH) * s.KW
		if j.isFused() {
			pitch, j.ringsPerOperand, j.numRowOffsetTables = tensor.MaxVectorFloats, s.C/tensor.MaxVectorFloats, 1+len(d.StridePhases)
			j.outputStagingFloats = steps * d.OutGeometry.strideH * d.OutGeometry.Width * pitch
		}
	}
	j.verticalConvStride = in.strideH
	j.inputRingLayout = NewRowRing(in.height, in.Width, columns.low, columns.inputLength(width, in.strideW), j.verticalReceptiveField.inputLength(j.maxStripRows, in.strideH), pitch)
	if j.gw != nil {
		rows := (j.maxStripRows-1)*s.StrideH + s.KH
		j.savedInputRingLayout, j.savedInputOffsetTableLen = NewRowRing(s.H, s.W, -s.PadW, (s.OutW()-1)*s.StrideW+s.KW, rows, pitch), rows*s.KW
	}
	j.scratchFloats = OffsetTableFloats(j.numRowOffsetTables*j.rowOffsetTableLen) + OffsetTableFloats(j.savedInputOffsetTableLen) + j.ringsPerOperand*(j.inputRingLayout.BufferFloats()+j.savedInputRingLayout.BufferFloats()) + j.outputStagingFloats + j.samplePixelRingFloats()
	j.pool.Reserve(j.scratchFloats)
}

// appendStrips cuts the rows b into strips of at most maxStripRows rows, and
// appends them to the job's list. The strips belong to the K block that is
// being listed.
func (j *convolutionJob) appendStrips(b rowRange, firstColumn, width int) {
	rows := split.NewLongTilesFirstTiling(b.high-b.low, j.maxStripRows)
	for i := range rows.NumTiles {
		low, n := rows.Tile(i)
		j.strips = append(j.strips, rowStrip{rowRange{b.example, b.low + low, b.low + low + n}, firstColumn, width, len(j.firstStripByKBlock) - 1})
	}
}

func (j *convolutionJob) runStripsOrKBlocks(first, n int) {
	j.firstStripOrKBlock, j.workPartition = first, split.Partition{NumItems: n, NumParts: min(n, j.tasksPerChannelBlock())}
	j.pool.Run(j.workPartition.NumParts*j.channelBlockPartition.NumParts, j)
}

// A taskState holds the channel range, ring buffers, kernel arguments and
// prefetcher of one task of a depthwise convolution. Each thread has its own,
// and zeroes it after each task.
type taskState struct {
	*convolutionJob
	thread                    *threads.Thread
	firstChannel, numChannels int
	inputRing, savedInputRing RowRing
	savedInputRowOffsets      []uintptr
	stagedOutput              []float32
	ConvKernelState
	weightGradientArgs depthwiseSums
	// discardedBiasSums is a dummy target for the bias gradient. Every call of
	// the weight gradient kernel also sums the bias gradient, but only the
	// first call for each vector of channels must count.
	discardedBiasSums [tensor.MaxVectorFloats]float32
	prefetcher        stripPrefetcher
}

// beginTask sets up the thread's taskState for one block of channels. It also
// returns the remaining scratch memory, which is for the task's ring buffers.
func (j *convolutionJob) beginTask(th *threads.Thread, channelBlock int) (*taskState, []float32) {
	t, scratch := taskStatesByThread.Of(th), th.Space(j.scratchFloats)
	*t = taskState{convolutionJob: j, thread: th, firstChannel: 16 * j.channelBlockPartition.PartStart(channelBlock), inputRing: j.inputRingLayout, savedInputRing: j.savedInputRingLayout}
	t.numChannels, t.prefetcher.prefetchKernel = min(16*j.channelBlockPartition.PartStart(channelBlock+1), j.shape.C)-t.firstChannel, loops.Active().prefetchPixels
	t.AttachPrefetchQueue(th)
	t.prefetcher.threadPrefetchQueue, t.weightGradientArgs.prefetchQueue = strips.ThreadPrefetchQueue(th), t.args.prefetchQueue
	t.InputRowOffsets, scratch = AllocOffsetTable(scratch, j.numRowOffsetTables*j.rowOffsetTableLen)
	t.savedInputRowOffsets, scratch = AllocOffsetTable(scratch, j.savedInputOffsetTableLen)
	t.stagedOutput = scratch[:j.outputStagingFloats]
	return t, scratch[j.outputStagingFloats:]
}

func (j *convolutionJob) Do(th *threads.Thread, task int) {
	t, scratch := j.beginTask(th, task%j.channelBlockPartition.NumParts)
	t.savedInputRing.initAdjacentRings(t.inputRing.initAdjacentRings(scratch, j.ringsPerOperand), j.ringsPerOperand)
	first, end := j.firstStripOrKBlock+j.workPartition.PartStart(task/j.channelBlockPartition.NumParts), j.firstStripOrKBlock+j.workPartition.PartStart(task/j.channelBlockPartition.NumParts+1)
	if j.gw != nil {
		first, end = j.firstStripByKBlock[first], j.firstStripByKBlock[end]
	}
	for i := first; i < end; i++ {
		s := &j.strips[i]
		t.prefetcher.beginStrip()
		if i+1 < end {
			t.prefetchNextStrip(s, &j.strips[i+1])
		}
		if startsKBlock := j.gw != nil && i == j.firstStripByKBlock[s.kBlockIndex]; j.isFused() {
			t.computeStripFused(s, startsKBlock)
		} else {
			t.computeStrip(s, startsKBlock)
		}
	}
	if t.callRecorder != nil {
		t.callRecorder.clearPointers()
	}
	*t = taskState{}
}

// stridePhaseRowsOf returns the row steps of the forward or backward-data pass that
// are computed together with the strip s. Backward-data may have more or fewer
// row steps than gy has rows, so the last strip of an example takes all
// remaining steps.
func (j *convolutionJob) stridePhaseRowsOf(s *rowStrip) rowRange {
	if j.pass == nil || s.firstColumn > 0 {
		return rowRange{}
	}
	b := s.rowRange
	b.high = min(b.high, j.pass.outputRowsPerStridePhase())
	if j.gw != nil && s.high == j.shape.OutH() {
		b.high = j.pass.outputRowsPerStridePhase()
	}
	return b
}

// inputRowRange returns the rows of the call's input, including the padding,
// that the strip s reads.
func (j *convolutionJob) inputRowRange(s *rowStrip) rowRange {
	return j.verticalReceptiveField.inputRowsFor(s.rowRange, j.verticalConvStride)
}

func (j *convolutionJob) savedInputRowRange(s *rowStrip) rowRange {
	return receptiveField{-j.shape.PadH, j.shape.KH - j.shape.PadH}.inputRowsFor(s.rowRange, j.shape.StrideH)
}

func (j *convolutionJob) outputRowRange(steps rowRange) rowRange {
	return rowRange{steps.example, steps.low * j.pass.OutGeometry.strideH, steps.high * j.pass.OutGeometry.strideH}
}

// prefetchNextStrip schedules the inputs and outputs of the strip next for
// prefetching during the current strip s. It omits the input rows that both
// strips share.
func (t *taskState) prefetchNextStrip(s, next *rowStrip) {
	add := func(b rowRange, h, w int, first, second tensor.Maps) {
		t.prefetcher.addRows(first, b, h, w, t.firstChannel, t.numChannels)
		t.prefetcher.addRows(second, b, h, w, t.firstChannel, t.numChannels)
	}
	add(t.inputRowRange(next).rowsAfter(t.inputRowRange(s)), t.inputRing.mapHeight, t.inputRing.mapWidth, t.inputOrOutputGrad.Maps, t.inputOrOutputGrad.ProducerSecondOperand)
	add(t.savedInputRowRange(next).rowsAfter(t.savedInputRowRange(s)), t.shape.H, t.shape.W, t.savedInput.Maps, t.savedInput.ProducerSecondOperand)
	if t.pass != nil {
		read := t.out.ListenerMapsToPrefetch
		if read.V != nil && t.savedInput.V != nil && &read.V[0] == &t.savedInput.V[0] {
			read = tensor.Maps{}
		}
		out := t.out.Maps
		// Fused loops write the output with non-temporal stores, so do not
		// prefetch it.
		if t.isFused() {
			out = tensor.Maps{}
		}
		add(t.outputRowRange(t.stridePhaseRowsOf(next)), t.pass.OutGeometry.height, t.pass.OutGeometry.Width, out, read)
	}
}

// vectorsPerPrefetchBurst is about how many SIMD vectors of output are computed
// between two bursts of prefetches.
const vectorsPerPrefetchBurst = 64

// computeStrip computes one strip of rows without loop fusion. It loads the
// input rows, accumulates the weight gradient if the call wants it, and then
// convolves each stride phase. startsKBlock is true for the first strip of a K
// block of the weight gradient.
func (t *taskState) computeStrip(s *rowStrip, startsKBlock bool) {
	t.inputRing.loadRows(t, &t.inputOrOutputGrad, t.inputRowRange(s))
	if t.gw != nil {
		t.savedInputRing.loadRows(t, &t.savedInput, t.savedInputRowRange(s))
		t.accumulateWeightGradient(s, startsKBlock, t.numChannels)
	}
	steps := t.stridePhaseRowsOf(s)
	done := t.outputStrip(steps)
	if done.NumPixels == 0 {
		return
	}
	out := t.out.FromPixel(done.FirstPixel).ChannelWindow(t.firstChannel)
	if !t.Accumulate && !t.pass.writesAllPixels() {
		for q := range done.NumPixels {
			clear(out.FromPixel(q).V[:t.numChannels])
		}
	}
	for i := range t.pass.StridePhases {
		t.convolveStridePhase(&t.pass.StridePhases[i], steps, out, t.numChannels)
	}
	t.out.ReportFinishedStrip(t.thread, done)
}

// outputStrip returns the range of output pixels and channels that the task
// writes for the given row steps.
func (t *taskState) outputStrip(steps rowRange) strips.Strip {
	if steps.low >= steps.high {
		return strips.Strip{}
	}
	pixel, pixels := t.outputRowRange(steps).pixelRange(t.pass.OutGeometry.height, t.pass.OutGeometry.Width)
	return strips.Strip{FirstPixel: pixel, NumPixels: pixels, FirstChannel: t.firstChannel, NumChannels: t.numChannels}
}

// convolveStridePhase computes the output rows of one stride phase for the given row
// steps. It covers the given number of channels, counted from the task's first
// channel, and issues bursts of prefetches between the kernel calls.
func (t *taskState) convolveStridePhase(p *stridePhase, steps rowRange, out tensor.Maps, channels int) {
	n := min(steps.high, p.rowPhase.NumInputPositions) - steps.low
	if n <= 0 {
		return
	}
	rows := t.pass.PrepareInputRowOffsets(&t.ConvKernelState, p, &t.inputRing, steps.low, n, out)
	channelsPerBurst := channels // all channels at once, if nothing is to be prefetched
	if t.prefetcher.numStreams > 0 {
		channelsPerBurst = 16 * max(vectorsPerPrefetchBurst/(n*p.columnPhase.NumInputPositions), 1)
	}
	for c := 0; c < channels; c += channelsPerBurst {
		t.pass.ConvolveRows(&t.ConvKernelState, &rows, &t.Epilogue, t.firstChannel+c, c, min(channelsPerBurst, channels-c))
		t.prefetcher.issueBurst()
	}
}

// A precomputeSamplePixelsJob computes in advance the few output pixels that the forward
// pass's listener needs first (strips.ConvOutput.MeanSamplePixels). Each task computes some of
// these pixels for one block of channels.
type precomputeSamplePixelsJob convolutionJob

// samplePixelRingFloats returns the size of a ring buffer that holds the inputs of a
// single output pixel, for a precomputeSamplePixelsJob. It is 0 if the output has no
// sample pixels.
func (j *convolutionJob) samplePixelRingFloats() int {
	if len(j.out.MeanSamplePixels) == 0 {
		return 0
	}
	return tensor.RoundUp16((j.shape.KH+2)*j.shape.KW*j.ringPixelStride) + tensor.MaxVectorFloats
}

func (sj *precomputeSamplePixelsJob) Do(th *threads.Thread, task int) {
	j := (*convolutionJob)(sj)
	t, scratch := j.beginTask(th, task%j.channelBlockPartition.NumParts)
	s, d := j.shape, j.pass
	for i := task / j.channelBlockPartition.NumParts; i < len(j.out.MeanSamplePixels); i += j.pool.Threads() {
		pixel, p := j.out.MeanSamplePixels[i], d.StridePhases[0]
		row := pixel / d.OutGeometry.Width
		step := rowStrip{rowRange: rowRange{row / d.OutGeometry.height, row % d.OutGeometry.height, row%d.OutGeometry.height + 1}}
		p.columnPhase.NumInputPositions, p.columnPhase.FirstOutputPosition = 1, pixel%d.OutGeometry.Width*s.StrideW-s.PadW
		t.inputRing = NewRowRing(s.H, s.W, p.columnPhase.FirstOutputPosition, s.KW, s.KH, j.ringPixelStride)
		t.inputRing.InitFromScratch(scratch)
		t.inputRing.loadRows(t, &j.inputOrOutputGrad, j.savedInputRowRange(&step))
		rows := d.PrepareInputRowOffsets(&t.ConvKernelState, &p, &t.inputRing, step.low, 1, j.out.FromPixel(pixel).ChannelWindow(t.firstChannel))
		d.ConvolveRows(&t.ConvKernelState, &rows, &j.Epilogue, t.firstChannel, 0, t.numChannels)
	}
	*t = taskState{}
}
