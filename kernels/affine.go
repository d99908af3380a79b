package kernels

import "convoy/internal/numeric/floats"

// AffineForward computes y = scale[c]·x + shift[c] for each channel c of each
// pixel, and rounds both the product and the sum. y may be x.
func AffineForward(p *Pool, pixels, c int, x Maps, scale, shift []float32, y Maps) {
	const op = "AffineForward"
	x.check(op, "x", pixels, c)
	y.check(op, "y", pixels, c)
	length(op, "scale", len(scale), c)
	length(op, "shift", len(shift), c)
	batch := max(1, taskFloats/max(c, 1))
	p.ops.affine.set(affineJob{p: p, c: c, x: x, y: y, scale: scale, shift: shift, pixels: batch, all: pixels})
	p.run((pixels+batch-1)/batch, (*affineForward)(&p.ops.affine))
	p.ops.affine.set(affineJob{})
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
	n := lastCut(op, cuts)
	x.check(op, "x", n*pixels, c)
	gy.check(op, "gy", n*pixels, c)
	gx.check(op, "gx", n*pixels, c)
	length(op, "scale", len(scale), c)
	length(op, "gscale", len(gscale), c)
	length(op, "gshift", len(gshift), c)
	j := &p.ops.affine
	j.sums = floats.Grown(j.sums, 2*c*n)
	j.set(affineJob{p: p, c: c, x: x, g: gy, y: gx, scale: scale, pixels: pixels, all: n * pixels})
	p.run(n, (*affineBackward)(j))
	j.add(cuts, gscale, gshift)
	j.set(affineJob{})
}

// affineJob is the job of AffineForward and AffineBackward. A task is some
// pixels forward, and one example backward. sums has the sums for scale, then
// those for shift, of each example. Its memory is reused from call to call.
type affineJob struct {
	p            *Pool
	c            int
	x, g, y      Maps
	scale, shift []float32
	pixels, all  int // pixels per task, and in the whole call
	sums         []float64
	stack        []float32
}

func (j *affineJob) set(to affineJob) {
	to.sums, to.stack = j.sums, j.stack
	*j = to
}

type affineForward affineJob

func (j *affineForward) do(_, task int) {
	for q := task * j.pixels; q < min((task+1)*j.pixels, j.all); q++ {
		x, y := j.x.V[q*j.x.Pitch:][:j.c], j.y.V[q*j.y.Pitch:][:j.c]
		for i, s := range j.scale {
			y[i] = float32(s*x[i]) + j.shift[i]
		}
	}
}

type affineBackward affineJob

func (j *affineBackward) do(_, n int) {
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

// add sums the examples of each micro-batch, then the micro-batches.
func (j *affineJob) add(cuts []int, gscale, gshift []float32) {
	width := 2 * j.c
	j.stack = floats.Grown(j.stack, width*stackDepth(cuts))
	s := exampleSums{stack: j.stack, width: width}
	for m := range len(cuts) - 1 {
		low, high := cuts[m], cuts[m+1]
		if low == high {
			s.push(nil, false)
			continue
		}
		total := j.sums[width*low:][:width]
		for n := low + 1; n < high; n++ {
			for i, v := range j.sums[width*n:][:width] {
				total[i] += v
			}
		}
		s.push(total, true)
	}
	copy(gscale, s.at(0))
	copy(gshift, s.at(0)[j.c:])
}
