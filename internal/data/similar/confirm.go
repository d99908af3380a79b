package similar

import (
	"math/bits"
	"slices"

	"convoy/internal/data/resize"
)

// Thumbnails cannot tell a copy from another part in front of the same camera. This file compares
// the pixels. It uses only integers.

// confirmSide is the longest side at which images are compared.
const confirmSide = 1024

// Reduced returns an image at the size at which it is compared.
func Reduced(m resize.Planes) resize.Planes {
	return resized(m, min(m.Height, confirmSide), min(m.Width, confirmSide))
}

func resized(m resize.Planes, height, width int) (to resize.Planes) {
	if m.Height == height && m.Width == width {
		return m
	}
	to.Reshape(m.Channels, height, width)
	scale(new(resize.Scaler), to, m)
	return to
}

// A spot counts if it differs by this many levels of 255 more than the copy's noise explains.
// Compression keeps much less of the colours than of the brightness.
const faintestGrey, faintestColour = 5, 12

// An edge bleeds into a spot nearby by at most one of this many parts of its contrast: a little if
// it was compressed, and more if it was resampled, as colours always are.
const compressedEdge, resampledEdge = 16, 4

// samePicture reports whether two images with alike prints differ only as copies do. by is
// the turn of b that nearestTurn has found. The pixels decide whether b is mirrored.
func samePicture(a, b resize.Planes, by turn) bool {
	if by &^= mirror; by != upright && symmetric(a) {
		return false
	}
	b = by.of(b)
	height, width := min(a.Height, b.Height), min(a.Width, b.Width)
	edge := compressedEdge
	if a.Height != b.Height || a.Width != b.Width {
		edge = resampledEdge
	}
	a, b = resized(a, height, width), resized(b, height, width)
	grey := pair{new(printer).greyOf(a).Pixels, new(printer).greyOf(b).Pixels, height, width}
	other := grey.mirrored()
	mirrored := other.difference() < grey.difference()
	if mirrored {
		grey = other
	}
	if grey.ownGrain() || grey.spotted(faintestGrey, edge) {
		return false
	}
	for c := 0; c < 3 && a.Channels == 3 && b.Channels == 3; c += 2 {
		colour := pair{lessGreen(a, c), lessGreen(b, c), height, width}
		if mirrored {
			colour = colour.mirrored()
		}
		if colour.spotted(faintestColour, resampledEdge) {
			return false
		}
	}
	return true
}

// symmetric reports whether an image shows a figure that equals one of its own turns, such as a disc,
// stripes or a gradient. Two of those are turns of each other by chance.
func symmetric(m resize.Planes) bool {
	const faint = 16 // levels by which the background may vary
	grey := new(printer).greyOf(m)
	top, left, bottom, right := m.Height, m.Width, 0, 0
	for y := range m.Height {
		for x, v := range grey.Pixels[y*m.Width:][:m.Width] {
			if distance(int32(v), int32(grey.Pixels[0])) > faint {
				top, left, bottom, right = min(top, y), min(left, x), y+1, max(right, x+1)
			}
		}
	}
	if top < bottom {
		figure := resize.Planes{Channels: 1, Height: bottom - top, Width: right - left}
		for y := top; y < bottom; y++ {
			figure.Pixels = append(figure.Pixels, grey.Pixels[y*m.Width:][left:right]...)
		}
		grey = figure
	}
	p := PrintOf(grey)
	_, ok := alike(&p, &p, allTurns[1:])
	return ok
}

// lessGreen returns half the difference between a channel and green, around 128.
func lessGreen(m resize.Planes, channel int) []byte {
	plane := slices.Clone(m.Plane(channel))
	for i, green := range m.Plane(1) {
		plane[i] = byte((256 + int(plane[i]) - int(green)) / 2)
	}
	return plane
}

// A pair is one channel of two images.
type pair struct {
	a, b          []byte
	height, width int
}

func (p pair) mirrored() pair {
	p.b = slices.Clone(p.b)
	for row := range slices.Chunk(p.b, p.width) {
		slices.Reverse(row)
	}
	return p
}

func (p pair) difference() (sum int) {
	for i, a := range p.a {
		sum += int(max(a, p.b[i]) - min(a, p.b[i]))
	}
	return sum
}

// spotted reports whether a small window differs far more than windows usually do. Compression and
// resizing change edges more than flat areas, so windows are compared with those of like contrast.
// That is the lower contrast of the two images, because a defect brings its own.
func (p pair) spotted(faintest, edge int) bool {
	const side, stride, outlier = 4, 2, 8
	type tally struct{ n, sum, most int64 }
	var all tally
	var byContrast [9]tally
	for y := 0; y+side <= p.height; y += stride {
		for x := 0; x+side <= p.width; x += stride {
			sumA, contrastA := window(p.a[y*p.width+x:], p.width, side)
			sumB, contrastB := window(p.b[y*p.width+x:], p.width, side)
			d, t := int64(max(sumA-sumB, sumB-sumA)), &byContrast[bits.Len(uint(min(contrastA, contrastB)))]
			t.n, t.sum, all.n, all.sum = t.n+1, t.sum+d, all.n+1, all.sum+d
			if d > max(t.most, int64(faintest*side*side)) {
				t.most = max(t.most, d-int64(p.contrastAround(y+side/2, x+side/2)*side*side/edge))
			}
		}
	}
	return slices.ContainsFunc(byContrast[:], func(t tally) bool {
		return t.n > 0 && t.most > int64(faintest*side*side)+max(outlier*t.sum/t.n, outlier*all.sum/all.n)
	})
}

// contrastAround returns the lower contrast that the images have near a pixel.
func (p pair) contrastAround(y, x int) int {
	side := min(12, p.height, p.width)
	at := min(max(y-side/2, 0), p.height-side)*p.width + min(max(x-side/2, 0), p.width-side)
	_, a := window(p.a[at:], p.width, side)
	_, b := window(p.b[at:], p.width, side)
	return min(a, b)
}

// window returns the sum and the range of the square at which pixels begins.
func window(pixels []byte, width, side int) (sum, contrast int) {
	low, high := 255, 0
	for y := range side {
		for _, v := range pixels[y*width:][:side] {
			sum, low, high = sum+int(v), min(low, int(v)), max(high, int(v))
		}
	}
	return sum, high - low
}

// ownGrain reports whether the images are two exposures: in many blocks both have about as much
// fine grain, but not the same. A copy keeps its original's grain, or loses it.
func (p pair) ownGrain() bool {
	const side = 8
	const rounding = 4 * side * side // twice the squares that rounding to whole levels gives a block
	laplacian := func(m []byte, i int) int64 {
		return 4*int64(m[i]) - int64(m[i-1]) - int64(m[i+1]) - int64(m[i-p.width]) - int64(m[i+p.width])
	}
	var blocks, grainy, own int
	for y := 1; y+side < p.height; y += side {
		for x := 1; x+side < p.width; x += side {
			var aa, bb, ab int64
			for k := range side * side {
				i := (y+k/side)*p.width + x + k%side
				a, b := laplacian(p.a, i), laplacian(p.b, i)
				aa, bb, ab = aa+a*a, bb+b*b, ab+a*b
			}
			blocks++
			if min(aa, bb) <= rounding {
				continue
			}
			grainy++
			if max(aa, bb) < 2*min(aa, bb) && ab < 0 { // as for half of all independent blocks
				own++
			}
		}
	}
	return own >= 4 && 5*own > grainy && 16*own > blocks
}
