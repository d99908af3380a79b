package core

import (
	"convoy/internal/data/resize"
)

// Resize returns an image at another size, as Pillow's Image.resize does with
// BILINEAR. pixels has channels × height × width bytes, channel by channel and
// row by row. The result is the same on every machine.
func Resize(pixels []byte, channels, height, width, toHeight, toWidth int) []byte {
	return resize.Image(pixels, channels, height, width, toHeight, toWidth)
}

// A Resizer is Resize for many images of one size, without allocations: call
// r.Resize(dst, src, work) with r.Work() words of work space. It is safe for
// concurrent use.
type Resizer struct{ resize.Resizer }

// NewResizer returns a Resizer between two sizes. Sides are 1 to 16384 pixels.
func NewResizer(height, width, toHeight, toWidth int) *Resizer {
	return &Resizer{*resize.New(height, width, toHeight, toWidth)}
}
