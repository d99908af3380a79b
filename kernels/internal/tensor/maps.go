// Package tensor has what all algorithms compute on: feature maps, the shape of a convolution,
// aligned memory, and the checks of lengths.
package tensor

import (
	"fmt"
	"math"
	"unsafe"

	"convoy/internal/numeric/floats"
)

// Maps are feature maps in NHWC order: channel c of pixel p is V[p·Pitch+c].
type Maps struct {
	V     []float32
	Pitch int
}

// Window returns the maps from channel first on, with the pitch of m.
func (m Maps) Window(first int) Maps { return Maps{m.V[first:], m.Pitch} }

// From returns the maps from pixel p on.
func (m Maps) From(p int) Maps { return Maps{m.V[p*m.Pitch:], m.Pitch} }

// At returns the address of channel c of pixel p.
func (m Maps) At(p, c int) unsafe.Pointer { return unsafe.Pointer(&m.V[p*m.Pitch+c]) }

// Holds reports whether m has room for some pixels of c channels.
func (m Maps) Holds(pixels, c int) bool { return pixels <= 0 || len(m.V) >= (pixels-1)*m.Pitch+c }

// Check panics unless m has room for pixels of c channels.
func (m Maps) Check(op, name string, pixels, c int) {
	if m.Pitch < c || !m.Holds(pixels, c) {
		panic(fmt.Sprintf("kernels: %s: %s has %d elements at a pitch of %d, want %d pixels of %d channels",
			op, name, len(m.V), m.Pitch, pixels, c))
	}
}

// CopyTo copies c channels of some pixels to dst.
func (m Maps) CopyTo(dst Maps, pixels, c int) {
	if m.Pitch == c && dst.Pitch == c {
		copy(dst.V[:pixels*c], m.V)
		return
	}
	for q := range pixels {
		copy(dst.V[q*dst.Pitch:][:c], m.V[q*m.Pitch:])
	}
}

// Clear sets c channels of the pixels [low, high) to zero.
func (m Maps) Clear(low, high, c int) {
	if m.Pitch == c {
		clear(m.V[low*c : high*c])
		return
	}
	for q := low; q < high; q++ {
		clear(m.V[q*m.Pitch:][:c])
	}
}

// VectorGroup is the floats of the widest vector, to which packed operands are padded.
const VectorGroup = 16

// Round16 returns n rounded up to whole VectorGroups.
func Round16(n int) int { return (n + 15) &^ 15 }

// LaneSums are the parts of a sum along a row. Element i of the row belongs to part i % VectorGroup.
type LaneSums [VectorGroup]float32

// Total adds the upper half of the parts to the lower one, until one is left.
func (s LaneSums) Total() float32 {
	for half := VectorGroup / 2; half > 0; half /= 2 {
		for i := range half {
			s[i] += s[half+i]
		}
	}
	return s[0]
}

// Plane returns the i-th part of v, of size elements.
func Plane[T any](v []T, i, size int) []T { return v[i*size:][:size] }

// PackRow copies n elements of w, step apart, to dst and fills the rest of dst with zeros.
func PackRow(dst, w []float32, n, step int) {
	clear(dst[n:])
	if step == 1 {
		copy(dst[:n], w)
		return
	}
	for x := range dst[:n] {
		dst[x] = w[x*step]
	}
}

// An Epilogue says what becomes of finished sums, while they are in registers. They are added to
// the output with add, or else to the bias. Then follow the shortcut and the bounds.
type Epilogue struct {
	Add      bool
	Bias     []float32 // from PadBias, or nil
	Shortcut Maps      // empty for none
	Low      float32   // 0 for ReLU, NoLow for none
	High     float32   // 6 for ReLU6, 0 for none; only with a low
}

// NoLow is a low that changes nothing.
var NoLow = float32(math.Inf(-1))

// LowOf returns the low of a ReLU, or of none.
func LowOf(relu bool) float32 {
	if relu {
		return 0
	}
	return NoLow
}

// PadBias returns a copy in memory of the bias of n outputs, behind which a vector may be read, or nil
// for none. A Channelwise turns −0 into +0. With positive, the bias has that effect instead: it has
// +0 for −0 and for none.
func PadBias(memory *[]float32, n int, bias []float32, positive bool) []float32 {
	if bias == nil && !positive {
		return nil
	}
	*memory = floats.GrownAligned(*memory, n+VectorGroup)
	padded := *memory
	clear(padded[copy(padded, bias):])
	for i := 0; positive && i < n; i++ {
		if padded[i] == 0 {
			padded[i] = 0
		}
	}
	return padded
}
