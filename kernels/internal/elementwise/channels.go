package elementwise

import (
	"convoy/internal/numeric/threads"
	"convoy/kernels/internal/tensor"
)

// This file has the operations that move values between the channels of a pixel. They transpose a few
// pixels at a time from NHWC into one plane for each channel. The planes stay in the L1 cache, and
// vector loops can process each of them.

// A crossChannelOpJob is the thread pool job of ShuffleChannels, BroadcastChannels
// and SumChannels. Each task handles a range of pixels, one pixelBlockTransposer at a
// time.
type crossChannelOpJob struct {
	x, y                               tensor.Maps
	pixels, numChannels, shuffleGroups int
	pixelsPerTask, pixelsPerBlock      int
	// computeBlock runs the operation on one block of pixels. x and y begin at the block's first pixel,
	// and planes is scratch memory for the block's transposed channels.
	computeBlock func(j *crossChannelOpJob, b pixelBlockTransposer, x, y tensor.Maps, planes []float32)
}

var crossChannelOpJobs = threads.NewLocal[crossChannelOpJob]()

func (j crossChannelOpJob) run(p *threads.Pool) {
	j.pixelsPerTask = max(16, threads.TaskFloats/j.numChannels&^15)
	j.pixelsPerBlock = max(8, 2048/j.numChannels&^7)
	p.Reserve(j.pixelsPerBlock * j.numChannels)
	shared := crossChannelOpJobs.Of(p.Caller())
	*shared = j
	p.Run((j.pixels+j.pixelsPerTask-1)/j.pixelsPerTask, shared)
	*shared = crossChannelOpJob{}
}

func (j *crossChannelOpJob) Do(th *threads.Thread, task int) {
	planes, end := th.Space(j.pixelsPerBlock*j.numChannels), min((task+1)*j.pixelsPerTask, j.pixels)
	for first := task * j.pixelsPerTask; first < end; first += j.pixelsPerBlock {
		j.computeBlock(j, pixelBlockTransposer{th, min(j.pixelsPerBlock, end-first)}, j.x.FromPixel(first), j.y.FromPixel(first), planes)
	}
}

// A pixelBlockTransposer is a run of consecutive pixels that one thread transposes between NHWC and
// channel planes.
type pixelBlockTransposer struct {
	thread *threads.Thread
	pixels int
}

// toChannelPlanes transposes c channels of the block's NHWC pixels into planes. Channel i goes to
// plane i·step.
func (b pixelBlockTransposer) toChannelPlanes(c int, maps tensor.Maps, planes []float32, step int) {
	t := layoutConversionJob{numChannels: c, pixelsPerChannelPlane: step * b.pixels}
	t.transposeBlock(transposeLoopArgs.Of(b.thread), maps, planes, 0, b.pixels)
}

// toNHWC transposes planes into c channels of the block's NHWC pixels. Channel i comes from plane i·step.
func (b pixelBlockTransposer) toNHWC(c int, planes []float32, step int, maps tensor.Maps) {
	t := layoutConversionJob{numChannels: c, pixelsPerChannelPlane: step * b.pixels, toNHWC: true}
	t.transposeBlock(transposeLoopArgs.Of(b.thread), maps, planes, 0, b.pixels)
}

// ShuffleChannels copies channel k of group g of x to channel k·groups + g of y.
func ShuffleChannels(p *threads.Pool, pixels, c, groups int, x, y tensor.Maps) {
	crossChannelOpJob{x: x, y: y, pixels: pixels, numChannels: c, shuffleGroups: groups, computeBlock: (*crossChannelOpJob).shuffle}.run(p)
}

// shuffle computes the channel shuffle of one block of pixels, by transposing it to channel planes and
// back. It interleaves the groups in whichever of the two transpositions then copies longer runs of
// channels.
func (j *crossChannelOpJob) shuffle(b pixelBlockTransposer, x, y tensor.Maps, planes []float32) {
	size := j.numChannels / j.shuffleGroups
	if size >= j.shuffleGroups {
		for g := range j.shuffleGroups {
			b.toChannelPlanes(size, x.ChannelWindow(g*size), planes[g*b.pixels:], j.shuffleGroups)
		}
		b.toNHWC(j.numChannels, planes, 1, y)
		return
	}
	b.toChannelPlanes(j.numChannels, x, planes, 1)
	for k := range size {
		b.toNHWC(j.shuffleGroups, planes[k*b.pixels:], size, y.ChannelWindow(k*j.shuffleGroups))
	}
}

// BroadcastChannels copies x[i] to the first c channels of pixel i of y.
func BroadcastChannels(p *threads.Pool, c int, x []float32, y tensor.Maps) {
	crossChannelOpJob{x: tensor.Maps{V: x, Pitch: 1}, y: y, pixels: len(x), numChannels: c, computeBlock: (*crossChannelOpJob).broadcast}.run(p)
}

func (j *crossChannelOpJob) broadcast(b pixelBlockTransposer, x, y tensor.Maps, _ []float32) {
	b.toNHWC(j.numChannels, x.V, 0, y)
}

// SumChannels sets sums[i] to the sum of the first c channels of pixel i of x, added in ascending order.
func SumChannels(p *threads.Pool, c int, x tensor.Maps, sums []float32) {
	crossChannelOpJob{x: x, y: tensor.Maps{V: sums, Pitch: 1}, pixels: len(sums), numChannels: c, computeBlock: (*crossChannelOpJob).sumChannels}.run(p)
}

func (j *crossChannelOpJob) sumChannels(b pixelBlockTransposer, x, y tensor.Maps, planes []float32) {
	b.toChannelPlanes(j.numChannels, x, planes, 1)
	copy(y.V[:b.pixels], planes)
	for c := 1; c < j.numChannels; c++ {
		AddTo(b.thread, y.V, tensor.NthSlice(planes, c, b.pixels))
	}
}
