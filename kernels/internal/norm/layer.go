package norm

import (
	"fmt"
	"math"
	"unsafe"

	"convoy/internal/numeric/floats"
	"convoy/internal/numeric/threads"
	"convoy/kernels/internal/elementwise"
	"convoy/kernels/internal/isa"
	"convoy/kernels/internal/split"
	"convoy/kernels/internal/tensor"
)

// A LayerNormalisation is the plan of a normalisation of each pixel over its channels.
type LayerNormalisation struct {
	c, width int // width is c, padded to whole vectors
	epsilon  float32
	piece    int       // pixels of a task; the sums of the parameters' gradients are cut there
	table    []float32 // made at its first use

	// The state of the current call.
	x, gy, out tensor.Maps // gy is empty in the forward pass
	pieces     [][2]int    // pixels from, to

	sums   []float32 // each piece's gradients of scale and shift
	totals split.ExampleSums
}

func NewLayerNormalisation(c int, epsilon float32) *LayerNormalisation {
	if c < 1 {
		panic(fmt.Sprintf("kernels: layer normalisation of %d channels", c))
	}
	width := tensor.Round16(c)
	return &LayerNormalisation{c: c, width: width, epsilon: epsilon, piece: min(max(4*threads.TaskFloats/width, split.Piece/16), split.Piece)}
}

func (n *LayerNormalisation) Bytes(pixels int, cuts []int) int {
	pieces := cuts[len(cuts)-1]*pixels/n.piece + len(cuts)
	return 4 * n.width * (pixelPlanes + 2*pieces + 4 + 2*split.StackDepth(cuts))
}

func (n *LayerNormalisation) Forward(p *threads.Pool, pixels int, scale, shift []float32, x, y tensor.Maps) {
	const op = "LayerNormalisation.Forward"
	x.Check(op, "x", pixels, n.c)
	y.Check(op, "y", pixels, n.c)
	n.set(op, pixelScale, scale)
	n.set(op, pixelShift, shift)
	n.pieces = n.pieces[:0]
	n.cut(0, pixels)
	n.run(p, x, tensor.Maps{}, y)
}

func (n *LayerNormalisation) Backward(p *threads.Pool, pixels int, cuts []int, scale []float32, x, gy, gx tensor.Maps, gscale, gshift []float32) {
	const op = "LayerNormalisation.Backward"
	all := tensor.LastCut(op, cuts) * pixels
	x.Check(op, "x", all, n.c)
	gy.Check(op, "gy", all, n.c)
	gx.Check(op, "gx", all, n.c)
	tensor.Length(op, "gscale", len(gscale), n.c)
	tensor.Length(op, "gshift", len(gshift), n.c)
	n.set(op, pixelScale, scale)
	n.pieces = n.pieces[:0]
	for m, end := range cuts[1:] {
		n.cut(cuts[m]*pixels, end*pixels)
	}
	width := 2 * n.width
	n.sums = floats.GrownAligned(n.sums, width*len(n.pieces))
	n.run(p, x, gy, gx)

	next := 0
	sums := n.totals.Sum(cuts, width, func(_, end int, total []float64) {
		for ; next < len(n.pieces) && n.pieces[next][1] <= end*pixels; next++ {
			for i, v := range tensor.Plane(n.sums, next, width) {
				total[i] += float64(v)
			}
		}
	})
	copy(gscale, sums)
	copy(gshift, sums[n.width:])
}

// set copies a vector of parameters into a plane of the table.
func (n *LayerNormalisation) set(op string, to int, v []float32) {
	tensor.Length(op, "a vector of parameters", len(v), n.c)
	if n.table == nil {
		n.table = floats.Aligned(pixelPlanes * n.width)
		for c := range n.c {
			n.table[pixelPresent*n.width+c] = 1
		}
	}
	copy(tensor.Plane(n.table, to, n.width), v)
}

// cut appends the pieces of pixels [low, high).
func (n *LayerNormalisation) cut(low, high int) {
	for ; low < high; low += n.piece {
		n.pieces = append(n.pieces, [2]int{low, min(low+n.piece, high)})
	}
}

// paddedPixels is how many pixels are padded at a time, so that they stay in the first-level cache.
const paddedPixels = 16

func (n *LayerNormalisation) run(p *threads.Pool, x, gy, out tensor.Maps) {
	n.x, n.gy, n.out = x, gy, out
	if n.c < n.width {
		p.Reserve(3 * paddedPixels * n.width)
	}
	p.Run(len(n.pieces), (*layerNormJob)(n))
	n.x, n.gy, n.out = tensor.Maps{}, tensor.Maps{}, tensor.Maps{}
}

// A layerNormJob computes one piece per task.
type layerNormJob LayerNormalisation

func (j *layerNormJob) Do(th *threads.Thread, task int) {
	low, high := j.pieces[task][0], j.pieces[task][1]
	a := pixelArgs.Of(th)
	*a = pixelRows{table: unsafe.Pointer(&j.table[0]), plane: uintptr(4 * j.width), channels: float32(j.c), epsilon: j.epsilon, one: 1}
	loop, gy := pixelLoops.Active().normalisePixels, j.x // which the forward loop does not read
	if j.gy.V != nil {
		sums := tensor.Plane(j.sums, task, 2*j.width)
		clear(sums)
		loop, gy, a.sums = pixelLoops.Active().differentiatePixels, j.gy, unsafe.Pointer(&sums[0])
	}
	if j.c == j.width {
		a.over(high-low, j.x.From(low), gy.From(low), j.out.From(low))
		loop(a)
	} else {
		j.padded(th, low, high, loop)
	}
	*a = pixelRows{}
}

// padded runs a loop on copies of pixels [low, high), with zeros behind their channels.
func (j *layerNormJob) padded(th *threads.Thread, low, high int, loop func(*pixelRows)) {
	a, size := pixelArgs.Of(th), paddedPixels*j.width
	space := th.Space(3 * size)
	clear(space[:2*size])
	x, gy, out := tensor.Maps{V: space, Pitch: j.width}, tensor.Maps{V: space[size:], Pitch: j.width}, tensor.Maps{V: space[2*size:], Pitch: j.width}
	for ; low < high; low += paddedPixels {
		pixels := min(paddedPixels, high-low)
		elementwise.Copy(th, pixels, j.c, j.x.From(low), x)
		if j.gy.V != nil {
			elementwise.Copy(th, pixels, j.c, j.gy.From(low), gy)
		}
		a.over(pixels, x, gy, out)
		loop(a)
		elementwise.Copy(th, pixels, j.c, out, j.out.From(low))
	}
}

// pixelRows is the argument of the inner loops of LayerNormalisation. A row is a pixel, padded to
// a multiple of tensor.VectorGroup. internal/gen depends on the layout.
type pixelRows struct {
	x, g, y                unsafe.Pointer // g is the gradient of the output, and y the result
	xRow, gRow, yRow       uintptr        // bytes from one row to the next
	table, sums            unsafe.Pointer // sums has a plane for the scale and one for the shift
	plane                  uintptr        // bytes of a row, and of a plane
	rows                   uintptr
	channels, epsilon, one float32
}

// The coefficients of a channel, in the order of their planes. All are 0 in the padding.
const (
	pixelPresent = iota // 1
	pixelScale
	pixelShift
	pixelPlanes
)

// over sets the operands.
func (a *pixelRows) over(rows int, x, g, y tensor.Maps) {
	a.x, a.g, a.y, a.rows = x.At(0, 0), g.At(0, 0), y.At(0, 0), uintptr(rows)
	a.xRow, a.gRow, a.yRow = uintptr(4*x.Pitch), uintptr(4*g.Pitch), uintptr(4*y.Pitch)
}

// pixelVectors are the forward and the backward loop.
type pixelVectors struct {
	normalisePixels, differentiatePixels func(a *pixelRows)
}

var (
	pixelLoops = isa.Table[pixelVectors]{isa.Generic: {(*pixelRows).normalise, (*pixelRows).differentiate}}
	pixelArgs  = threads.NewLocal[pixelRows]()
)

// row returns row or plane i of an operand.
func (a *pixelRows) row(p unsafe.Pointer, i, pitch uintptr) []float32 {
	return unsafe.Slice(isa.At(p, i*pitch, 0), a.plane/4)
}

// measure returns the mean of a row and 1/√(variance + epsilon).
func (a *pixelRows) measure(x []float32) (mean, inverse float32) {
	var sums, squares tensor.LaneSums
	for c, v := range x {
		sums[c%tensor.VectorGroup] += v
	}
	mean = sums.Total() / a.channels
	for c, present := range a.row(a.table, pixelPresent, a.plane) {
		d := isa.FMA(-mean, present, x[c])
		squares[c%tensor.VectorGroup] = isa.FMA(d, d, squares[c%tensor.VectorGroup])
	}
	return mean, a.one / float32(math.Sqrt(float64(squares.Total()/a.channels+a.epsilon)))
}

func (a *pixelRows) normalise() {
	scale, shift := a.row(a.table, pixelScale, a.plane), a.row(a.table, pixelShift, a.plane)
	for i := range a.rows {
		x, y := a.row(a.x, i, a.xRow), a.row(a.y, i, a.yRow)
		mean, inverse := a.measure(x)
		for c, v := range x {
			y[c] = isa.FMA(float32((v-mean)*inverse), scale[c], shift[c])
		}
	}
}

func (a *pixelRows) differentiate() {
	scale, gscale, gshift := a.row(a.table, pixelScale, a.plane), a.row(a.sums, 0, a.plane), a.row(a.sums, 1, a.plane)
	for i := range a.rows {
		x, g, y := a.row(a.x, i, a.xRow), a.row(a.g, i, a.gRow), a.row(a.y, i, a.yRow)
		mean, inverse := a.measure(x)
		var lifts, tilts tensor.LaneSums
		for c, v := range x {
			h, scaled := float32((v-mean)*inverse), float32(g[c]*scale[c])
			gscale[c], gshift[c] = isa.FMA(g[c], h, gscale[c]), gshift[c]+g[c]
			lifts[c%tensor.VectorGroup] += scaled
			tilts[c%tensor.VectorGroup] = isa.FMA(scaled, h, tilts[c%tensor.VectorGroup])
		}
		lift, tilt := lifts.Total()/a.channels, tilts.Total()/a.channels
		for c, v := range x {
			y[c] = isa.FMA(-float32((v-mean)*inverse), tilt, float32(g[c]*scale[c])-lift) * inverse
		}
	}
}
