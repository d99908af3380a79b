package augment

import (
	"math"

	"convoy/internal/numeric/floats"
	"convoy/internal/numeric/fmath"
)

// An affine maps a point (x, y) of the new image to the point
//
//	(xx·x + xy·y + x0, yx·x + yy·y + y0)
//
// of the old one. Pixel (0, 0) covers the square from (0, 0) to (1, 1).
type affine struct{ xx, xy, x0, yx, yy, y0 float64 }

// rotation turns an image anticlockwise around its centre.
func (g *Augmenter) rotation(degrees float64) affine {
	angle := float64(degrees * (math.Pi / 180))
	sin, cos := fmath.Sin(angle), fmath.Cos(angle)
	x, y := float64(float64(g.width)/2), float64(float64(g.height)/2)
	return affine{
		cos, -sin, x - float64(cos*x) + float64(sin*y),
		sin, cos, y - float64(sin*x) - float64(cos*y),
	}
}

// warp computes with coordinates that are multiples of 2⁻³², and weights that are multiples of 2⁻¹³.
// A weighted pixel then has 21 bits, so one word computes three channels.
const (
	pointBits  = 32
	weightBits = 13
	laneBits   = 8 + weightBits
)

func fixedPoint(v float64) int64 { return int64(math.Round(v * (1 << pointBits))) }

// warp replaces the image in w by its map under a, interpolated bilinearly as in Pillow's
// transform. Pixels whose centres come from outside the image are 0.
func (g *Augmenter) warp(w *Work, a affine) {
	xx, xy, yx, yy := fixedPoint(a.xx), fixedPoint(a.xy), fixedPoint(a.yx), fixedPoint(a.yy)
	w.packed = floats.Grown(w.packed, (g.height+2)*(g.width+2))
	for first := 0; first < g.channels; first += 3 {
		rows := func(y int) (r [3][]byte) { // the last channel stands in for missing ones
			for c := range r {
				r[c] = w.Image[(min(first+c, g.channels-1)*g.height+y)*g.width:][:g.width]
			}
			return r
		}
		for y := range g.height + 2 {
			packRow(w.packed[y*(g.width+2):], rows(min(max(y-1, 0), g.height-1)))
		}
		x, y := fixedPoint(a.x0)+(xx+xy)/2, fixedPoint(a.y0)+(yx+yy)/2
		for row := range g.height {
			warpRow(rows(row), w.packed, g.height, x, y, xx, yx)
			x, y = x+xy, y+yy
		}
	}
}

// packRow puts each pixel's three channels into a word, and repeats the first and the last pixel.
func packRow(dst []uint64, src [3][]byte) {
	n := len(src[0])
	inner, green, blue := dst[1:][:n], src[1][:n], src[2][:n]
	for i, red := range src[0] {
		inner[i] = uint64(red) | uint64(green[i])<<laneBits | uint64(blue[i])<<(2*laneBits)
	}
	dst[0], dst[n+1] = dst[1], dst[n]
}

// warpRow computes a row from a packed image whose edges are repeated once. The first pixel comes
// from the point (x, y), and each further one from (dx, dy) further on.
func warpRow(dst [3][]byte, src []uint64, height int, x, y, dx, dy int64) {
	const half, rounding = 1 << (pointBits - 1), (1 | 1<<laneBits | 1<<(2*laneBits)) << (weightBits - 1)
	width := len(dst[0])
	red, green, blue := dst[0], dst[1][:width], dst[2][:width]
	for i := range red {
		var sum uint64
		if uint64(x) < uint64(width)<<pointBits && uint64(y) < uint64(height)<<pointBits {
			at := int((y+half)>>pointBits)*(width+2) + int((x+half)>>pointBits)
			wx, wy := uint64(uint32(x+half)>>(pointBits-weightBits)), uint64(uint32(y+half)>>(pointBits-weightBits))
			a, b, c, d := src[at], src[at+1], src[at+width+2], src[at+width+3]
			// Differences borrow from other lanes, and the sum gives it back.
			sum = a<<weightBits + (b-a)*wx + (c-a)*wy + (a-b-c+d)*(wx*wy>>weightBits) + rounding
		}
		red[i], green[i], blue[i] = byte(sum>>weightBits), byte(sum>>(weightBits+laneBits)), byte(sum>>(weightBits+2*laneBits))
		x, y = x+dx, y+dy
	}
}
