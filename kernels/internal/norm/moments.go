package norm

import (
	"unsafe"

	"convoy/internal/numeric/threads"
	"convoy/kernels/internal/gemm"
	"convoy/kernels/internal/isa"
	"convoy/kernels/internal/split"
	"convoy/kernels/internal/tensor"
)

// ComputeSharedBatchMoments computes the sums for the batch statistics of the channels
// [first, end) of x, for several batch normalisations that share this input.
// planOf returns the Normalisation of each element of layers.
//
// ComputeSharedBatchMoments reads the channels from memory once, and computes their sums
// once for each reduction order. A plan's multiPixelRowLayout, and so its reduction
// order, depends on its number of channels. Plans of 64 to 256 channels in
// multiples of 16 share one order, and plans in such multiples from 1,024
// channels on share another.
func ComputeSharedBatchMoments[P any](p *threads.Pool, layers []P, planOf func(P) *Normalisation, cuts []int, x tensor.Maps, first, end int) {
	const op = "MeasureChannels"
	if len(layers) == 0 {
		return
	}
	j := momentsJobByThread.Of(p.Caller())
	plans := j.batchNorms[:0]
	for _, n := range layers {
		plans = append(plans, planOf(n))
	}
	pixels, longest := tensor.CheckedBatchSize(op, cuts)*plans[0].shape.Pixels, 0
	x.CheckSize(op, "x", pixels, end)
	for _, n := range plans {
		if first == 0 {
			n.splitIntoMicroBatchesOrExamples(cuts)
		}
		n.momentsPrecomputed, longest = end == n.numChannels, max(longest, n.pixelsPerBlock)
	}
	units, largest := plans[0].statsByMicroBatchOrExample, 0
	for i := range units {
		largest = max(largest, units[i].endPixel-units[i].firstPixel)
	}
	*j = sharedBatchMomentsJob{batchNorms: plans, x: x, firstChannel: first, endChannel: end, numChannelRanges: split.EvenPartition(end-first, maxChannelsPerMomentsTask).NumParts}
	j.pixelRangesPerMicroBatch = split.EvenPartition(largest, 4*longest).NumParts
	j.pixelRangesPerMicroBatch *= p.Parts(len(units)*j.numChannelRanges*j.pixelRangesPerMicroBatch, 4)
	j.scratchFloatsPerTask = maxChannelsPerMomentsTask * min(largest, largest/j.pixelRangesPerMicroBatch+1+longest)
	p.Reserve(j.scratchFloatsPerTask)
	p.Run(len(units)*j.pixelRangesPerMicroBatch*j.numChannelRanges, j)
	clear(plans)
	*j = sharedBatchMomentsJob{batchNorms: plans}
}

// maxChannelsPerMomentsTask is the highest number of channels whose batch statistics one
// task of ComputeSharedBatchMoments sums. The inner loop keeps the sums of all these
// channels in registers.
const maxChannelsPerMomentsTask = 32

// A stripSums is the argument of the inner loop that computes batch statistics
// for 32 channels. With d = x − mean, the loop sums d into deviationSums and d²
// into squaredDeviationSums, in the same order as formMoments. internal/gen
// depends on the names and the layout of the fields.
type stripSums struct {
	mean, deviationSums, squaredDeviationSums [maxChannelsPerMomentsTask]float32
	x                                         unsafe.Pointer
	numPixels                                 uintptr // number of pixels that the statistics loop sums, at least 1
	pixelStride                               uintptr // stride between the pixels that the statistics loop reads from x, in bytes
}

var (
	momentLoops        = isa.Table[func(*stripSums)]{isa.Generic: (*stripSums).computeGeneric}
	momentArgsByThread = threads.NewLocal[stripSums]()
	momentsJobByThread = threads.NewLocal[sharedBatchMomentsJob]()
)

func (s *stripSums) computeGeneric() {
	for c, mean := range s.mean {
		var sum, products float32
		for i := range s.numPixels {
			d := *isa.Float32At(s.x, i*s.pixelStride, c) - mean
			sum, products = sum+d, isa.FMA(d, d, products)
		}
		s.deviationSums[c], s.squaredDeviationSums[c] = sum, products
	}
}

// A sharedBatchMomentsJob is the thread pool job that computes the sums for the
// batch statistics of several normalisations with the same input. Each task
// handles up to 32 channels and one range of a micro-batch's pixels. It sums
// the pixel blocks that begin in this range.
type sharedBatchMomentsJob struct {
	batchNorms                                 []*Normalisation
	x                                          tensor.Maps
	firstChannel, endChannel                   int
	numChannelRanges, pixelRangesPerMicroBatch int
	scratchFloatsPerTask                       int
}

// A sharedBatchMomentsTask is the state of one task that sums up to 32 channels for
// shared batch statistics. The task first packs its pixels into a contiguous
// copy, because the strided pixels of feature maps with many channels would use
// only a few cache sets.
type sharedBatchMomentsTask struct {
	*stripSums
	firstChannel, numChannels int
	// firstPixel and endPixel are the task's half-open range of pixels, counted
	// from the first pixel of the micro-batch.
	firstPixel, endPixel int
	packedPixels         []float32
}

func (j *sharedBatchMomentsJob) Do(th *threads.Thread, task int) {
	strip, span, unit := task%j.numChannelRanges, task/j.numChannelRanges%j.pixelRangesPerMicroBatch, task/j.numChannelRanges/j.pixelRangesPerMicroBatch
	u := &j.batchNorms[0].statsByMicroBatchOrExample[unit]
	spans := split.Partition{NumItems: u.endPixel - u.firstPixel, NumParts: j.pixelRangesPerMicroBatch}
	s := sharedBatchMomentsTask{stripSums: momentArgsByThread.Of(th), firstChannel: j.firstChannel + strip*maxChannelsPerMomentsTask, firstPixel: spans.PartStart(span), endPixel: spans.PartStart(span + 1)}
	s.numChannels = min(maxChannelsPerMomentsTask, j.endChannel-s.firstChannel)
	reach := s.firstPixel
	for _, n := range j.batchNorms {
		reach = max(reach, min(n.numPixelBlocks(s.endPixel)*n.pixelsPerBlock, spans.NumItems))
	}
	x := j.x.ChannelWindow(s.firstChannel)
	u.averageSamplePixels(x, s.mean[:s.numChannels])
	s.packedPixels = th.Space(j.scratchFloatsPerTask)
	gemm.Active().PackPixelsIntoPanel(th, s.packedPixels, x.FromPixel(u.firstPixel+s.firstPixel), reach-s.firstPixel, s.numChannels, maxChannelsPerMomentsTask)
	var sameLayoutUnit *microBatchOrExampleStats
	for _, n := range j.batchNorms {
		if sameLayoutUnit != nil && (sameLayoutUnit.plan.pixelsPerRow != n.pixelsPerRow || sameLayoutUnit.plan.pixelsPerBlock != n.pixelsPerBlock) {
			sameLayoutUnit = nil
		}
		s.writePixelBlockSums(&n.statsByMicroBatchOrExample[unit], sameLayoutUnit)
		sameLayoutUnit = &n.statsByMicroBatchOrExample[unit]
	}
	*s.stripSums = stripSums{}
}

// writePixelBlockSums writes the sums for the mean and the variance of the task's
// channels to each pixel block of u that begins in the task's range.
// sameLayoutUnit is nil, or the same micro-batch in another normalisation with
// the same reduction order. If it is not nil, writePixelBlockSums copies its sums
// instead of computing them again.
func (s *sharedBatchMomentsTask) writePixelBlockSums(u, sameLayoutUnit *microBatchOrExampleStats) {
	n := u.plan
	for i := n.numPixelBlocks(s.firstPixel); i < n.numPixelBlocks(s.endPixel); i++ {
		for pixel := range n.pixelsPerRow {
			of := func(u *microBatchOrExampleStats, plane int) []float32 {
				return u.sumsByPixelBlock[(2*i+plane)*u.plan.perChannelArrayStride+pixel*u.plan.numChannels+s.firstChannel:][:s.numChannels]
			}
			sums, products := s.deviationSums[:], s.squaredDeviationSums[:]
			if sameLayoutUnit != nil {
				sums, products = of(sameLayoutUnit, 0), of(sameLayoutUnit, 1)
			} else {
				s.sumStridedPixels(i*n.pixelsPerBlock+pixel, min((i+1)*n.pixelsPerBlock, u.endPixel-u.firstPixel), n.pixelsPerRow)
			}
			copy(of(u, 0), sums)
			copy(of(u, 1), products)
		}
	}
}

// sumStridedPixels computes the per-channel sums of x − mean and of its square
// over every step-th pixel of [low, high). It overwrites s.deviationSums and s.squaredDeviationSums.
func (s *sharedBatchMomentsTask) sumStridedPixels(low, high, step int) {
	if low >= high {
		clear(s.deviationSums[:])
		clear(s.squaredDeviationSums[:])
		return
	}
	s.x = unsafe.Pointer(&s.packedPixels[(low-s.firstPixel)*maxChannelsPerMomentsTask])
	s.numPixels, s.pixelStride = uintptr((high-low+step-1)/step), uintptr(4*step*maxChannelsPerMomentsTask)
	(*momentLoops.Active())(s.stripSums)
}
