package kernels

import (
	"convoy/internal/numeric/floats"
	"convoy/kernels/internal/elementwise"
	"convoy/kernels/internal/tensor"
)

// Maps are the feature maps of some examples in NHWC order. Channel c of pixel p is V[p·Pitch+c], where p
// counts the pixels of all examples in row-major order. Pitch is the stride between pixels, in floats. It
// equals the number of channels, unless the maps are a channel window: a range of the channels of wider
// maps, as in a branch of an Inception block.
type Maps struct {
	V     []float32
	Pitch int
}

// Window returns a view of m that begins at channel first. The view shares m's memory and pixel stride.
func (m Maps) Window(first int) Maps { return Maps(m.toInternal().ChannelWindow(first)) }

func (m Maps) toInternal() tensor.Maps { return tensor.Maps(m) }

func (m Maps) checkSize(op, name string, pixels, c int) {
	m.toInternal().CheckSize(op, name, pixels, c)
}

// Floats allocates n zeros, aligned to the size of a cache line and of the widest SIMD vectors.
func Floats(n int) []float32 { return floats.Aligned(n) }

// AddMaps computes sum += x for c channels of each pixel.
func AddMaps(p *Pool, pixels, c int, x, sum Maps) {
	const op = "AddMaps"
	x.checkSize(op, "x", pixels, c)
	sum.checkSize(op, "sum", pixels, c)
	elementwise.AddMaps(p.threadPool(), pixels, c, x.toInternal(), sum.toInternal())
}

// MultiplyMaps computes y = x·factors for c channels of each pixel. y may be x.
func MultiplyMaps(p *Pool, pixels, c int, x, factors, y Maps) {
	const op = "MultiplyMaps"
	x.checkSize(op, "x", pixels, c)
	factors.checkSize(op, "factors", pixels, c)
	y.checkSize(op, "y", pixels, c)
	elementwise.RunParallel(p.threadPool(), elementwise.OpMultiply, pixels, c, x.toInternal(), factors.toInternal(), y.toInternal())
}

// CopyMaps copies c channels of each pixel of x to y.
func CopyMaps(p *Pool, pixels, c int, x, y Maps) {
	const op = "CopyMaps"
	x.checkSize(op, "x", pixels, c)
	y.checkSize(op, "y", pixels, c)
	elementwise.CopyMaps(p.threadPool(), pixels, c, x.toInternal(), y.toInternal())
}

// NCHWToMaps converts n examples from NCHW order in x to NHWC order in y. pixels is H·W.
func NCHWToMaps(p *Pool, n, c, pixels int, x []float32, y Maps) {
	const op = "NCHWToMaps"
	tensor.CheckLength(op, "x", len(x), n*c*pixels)
	y.checkSize(op, "y", n*pixels, c)
	elementwise.ConvertLayout(p.threadPool(), n, c, pixels, x, y.toInternal(), true)
}

// MapsToNCHW converts n examples from NHWC order in x to NCHW order in y. pixels is H·W.
func MapsToNCHW(p *Pool, n, c, pixels int, x Maps, y []float32) {
	const op = "MapsToNCHW"
	x.checkSize(op, "x", n*pixels, c)
	tensor.CheckLength(op, "y", len(y), n*c*pixels)
	elementwise.ConvertLayout(p.threadPool(), n, c, pixels, y, x.toInternal(), false)
}
