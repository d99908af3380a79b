package augment

import (
	"math"

	"convoy/internal/data/resize"
)

// warp computes with coordinates that are multiples of 2⁻³², and weights that are multiples of 2⁻¹³.
// A weighted pixel then has 21 bits, so one word computes three channels.
const (
	pointBits  = 32
	weightBits = 13
	laneBits   = 8 + weightBits
)

// A point is a place in an image. Pixel (0, 0) covers the square from (0, 0) to (1, 1).
type point struct{ x, y int64 }

const halfPixel = 1 << (pointBits - 1)

// fixedPoint gives a point outside any image for the huge numbers and NaNs of a degenerate mapping.
// Processors would convert those differently.
func fixedPoint(v float64) int64 {
	const far = 1 << 24
	if math.Abs(v) < far {
		return int64(math.Round(v * (1 << pointBits)))
	}
	return far << pointBits
}

// sampling says how a warp reads an image. The zero value is bilinear, with a black border.
type sampling struct {
	border
	nearest bool
}

// warp replaces the image in w by its map under m, as in Pillow's transform. Pixels whose centres come
// from outside the image belong to the border.
func (g shape) warp(w *Work, m mapping, how sampling) { g.warpTo(w, g, m, how) }

// warpTo is warp for a result of another size.
func (g shape) warpTo(w *Work, to shape, m mapping, how sampling) {
	w.packed, w.points = resize.Sized(w.packed, (g.height+2)*(g.width+2)), resize.Sized(w.points, to.width)
	dst, src := w.exchange(to)
	for first := 0; first < g.channels; first += 3 {
		var fill uint64
		for c := range 3 {
			fill |= uint64(how.fill.of(min(first+c, g.channels-1))) << (c * laneBits)
		}
		for y := range g.height + 2 {
			packRow(w.packed[y*(g.width+2):], g.rows(src, first, min(max(y-1, 0), g.height-1)))
		}
		for y := range to.height {
			m.row(w.points, y)
			if how.mode != constant {
				for i, p := range w.points {
					w.points[i] = point{how.mode.coordinate(p.x, g.width), how.mode.coordinate(p.y, g.height)}
				}
			}
			if how.nearest {
				nearestRow(to.rows(dst, first, y), w.packed, g.height, g.width, w.points, fill)
			} else {
				bilinearRow(to.rows(dst, first, y), w.packed, g.height, g.width, w.points, fill)
			}
		}
	}
}

// rows returns row y of three channels. The last channel stands in for missing ones.
func (g shape) rows(pixels []byte, first, y int) (r [3][]byte) {
	for c := range r {
		r[c] = pixels[(min(first+c, g.channels-1)*g.height+y)*g.width:][:g.width]
	}
	return r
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

// bilinearRow interpolates a packed image, whose edges are repeated once, at some points.
func bilinearRow(dst [3][]byte, src []uint64, height, width int, points []point, fill uint64) {
	const rounding = (1 | 1<<laneBits | 1<<(2*laneBits)) << (weightBits - 1)
	red, green, blue := dst[0][:len(points)], dst[1][:len(points)], dst[2][:len(points)]
	for i, p := range points {
		v := fill
		if uint64(p.x) < uint64(width)<<pointBits && uint64(p.y) < uint64(height)<<pointBits {
			x, y := p.x+halfPixel, p.y+halfPixel
			at := int(y>>pointBits)*(width+2) + int(x>>pointBits)
			wx, wy := uint64(uint32(x)>>(pointBits-weightBits)), uint64(uint32(y)>>(pointBits-weightBits))
			a, b, c, d := src[at], src[at+1], src[at+width+2], src[at+width+3]
			// Differences borrow from other lanes, and the sum gives it back.
			v = (a<<weightBits + (b-a)*wx + (c-a)*wy + (a-b-c+d)*(wx*wy>>weightBits) + rounding) >> weightBits
		}
		red[i], green[i], blue[i] = byte(v), byte(v>>laneBits), byte(v>>(2*laneBits))
	}
}

// nearestRow is like bilinearRow, but takes the pixel in which each point lies.
func nearestRow(dst [3][]byte, src []uint64, height, width int, points []point, fill uint64) {
	red, green, blue := dst[0][:len(points)], dst[1][:len(points)], dst[2][:len(points)]
	for i, p := range points {
		v, x, y := fill, int(p.x>>pointBits), int(p.y>>pointBits)
		if uint(x) < uint(width) && uint(y) < uint(height) {
			v = src[(y+1)*(width+2)+x+1]
		}
		red[i], green[i], blue[i] = byte(v), byte(v>>laneBits), byte(v>>(2*laneBits))
	}
}
