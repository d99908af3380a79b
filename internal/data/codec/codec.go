// Package codec compresses and decodes stored photos, and mends JPEG files that bend the standard.
//
// The stored bytes and the decoded pixels determine a model's bits. So the package has its own
// JPEG codec (ITU-T T.81) in integers: image/jpeg may change with the toolchain. The decoder
// rounds as libjpeg does, so its pixels are Pillow's.
package codec

import (
	"fmt"

	"convoy/internal/data/resize"
)

// These are the limits of an image.
const (
	MaxSide   = resize.MaxSide
	MaxPixels = 128 << 20
)

// Size returns the size at which an image is stored: its shorter side has at most side pixels.
func Size(height, width, side int) (int, int) {
	shorter := min(height, width)
	if shorter <= side {
		return height, width
	}
	return (height*side + shorter/2) / shorter, (width*side + shorter/2) / shorter
}

// Limit returns the most bytes that a stored photo may have: 50 kB, or two bits a pixel if that
// is more.
func Limit(height, width int) int { return max(50_000, height*width/4) }

// Codec holds the memory for one photo at a time.
type Codec struct {
	decoder
	encoder
	scaler resize.Scaler
	small  resize.Planes
}

// Transcode stores a JPEG file of a common kind. It decodes no more detail than the stored photo
// has, and stays in the file's luma and chroma. upright turns the reduced image.
func (c *Codec) Transcode(file []byte, side int, upright func(*resize.Planes)) ([]byte, error) {
	if err := c.open(file); err != nil {
		return nil, err
	}
	height, width := Size(c.height, c.width, side)
	keeps := func(size int) bool { return height == c.height && width == c.width && size <= Limit(height, width) }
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
	c.scale(&c.small, height, width)
	upright(&c.small)
	return c.compress(c.small), nil
}

// scale brings the decoded components to one size.
func (c *Codec) scale(dst *resize.Planes, height, width int) {
	dst.Reshape(len(c.components), height, width)
	for i := range c.components {
		p := &c.components[i]
		c.scaler.Plane(dst.Plane(i), width, p.pixels, p.stride(), p.rows.axis(p.side, height), p.columns.axis(p.side, width), resize.Bicubic)
	}
}

// DecodeDraft is DecodeJPEG with the smallest blocks that leave side pixels on the shorter side.
func (c *Codec) DecodeDraft(dst *resize.Planes, file []byte, side int) error {
	if err := c.open(file); err != nil {
		return err
	}
	luma := &c.components[0]
	luma.reduce(side, side)
	if luma.side == 8 {
		return c.DecodeJPEG(dst, file)
	}
	height, width := luma.rows.pixels(luma.side), luma.columns.pixels(luma.side)
	for i := range c.components {
		c.components[i].reduce(height, width)
	}
	if err := c.decodeScans(); err != nil {
		return err
	}
	c.scale(dst, height, width)
	if dst.Channels == 3 {
		c.small.Pixels = append(c.small.Pixels[:0], dst.Pixels...)
		from := resize.Planes{Pixels: c.small.Pixels, Channels: 3, Height: height, Width: width}
		toRGB(dst.Plane(0), dst.Plane(1), dst.Plane(2), from.Plane(0), from.Plane(1), from.Plane(2))
	}
	return nil
}

// Store reduces and compresses an image of 1 or 3 channels.
func (c *Codec) Store(m resize.Planes, side int) []byte {
	height, width := Size(m.Height, m.Width, side)
	if height == m.Height && width == m.Width {
		if stored := encodeLossless(m, Limit(height, width)); stored != nil {
			return stored
		}
	}
	return c.Compress(m, side)
}

// Compress is Store without the lossless form.
func (c *Codec) Compress(m resize.Planes, side int) []byte {
	height, width := Size(m.Height, m.Width, side)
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
	if channels != 1 && channels != 3 || min(height, width) < 1 || max(height, width) > MaxSide || height*width > MaxPixels {
		return fmt.Errorf("it says that it has %d×%d×%d values", channels, height, width)
	}
	return nil
}

// Decode writes a stored photo's pixels into dst, with its own channels.
func (c *Codec) Decode(dst *resize.Planes, stored []byte) error {
	if isLossless(stored) {
		return c.bits.decodeLossless(dst, stored)
	}
	return c.DecodeJPEG(dst, stored)
}
