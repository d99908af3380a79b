package elementwise

import (
	"convoy/internal/numeric/threads"
	"convoy/kernels/internal/tensor"
)

// This file has the operations that move values between the channels of a pixel. They transpose a few
// pixels at a time from NHWC into one plane for each channel. The planes stay in the L1 cache, and
// vector loops can process each of them.

// A channelOpJob is the thread pool job of ShuffleChannels, BroadcastChannels
// and SumChannels. Each task handles a range of pixels, one pixelBlock at a
// time.
type channelOpJob struct {
	x, y                          tensor.Maps
	pixels, c, groups             int
	pixelsPerTask, pixelsPerBlock int
	// computeBlock runs the operation on one block of pixels. x and y begin at the block's first pixel,
	// and planes is scratch memory for the block's transposed channels.
	computeBlock func(j *channelOpJob, b pixelBlock, x, y tensor.Maps, planes []float32)
}

var channelOpJobs = threads.NewLocal[channelOpJob]()

func (j channelOpJob) run(p *threads.Pool) {
	j.pixelsPerTask = max(16, threads.TaskFloats/j.c&^15)
	j.pixelsPerBlock = max(8, 2048/j.c&^7)
	p.Reserve(j.pixelsPerBlock * j.c)
	shared := channelOpJobs.Of(p.Caller())
	*shared = j
	p.Run((j.pixels+j.pixelsPerTask-1)/j.pixelsPerTask, shared)
	*shared = channelOpJob{}
}

func (j *channelOpJob) Do(th *threads.Thread, task int) {
	planes, end := th.Space(j.pixelsPerBlock*j.c), min((task+1)*j.pixelsPerTask, j.pixels)
	for first := task * j.pixelsPerTask; first < end; first += j.pixelsPerBlock {
		j.computeBlock(j, pixelBlock{th, min(j.pixelsPerBlock, end-first)}, j.x.FromPixel(first), j.y.FromPixel(first), planes)
	}
}

// A pixelBlock is a run of consecutive pixels that one thread transposes between NHWC and channel planes.
type pixelBlock struct {
	thread *threads.Thread
	pixels int
}

// toPlanes transposes c channels of the block's NHWC pixels into planes. Channel i goes to plane i·step.
func (b pixelBlock) toPlanes(c int, maps tensor.Maps, planes []float32, step int) {
	t := transposeJob{c: c, pixels: step * b.pixels}
	t.transposeBlock(transposeLoopArgs.Of(b.thread), maps, planes, 0, b.pixels)
}

// toMaps transposes planes into c channels of the block's NHWC pixels. Channel i comes from plane i·step.
func (b pixelBlock) toMaps(c int, planes []float32, step int, maps tensor.Maps) {
	t := transposeJob{c: c, pixels: step * b.pixels, toNHWC: true}
	t.transposeBlock(transposeLoopArgs.Of(b.thread), maps, planes, 0, b.pixels)
}

// ShuffleChannels copies channel k of group g of x to channel k·groups + g of y.
func ShuffleChannels(p *threads.Pool, pixels, c, groups int, x, y tensor.Maps) {
	channelOpJob{x: x, y: y, pixels: pixels, c: c, groups: groups, computeBlock: (*channelOpJob).shuffle}.run(p)
}

// shuffle computes the channel shuffle of one block of pixels, by transposing it to channel planes and
// back. It interleaves the groups in whichever of the two transpositions then copies longer runs of
// channels.
func (j *channelOpJob) shuffle(b pixelBlock, x, y tensor.Maps, planes []float32) {
	size := j.c / j.groups
	if size >= j.groups {
		for g := range j.groups {
			b.toPlanes(size, x.ChannelWindow(g*size), planes[g*b.pixels:], j.groups)
		}
		b.toMaps(j.c, planes, 1, y)
		return
	}
	b.toPlanes(j.c, x, planes, 1)
	for k := range size {
		b.toMaps(j.groups, planes[k*b.pixels:], size, y.ChannelWindow(k*j.groups))
	}
}

// BroadcastChannels copies x[i] to the first c channels of pixel i of y.
func BroadcastChannels(p *threads.Pool, c int, x []float32, y tensor.Maps) {
	channelOpJob{x: tensor.Maps{V: x, Pitch: 1}, y: y, pixels: len(x), c: c, computeBlock: (*channelOpJob).broadcast}.run(p)
}

func (j *channelOpJob) broadcast(b pixelBlock, x, y tensor.Maps, _ []float32) {
	b.toMaps(j.c, x.V, 0, y)
}

// SumChannels sets sums[i] to the sum of the first c channels of pixel i of x, added in ascending order.
func SumChannels(p *threads.Pool, c int, x tensor.Maps, sums []float32) {
	channelOpJob{x: x, y: tensor.Maps{V: sums, Pitch: 1}, pixels: len(sums), c: c, computeBlock: (*channelOpJob).sumChannels}.run(p)
}

func (j *channelOpJob) sumChannels(b pixelBlock, x, y tensor.Maps, planes []float32) {
	b.toPlanes(j.c, x, planes, 1)
	copy(y.V[:b.pixels], planes)
	for c := 1; c < j.c; c++ {
		AddTo(b.thread, y.V, tensor.NthSlice(planes, c, b.pixels))
	}
}
