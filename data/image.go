package data

import (
	"bytes"

	"convoy/internal/data/dataset"
	"convoy/internal/data/decode"
	"convoy/internal/data/imagefile"
	"convoy/job"
)

// ImageForm says how to convert an image's pixels. The zero value keeps them as
// they are and rejects transparent pixels.
type ImageForm struct {
	Background    imagefile.Background // colour behind transparent pixels
	RGB           bool                 // convert a grey image to RGB, with three equal channels
	Height, Width int                  // resize to this size with Resize; 0 keeps the size
	Values        job.Values           // the bands to read, and the window for more than 8 bits a channel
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
// information: those with more than 8 bits a channel or with transparency.
func DecodeImage(file []byte) (pixels []byte, channels, height, width int, err error) {
	return DecodeImageAs(file, ImageForm{})
}

// DecodeImageAs reads an image file like DecodeImage and converts it to a
// form. It waits while other goroutines use too much memory for decoding.
func DecodeImageAs(file []byte, form ImageForm) (pixels []byte, channels, height, width int, err error) {
	pixels, s, err := decode.Image(dataset.Form(form), bytes.NewReader(file), int64(len(file)))
	return pixels, s.Channels, s.Height, s.Width, err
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
