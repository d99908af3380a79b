// Package photo stores one photo of a data set: upright, reduced to what training can use, and
// compressed. A stored photo is a JPEG file without metadata, or has the lossless form of
// package codec. fitted.go adds a second form for held-out photos.
package photo

import (
	"bytes"
	"errors"
	"fmt"
	"image/jpeg"
	"math"
	"sync"

	"convoy/internal/data/codec"
	"convoy/internal/data/imagefile"
	"convoy/internal/data/resize"
)

// longestPhoto is the number of squares of the set's side that a photo's area may have.
const longestPhoto = 3

// SideOf returns the shorter side to which an image is reduced in a set of this side. A very
// long one keeps its proportions and its ends, which padding and squashing show, and gets a
// shorter side that bounds its area.
func SideOf(height, width, side int) int {
	short, long := int64(min(height, width)), int64(max(height, width))
	bounded := math.Sqrt(float64(longestPhoto * int64(side) * int64(side) * short / long))
	return max(1, min(side, int(bounded)))
}

// work holds the memory for one photo at a time.
type work struct {
	codec.Codec
	full resize.Planes
}

var works = sync.Pool{New: func() any { return new(work) }}

// Encode turns an image file into stored bytes, at the codec.Size for side. An image that needs no
// reduction loses nothing if that takes at most 50 kB. Encode blends transparent pixels with the
// background; without one, they are an error. It is safe for concurrent use.
func Encode(file []byte, side int, on imagefile.Background) (stored []byte, err error) {
	h, err := imagefile.ReadHeader(bytes.NewReader(file), int64(len(file)))
	if err != nil {
		return nil, err
	}
	c := works.Get().(*work)
	defer works.Put(c)
	return c.storeFile(file, h, side, on)
}

func (c *work) storeFile(file []byte, h imagefile.Header, side int, on imagefile.Background) ([]byte, error) {
	// A small JPEG file that must be turned keeps its pixels, because it cannot keep its bytes.
	if h.Orientation < 2 || min(h.Height, h.Width) > side {
		upright := func(m *resize.Planes) {
			h.Orientation.Apply(m.Pixels, m.Channels, m.Height, m.Width)
			m.Height, m.Width = codec.Size(h.Height, h.Width, side)
		}
		var stored []byte
		if c.orMended(file, func(file []byte) (err error) { stored, err = c.Transcode(file, side, upright); return err }) {
			return stored, nil
		}
	}
	if err := c.read(&c.full, file, h, on); err != nil {
		return nil, err
	}
	return c.Store(c.full, side), nil
}

// Reduce writes to dst what Decode gives for the result of Encode, with the file's own channels. h is the
// file's header. Its pixels must be opaque.
func Reduce(dst *resize.Planes, file []byte, h imagefile.Header, side int) error {
	c := works.Get().(*work)
	defer works.Put(c)
	// Encode would decode such a file only to check it, and then keep it.
	if h.Orientation < 2 && min(h.Height, h.Width) <= side && len(file) <= codec.Limit(h.Height, h.Width) && c.DecodeJPEG(dst, file) == nil {
		return nil
	}
	stored, err := c.storeFile(file, h, side, imagefile.None)
	if err != nil {
		return err
	}
	return c.Decode(dst, stored)
}

// EncodePixels is Encode for an image of 1 or 3 channels that is already decoded.
func EncodePixels(m resize.Planes, side int) []byte {
	c := works.Get().(*work)
	defer works.Put(c)
	return c.Store(m, side)
}

// Shape reads the shape of a stored photo, without decoding it. A grey photo has one channel.
func Shape(stored []byte) (channels, height, width int, err error) {
	reduced, _ := Parts(stored)
	return codec.Shape(reduced)
}

// Decode writes a stored photo's reduced pixels into dst, whose memory it reuses. For a set of 3 channels
// it repeats a grey photo's only one. Damaged bytes give an error or other pixels, but no panic
// and no more memory than their length justifies. It is safe for concurrent use.
func Decode(dst *resize.Planes, stored []byte, channels int) error {
	c := works.Get().(*work)
	defer works.Put(c)
	reduced, _ := Parts(stored)
	if err := c.Decode(dst, reduced); err != nil {
		return fmt.Errorf("stored photo: %w", err)
	}
	return widen(dst, channels)
}

// Read is Decode for an image file, upright and at its full size.
func Read(dst *resize.Planes, file []byte, channels int, on imagefile.Background) error {
	h, err := imagefile.ReadHeader(bytes.NewReader(file), int64(len(file)))
	if err != nil {
		return err
	}
	c := works.Get().(*work)
	defer works.Put(c)
	if err := c.read(dst, file, h, on); err != nil {
		return err
	}
	return widen(dst, channels)
}

// Draft is Read for a JPEG file with the header h, at a half, a quarter or an eighth of its size if the
// shorter side then still has side pixels. That is several times faster, like Pillow's Image.draft.
func Draft(dst *resize.Planes, file []byte, h imagefile.Header, side int) error {
	c := works.Get().(*work)
	defer works.Put(c)
	if c.DecodeDraft(dst, file, side) == nil {
		h.Orientation.Apply(dst.Pixels, dst.Channels, dst.Height, dst.Width)
		if h.Orientation >= 5 { // a quarter turn
			dst.Height, dst.Width = dst.Width, dst.Height
		}
	} else if err := c.read(dst, file, h, imagefile.None); err != nil {
		return err
	}
	return widen(dst, 3)
}

// read leaves to imagefile all but common JPEG files: other formats, CMYK, unusual subsampling,
// and damaged files, for which it has the messages.
func (c *work) read(dst *resize.Planes, file []byte, h imagefile.Header, on imagefile.Background) error {
	if c.orMended(file, func(file []byte) error { return c.DecodeJPEG(dst, file) }) {
		h.Orientation.Apply(dst.Pixels, dst.Channels, dst.Height, dst.Width)
		dst.Height, dst.Width = h.Height, h.Width
		return nil
	}
	m, err := imagefile.Decode(file, imagefile.Options{Background: on})
	if err == nil {
		*dst = resize.Planes{Pixels: m.Pixels, Channels: m.Channels, Height: m.Height, Width: m.Width}
	}
	return err
}

// orMended reports whether decode accepts a JPEG file, or else its mended form. A file that image/jpeg
// reads as it is keeps that decoder's pixels, on which the digests of sets depend.
func (c *work) orMended(file []byte, decode func(file []byte) error) bool {
	if decode(file) == nil {
		return true
	}
	if !codec.Bent(file) {
		return false
	}
	if _, err := jpeg.Decode(bytes.NewReader(file)); err == nil {
		return false
	}
	mended, err := c.Mend(file)
	return err == nil && decode(mended) == nil
}

// widen repeats a grey image's channel.
func widen(m *resize.Planes, channels int) error {
	if m.Channels > channels {
		return errors.New("the photo has colours, but its set is grey")
	}
	for ; m.Channels < channels; m.Channels++ {
		m.Pixels = append(m.Pixels, m.Plane(0)...)
	}
	return nil
}
