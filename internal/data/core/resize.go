package core

import "convoy/internal/data/resize"

// Resize returns an image at another size, as Pillow's Image.resize does with
// BILINEAR. pixels has channels × height × width bytes, channel by channel and
// row by row. The result is the same on every machine.
func Resize(pixels []byte, channels, height, width, toHeight, toWidth int) []byte {
	return resize.Image(pixels, channels, height, width, toHeight, toWidth)
}
