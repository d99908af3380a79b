// Package photo stores one photo of a data set: upright, reduced to what training can use, and
// compressed. The bytes and the decoded pixels are the same on every machine.
package photo

import (
	"encoding/binary"
	"errors"
	"fmt"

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

// Encode turns an image file into stored bytes, at the Size for side. It blends transparent
// pixels with the background; without one, they are an error. It is safe for concurrent use.
func Encode(file []byte, side int, on imagefile.Background) (stored []byte, err error) {
	m, err := imagefile.Decode(file, on)
	if err != nil {
		return nil, err
	}
	return EncodePixels(resize.Planes{Pixels: m.Pixels, Channels: m.Channels, Height: m.Height, Width: m.Width}, side), nil
}

// EncodePixels is Encode for an image of 1 or 3 channels that is already decoded.
func EncodePixels(m resize.Planes, side int) []byte {
	var small resize.Planes
	height, width := Size(m.Height, m.Width, side)
	small.Reshape(m.Channels, height, width)
	new(resize.Scaler).Box(small, m, resize.Box{Height: m.Height, Width: m.Width}, resize.Bicubic)
	head := binary.BigEndian.AppendUint16([]byte{byte(m.Channels)}, uint16(height))
	return append(binary.BigEndian.AppendUint16(head, uint16(width)), small.Pixels...)
}

// Shape reads the shape of a stored photo, without decoding it. A grey photo has one channel.
func Shape(stored []byte) (channels, height, width int, err error) {
	if len(stored) < 5 {
		return 0, 0, 0, errors.New("stored photo: its header is incomplete")
	}
	channels, height, width = int(stored[0]), int(binary.BigEndian.Uint16(stored[1:])), int(binary.BigEndian.Uint16(stored[3:]))
	if channels != 1 && channels != 3 || height*width == 0 || len(stored) != 5+channels*height*width {
		return 0, 0, 0, fmt.Errorf("stored photo: %d bytes do not hold %d×%d×%d", len(stored), channels, height, width)
	}
	return channels, height, width, nil
}

// Decode writes a stored photo's pixels into dst, whose memory it reuses. For a set of 3 channels
// it repeats a grey photo's only one. Damaged bytes give an error or other pixels, but no panic
// and no more memory than their length justifies. It is safe for concurrent use.
func Decode(dst *resize.Planes, stored []byte, channels int) error {
	own, height, width, err := Shape(stored)
	if err != nil {
		return err
	}
	if own > channels {
		return errors.New("stored photo: it has colours, but its set is grey")
	}
	dst.Reshape(channels, height, width)
	for c := range channels {
		copy(dst.Plane(c), stored[5+c%own*height*width:])
	}
	return nil
}

// Read is Decode for an image file, at its full size.
func Read(dst *resize.Planes, file []byte, channels int, on imagefile.Background) error {
	stored, err := Encode(file, imagefile.MaxSide, on)
	if err != nil {
		return err
	}
	return Decode(dst, stored, channels)
}
