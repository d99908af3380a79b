package floats

import "unsafe"

// Alignment is the size in bytes of a cache line and of the widest vectors.
const Alignment = 64

// Aligned returns n zeros that begin at a multiple of Alignment.
func Aligned(n int) []float32 {
	v := Make(n + Alignment/4)
	skip := -int(uintptr(unsafe.Pointer(&v[0]))/4) & (Alignment/4 - 1)
	return v[skip : skip+n : skip+n]
}

// GrownAligned is Grown with memory from Aligned.
func GrownAligned(v []float32, n int) []float32 {
	if cap(v) < n {
		return Aligned(n)
	}
	return v[:n]
}
