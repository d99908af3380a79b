package data

import (
	"bytes"

	"convoy/data/imagefile"
	"convoy/data/internal/dataset"
	"convoy/data/internal/decode"
	"convoy/data/internal/resize"
)

// ImageForm says how to convert an image's pixels. The zero value keeps them as
// they are and rejects transparent pixels.
type ImageForm struct {
	Background    imagefile.Background // colour behind transparent pixels
	RGB           bool                 // convert a grey image to RGB, with three equal channels
	Height, Width int                  // resize to this size with Resize; 0 keeps the size
}

// ImageSize returns the size of the upright image in a file. It reads only the
// file's header. If DecodeImage cannot read the file, the error says what the
// file is.
func ImageSize(path string) (height, width int, err error) {
	h, err := decode.Header(path)
	return h.Height, h.Width, err
}

// DecodeImage reads an image file in any format that imagefile knows. pixels
// has channels × height × width bytes, channel by channel, upright. A grey
// image has one channel. DecodeImage rejects images that would lose
// information: those with 16 bits a channel or with transparency.
func DecodeImage(file []byte) (pixels []byte, channels, height, width int, err error) {
	return DecodeImageAs(file, ImageForm{})
}

// DecodeImageAs reads an image file like DecodeImage and converts it to a
// form. It waits while other goroutines use too much memory for decoding.
func DecodeImageAs(file []byte, form ImageForm) (pixels []byte, channels, height, width int, err error) {
	pixels, s, err := decode.Image(dataset.Form(form), bytes.NewReader(file), int64(len(file)))
	return pixels, s.Channels, s.Height, s.Width, err
}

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

// Distorts reports whether resizing an image changes its proportions visibly.
func Distorts(height, width, toHeight, toWidth int) bool {
	return decode.Distorts(height, width, toHeight, toWidth)
}

// KeepShape is the remedy if a job distorts images.
const KeepShape = decode.KeepShape

// ErrSizes is wrapped by the error for a folder whose images have different sizes, if the
// options give none.
var ErrSizes = decode.ErrSizes
