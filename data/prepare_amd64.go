//go:build !purego

package data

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

//go:noescape
func fetchLines(p *byte, lines int)

// prefetch loads v into the processor's cache and does not wait for it.
func prefetch(v []byte) {
	if len(v) > 0 {
		fetchLines(unsafe.SliceData(v), (len(v)+63)/64)
	}
}
