package elementwise

import (
	"convoy/internal/numeric/threads"
	"convoy/kernels/internal/tensor"
)

// This file moves values between the channels of a pixel. It transposes a few pixels at a time into
// planes that stay in the first-level cache, where each channel is a row of vectors.

// A channelsJob computes some pixels per task.
type channelsJob struct {
	x, y              tensor.Maps
	pixels, c, groups int
	batch, block      int // pixels of a task, and of a pixelBlock
	// compute takes maps that begin at a block of pixels, and space for its planes.
	compute func(j *channelsJob, b pixelBlock, x, y tensor.Maps, planes []float32)
}

var channelsJobs = threads.NewLocal[channelsJob]()

func (j channelsJob) run(p *threads.Pool) {
	j.batch = max(16, threads.TaskFloats/j.c&^15)
	j.block = max(8, 2048/j.c&^7)
	p.Reserve(j.block * j.c)
	shared := channelsJobs.Of(p.Caller())
	*shared = j
	p.Run((j.pixels+j.batch-1)/j.batch, shared)
	*shared = channelsJob{}
}

func (j *channelsJob) Do(th *threads.Thread, task int) {
	planes, end := th.Space(j.block*j.c), min((task+1)*j.batch, j.pixels)
	for first := task * j.batch; first < end; first += j.block {
		j.compute(j, pixelBlock{th, min(j.block, end-first)}, j.x.From(first), j.y.From(first), planes)
	}
}

// A pixelBlock is the pixels that a thread transposes at once.
type pixelBlock struct {
	th     *threads.Thread
	pixels int
}

// toPlanes copies c channels to every step-th plane.
func (b pixelBlock) toPlanes(c int, maps tensor.Maps, planes []float32, step int) {
	t := transposition{c: c, pixels: step * b.pixels}
	t.block(transposedArgs.Of(b.th), maps, planes, 0, b.pixels)
}

// toMaps copies every step-th plane to c channels.
func (b pixelBlock) toMaps(c int, planes []float32, step int, maps tensor.Maps) {
	t := transposition{c: c, pixels: step * b.pixels, toMaps: true}
	t.block(transposedArgs.Of(b.th), maps, planes, 0, b.pixels)
}

// Shuffle copies channel k of group g of x to channel k·groups + g of y.
func Shuffle(p *threads.Pool, pixels, c, groups int, x, y tensor.Maps) {
	channelsJob{x: x, y: y, pixels: pixels, c: c, groups: groups, compute: (*channelsJob).shuffle}.run(p)
}

// shuffle interleaves on the way into the planes or out of them, whichever copies longer runs of channels.
func (j *channelsJob) shuffle(b pixelBlock, x, y tensor.Maps, planes []float32) {
	size := j.c / j.groups
	if size >= j.groups {
		for g := range j.groups {
			b.toPlanes(size, x.Window(g*size), planes[g*b.pixels:], j.groups)
		}
		b.toMaps(j.c, planes, 1, y)
		return
	}
	b.toPlanes(j.c, x, planes, 1)
	for k := range size {
		b.toMaps(j.groups, planes[k*b.pixels:], size, y.Window(k*j.groups))
	}
}

// Broadcast copies each pixel's value of x to c channels of y.
func Broadcast(p *threads.Pool, c int, x []float32, y tensor.Maps) {
	channelsJob{x: tensor.Maps{V: x, Pitch: 1}, y: y, pixels: len(x), c: c, compute: (*channelsJob).broadcast}.run(p)
}

func (j *channelsJob) broadcast(b pixelBlock, x, y tensor.Maps, _ []float32) {
	b.toMaps(j.c, x.V, 0, y)
}

// SumChannels adds the c channels of each pixel of x in order.
func SumChannels(p *threads.Pool, c int, x tensor.Maps, sums []float32) {
	channelsJob{x: x, y: tensor.Maps{V: sums, Pitch: 1}, pixels: len(sums), c: c, compute: (*channelsJob).sum}.run(p)
}

func (j *channelsJob) sum(b pixelBlock, x, y tensor.Maps, planes []float32) {
	b.toPlanes(j.c, x, planes, 1)
	copy(y.V[:b.pixels], planes)
	for c := 1; c < j.c; c++ {
		AddTo(b.th, y.V, tensor.Plane(planes, c, b.pixels))
	}
}
