package kernels

import (
	"fmt"
	"unsafe"

	"convoy/internal/numeric/floats"
)

// Maps are the feature maps of some examples in NHWC order. Channel c of pixel p is
// V[p·Pitch+c], where p counts the pixels of all examples in row-major order. Pitch, the
// stride between pixels, is the number of channels, or more if the maps are a window of the
// channels of other maps, as in a branch of an inception block.
type Maps struct {
	V     []float32
	Pitch int
}

// Window returns the maps from channel first on, with the pitch of m.
func (m Maps) Window(first int) Maps { return Maps{m.V[first:], m.Pitch} }

// from returns the maps from pixel p on.
func (m Maps) from(p int) Maps { return Maps{m.V[p*m.Pitch:], m.Pitch} }

// at returns the address of channel c of pixel p.
func (m Maps) at(p, c int) unsafe.Pointer { return unsafe.Pointer(&m.V[p*m.Pitch+c]) }

// holds reports whether m has room for some pixels of c channels.
func (m Maps) holds(pixels, c int) bool { return pixels <= 0 || len(m.V) >= (pixels-1)*m.Pitch+c }

// check panics unless m has room for pixels of c channels.
func (m Maps) check(op, name string, pixels, c int) {
	if m.Pitch < c || !m.holds(pixels, c) {
		panic(fmt.Sprintf("kernels: %s: %s has %d elements at a pitch of %d, want %d pixels of %d channels",
			op, name, len(m.V), m.Pitch, pixels, c))
	}
}

// alignment is the size in bytes of a cache line and of the widest vectors.
const alignment = 64

// Floats returns n zeros, aligned to the size of a cache line and of the widest vectors.
func Floats(n int) []float32 {
	v := floats.Make(n + alignment/4)
	skip := -int(uintptr(unsafe.Pointer(&v[0]))/4) & (alignment/4 - 1)
	return v[skip : skip+n : skip+n]
}

// grow returns v with length n if it has the capacity, else new memory without v's elements.
func grow(v []float32, n int) []float32 {
	if cap(v) < n {
		return Floats(n)
	}
	return v[:n]
}
