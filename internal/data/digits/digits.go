// Package digits renders the examples of the built-in data set. An example is a
// pure function of its split and index, with the same bytes on every machine.
package digits

import (
	_ "embed"
	"encoding/binary"

	"convoy/internal/numeric/fmath"
	"convoy/internal/numeric/rng"
)

//go:generate go run -tags generator ../glyphgen glyphs.bin

// To change what an example looks like, raise Version and run go generate
// ./internal/data/core, which changes core.DigitsManifest.
const (
	Version = 1
	Side    = 28 // pixels
	Size    = Side * Side
	seed    = 1998
)

// Draw draws example i of a split into pixels and returns its label.
func Draw(split uint64, i int, pixels []byte) (label uint8) {
	stream := rng.At(seed, rng.Digits, uint64(i), split)
	return drawDigit(&stream, pixels)
}

// glyphs holds one byte, the number of glyphs for each digit, and then for each
// cell of each glyph the distance to the middle of the stroke. See
// ../glyphgen.
//
//go:embed glyphs.bin
var glyphs []byte

const (
	glyphSide  = 36 // cells in a glyph's row and column
	glyphUnits = 24 // a byte's unit is 1/24 of a cell
	// Coordinates and distances in a glyph are integers in units of 1/4096
	// cell, because integer arithmetic gives the same bits on every machine.
	cellBits = 12
	cellUnit = 1 << cellBits
	// cellsPerPixel makes a digit 20 pixels tall, as in MNIST.
	cellsPerPixel = 1.2
)

// warpKnots is the number of a warp's control points in each direction: one for
// each of the four intervals of seven pixels, and the three more that a cubic
// spline needs.
const (
	warpKnots  = 4 + 3
	knotPixels = 7
)

// splineWeights holds, for each pixel of an interval, the weights of the four
// surrounding control points, in 1/1024: those of a uniform cubic B-spline.
var splineWeights = func() (w [knotPixels][4]pair) {
	const n = 2 * knotPixels // half pixels
	for p := range w {
		f := pair(2*p + 1)
		g := n - f
		for k, v := range [4]pair{g * g * g, 3*f*f*f - 6*n*f*f + 4*n*n*n, 3*g*g*g - 6*n*g*g + 4*n*n*n, f * f * f} {
			w[p][k] = (v*1024 + 3*n*n*n) / (6 * n * n * n)
		}
	}
	return w
}()

// A pair holds two 32-bit numbers in one integer, first<<32 + second. Adding
// pairs, or multiplying a pair by a number, does so for both numbers as long as
// neither overflows.
type pair int64

func both(first, second int32) pair { return pair(first)<<32 + pair(second) }

func (p pair) first() int32  { return int32((p + 1<<31) >> 32) }
func (p pair) second() int32 { return int32(p) }

// spline returns the weighted sum of four control points.
func spline(w *[4]pair, a, b, c, d pair) (first, second int32) {
	sum := w[0]*a + w[1]*b + w[2]*c + w[3]*d
	return sum.first() >> 10, sum.second() >> 10
}

// drawDigit draws one example into pixels and returns its label. Like Simard,
// Steinkraus and Platt (2003) for MNIST, it applies a random affine map and an
// elastic distortion. Here they distort the glyphs' distance fields, so the
// pen's width and softness can vary too.
func drawDigit(s *rng.Stream, pixels []byte) (label uint8) {
	label = uint8(s.Intn(10))
	count := int(glyphs[0])
	at := 1 + (int(label)*count+s.Intn(count))*glyphSide*glyphSide
	glyph := (*[glyphSide * glyphSide]byte)(glyphs[at:])

	u := between(s, 0, 1<<8)
	wild := wildLow + (wildHigh-wildLow)*((u*u>>8)*u>>8)>>8

	m := randomAffine(s, wild)
	var warp [warpKnots * warpKnots]pair
	var words [2 * len(warp)]uint32
	s.Fill(words[:])
	for i := range warp {
		warp[i] = both(within(words[i], -warpMax, warpMax)*wild>>8, within(words[len(warp)+i], -warpMax, warpMax)*wild>>8)
	}
	pen, edge := between(s, penLow, penHigh), between(s, edgeLow, edgeHigh)
	ink := newNib(pen, edge, between(s, brightLow, brightHigh))

	var rows [Side]bentRow
	for y := range rows {
		r := &rows[y]
		for c := range r.bend {
			v := (*[3*warpKnots + 1]pair)(warp[y/knotPixels*warpKnots+c:])
			du, dv := spline(&splineWeights[y%knotPixels], v[0], v[warpKnots], v[2*warpKnots], v[3*warpKnots])
			r.bend[c] = both(du, dv)
		}
		const left = 1 - Side       // half pixels from the middle to the first pixel
		const corner = cellUnit / 2 // distances are measured at the cells' middles
		dy := int32(2*y + left)
		r.at = both(m.x+m.xx*left+m.xy*dy-corner, m.y+m.yx*left+m.yy*dy-corner)
	}
	right := both(2*m.xx, 2*m.yx) // a pixel
	ink.draw(glyph, &rows, right, (*[Size]byte)(pixels))
	addNoise(s, pixels)
	return label
}

// affine maps positions in the image, in half pixels from its middle, to a
// glyph's coordinates.
type affine struct{ x, xx, xy, y, yx, yy int32 }

// randomAffine combines a rotation, a slant, a scale for each direction and a
// shift.
func randomAffine(s *rng.Stream, wild int32) affine {
	angle := float64(between(s, -angleMax, angleMax)*wild) / (1000 * 256) // radians
	slant := float64(between(s, -slantMax, slantMax)*wild) / (1000 * 256)
	scale := float64(between(s, scaleLow, scaleHigh)) / 1000
	aspect := float64(between(s, aspectLow, aspectHigh)) / 1000
	sin, cos := fmath.Sin(angle), fmath.Cos(angle)
	// Cells per half pixel, across and down.
	cx, cy := float64(cellUnit*cellsPerPixel/2)/float64(scale*aspect), float64(cellUnit*cellsPerPixel/2)/scale
	m := affine{
		xx: int32(cx * float64(cos+float64(slant*sin))), xy: int32(cx * float64(float64(slant*cos)-sin)),
		yx: int32(cy * sin), yy: int32(cy * cos),
	}
	shiftX, shiftY := between(s, -shiftMax, shiftMax)*wild>>8, between(s, -shiftMax, shiftMax)*wild>>8
	const middle = glyphSide * cellUnit / 2
	m.x = middle - (m.xx*shiftX+m.xy*shiftY)*2/shiftUnit
	m.y = middle - (m.yx*shiftX+m.yy*shiftY)*2/shiftUnit
	return m
}

// nib converts a distance from the middle of a stroke to a pixel's gray. pen is
// half the stroke's width. Around that distance gray falls by gain, in 1/2¹⁴,
// for each unit of distance. All pixels around a cell whose distance exceeds
// far are black: the distances of neighbouring cells differ by less than 36, a
// diagonal plus rounding.
type nib struct{ pen, gain, bright, far int32 }

func newNib(pen, edge, bright int32) nib {
	gain := (255 << 14) / edge
	return nib{pen, gain, bright, (pen+(127<<14)/gain)/256 + 37}
}

// A bentRow gives the positions of a row's pixels in a glyph. at is the
// position of the first pixel before the warp. bend holds the warp of this row
// at each column of control points; a spline through it moves every pixel.
type bentRow struct {
	at   pair
	bend [warpKnots]pair
}

// draw draws an image row by row. right is the distance from one pixel to the
// next.
func (p *nib) draw(glyph *[glyphSide * glyphSide]byte, rows *[Side]bentRow, right pair, pixels *[Size]byte) {
	if hasRows {
		p.drawVectors(glyph, rows, right, pixels)
		return
	}
	for y := range rows {
		at := rows[y].at
		for c := range Side / knotPixels {
			b := (*[4]pair)(rows[y].bend[c:])
			part := (*[knotPixels]byte)(pixels[y*Side+c*knotPixels:])
			for x := range part {
				du, dv := spline(&splineWeights[x], b[0], b[1], b[2], b[3])
				part[x] = p.at(glyph, at.first()+du, at.second()+dv)
				at += right
			}
		}
	}
}

// at returns the gray at the point (u, v) of a glyph, by bilinear interpolation
// of the distances. The first cell is at (0, 0).
func (p *nib) at(glyph *[glyphSide * glyphSide]byte, u, v int32) byte {
	cu, cv := u>>cellBits, v>>cellBits
	if uint32(cu) >= glyphSide-1 || uint32(cv) >= glyphSide-1 {
		return 0
	}
	fu, fv := (u>>4)&255, (v>>4)&255
	g := (*[glyphSide + 2]byte)(glyph[cv*glyphSide+cu:])
	if int32(g[0]) > p.far {
		return 0
	}
	left, right := both(int32(g[0]), int32(g[glyphSide])), both(int32(g[1]), int32(g[glyphSide+1]))
	edge := left*pair(256-fu) + right*pair(fu)
	d := (edge.first()*(256-fv) + edge.second()*fv) >> 8 // in 1/256 of a byte's unit
	gray := 128<<14 + (p.pen-d)*p.gain
	gray = min(max(gray>>14, 0), 255)
	return byte(gray * p.bright >> 8)
}

// addNoise adds random gray up to a limit that differs between images.
func addNoise(s *rng.Stream, pixels []byte) {
	level := uint64(between(s, noiseLow, noiseHigh))
	var words [Size / 4]uint32
	s.Fill(words[:])
	for i := 0; i < len(words); i += 2 {
		p, r := binary.LittleEndian.Uint64(pixels[4*i:]), uint64(words[i])|uint64(words[i+1])<<32
		even, odd := brighter(p, r, level), brighter(p>>8, r>>8, level)
		binary.LittleEndian.PutUint64(pixels[4*i:], even|odd<<8)
	}
}

// brighter adds r·level/256 to p, up to 255, for every second byte of both.
func brighter(p, r, level uint64) uint64 {
	const bytes, carries = 0x00ff00ff00ff00ff, 0x0001000100010001
	sum := p&bytes + (r&bytes)*level>>8&bytes
	return (sum | (sum>>8&carries)*255) & bytes
}

// between returns a random number from low to high, all with nearly equal
// probability.
func between(s *rng.Stream, low, high int32) int32 { return within(s.Uint32(), low, high) }

// within converts a random word to a number from low to high.
func within(word uint32, low, high int32) int32 {
	return low + int32(uint64(word)*uint64(high-low+1)>>32)
}
