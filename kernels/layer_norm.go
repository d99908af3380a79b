package kernels

import (
	"fmt"
	"unsafe"

	"convoy/internal/numeric/floats"
)

// A LayerNormalisation is the plan of a normalisation of each pixel over its c channels:
//
//	h = (x − mean) / √(variance + epsilon)
//	y = FMA(h, scale[c], shift[c])
//
// Its sums run along a pixel. To have the same bits with vectors of any width, each is 16 sums:
// channel c belongs to sum c mod 16. These are uncut chains, and a fixed tree adds them
// (laneSums.total). The variance is measured around the mean, in a second pass over the pixel.
// A plan serves one caller at a time.
type LayerNormalisation struct {
	c, width int // width is c, padded to whole vectors
	epsilon  float32
	piece    int       // pixels of a task; the sums of the parameters' gradients are cut there
	table    []float32 // made at its first use

	// The state of the current call.
	pool       *Pool
	x, gy, out Maps     // gy is empty in the forward pass
	pieces     [][2]int // pixels from, to

	sums  []float32 // each piece's gradients of scale and shift
	total []float64
	stack []float32
}

// NewLayerNormalisation plans the normalisation of pixels with c channels.
func NewLayerNormalisation(c int, epsilon float32) *LayerNormalisation {
	if c < 1 {
		panic(fmt.Sprintf("kernels: layer normalisation of %d channels", c))
	}
	width := (c + vectorGroup - 1) &^ (vectorGroup - 1)
	return &LayerNormalisation{c: c, width: width, epsilon: epsilon, piece: min(max(4*taskFloats/width, piece/16), piece)}
}

// Bytes returns about how much memory the plan holds for micro-batches with the boundaries cuts.
// Each example has that many pixels.
func (n *LayerNormalisation) Bytes(pixels int, cuts []int) int {
	pieces := cuts[len(cuts)-1]*pixels/n.piece + len(cuts)
	return 4 * n.width * (pixelPlanes + 2*pieces + 4 + 2*stackDepth(cuts))
}

// Forward computes y for that many pixels. Both maps may be windows.
func (n *LayerNormalisation) Forward(p *Pool, pixels int, scale, shift []float32, x, y Maps) {
	const op = "LayerNormalisation.Forward"
	x.check(op, "x", pixels, n.c)
	y.check(op, "y", pixels, n.c)
	n.set(op, pixelScale, scale)
	n.set(op, pixelShift, shift)
	n.pieces = n.pieces[:0]
	n.cut(0, pixels)
	n.run(p, x, Maps{}, y)
}

// Backward computes, with a = gy·scale[c] and means over the channels of a pixel,
//
//	gx        = (a − mean(a) − h·mean(a·h)) / √(variance + epsilon)
//	gscale[c] = Σ gy·h
//	gshift[c] = Σ gy
//
// Each example has the given number of pixels. The last two sums are in float32 within a piece of
// a micro-batch's pixels. The pieces are added in float64 in their order, and the micro-batches
// as tree.Sum does. All maps may be windows, and gx may be gy.
func (n *LayerNormalisation) Backward(p *Pool, pixels int, cuts []int, scale []float32, x, gy, gx Maps, gscale, gshift []float32) {
	const op = "LayerNormalisation.Backward"
	all := lastCut(op, cuts) * pixels
	x.check(op, "x", all, n.c)
	gy.check(op, "gy", all, n.c)
	gx.check(op, "gx", all, n.c)
	length(op, "gscale", len(gscale), n.c)
	length(op, "gshift", len(gshift), n.c)
	n.set(op, pixelScale, scale)
	n.pieces = n.pieces[:0]
	for m, end := range cuts[1:] {
		n.cut(cuts[m]*pixels, end*pixels)
	}
	width := 2 * n.width
	n.sums = grow(n.sums, width*len(n.pieces))
	n.run(p, x, gy, gx)

	n.total, n.stack = floats.Grown(n.total, width), floats.Grown(n.stack, width*stackDepth(cuts))
	s, next := exampleSums{stack: n.stack, width: width}, 0
	for m, end := range cuts[1:] {
		clear(n.total)
		for ; next < len(n.pieces) && n.pieces[next][1] <= end*pixels; next++ {
			for i, v := range plane(n.sums, next, width) {
				n.total[i] += float64(v)
			}
		}
		s.push(n.total, cuts[m] < end)
	}
	copy(gscale, s.at(0))
	copy(gshift, s.at(0)[n.width:])
}

// set copies a vector of parameters into a plane of the table.
func (n *LayerNormalisation) set(op string, to int, v []float32) {
	length(op, "a vector of parameters", len(v), n.c)
	if n.table == nil {
		n.table = Floats(pixelPlanes * n.width)
		for c := range n.c {
			n.table[pixelPresent*n.width+c] = 1
		}
	}
	copy(plane(n.table, to, n.width), v)
}

// cut appends the pieces of pixels [low, high).
func (n *LayerNormalisation) cut(low, high int) {
	for ; low < high; low += n.piece {
		n.pieces = append(n.pieces, [2]int{low, min(low+n.piece, high)})
	}
}

// paddedPixels is how many pixels are padded at a time, so that they stay in the first-level cache.
const paddedPixels = 16

func (n *LayerNormalisation) run(p *Pool, x, gy, out Maps) {
	n.pool, n.x, n.gy, n.out = p, x, gy, out
	if n.c < n.width {
		p.reserve(3 * paddedPixels * n.width)
	}
	p.run(len(n.pieces), (*layerNormJob)(n))
	n.pool, n.x, n.gy, n.out = nil, Maps{}, Maps{}, Maps{}
}

// A layerNormJob computes one piece per task.
type layerNormJob LayerNormalisation

func (j *layerNormJob) do(thread, task int) {
	low, high := j.pieces[task][0], j.pieces[task][1]
	a := &j.pool.locals[thread].pixels
	*a = pixelRows{table: unsafe.Pointer(&j.table[0]), plane: uintptr(4 * j.width), channels: float32(j.c), epsilon: j.epsilon, one: 1}
	loop, gy := active.normalisePixels, j.x // which the forward loop does not read
	if j.gy.V != nil {
		sums := plane(j.sums, task, 2*j.width)
		clear(sums)
		loop, gy, a.sums = active.differentiatePixels, j.gy, unsafe.Pointer(&sums[0])
	}
	if j.c == j.width {
		a.over(high-low, j.x.from(low), gy.from(low), j.out.from(low))
		loop(a)
	} else {
		j.padded(thread, low, high, loop)
	}
	*a = pixelRows{}
}

// padded runs a loop on copies of pixels [low, high), with zeros behind their channels.
func (j *layerNormJob) padded(thread, low, high int, loop func(*pixelRows)) {
	a, size := &j.pool.locals[thread].pixels, paddedPixels*j.width
	space := j.pool.space(thread, 3*size)
	clear(space[:2*size])
	x, gy, out := Maps{space, j.width}, Maps{space[size:], j.width}, Maps{space[2*size:], j.width}
	for ; low < high; low += paddedPixels {
		pixels := min(paddedPixels, high-low)
		j.move(pixels, j.x.from(low), x)
		if j.gy.V != nil {
			j.move(pixels, j.gy.from(low), gy)
		}
		a.over(pixels, x, gy, out)
		loop(a)
		j.move(pixels, out, j.out.from(low))
	}
}

func (j *layerNormJob) move(pixels int, from, to Maps) {
	for q := range pixels {
		copy(to.V[q*to.Pitch:][:j.c], from.V[q*from.Pitch:])
	}
}
