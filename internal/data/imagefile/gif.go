package imagefile

import (
	"bytes"
	"encoding/binary"
	"image"
	"image/gif"
)

func gifHeader(f file) (h Header, err error) {
	b, err := f.at(6, 4)
	if err != nil {
		return h, err
	}
	h.Width, h.Height = int(binary.LittleEndian.Uint16(b)), int(binary.LittleEndian.Uint16(b[2:]))
	return h, nil
}

// decodeGIF reads the first image of an animation. If it is smaller than the
// file's canvas, the pixels around it are transparent.
func decodeGIF(content []byte) (image.Image, error) {
	h, err := gifHeader(fileOf(content))
	if err != nil {
		return nil, err
	}
	m, err := gif.Decode(bytes.NewReader(content))
	if err != nil {
		return nil, err
	}
	first, canvas := m.(*image.Paletted), image.Rect(0, 0, h.Width, h.Height)
	if first.Rect == canvas {
		return grey(first), nil
	}
	return onCanvas(first, canvas), nil
}

// onCanvas places an image on a larger, transparent canvas.
func onCanvas(m image.Image, canvas image.Rectangle) image.Image {
	whole := image.NewNRGBA(canvas)
	at := m.Bounds().Intersect(canvas)
	for y := at.Min.Y; y < at.Max.Y; y++ {
		for x := at.Min.X; x < at.Max.X; x++ {
			whole.Set(x, y, m.At(x, y))
		}
	}
	return whole
}
