package gpu

import (
	"convoy/kernels"
	"convoy/kernels/internal/tensor"
)

// An IntegerConvolution computes the forward pass of a 1×1 convolution in 16-bit integers, like a
// kernels.IntegerConvolution.
type IntegerConvolution struct {
	shape kernels.Conv
	// weights holds the quantised weights [O][C], two in the place of each float. units holds their scales.
	weights, units []float32
}

// NewIntegerConvolution plans s, which kernels.NewIntegerConvolution must accept.
func NewIntegerConvolution(s kernels.Conv) *IntegerConvolution { return &IntegerConvolution{shape: s} }

// Pack quantises the weights [O][C].
func (c *IntegerConvolution) Pack(s *Stream, w []float32) {
	c.quantise(s, Maps{V: w, Pitch: c.shape.C}, Grow(s, &c.weights, len(w)/2), Grow(s, &c.units, c.shape.O))
}

// quantise quantises one vector of channels of x for each element of units.
func (c *IntegerConvolution) quantise(s *Stream, x Maps, quantised, units []float32) {
	groups := ceilDiv(len(units)*tensor.MaxVectorFloats, defaultGroupSize)
	s.forEachGroup("integer.quantiseRows", groups, defaultGroupSize, len(units), c.shape.C, x, quantised, units, localFloats(defaultGroupSize))
}

// Forward computes y for n examples, as kernels.IntegerConvolution.Forward does.
func (c *IntegerConvolution) Forward(s *Stream, n int, x Maps, b []float32, y Maps) {
	pixels, channels := c.shape.H*c.shape.W, c.shape.C
	quantised, units := scratch[float32](s, 0, n*pixels*channels/2), scratch[float32](s, 1, n*pixels)
	c.quantise(s, x, quantised, units)
	g := gemm{
		m: n * pixels, n: c.shape.O, rowsPerExample: pixels, blocks: singleSum(s, channels, func(int, int) int { return channels }),
		a: matrix{values: quantised, stride: channels}, aLayout: kInnermost, b: matrix{values: c.weights, stride: channels}, bLayout: kInnermost, c: matrixOf(y),
		epilogue: epilogue{bias: b, rowUnits: units, columnUnits: c.units},
	}
	g.run(s)
}
