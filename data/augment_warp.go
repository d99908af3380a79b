package data

import (
	"math"

	"convoy/internal/numeric/fmath"
)

// An affine maps a point (x, y) of the new image to the point
//
//	(xx·x + xy·y + x0, yx·x + yy·y + y0)
//
// of the old one. Pixel (0, 0) covers the square from (0, 0) to (1, 1).
type affine struct{ xx, xy, x0, yx, yy, y0 float64 }

// rotation turns an image anticlockwise around its centre.
func (g *augmenter) rotation(degrees float64) affine {
	angle := float64(degrees * (math.Pi / 180))
	sin, cos := fmath.Sin(angle), fmath.Cos(angle)
	x, y := float64(float64(g.width)/2), float64(float64(g.height)/2)
	return affine{
		cos, -sin, x - float64(cos*x) + float64(sin*y),
		sin, cos, y - float64(sin*x) - float64(cos*y),
	}
}

// warp computes with coordinates that are multiples of 2⁻³², and weights that are multiples of 2⁻¹⁰.
const (
	pointBits  = 32
	weightBits = 10
)

func fixedPoint(v float64) int64 { return int64(math.Round(v * (1 << pointBits))) }

// warp replaces the image in w by its map under a, interpolated bilinearly as in Pillow's
// transform. Pixels whose centres come from outside the image are 0.
func (g *augmenter) warp(w *workspace, a affine) {
	xx, xy, yx, yy := fixedPoint(a.xx), fixedPoint(a.xy), fixedPoint(a.yx), fixedPoint(a.yy)
	x, y := fixedPoint(a.x0)+(xx+xy)/2, fixedPoint(a.y0)+(yx+yy)/2
	clear(w.other)
	for row := range g.height {
		warpRow(w.other[row*g.width:], w.image, g.height, g.width, x, y, xx, yx)
		x, y = x+xy, y+yy
	}
	w.image, w.other = w.other, w.image
}

// warpRow sets one row in each channel of dst. The first pixel comes from the point (x, y) of src,
// and each further one from (dx, dy) further on.
func warpRow(dst, src []byte, height, width int, x, y, dx, dy int64) {
	const half, whole = 1 << (pointBits - 1), 1 << weightBits
	area := height * width
	for i := 0; i < width; i, x, y = i+1, x+dx, y+dy {
		if uint64(x>>pointBits) >= uint64(width) || uint64(y>>pointBits) >= uint64(height) {
			continue
		}
		// In units of weights, from the centre of the first pixel. The edges repeat.
		u, v := int(max(x-half, 0)>>(pointBits-weightBits)), int(max(y-half, 0)>>(pointBits-weightBits))
		left, top, wx, wy := u>>weightBits, v>>weightBits, u&(whole-1), v&(whole-1)
		right, down := min(1, width-1-left), min(1, height-1-top)*width
		for at, to := top*width+left, i; at < len(src); at, to = at+area, to+area {
			a, b, c, d := int(src[at]), int(src[at+right]), int(src[at+down]), int(src[at+down+right])
			upper, lower := a*whole+(b-a)*wx, c*whole+(d-c)*wx
			dst[to] = byte((upper*whole + (lower-upper)*wy + whole*whole/2) >> (2 * weightBits))
		}
	}
}
