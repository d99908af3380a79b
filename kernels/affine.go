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
	x.check(op, "x", pixels, c)
	y.check(op, "y", pixels, c)
	tensor.Length(op, "scale", len(scale), c)
	tensor.Length(op, "shift", len(shift), c)
	batch := max(1, threads.TaskFloats/max(c, 1))
	j := affineJobs.Of(p.inner().Caller())
	j.affineCall = affineCall{c: c, x: x, y: y, scale: scale, shift: shift, pixels: batch, all: pixels}
	p.inner().Run((pixels+batch-1)/batch, (*affineForward)(j))
	j.affineCall = affineCall{}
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
	n := tensor.LastCut(op, cuts)
	x.check(op, "x", n*pixels, c)
	gy.check(op, "gy", n*pixels, c)
	gx.check(op, "gx", n*pixels, c)
	tensor.Length(op, "scale", len(scale), c)
	tensor.Length(op, "gscale", len(gscale), c)
	tensor.Length(op, "gshift", len(gshift), c)
	j := affineJobs.Of(p.inner().Caller())
	j.sums = floats.Grown(j.sums, 2*c*n)
	j.affineCall = affineCall{c: c, x: x, g: gy, y: gx, scale: scale, pixels: pixels, all: n * pixels}
	p.inner().Run(n, (*affineBackward)(j))
	j.affineCall = affineCall{}
	sums := j.totals.Sum(cuts, 2*c, func(low, high int, total []float64) {
		for n := low; n < high; n++ {
			for i, v := range tensor.Plane(j.sums, n, 2*c) {
				total[i] += v
			}
		}
	})
	copy(gscale, sums)
	copy(gshift, sums[c:])
}

// affineJob is the job of AffineForward and AffineBackward. A task is some
// pixels forward, and one example backward. sums has the sums for scale, then
// those for shift, of each example. Its memory is reused from call to call.
type affineJob struct {
	affineCall
	sums   []float64
	totals split.ExampleSums
}

var affineJobs = threads.NewLocal[affineJob]()

type affineCall struct {
	c            int
	x, g, y      Maps
	scale, shift []float32
	pixels, all  int // pixels per task, and in the whole call
}

type affineForward affineJob

func (j *affineForward) Do(_ *threads.Thread, task int) {
	for q := task * j.pixels; q < min((task+1)*j.pixels, j.all); q++ {
		x, y := j.x.V[q*j.x.Pitch:][:j.c], j.y.V[q*j.y.Pitch:][:j.c]
		for i, s := range j.scale {
			y[i] = float32(s*x[i]) + j.shift[i]
		}
	}
}

type affineBackward affineJob

func (j *affineBackward) Do(_ *threads.Thread, n int) {
	sums := j.sums[2*j.c*n:][:2*j.c]
	clear(sums)
	products, plain := sums[:j.c], sums[j.c:]
	for q := n * j.pixels; q < (n+1)*j.pixels; q++ {
		x, g, gx := j.x.V[q*j.x.Pitch:][:j.c], j.g.V[q*j.g.Pitch:][:j.c], j.y.V[q*j.y.Pitch:][:j.c]
		for i, s := range j.scale {
			v := g[i]
			products[i] += float64(float64(v) * float64(x[i]))
			plain[i] += float64(v)
			gx[i] = s * v
		}
	}
}
