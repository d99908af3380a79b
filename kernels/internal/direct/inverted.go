package direct

import (
	"fmt"

	"convoy/internal/numeric/threads"
	"convoy/kernels/internal/depthwise"
	"convoy/kernels/internal/gemm"
	"convoy/kernels/internal/norm"
	"convoy/kernels/internal/split"
	"convoy/kernels/internal/strips"
	"convoy/kernels/internal/tensor"
)

// An InvertedResidualStage is one convolution of an inverted residual block, with the activation
// that follows it.
type InvertedResidualStage struct {
	tensor.Conv
	Activation norm.Activation
	// MixedPrecision selects mixed precision: the stage quantises its operands to 16-bit
	// integers if it is large enough to gain speed.
	MixedPrecision bool
}

// An InvertedResidual computes the forward pass of a MobileNetV2 block: an
// expansion convolution, a depthwise convolution and a 1×1 projection. It fuses
// them on strips of a few image rows, so that the expanded feature maps stay in
// the cache. Either the expansion or the projection may be missing.
//
// After Pack, the InvertedResidual is only read. The state of a call is in an
// invertedResidualJob.
type InvertedResidual struct {
	stages       []InvertedResidualStage
	addsResidual bool
	// depthwiseStageIndex is the index of the depthwise convolution in stages: 1
	// after an expansion, otherwise 0.
	depthwiseStageIndex int

	// expansion and projection are the convolutions before and after the
	// depthwise one, or nil if the block lacks them. Pack stores each one's
	// bias and activation clamps in its currentCall field.
	expansion, projection *Correlation
	depthwiseStage        InvertedResidualStage
	// paddedDepthwiseChannels is the number of channels of the depthwise convolution,
	// rounded up to a multiple of 16.
	paddedDepthwiseChannels int
	depthwisePass           depthwise.Pass
	depthwiseEpilogue       tensor.Epilogue
	// unfusedActivator applies the activations that a micro-kernel's epilogue cannot
	// express as a clamp.
	unfusedActivator *norm.InPlaceActivator
}

// NewInvertedResidual plans the fused block, or returns nil if the stages do
// not form an inverted residual block that it supports. addsResidual is true if
// the projection adds a residual input.
func NewInvertedResidual(stages []InvertedResidualStage, addsResidual bool) *InvertedResidual {
	if len(stages) < 2 || len(stages) > 3 {
		return nil
	}
	for i, s := range stages {
		if i > 0 && !outputMatchesInput(stages[i-1].Conv, s.Conv) {
			return nil
		}
	}
	depthwiseIndex := 0
	if len(stages) == 3 || stages[0].GroupCount() == 1 {
		depthwiseIndex = 1
	}
	d, last := stages[depthwiseIndex], stages[len(stages)-1]
	r := &InvertedResidual{stages: stages, addsResidual: addsResidual, depthwiseStageIndex: depthwiseIndex, depthwiseStage: d, paddedDepthwiseChannels: tensor.RoundUp16(d.C)}
	if depthwiseIndex == 1 && stages[0].GroupCount() > 1 || !isFusableDepthwise(d.Conv) || addsResidual && !r.hasProjection() {
		return nil
	}
	if _, _, clamps := last.Activation.ClampBounds(); r.hasProjection() && (!last.IsPointwise() || last.GroupCount() > 1 || !clamps) {
		return nil
	}
	return r
}

func (r *InvertedResidual) hasProjection() bool { return r.depthwiseStageIndex+1 < len(r.stages) }

// outputMatchesInput reports whether the output of the convolution s has the
// shape of the input of next.
func outputMatchesInput(s, next tensor.Conv) bool {
	return s.O == next.C && s.OutH() == next.H && s.OutW() == next.W
}

func isFusableDepthwise(s tensor.Conv) bool {
	return s.IsDepthwise() && (s.KH == 3 || s.KH == 5) && s.StrideH <= depthwise.MaxSpecialisedStride &&
		s.KW == s.KH && s.StrideW == s.StrideH &&
		s.PadH+s.ExtraH == s.KH/2 && s.PadW+s.ExtraW == s.KW/2 && max(s.ExtraH, s.ExtraW) < s.StrideH
}

func (r *InvertedResidual) Pack(p *threads.Pool, stage int, w, bias []float32) {
	s, last := r.stages[stage], len(r.stages)-1
	tensor.CheckLength("InvertedResidual.Pack", "w", len(w), s.NumWeights())
	tensor.CheckLength("InvertedResidual.Pack", "b", len(bias), s.O)
	positiveZeros := s.Activation.Kind != norm.Identity && s.Activation.Kind != norm.ReLU || stage == last && r.addsResidual
	if stage == r.depthwiseStageIndex {
		r.packDepthwise(w, bias, positiveZeros)
		return
	}
	c := newForwardCorrelation(s.Conv, s.MixedPrecision)
	// The expansion's tiles never cross the end of an image row, so choose
	// the tile shape for one row.
	if stage < r.depthwiseStageIndex && !c.gemmKernels.IsInt16 {
		c.gemmKernels = gemm.Active().WithBestTileShape(c.outW, c.outChannels)
	}
	c.Pack(p, w)
	c.currentCall.Bias = tensor.PadBias(new([]float32), s.O, bias, positiveZeros)
	c.currentCall.ClampMin, c.currentCall.ClampMax, _ = s.Activation.ClampBounds()
	if stage < r.depthwiseStageIndex {
		c.outChannels, r.expansion = r.paddedDepthwiseChannels, &c
	} else {
		r.projection = &c
	}
}

func (r *InvertedResidual) packDepthwise(w, bias []float32, positiveZeros bool) {
	s := r.depthwiseStage
	r.depthwisePass = depthwise.NewForwardPass(s.Conv)
	r.depthwisePass.Pack(s.Conv, w)
	tensor.PadBias(&r.depthwiseEpilogue.Bias, r.paddedDepthwiseChannels, bias, positiveZeros)
	r.depthwiseEpilogue.ClampMin, r.depthwiseEpilogue.ClampMax, _ = s.Activation.ClampBounds()
	r.unfusedActivator = norm.NewInPlaceActivator(r.paddedDepthwiseChannels)
}

func (r *InvertedResidual) Forward(p *threads.Pool, examples int, x, residual, y tensor.Maps) {
	const op = "InvertedResidual.Forward"
	first, last := r.stages[0], r.stages[len(r.stages)-1]
	pixels := last.OutH() * last.OutW()
	x.CheckSize(op, "x", examples*first.H*first.W, first.C)
	y.CheckSize(op, "y", examples*pixels, last.O)
	if r.depthwisePass.PackedWeights == nil || r.hasProjection() && r.projection == nil || r.depthwiseStageIndex == 1 && r.expansion == nil {
		panic(fmt.Sprintf("kernels: %s: call Pack for each of the %d stages first", op, len(r.stages)))
	}
	if r.addsResidual {
		residual.CheckSize(op, "z", examples*pixels, last.O)
	}
	j, examplesPerJob := invertedResidualJobByThread.Of(p.Caller()), r.examplesPerJob(examples, p.Threads())
	for low := 0; low < examples; low += examplesPerJob {
		*j = invertedResidualJob{InvertedResidual: r, pool: p, x: x.FromPixel(low * first.H * first.W), y: y.FromPixel(low * pixels)}
		if r.hasProjection() {
			j.projectionForCall = *r.projection
			j.projectionForCall.currentCall.out = strips.ConvOutput{Maps: j.y}
		}
		if r.addsResidual {
			j.projectionForCall.currentCall.Residual = residual.FromPixel(low * pixels)
		}
		j.run(min(examplesPerJob, examples-low))
	}
	*j = invertedResidualJob{}
}

// applyUnfusedActivation applies the activation a to some pixels in place. It
// does nothing if a is a clamp, such as ReLU, because the kernel's epilogue has
// already applied that.
func (r *InvertedResidual) applyUnfusedActivation(ts *threadState, a norm.Activation, row tensor.Maps, pixels, channels int) {
	if _, _, clamps := a.ClampBounds(); !clamps {
		r.unfusedActivator.Apply(ts.thread, a, row, pixels, channels)
	}
}

// maxExpandedChannelsPerTask is about the most expanded channels that one task
// computes, if the tasks of an inverted residual block divide the channels
// among themselves.
const maxExpandedChannelsPerTask = 192

// targetExpansionFloatsPerStep is about how many floats the expansion produces for one
// weight panel before the depthwise convolution consumes them. The limit keeps
// these floats in the cache.
const targetExpansionFloatsPerStep = 2 << 10

// targetChannelBlockRowFloats is about how many floats of one expanded image row a
// task processes at a time, if the weight panels have only 16 channels. The
// task then combines several panels, because in small feature maps a single
// panel has too little work for the overhead of its kernel calls.
const targetChannelBlockRowFloats = 2 << 10

// An invertedResidualJob is the thread pool job of one call of
// InvertedResidual.Forward. A task computes one group of the expanded channels
// for a range of output rows, strip by strip. Within a strip, the task takes
// one block of channels after another. It alternates between the expansion and
// the depthwise convolution of that block, in steps of a few rows.
//
// If there is only one channel group, the task projects each strip immediately.
// Otherwise the tasks write depthwiseOutput, and the projection runs
// afterwards. Without a projection, the tasks write y.
type invertedResidualJob struct {
	*InvertedResidual
	pool *threads.Pool
	x, y tensor.Maps
	// projectionForCall is a copy of the block's projection that points to this
	// call's output and residual input.
	projectionForCall Correlation
	// depthwiseOutput receives the whole output of the depthwise convolution.
	// It is empty if each task instead writes that output to its own strip
	// buffer.
	depthwiseOutput tensor.Maps

	// rowPartition divides the output rows of all examples among the tasks.
	rowPartition split.Partition
	// channelTaskPartition divides the panels of expanded channels among the tasks.
	channelTaskPartition split.Partition
	// panelChannels is the number of expanded channels in one weight panel.
	panelChannels int
	// channelBlockSize is how many expanded channels a task processes at a
	// time: one or more whole panels.
	channelBlockSize int
	// expansionTiling divides one image row of the expansion's output into
	// micro-kernel tiles.
	expansionTiling split.LongTilesFirstTiling
	// rowsPerStrip is how many output rows a task finishes for all its channels
	// at a time. outputRowsPerDepthwiseCall is how many of these rows one call of the
	// depthwise convolution computes.
	rowsPerStrip, outputRowsPerDepthwiseCall int
	// expandedRowRingLayout is the template, without memory, of each task's ring buffer.
	// The ring holds the expanded rows that one call of the depthwise
	// convolution reads.
	expandedRowRingLayout depthwise.RowRing
	// expandedPixelStride is the stride between pixels, in floats, in a task's buffers
	// of expanded channels.
	expandedPixelStride int
	// scratchFloats is the size of each task's scratch memory.
	scratchFloats int
}

var invertedResidualJobByThread = threads.NewLocal[invertedResidualJob]()

func (j *invertedResidualJob) run(examples int) {
	j.partitionWork(examples)
	p, s := j.pool, &j.depthwiseStage
	if !j.hasProjection() && s.C == j.paddedDepthwiseChannels {
		j.depthwiseOutput = j.y
	} else if j.hasProjection() && j.channelTaskPartition.NumParts > 1 {
		j.depthwiseOutput = tensor.Maps{V: p.Shared(j.rowPartition.NumItems * s.OutW() * depthwise.ConflictFreePitch(j.paddedDepthwiseChannels)), Pitch: depthwise.ConflictFreePitch(j.paddedDepthwiseChannels)}
	}
	j.scratchFloats = depthwise.OffsetTableFloats(j.inputRowsPerDepthwiseCall()) + j.expandedRowRingLayout.BufferFloats() + j.depthwiseOutputStripFloats() + j.paddedInputFloats() + j.sparseScratchFloats() + j.quantisedInputFloats()
	p.Reserve(j.scratchFloats)
	p.Run(j.rowPartition.NumParts*j.channelTaskPartition.NumParts, j)
	if j.hasProjection() && j.channelTaskPartition.NumParts > 1 {
		j.projectionForCall.Run(p, examples, strips.ConvInput{Maps: j.depthwiseOutput}, j.projectionForCall.currentCall.Epilogue, j.projectionForCall.currentCall.out)
	}
}

// splitsChannelsAcrossTasks reports whether the tasks should divide the expanded channels
// among themselves, instead of only the image rows. Tasks with different rows
// each read all weights, and both neighbours expand the rows at their border.
// That costs too much for small feature maps with many channels.
func (r *InvertedResidual) splitsChannelsAcrossTasks(examples, threads int) bool {
	weights := 0
	for _, c := range [...]*Correlation{r.expansion, r.projection} {
		if c != nil {
			weights += len(c.packedWeights)
		}
	}
	return weights > gemm.L2OperandBudgetFloats*3/2 || weights*threads > examples*r.depthwiseStage.OutputElements()
}

// examplesPerJob returns how many examples of a batch the fused block processes
// at a time. If the tasks divide the channels, the depthwise output of these
// examples should stay in the cache until the projection reads it.
func (r *InvertedResidual) examplesPerJob(examples, threads int) int {
	if examples == 0 || !r.splitsChannelsAcrossTasks(examples, threads) {
		return examples
	}
	return split.EvenPartition(examples, max(threads*gemm.L2OperandBudgetFloats/r.depthwiseStage.OutputElements(), 1)).MaxPartLength()
}

// partitionWork divides the output rows and the expanded channels among tasks.
// It also chooses how many rows and channels a task processes at a time, so
// that its buffers fit the cache.
func (j *invertedResidualJob) partitionWork(examples int) {
	s, threads := &j.depthwiseStage, j.pool.Threads()
	j.panelChannels = 64
	if j.expansion != nil {
		j.panelChannels, j.expansionTiling = j.expansion.gemmKernels.TileWidth, split.NewLongTilesFirstTiling(s.W, j.expansion.gemmKernels.TileHeight)
	}
	j.channelBlockSize = j.panelChannels
	if j.panelChannels == 16 {
		j.channelBlockSize = 16 * max(targetChannelBlockRowFloats/(16*s.W), 1)
	}
	panels, rows := split.EvenPartition(j.paddedDepthwiseChannels, j.panelChannels).NumParts, examples*s.OutH()
	j.channelTaskPartition, j.rowPartition = split.Partition{NumItems: panels, NumParts: 1}, split.Partition{NumItems: rows, NumParts: min(rows, max(examples/threads, 1)*threads)}
	if j.splitsChannelsAcrossTasks(examples, threads) {
		j.channelTaskPartition.NumParts = min(panels, split.EvenPartition(j.paddedDepthwiseChannels, maxExpandedChannelsPerTask*threads).NumParts*threads)
		j.rowPartition.NumParts = min(rows, split.EvenPartition(threads, j.channelTaskPartition.NumParts).NumParts)
	}
	j.expandedPixelStride = depthwise.ConflictFreePitch(min(j.channelTaskPartition.MaxPartLength()*j.panelChannels, j.paddedDepthwiseChannels))
	j.rowsPerStrip = split.EvenPartition(s.OutH(), max(targetPixelBlockFloats/(s.OutW()*j.expandedPixelStride), 1)).MaxPartLength()
	limit := min(targetExpansionFloatsPerStep/(s.StrideH*s.W*j.panelChannels), (maxPixelBlockRows-s.KH)/s.StrideH+1)
	j.outputRowsPerDepthwiseCall = split.EvenPartition(j.rowsPerStrip, max(limit, 1)).MaxPartLength()
	j.expandedRowRingLayout = depthwise.NewRowRing(s.H, s.W, -s.PadW, s.W+2*s.PadW+s.ExtraW, j.expandedRowCount(j.outputRowsPerDepthwiseCall), j.expandedPixelStride)
}

// expandedRowCount returns the most rows of the expanded feature maps that the
// depthwise convolution reads for the given number of output rows.
func (j *invertedResidualJob) expandedRowCount(outputRows int) int {
	s := &j.depthwiseStage
	return min((outputRows-1)*s.StrideH+s.KH, s.H)
}

// inputRowsPerDepthwiseCall returns how many input rows, including the padding, the
// depthwise convolution reads to compute outputRowsPerDepthwiseCall output rows.
func (j *invertedResidualJob) inputRowsPerDepthwiseCall() int {
	return (j.outputRowsPerDepthwiseCall-1)*j.depthwiseStage.StrideH + j.depthwiseStage.KH
}

func (j *invertedResidualJob) depthwiseOutputStripFloats() int {
	return j.rowsPerStrip * j.depthwiseStage.OutW() * j.expandedPixelStride
}

// sparseScratchFloats returns how many floats of scratch memory the projection
// of one strip needs to skip zero inputs. It is 0 if the projection cannot use
// the sparse micro-kernels.
func (j *invertedResidualJob) sparseScratchFloats() int {
	if !j.projectionForCall.canSkipZeroInputs {
		return 0
	}
	return j.projectionForCall.maskAndPartialSumFloats(j.rowsPerStrip * j.depthwiseStage.OutW())
}

// quantisedInputFloats returns the size of the buffer for one strip's quantised
// inputs. The expansion uses the buffer first, and the projection then reuses
// it.
func (j *invertedResidualJob) quantisedInputFloats() (n int) {
	if j.expansion != nil {
		n = j.expansion.quantisedInputFloats(j.expandedRowCount(j.rowsPerStrip) * j.depthwiseStage.W)
	}
	if j.hasProjection() {
		n = max(n, j.projectionForCall.quantisedInputFloats(j.rowsPerStrip*j.depthwiseStage.OutW()))
	}
	return n
}

// paddedInputFloats returns the size of the buffer for a zero-padded copy of
// the input rows that the expansion of one strip reads. It is 0 if the
// expansion is missing or pointwise.
func (j *invertedResidualJob) paddedInputFloats() int {
	if c := j.expansion; c != nil && !j.stages[0].IsPointwise() {
		return c.inputRowCount(j.expandedRowCount(j.rowsPerStrip)) * c.paddedInputWidth() * c.inChannels
	}
	return 0
}
