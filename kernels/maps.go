package kernels

import (
	"convoy/internal/numeric/floats"
	"convoy/kernels/internal/elementwise"
	"convoy/kernels/internal/tensor"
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
func (m Maps) Window(first int) Maps { return Maps(m.inner().Window(first)) }

func (m Maps) inner() tensor.Maps { return tensor.Maps(m) }

func (m Maps) check(op, name string, pixels, c int) { m.inner().Check(op, name, pixels, c) }

// Floats returns n zeros, aligned to the size of a cache line and of the widest vectors.
func Floats(n int) []float32 { return floats.Aligned(n) }

// AddMaps computes sum += x for c channels of each pixel.
func AddMaps(p *Pool, pixels, c int, x, sum Maps) {
	const op = "AddMaps"
	x.check(op, "x", pixels, c)
	sum.check(op, "sum", pixels, c)
	elementwise.AddMaps(p.inner(), pixels, c, x.inner(), sum.inner())
}

// MultiplyMaps computes y = x·factors for c channels of each pixel. y may be x.
func MultiplyMaps(p *Pool, pixels, c int, x, factors, y Maps) {
	const op = "MultiplyMaps"
	x.check(op, "x", pixels, c)
	factors.check(op, "factors", pixels, c)
	y.check(op, "y", pixels, c)
	elementwise.Run(p.inner(), elementwise.OpMultiply, pixels, c, x.inner(), factors.inner(), y.inner())
}

// CopyMaps copies c channels of each pixel of x to y.
func CopyMaps(p *Pool, pixels, c int, x, y Maps) {
	const op = "CopyMaps"
	x.check(op, "x", pixels, c)
	y.check(op, "y", pixels, c)
	elementwise.CopyMaps(p.inner(), pixels, c, x.inner(), y.inner())
}

// NCHWToMaps copies x, [N][C][H][W] with n examples and H·W pixels, to y.
func NCHWToMaps(p *Pool, n, c, pixels int, x []float32, y Maps) {
	const op = "NCHWToMaps"
	tensor.Length(op, "x", len(x), n*c*pixels)
	y.check(op, "y", n*pixels, c)
	elementwise.Transpose(p.inner(), n, c, pixels, x, y.inner(), true)
}

// MapsToNCHW copies x to y, [N][C][H][W] with n examples and H·W pixels.
func MapsToNCHW(p *Pool, n, c, pixels int, x Maps, y []float32) {
	const op = "MapsToNCHW"
	x.check(op, "x", n*pixels, c)
	tensor.Length(op, "y", len(y), n*c*pixels)
	elementwise.Transpose(p.inner(), n, c, pixels, y, x.inner(), false)
}
