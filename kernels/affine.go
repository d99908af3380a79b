package kernels

import (
	"convoy/internal/numeric/floats"
	"convoy/internal/numeric/threads"
	"convoy/kernels/internal/split"
	"convoy/kernels/internal/tensor"
)

// AffineForward computes y = scale[c]·x + shift[c] for each channel c of each
// pixel, and rounds both the product and the sum. y may be x.
func AffineForward(p *Pool, pixels, c int, x Maps, scale, shift []float32, y Maps) {
	const op = "AffineForward"
	x.checkSize(op, "x", pixels, c)
	y.checkSize(op, "y", pixels, c)
	tensor.CheckLength(op, "scale", len(scale), c)
	tensor.CheckLength(op, "shift", len(shift), c)
	pixelsPerTask := max(1, threads.TaskFloats/max(c, 1))
	j := affineJobs.Of(p.threadPool().Caller())
	j.affineArgs = affineArgs{channels: c, x: x, yOrGx: y, scale: scale, shift: shift, pixelsPerTask: pixelsPerTask, totalPixels: pixels}
	p.threadPool().Run((pixels+pixelsPerTask-1)/pixelsPerTask, (*affineForwardJob)(j))
	j.affineArgs = affineArgs{}
}

// AffineBackward computes the gradients of x, scale and shift from gy, the
// gradient of y. Each example has the given number of pixels:
//
//	gx        = gy·scale[c]
//	gscale[c] = Σ gy·x
//	gshift[c] = Σ gy
//
// The sums of a micro-batch are in float64: over the pixels of each example in
// order, then over the examples in order. They are rounded to float32, and the
// micro-batches are added as tree.Sum does. cuts are the boundaries of the
// micro-batches. gx may be gy.
func AffineBackward(p *Pool, pixels, c int, x, gy Maps, scale []float32, cuts []int, gx Maps, gscale, gshift []float32) {
	const op = "AffineBackward"
	n := tensor.CheckedBatchSize(op, cuts)
	x.checkSize(op, "x", n*pixels, c)
	gy.checkSize(op, "gy", n*pixels, c)
	gx.checkSize(op, "gx", n*pixels, c)
	tensor.CheckLength(op, "scale", len(scale), c)
	tensor.CheckLength(op, "gscale", len(gscale), c)
	tensor.CheckLength(op, "gshift", len(gshift), c)
	j := affineJobs.Of(p.threadPool().Caller())
	j.paramGradsByExample = floats.Grown(j.paramGradsByExample, 2*c*n)
	j.affineArgs = affineArgs{channels: c, x: x, gy: gy, yOrGx: gx, scale: scale, pixelsPerTask: pixels, totalPixels: n * pixels}
	p.threadPool().Run(n, (*affineBackwardJob)(j))
	j.affineArgs = affineArgs{}
	sums := j.microBatchTreeSum.Sum(cuts, 2*c, func(low, high int, total []float64) {
		for n := low; n < high; n++ {
			for i, v := range tensor.NthSlice(j.paramGradsByExample, n, 2*c) {
				total[i] += v
			}
		}
	})
	copy(gscale, sums)
	copy(gshift, sums[c:])
}

// An affineJob is the thread pool job behind AffineForward and AffineBackward. A forward task handles a
// range of pixels, and a backward task handles one example. Each pool has one affineJob, whose buffers
// are reused from call to call.
type affineJob struct {
	affineArgs
	paramGradsByExample []float64 // for each example, the channels' gradients of scale and then of shift
	microBatchTreeSum   split.MicroBatchTreeSum
}

var affineJobs = threads.NewLocal[affineJob]()

// affineArgs holds the arguments of the running AffineForward or AffineBackward call. In the backward
// pass, yOrGx receives the input gradient gx.
type affineArgs struct {
	channels                   int
	x, gy, yOrGx               Maps
	scale, shift               []float32
	pixelsPerTask, totalPixels int
}

// An affineForwardJob is an affineJob whose tasks compute AffineForward.
type affineForwardJob affineJob

func (j *affineForwardJob) Do(_ *threads.Thread, task int) {
	for q := task * j.pixelsPerTask; q < min((task+1)*j.pixelsPerTask, j.totalPixels); q++ {
		x, y := j.x.V[q*j.x.Pitch:][:j.channels], j.yOrGx.V[q*j.yOrGx.Pitch:][:j.channels]
		for i, s := range j.scale {
			y[i] = float32(s*x[i]) + j.shift[i]
		}
	}
}

// An affineBackwardJob is an affineJob whose tasks compute AffineBackward.
type affineBackwardJob affineJob

func (j *affineBackwardJob) Do(_ *threads.Thread, example int) {
	sums := j.paramGradsByExample[2*j.channels*example:][:2*j.channels]
	clear(sums)
	products, plain := sums[:j.channels], sums[j.channels:]
	for q := example * j.pixelsPerTask; q < (example+1)*j.pixelsPerTask; q++ {
		x, g, gx := j.x.V[q*j.x.Pitch:][:j.channels], j.gy.V[q*j.gy.Pitch:][:j.channels], j.yOrGx.V[q*j.yOrGx.Pitch:][:j.channels]
		for i, s := range j.scale {
			v := g[i]
			products[i] += float64(float64(v) * float64(x[i]))
			plain[i] += float64(v)
			gx[i] = s * v
		}
	}
}
