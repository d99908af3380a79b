package kernels

import (
	"math"
	"unsafe"
)

// pixelRows is the argument of the inner loops of LayerNormalisation. A row is a pixel, padded to
// a multiple of vectorGroup. internal/gen depends on the layout.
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
func (a *pixelRows) over(rows int, x, g, y Maps) {
	a.x, a.g, a.y, a.rows = x.at(0, 0), g.at(0, 0), y.at(0, 0), uintptr(rows)
	a.xRow, a.gRow, a.yRow = uintptr(4*x.Pitch), uintptr(4*g.Pitch), uintptr(4*y.Pitch)
}

// pixelVectors are the forward and the backward loop.
type pixelVectors struct {
	normalisePixels, differentiatePixels func(a *pixelRows)
}

var genericPixelLoops = pixelVectors{(*pixelRows).normalise, (*pixelRows).differentiate}

// laneSums are the parts of a sum along a row.
type laneSums [vectorGroup]float32

// total adds the upper half of the parts to the lower one, until one is left.
func (s laneSums) total() float32 {
	for half := vectorGroup / 2; half > 0; half /= 2 {
		for i := range half {
			s[i] += s[half+i]
		}
	}
	return s[0]
}

// row returns row or plane i of an operand.
func (a *pixelRows) row(p unsafe.Pointer, i, pitch uintptr) []float32 {
	return unsafe.Slice(element(p, i*pitch, 0), a.plane/4)
}

// measure returns the mean of a row and 1/√(variance + epsilon).
func (a *pixelRows) measure(x []float32) (mean, inverse float32) {
	var sums, squares laneSums
	for c, v := range x {
		sums[c%vectorGroup] += v
	}
	mean = sums.total() / a.channels
	for c, present := range a.row(a.table, pixelPresent, a.plane) {
		d := fma(-mean, present, x[c])
		squares[c%vectorGroup] = fma(d, d, squares[c%vectorGroup])
	}
	return mean, a.one / float32(math.Sqrt(float64(squares.total()/a.channels+a.epsilon)))
}

func (a *pixelRows) normalise() {
	scale, shift := a.row(a.table, pixelScale, a.plane), a.row(a.table, pixelShift, a.plane)
	for i := range a.rows {
		x, y := a.row(a.x, i, a.xRow), a.row(a.y, i, a.yRow)
		mean, inverse := a.measure(x)
		for c, v := range x {
			y[c] = fma(float32((v-mean)*inverse), scale[c], shift[c])
		}
	}
}

func (a *pixelRows) differentiate() {
	scale, gscale, gshift := a.row(a.table, pixelScale, a.plane), a.row(a.sums, 0, a.plane), a.row(a.sums, 1, a.plane)
	for i := range a.rows {
		x, g, y := a.row(a.x, i, a.xRow), a.row(a.g, i, a.gRow), a.row(a.y, i, a.yRow)
		mean, inverse := a.measure(x)
		var lifts, tilts laneSums
		for c, v := range x {
			h, scaled := float32((v-mean)*inverse), float32(g[c]*scale[c])
			gscale[c], gshift[c] = fma(g[c], h, gscale[c]), gshift[c]+g[c]
			lifts[c%vectorGroup] += scaled
			tilts[c%vectorGroup] = fma(scaled, h, tilts[c%vectorGroup])
		}
		lift, tilt := lifts.total()/a.channels, tilts.total()/a.channels
		for c, v := range x {
			y[c] = fma(-float32((v-mean)*inverse), tilt, float32(g[c]*scale[c])-lift) * inverse
		}
	}
}
