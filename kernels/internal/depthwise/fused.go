package depthwise

import (
	"unsafe"

	"convoy/internal/numeric/threads"
	"convoy/kernels/internal/strips"
	"convoy/kernels/internal/tensor"
)

// This file fuses the loops of a depthwise convolution with those of the
// normalisations before and after it. A strip of rows passes through up to five
// loops: two that compute the inputs lazily, the weight gradient, the
// convolution, and the output's listener. If each loop processed all channels
// at once, memory would idle during some loops and be the bottleneck of the
// others.
//
// So if the lazy inputs and the listener implement strips.FusedLoopProvider, a task
// records the kernel calls for one row step. It then replays all calls for one
// block of 16 channels after another. Each block has its own ring buffers, and
// only the listener writes the outputs to the feature maps.

const (
	// minRowPixelsForLoopFusion is the fewest pixels in one row step at which the
	// loops are fused. It counts the pixels of the larger of the input and
	// output maps. Shorter rows do not repay the overhead of a kernel call for
	// every 16 channels.
	minRowPixelsForLoopFusion = 28
	// minRowFloatsForLoopFusion is the fewest floats (pixels times channels) in one
	// row step at which the loops are fused. Smaller steps do not repay the
	// overhead of recording and replaying the kernel calls.
	minRowFloatsForLoopFusion = 3 << 10
)

// fusedNeighbourLayers holds the neighbouring layers whose inner loops run fused
// with the depthwise convolution. They lazily compute the pass's input and the
// weight gradient's operand x, and consume the pass's output. All fields are
// nil if the call's loops are not fused.
type fusedNeighbourLayers struct{ inputProducer, savedInputProducer, outputConsumer strips.FusedLoopProvider }

func (f *fusedNeighbourLayers) isFused() bool { return f.outputConsumer != nil }

// chooseLoopFusion decides whether to fuse the convolution's loops with those
// of the neighbouring layers. It returns the providers of these loops, or the
// zero value if fusion is impossible or a row step is too small to gain from
// it.
func (j *convolutionJob) chooseLoopFusion(pixelsPerStep int) fusedNeighbourLayers {
	f := fusedNeighbourLayers{strips.AsFusedLoopProvider(j.inputOrOutputGrad.LazyProducer), strips.AsFusedLoopProvider(j.savedInput.LazyProducer), strips.AsFusedLoopProvider(j.out.Listener)}
	sweeps := f.inputProducer != nil && f.outputConsumer != nil && (j.gw == nil || f.savedInputProducer != nil)
	if !sweeps || j.pass == nil || j.Accumulate || j.channelBlockPartition.NumParts > 1 || pixelsPerStep < minRowPixelsForLoopFusion || pixelsPerStep*j.shape.C < minRowFloatsForLoopFusion {
		return fusedNeighbourLayers{}
	}
	return f
}

// recordedKernelCalls holds the kernel calls that compute the first 16 channels of
// one strip of rows. The task replays them with shifted addresses for all other
// channels. Each thread has its own.
type recordedKernelCalls struct {
	inputProducerLoops, savedInputProducerLoops, outputConsumerLoops []strips.Sweep
	weightGradientCalls                                              []recordedCall[depthwiseSums]
	convolutionCalls                                                 []recordedCall[depthwiseFilter]
}

// A recordedCall is a SIMD kernel with a copy of its arguments, stored to be
// called later.
type recordedCall[T any] struct {
	kernel func(*T)
	args   T
}

var recordedKernelCallsByThread = threads.NewLocal[recordedKernelCalls]()

// computeStripFused computes one strip of rows with fused loops. It records the
// calls of the input, weight gradient, convolution and output loops, and then
// replays them for 16 channels at a time.
func (t *taskState) computeStripFused(s *rowStrip, startsKBlock bool) {
	rec, table := recordedKernelCallsByThread.Of(t.thread), t.InputRowOffsets
	t.callRecorder = rec
	for row, pixel := range t.inputRing.claimSlotsForMissingRows(t.inputRowRange(s)) {
		rec.inputProducerLoops = t.inputProducer.AppendFusedLoops(t.thread, rec.inputProducerLoops, row.V, pixel, t.inputRing.numUnpaddedColumns)
	}
	if t.gw != nil {
		for row, pixel := range t.savedInputRing.claimSlotsForMissingRows(t.savedInputRowRange(s)) {
			rec.savedInputProducerLoops = t.savedInputProducer.AppendFusedLoops(t.thread, rec.savedInputProducerLoops, row.V, pixel, t.savedInputRing.numUnpaddedColumns)
		}
		t.accumulateWeightGradient(s, startsKBlock, tensor.MaxVectorFloats)
	}
	steps := t.stridePhaseRowsOf(s)
	out := t.outputStrip(steps)
	if out.NumPixels > 0 {
		staged := tensor.Maps{V: t.stagedOutput, Pitch: tensor.MaxVectorFloats}
		if !t.pass.writesAllPixels() {
			clear(staged.V)
		}
		for i := range t.pass.StridePhases {
			// Recorded calls point into their offset table, so each stride phase
			// needs its own table.
			t.InputRowOffsets = t.InputRowOffsets[t.rowOffsetTableLen:]
			t.convolveStridePhase(&t.pass.StridePhases[i], steps, staged, tensor.MaxVectorFloats)
		}
		rec.outputConsumerLoops = t.outputConsumer.AppendFusedLoops(t.thread, rec.outputConsumerLoops, staged.V, out.FirstPixel, out.NumPixels)
	}
	t.replayForAllChannels(rec)
	t.out.ReportFinishedStrip(t.thread, out)
	*rec, t.InputRowOffsets = recordedKernelCalls{rec.inputProducerLoops[:0], rec.savedInputProducerLoops[:0], rec.outputConsumerLoops[:0], rec.weightGradientCalls[:0], rec.convolutionCalls[:0]}, table
}

// replayForAllChannels runs the recorded kernel calls for each block of 16
// channels in turn, and advances their addresses from one block to the next.
func (t *taskState) replayForAllChannels(rec *recordedKernelCalls) {
	const vectorBytes = 4 * tensor.MaxVectorFloats
	// These are the strides, in bytes, between successive blocks of 16 channels
	// in the two ring buffers, the gradient sums and the packed weights.
	ins, xs, sums, weights := 4*t.inputRing.BufferFloats(), 4*t.savedInputRing.BufferFloats(), vectorBytes*(t.shape.KH*t.shape.KW+1), vectorBytes*t.pass.totalTaps
	for block := range t.numChannels / tensor.MaxVectorFloats {
		runFusedLayerLoops(rec.inputProducerLoops, block*vectorBytes, block*ins)
		runFusedLayerLoops(rec.savedInputProducerLoops, block*vectorBytes, block*xs)
		for i := range rec.weightGradientCalls {
			c := &rec.weightGradientCalls[i]
			if a := &c.args; block > 0 {
				a.input, a.outputGrad, a.weightGrad = unsafe.Add(a.input, xs), unsafe.Add(a.outputGrad, ins), unsafe.Add(a.weightGrad, sums)
				if a.biasGrad != unsafe.Pointer(&t.discardedBiasSums) {
					a.biasGrad = unsafe.Add(a.biasGrad, sums)
				}
			}
			c.kernel(&c.args)
		}
		for i := range rec.convolutionCalls {
			c := &rec.convolutionCalls[i]
			if a := &c.args; block > 0 {
				a.input, a.weights = unsafe.Add(a.input, ins), unsafe.Add(a.weights, weights)
				if a.bias != nil {
					a.bias = unsafe.Add(a.bias, vectorBytes)
				}
			}
			c.kernel(&c.args)
		}
		runFusedLayerLoops(rec.outputConsumerLoops, block*vectorBytes, 0)
	}
}

func runFusedLayerLoops(list []strips.Sweep, channelOffsetBytes, bufferOffsetBytes int) {
	for i := range list {
		s := &list[i]
		s.ChannelByteOffset, s.LocalBufferByteOffset = uintptr(channelOffsetBytes), uintptr(bufferOffsetBytes)
		s.Loop(s)
	}
}

// clearPointers zeroes all recorded kernel calls, including those in the
// slices' spare capacity, so that they keep no pointers to the caller's feature
// maps.
func (rec *recordedKernelCalls) clearPointers() {
	for _, list := range [...][]strips.Sweep{rec.inputProducerLoops, rec.savedInputProducerLoops, rec.outputConsumerLoops} {
		clear(list[:cap(list)])
	}
	clear(rec.weightGradientCalls[:cap(rec.weightGradientCalls)])
	clear(rec.convolutionCalls[:cap(rec.convolutionCalls)])
}
