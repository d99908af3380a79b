package resize

import "image"

// MaxSide is the longest side of an image, in pixels.
const MaxSide = 1 << 14

// Image returns planes of 1 or 3 channels as the standard library has images. It may share their memory.
func (p Planes) Image() image.Image {
	at := image.Rect(0, 0, p.Width, p.Height)
	if p.Channels == 1 {
		return &image.Gray{Pix: p.Pixels, Stride: p.Width, Rect: at}
	}
	m, green, blue := image.NewNRGBA(at), p.Plane(1), p.Plane(2)
	for i, red := range p.Plane(0) {
		*(*[4]byte)(m.Pix[4*i:]) = [4]byte{red, green[i], blue[i], 0xff}
	}
	return m
}
