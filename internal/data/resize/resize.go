// Package resize resizes images. Its results are bit-for-bit reproducible on every machine.
package resize

import (
	"fmt"
	"unsafe"
)

// Image returns an image at another size, as Resizer does it. pixels has
// channels × height × width bytes, channel by channel and row by row.
func Image(pixels []byte, channels, height, width, toHeight, toWidth int) []byte {
	r := New(height, width, toHeight, toWidth)
	if len(pixels) != channels*height*width {
		panic(fmt.Sprintf("data: resize %d bytes as %d×%d×%d", len(pixels), channels, height, width))
	}
	resized := make([]byte, channels*toHeight*toWidth)
	r.Resize(resized, pixels, make([]uint64, r.Work()))
	return resized
}

// A Resizer resizes images from one size to another by linear interpolation
// between the centres of pixels. It follows Pillow's Image.resize with
// BILINEAR, which torchvision's Resize uses for images. When it enlarges an
// image, the weights are those of PyTorch's interpolate(mode="bilinear",
// align_corners=False). When it shrinks one, the triangular filter is widened
// by the ratio of the sizes (antialias=True), so that every pixel counts. It
// resizes columns first, then rows, and rounds to bytes after each.
//
// It uses only integers, so the bytes are the same on every machine. An image
// of one value keeps it, the same size changes nothing, and a mirrored image
// gives the mirrored result. A Resizer is immutable and safe for concurrent
// use.
//
// It shares its passes with Scaler, but the two cannot be one, because data sets and models were
// made with both and their bytes differ. Scaler changes the height first if that shrinks much more
// than the width. Its weights also come from floating-point numbers, which could round differently.
type Resizer struct {
	height, width     int // size of the source
	toHeight, toWidth int
	rows, columns     weighing
}

// New computes the weights for resizing from one size to another. Sides
// are 1 to 16384 pixels.
func New(height, width, toHeight, toWidth int) *Resizer {
	for _, side := range []int{height, width, toHeight, toWidth} {
		if side < 1 || side > MaxSide {
			panic(fmt.Sprintf("data: resize %d×%d to %d×%d: sides are 1 to %d", height, width, toHeight, toWidth, MaxSide))
		}
	}
	return &Resizer{
		height: height, width: width, toHeight: toHeight, toWidth: toWidth,
		rows: exactly(height, toHeight), columns: exactly(width, toWidth),
	}
}

// Work returns the length of the workspace that Resize needs.
func (r *Resizer) Work() int { return 4*max(r.height, r.width) + (r.height*r.toWidth+7)/8 }

// Resize resizes src into dst. Both have the same number of channels, one or
// more. work must have length Work(); its content does not matter.
func (r *Resizer) Resize(dst, src []byte, work []uint64) {
	from, to := r.height*r.width, r.toHeight*r.toWidth
	if len(src)%from != 0 || len(dst) != len(src)/from*to || len(work) != r.Work() {
		panic(fmt.Sprintf("data: resize %d bytes of %d×%d into %d of %d×%d with %d words of work space, want %d",
			len(src), r.height, r.width, len(dst), r.toHeight, r.toWidth, len(work), r.Work()))
	}
	lanes := unsafe.Slice((*[4]uint64)(work), max(r.height, r.width))
	turned := unsafe.Slice((*byte)(unsafe.Pointer(&work[4*len(lanes)])), r.height*r.toWidth)
	for ; len(src) > 0; src, dst = src[from:], dst[to:] {
		r.columns.pass(lanes, turned, r.height, src, r.width, r.height)
		r.rows.pass(lanes, dst, r.toWidth, turned, r.height, r.toWidth)
	}
}

// exactly computes the weights for resizing a side from one length to another. It
// measures lengths in units of 1/(2·to) source pixels, so all values are
// integers: the centres of source pixel j and new pixel i are (2j+1)·to and
// (2i+1)·from, and the triangle reaches 2·max(from, to).
func exactly(from, to int) weighing {
	w, reach := weighing{high: from}, 2*max(from, to)
	for i := range to {
		centre, sum := (2*i+1)*from, 0
		low, high := max(0, (centre-reach+to)/(2*to)), min(from, (centre+reach+to-1)/(2*to)) // pixels with a weight above 0
		weight := func(j int) int { return reach - max((2*j+1)*to-centre, centre-(2*j+1)*to) }
		for j := low; j < high; j++ {
			sum += weight(j)
		}
		for j := low; j < high; j++ {
			w.taps = append(w.taps, uint64((weight(j)<<(fractionBits+1)+sum)/(2*sum)))
		}
		w.spans = append(w.spans, span{int32(low), int32(high - low)})
	}
	return w
}
