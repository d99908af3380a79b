//go:build !purego

package codec

import "golang.org/x/sys/cpu"

var hasVectors = cpu.X86.HasAVX2

//go:noescape
func toRGBAVX2(red, green, blue, luma, cb, cr *byte, n int)

// toRGBVectors does the same as toRGB with vector instructions, for whole groups of 8 pixels in
// rows of equal length. It returns the number of pixels that it handled.
func toRGBVectors(red, green, blue, luma, cb, cr []byte) (done int) {
	if done = len(luma) &^ 7; !hasVectors || done == 0 {
		return 0
	}
	toRGBAVX2(&red[0], &green[0], &blue[0], &luma[0], &cb[0], &cr[0], done)
	return done
}
