// Package tensor has the data types that all kernels share: feature maps (Maps) and GEMM epilogues
// (Epilogue) in maps.go, and the shape of a convolution (Conv) and the checks of argument lengths in
// shape.go.
//
// The tests of package kernels cover it: go test ./kernels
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

// ChannelWindow returns a view of the feature maps m that begins at firstChannel. The
// view shares m's memory and pixel stride.
func (m Maps) ChannelWindow(firstChannel int) Maps { return Maps{m.V[firstChannel:], m.Pitch} }

// FromPixel returns a view of the feature maps m that begins at the given pixel.
func (m Maps) FromPixel(pixel int) Maps { return Maps{m.V[pixel*m.Pitch:], m.Pitch} }

// Address returns the address of one channel of one pixel in the feature maps.
func (m Maps) Address(pixel, channel int) unsafe.Pointer {
	return unsafe.Pointer(&m.V[pixel*m.Pitch+channel])
}

// HasRoomFor reports whether m's slice is long enough for the given numbers of
// pixels and channels.
func (m Maps) HasRoomFor(pixels, channels int) bool {
	return pixels <= 0 || len(m.V) >= (pixels-1)*m.Pitch+channels
}

// CheckSize panics unless m's stride and length suffice for the given numbers of
// pixels and channels. op and name identify the operation and the argument in
// the message.
func (m Maps) CheckSize(op, name string, pixels, channels int) {
	if m.Pitch < channels || !m.HasRoomFor(pixels, channels) {
		panic(fmt.Sprintf("kernels: %s: %s has %d elements at a pitch of %d, want %d pixels of %d channels",
			op, name, len(m.V), m.Pitch, pixels, channels))
	}
}

// CopyTo copies the given numbers of pixels and channels from the feature maps
// m to dst.
func (m Maps) CopyTo(dst Maps, pixels, channels int) {
	if m.Pitch == channels && dst.Pitch == channels {
		copy(dst.V[:pixels*channels], m.V)
		return
	}
	for q := range pixels {
		copy(dst.V[q*dst.Pitch:][:channels], m.V[q*m.Pitch:])
	}
}

// ClearPixels sets the first channels of the pixels [low, high) to zero.
func (m Maps) ClearPixels(low, high, channels int) {
	if m.Pitch == channels {
		clear(m.V[low*channels : high*channels])
		return
	}
	for q := low; q < high; q++ {
		clear(m.V[q*m.Pitch:][:channels])
	}
}

// MaxVectorFloats is the number of floats in the widest SIMD vector, that of AVX-512. Packed operands are
// padded to a multiple of it.
const MaxVectorFloats = 16

// RoundUp16 returns n rounded up to a multiple of 16, the number of floats in the widest SIMD vector.
func RoundUp16(n int) int { return (n + 15) &^ 15 }

// LaneSums holds the 16 partial sums of a vectorised reduction. Element i of the input belongs to
// partial sum i mod 16.
type LaneSums [MaxVectorFloats]float32

// Total reduces the 16 partial sums to one. It repeatedly adds the upper half of them to the lower half.
func (s LaneSums) Total() float32 {
	for half := MaxVectorFloats / 2; half > 0; half /= 2 {
		for i := range half {
			s[i] += s[half+i]
		}
	}
	return s[0]
}

// NthSlice treats v as consecutive slices of size elements, and returns the i-th slice.
func NthSlice[T any](v []T, i, size int) []T { return v[i*size:][:size] }

// PackPaddedRow copies n elements of src, which are srcStride apart, to the start of
// dst. It fills the rest of dst with zeros.
func PackPaddedRow(dst, src []float32, n, srcStride int) {
	clear(dst[n:])
	if srcStride == 1 {
		copy(dst[:n], src)
		return
	}
	for x := range dst[:n] {
		dst[x] = src[x*srcStride]
	}
}

// An Epilogue describes the operations that a micro-kernel applies to finished
// sums while they are in registers, like the post-ops of oneDNN. With
// Accumulate, the sums are added to the existing output; otherwise Bias is
// added. Then the input Residual is added, and the result is clamped to
// ClampMin and ClampMax.
type Epilogue struct {
	Accumulate bool
	Bias       []float32 // the bias as PadBias returns it, or nil for no bias
	Residual   Maps      // the residual input, or empty if there is none
	ClampMin   float32   // lower clamp of the result: 0 for ReLU, NoClampMin for none
	ClampMax   float32   // upper clamp of the result: 6 for ReLU6, 0 for none; requires a lower clamp
}

// NoClampMin is the value of an epilogue's lower clamp that clamps nothing: −∞.
var NoClampMin = float32(math.Inf(-1))

// ClampMinFor returns the lower clamp of an epilogue: 0 if relu is true, and −∞ otherwise.
func ClampMinFor(relu bool) float32 {
	if relu {
		return 0
	}
	return NoClampMin
}

// PadBias copies the bias of a layer's outputs to *buffer, and pads it with
// zeros so that a vector load may read past its end. It returns nil for a nil
// bias, unless positiveZeros is set.
//
// With positiveZeros, the copy has +0 in place of −0 and of a missing bias.
// Adding this bias then turns a sum of −0 into +0. A separate Channelwise pass
// does the same, so fusing that pass changes no bits.
func PadBias(buffer *[]float32, outputs int, bias []float32, positiveZeros bool) []float32 {
	if bias == nil && !positiveZeros {
		return nil
	}
	*buffer = floats.GrownAligned(*buffer, outputs+MaxVectorFloats)
	padded := *buffer
	clear(padded[copy(padded, bias):])
	for i := 0; positiveZeros && i < outputs; i++ {
		if padded[i] == 0 {
			padded[i] = 0
		}
	}
	return padded
}
