// Package photo stores one photo of a data set: upright, reduced to what training can use, and
// compressed. A stored photo is a JPEG file without metadata, or has the lossless form of
// lossless.go.
//
// The stored bytes and the decoded pixels determine a model's bits. So the package has its own
// JPEG codec (ITU-T T.81) in integers: image/jpeg may change with the toolchain. The decoder
// rounds as libjpeg does, so its pixels are Pillow's.
package photo

import (
	"bytes"
	"errors"
	"fmt"
	"math"
	"sync"

	"convoy/data/imagefile"
	"convoy/data/internal/resize"
)

// Size returns the size at which an image is stored: its shorter side has at most side pixels.
func Size(height, width, side int) (int, int) {
	shorter := min(height, width)
	if shorter <= side {
		return height, width
	}
	return (height*side + shorter/2) / shorter, (width*side + shorter/2) / shorter
}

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

// limit returns the most bytes that a stored photo may have: 50 kB, or two bits a pixel if that
// is more.
func limit(height, width int) int { return max(50_000, height*width/4) }

// codec holds the memory for one photo at a time.
type codec struct {
	decoder
	encoder
	scaler      resize.Scaler
	full, small resize.Planes
}

var codecs = sync.Pool{New: func() any { return new(codec) }}

// Encode turns an image file into stored bytes, at the Size for side. An image that needs no
// reduction loses nothing if that takes at most 50 kB. Encode blends transparent pixels with the
// background; without one, they are an error. It is safe for concurrent use.
func Encode(file []byte, side int, on imagefile.Background) (stored []byte, err error) {
	h, err := imagefile.ReadHeader(bytes.NewReader(file), int64(len(file)))
	if err != nil {
		return nil, err
	}
	c := codecs.Get().(*codec)
	defer codecs.Put(c)
	return c.storeFile(file, h, side, on)
}

func (c *codec) storeFile(file []byte, h imagefile.Header, side int, on imagefile.Background) ([]byte, error) {
	// A small JPEG file that must be turned keeps its pixels, because it cannot keep its bytes.
	if h.Orientation < 2 || min(h.Height, h.Width) > side {
		if stored, err := c.transcode(file, h, side); err == nil {
			return stored, nil
		}
	}
	if err := c.read(&c.full, file, h, on); err != nil {
		return nil, err
	}
	return c.store(c.full, side), nil
}

// Reduce writes to dst what Decode gives for the result of Encode, with the file's own channels. h is the
// file's header. Its pixels must be opaque.
func Reduce(dst *resize.Planes, file []byte, h imagefile.Header, side int) error {
	c := codecs.Get().(*codec)
	defer codecs.Put(c)
	// Encode would decode such a file only to check it, and then keep it.
	if h.Orientation < 2 && min(h.Height, h.Width) <= side && len(file) <= limit(h.Height, h.Width) && c.decodeJPEG(dst, file) == nil {
		return nil
	}
	stored, err := c.storeFile(file, h, side, imagefile.None)
	if err != nil {
		return err
	}
	return c.decode(dst, stored)
}

// transcode stores a JPEG file of a common kind. It decodes no more detail than the stored photo
// has, and stays in the file's luma and chroma.
func (c *codec) transcode(file []byte, h imagefile.Header, side int) ([]byte, error) {
	if err := c.open(file); err != nil {
		return nil, err
	}
	height, width := Size(c.height, c.width, side)
	keeps := func(size int) bool { return height == c.height && width == c.width && size <= limit(height, width) }
	for i := range c.components {
		if keeps(c.essential() + len(c.rest)) { // the pixels are only checked
			c.components[i].reduce(1, 1)
		} else {
			c.components[i].reduce(height, width)
		}
	}
	if err := c.decodeScans(); err != nil {
		return nil, err
	}
	if keeps(c.essential()) {
		return c.stripped(), nil
	}
	c.small.Reshape(len(c.components), height, width)
	for i := range c.components {
		p := &c.components[i]
		c.scaler.Plane(c.small.Plane(i), width, p.pixels, p.stride(), p.rows.axis(p.side, height), p.columns.axis(p.side, width), resize.Bicubic)
	}
	h.Orientation.Apply(c.small.Pixels, c.small.Channels, height, width)
	c.small.Height, c.small.Width = Size(h.Height, h.Width, side)
	return c.compress(c.small), nil
}

// EncodePixels is Encode for an image of 1 or 3 channels that is already decoded.
func EncodePixels(m resize.Planes, side int) []byte {
	c := codecs.Get().(*codec)
	defer codecs.Put(c)
	return c.store(m, side)
}

func (c *codec) store(m resize.Planes, side int) []byte {
	height, width := Size(m.Height, m.Width, side)
	if height == m.Height && width == m.Width {
		if stored := encodeLossless(m, limit(height, width)); stored != nil {
			return stored
		}
	}
	c.small.Reshape(m.Channels, height, width)
	c.scaler.Box(c.small, m, resize.Box{Height: m.Height, Width: m.Width}, resize.Bicubic)
	if m.Channels == 3 {
		toLumaChroma(c.small)
	}
	return c.compress(c.small)
}

// Shape reads the shape of a stored photo, without decoding it. A grey photo has one channel.
func Shape(stored []byte) (channels, height, width int, err error) {
	if isLossless(stored) {
		channels, height, width, err = losslessShape(stored)
	} else {
		channels, height, width, err = jpegShape(stored)
	}
	if err != nil {
		return 0, 0, 0, fmt.Errorf("stored photo: %w", err)
	}
	return channels, height, width, nil
}

// checkShape returns an error if no image file has a shape.
func checkShape(channels, height, width int) error {
	if channels != 1 && channels != 3 || min(height, width) < 1 || max(height, width) > imagefile.MaxSide || height*width > imagefile.MaxPixels {
		return fmt.Errorf("it says that it has %d×%d×%d values", channels, height, width)
	}
	return nil
}

// Decode writes a stored photo's pixels into dst, whose memory it reuses. For a set of 3 channels
// it repeats a grey photo's only one. Damaged bytes give an error or other pixels, but no panic
// and no more memory than their length justifies. It is safe for concurrent use.
func Decode(dst *resize.Planes, stored []byte, channels int) error {
	c := codecs.Get().(*codec)
	defer codecs.Put(c)
	if err := c.decode(dst, stored); err != nil {
		return fmt.Errorf("stored photo: %w", err)
	}
	return widen(dst, channels)
}

func (c *codec) decode(dst *resize.Planes, stored []byte) error {
	if isLossless(stored) {
		return c.bits.decodeLossless(dst, stored)
	}
	return c.decodeJPEG(dst, stored)
}

// Read is Decode for an image file, upright and at its full size.
func Read(dst *resize.Planes, file []byte, channels int, on imagefile.Background) error {
	h, err := imagefile.ReadHeader(bytes.NewReader(file), int64(len(file)))
	if err != nil {
		return err
	}
	c := codecs.Get().(*codec)
	defer codecs.Put(c)
	if err := c.read(dst, file, h, on); err != nil {
		return err
	}
	return widen(dst, channels)
}

// read leaves to imagefile all but common JPEG files: other formats, CMYK, unusual subsampling,
// and damaged files, for which it has the messages.
func (c *codec) read(dst *resize.Planes, file []byte, h imagefile.Header, on imagefile.Background) error {
	if c.decodeJPEG(dst, file) == nil {
		h.Orientation.Apply(dst.Pixels, dst.Channels, dst.Height, dst.Width)
		dst.Height, dst.Width = h.Height, h.Width
		return nil
	}
	m, err := imagefile.Decode(file, on)
	if err == nil {
		*dst = resize.Planes{Pixels: m.Pixels, Channels: m.Channels, Height: m.Height, Width: m.Width}
	}
	return err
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
