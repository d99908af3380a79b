//go:build !purego

package preprocess

import (
	"unsafe"

	"golang.org/x/sys/cpu"
)

var hasLookUp = cpu.X86.HasAVX512BW && cpu.X86.HasAVX512VBMI

//go:noescape
func lookUpVBMI(out *float32, src *byte, planes *[4][256]byte, blocks int)

// lookUpBlocks does the same as lookUp with vector instructions, for whole
// blocks of 64 pixels. It returns the number of pixels that it handled.
func lookUpBlocks(out []float32, src []byte, v *pixelValues) (done int) {
	blocks := len(src) / 64
	if !hasLookUp || blocks == 0 {
		return 0
	}
	_ = out[64*blocks-1]
	lookUpVBMI(unsafe.SliceData(out), unsafe.SliceData(src), &v.planes, blocks)
	return 64 * blocks
}
