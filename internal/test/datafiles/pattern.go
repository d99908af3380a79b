package datafiles

// Rings returns an image, channel by channel, of rings that get finer towards its lower right.
// With NumPy: (x*x*7 + y*y*3 + x*y*5 + c*85) // 3 % 256.
func Rings(channels, height, width int) []byte {
	pixels := make([]byte, channels*height*width)
	for i := range pixels {
		c, y, x := i/(height*width), i/width%height, i%width
		pixels[i] = byte((x*x*7 + y*y*3 + x*y*5 + c*85) / 3)
	}
	return pixels
}
