package resize

import (
	"encoding/binary"
	"fmt"
	"math"
	"slices"
)

// Filter is the curve that weighs the pixels around a new one.
type Filter int

// These are Pillow's BILINEAR and BICUBIC.
const (
	Bilinear Filter = iota
	Bicubic
)

// Planes is an image: channels × height × width bytes, channel by channel and row by row.
type Planes struct {
	Pixels                  []byte
	Channels, Height, Width int
}

// Plane returns the pixels of a channel.
func (p Planes) Plane(c int) []byte { return p.Pixels[c*p.Height*p.Width:][:p.Height*p.Width] }

// Reshape gives p another shape, in its memory if that is large enough. The pixels are undefined.
func (p *Planes) Reshape(channels, height, width int) {
	*p = Planes{Sized(p.Pixels, channels*height*width), channels, height, width}
}

// Sized returns n elements of undefined value, in the memory of s if that is large enough.
func Sized[T any](s []T, n int) []T { return slices.Grow(s[:0], n)[:n] }

// Box is a rectangle of an image, in pixels.
type Box struct{ Top, Left, Height, Width int }

// Axis says how rows or columns are resized: the Count pixels from First on become To pixels, of
// which Keep are computed, from Skip on.
type Axis struct {
	First, Count int
	To           int
	Skip, Keep   int
	// Excess is the part of the last pixel that lies beyond the image, from 0 to below 1. A
	// JPEG's subsampled planes have one.
	Excess float64
}

// A Scaler resizes images of any size with the bytes of Pillow's Image.resize, on every machine.
// It keeps its memory for the next image, so it is not safe for concurrent use. The zero value is
// ready.
type Scaler struct {
	weighings       [2][2]weighing // of rows and columns, for each call of both
	lanes           [][4]uint64
	turned, between []byte
}

// Weights are multiples of 2⁻²², as in Pillow for bytes. Each has an error of
// at most half a unit, so 16384 weights, the maximum, still sum up closely
// enough to keep 255.
const (
	fractionBits = 22
	roundUp      = 1 << (fractionBits - 1)
	bothUp       = roundUp<<32 | roundUp // in both halves of a word
)

// weighing holds the weights for an axis. The channels of an image share them.
type weighing struct {
	axis      Axis
	filter    Filter
	low, high int // the source pixels that are used
	spans     []span
	taps      []uint64 // of one span after the other; signed, in multiples of 2⁻²²
	weights   []float64
}

// span lists the source pixels of a new one.
type span struct{ first, count int32 }

// Box cuts a box out of src and resizes it to the size of dst, like torchvision's resized_crop.
func (s *Scaler) Box(dst, src Planes, b Box, f Filter) {
	rows := Axis{First: b.Top, Count: b.Height, To: dst.Height, Keep: dst.Height}
	columns := Axis{First: b.Left, Count: b.Width, To: dst.Width, Keep: dst.Width}
	for c := range dst.Channels {
		s.Plane(dst.Plane(c), dst.Width, src.Plane(c), src.Width, rows, columns, f)
	}
}

// Plane resizes one channel, and writes rows.Keep × columns.Keep pixels. A stride is the distance
// between rows. Like Pillow 13 it changes the width first, unless the height shrinks by more than
// twice as many pixels, and rounds after each side.
func (s *Scaler) Plane(dst []byte, dstStride int, src []byte, srcStride int, rows, columns Axis, f Filter) {
	for _, a := range [2]Axis{rows, columns} {
		if a.First < 0 || a.Count < 1 || a.Skip < 0 || a.Keep < 1 || a.Skip+a.Keep > a.To || columns.First+columns.Count > srcStride {
			panic(fmt.Sprintf("data: resize rows %+v and columns %+v of an image %d wide", rows, columns, srcStride))
		}
	}
	if lost := rows.Count - rows.To; lost > 0 && lost > 2*(columns.Count-columns.To) {
		s.between = Sized(s.between, rows.Keep*columns.Count)
		s.both(&s.weighings[1], s.between, columns.Count, src, srcStride, rows, unchanged(columns.First, columns.Count), f)
		src, srcStride, rows, columns.First = s.between, columns.Count, unchanged(0, rows.Keep), 0
	}
	s.both(&s.weighings[0], dst, dstStride, src, srcStride, rows, columns, f)
}

func unchanged(first, count int) Axis {
	return Axis{First: first, Count: count, To: count, Keep: count}
}

// both changes the width, and then the height.
func (s *Scaler) both(w *[2]weighing, dst []byte, dstStride int, src []byte, srcStride int, rows, columns Axis, f Filter) {
	down, across := &w[0], &w[1]
	down.weigh(rows, f)
	across.weigh(columns, f)
	height := down.high - down.low
	s.turned = Sized(s.turned, columns.Keep*height)
	s.lanes = Sized(s.lanes, max(height, across.high-across.low))
	across.pass(s.lanes, s.turned, height, src[(rows.First+down.low)*srcStride+columns.First+across.low:], srcStride, height)
	down.pass(s.lanes, dst, dstStride, s.turned, height, columns.Keep)
}

// scale returns the source pixels for each new one, and the factor that widens the filter.
func (a Axis) scale() (step, widen float64) {
	step = (float64(a.Count) - a.Excess) / float64(a.To)
	return step, max(step, 1)
}

// reach returns the source pixels under the filter of new pixel i, counted from First.
func (a Axis) reach(i int, f Filter) (low, high int) {
	step, widen := a.scale()
	centre, support := float64((float64(i)+0.5)*step), float64(float64(f+1)*widen)
	return max(0, int(centre-support+0.5)), min(a.Count, int(centre+support+0.5))
}

// at returns the filter's value at a distance. The cubic is Keys' with a = −0.5.
func (f Filter) at(x float64) float64 {
	switch x = math.Abs(x); {
	case f == Bilinear:
		return max(0, 1-x)
	case x < 1:
		return float64(float64((float64(1.5*x)-2.5)*x)*x) + 1
	case x < 2:
		return float64((float64((float64((x-5)*x)+8)*x) - 4) * -0.5)
	}
	return 0
}

// weigh computes the spans and taps of an axis. Spans count from the source pixel low. Every
// operation rounds where Pillow's does.
func (s *weighing) weigh(a Axis, f Filter) {
	if a == s.axis && f == s.filter {
		return
	}
	s.axis, s.filter = a, f
	s.low, _ = a.reach(a.Skip, f)
	_, s.high = a.reach(a.Skip+a.Keep-1, f)
	step, widen := a.scale()
	narrow := 1 / widen
	s.spans, s.taps = s.spans[:0], s.taps[:0]
	for i := a.Skip; i < a.Skip+a.Keep; i++ {
		low, high := a.reach(i, f)
		centre, sum := float64((float64(i)+0.5)*step), 0.0
		s.weights = s.weights[:0]
		for j := low; j < high; j++ {
			w := f.at(float64((float64(j) - centre + 0.5) * narrow))
			s.weights, sum = append(s.weights, w), sum+w
		}
		weights := s.weights
		for weights[0] == 0 {
			weights, low = weights[1:], low+1
		}
		for weights[len(weights)-1] == 0 {
			weights = weights[:len(weights)-1]
		}
		for _, w := range weights {
			w = float64(w / sum * (1 << fractionBits))
			s.taps = append(s.taps, uint64(int64(w+math.Copysign(0.5, w))))
		}
		s.spans = append(s.spans, span{int32(low - s.low), int32(len(weights))})
	}
}

// pass resizes each of the height rows of src, and writes it as a column of dst. So two passes
// resize an image. It computes eight rows at a time, two in each word.
func (w *weighing) pass(lanes [][4]uint64, dst []byte, dstStride int, src []byte, srcStride, height int) {
	lanes = lanes[:w.high-w.low]
	for y := 0; y < height; y += 8 {
		y = max(0, min(y, height-8)) // the last eight may overlap the ones before
		if height >= 8 && w.eightVectors(dst[y:], dstStride, lanes, src[y*srcStride:], srcStride) {
			continue
		}
		for k := range 4 {
			low, high := min(y+k, height-1), min(y+k+4, height-1)
			interleave(lanes, k, src[low*srcStride:], src[high*srcStride:])
		}
		taps := w.taps
		for x, from := range w.spans {
			eight := weighted(lanes[from.first:], taps[:from.count])
			taps = taps[from.count:]
			out := dst[x*dstStride+y:]
			if height >= 8 {
				binary.LittleEndian.PutUint64(out, eight)
			} else {
				for k := range height {
					out[k] = byte(eight >> (8 * k))
				}
			}
		}
	}
}

// interleave puts two rows into the halves of word k.
func interleave(lanes [][4]uint64, k int, low, high []byte) {
	low, high = low[:len(lanes)], high[:len(lanes)]
	for x := range lanes {
		lanes[x][k&3] = uint64(low[x]) | uint64(high[x])<<32
	}
}

// weighted returns the rounded and clipped sums of eight rows, one in each byte. A sum lies
// between −256 and 511, so with 256 added, no half of a word borrows from the other.
func weighted(lanes [][4]uint64, taps []uint64) uint64 {
	const start = bothUp + (256<<32|256)<<fractionBits
	a, b, c, d := uint64(start), uint64(start), uint64(start), uint64(start)
	lanes = lanes[:len(taps)]
	for k, w := range taps {
		v := &lanes[k]
		a, b, c, d = a+w*v[0], b+w*v[1], c+w*v[2], d+w*v[3]
	}
	return clipped(a, c) | clipped(b, d)<<8
}

// clipped returns the four pixels of two sums, one in every second byte.
func clipped(a, b uint64) uint64 {
	const tenBits, ones = 0x3ff<<32 | 0x3ff, 0x0001_0001_0001_0001
	v := a>>fractionBits&tenBits | b>>(fractionBits-16)&(tenBits<<16)
	return v&(v>>8&ones*255) | v>>9&ones*255
}
