package kernels

import (
	"fmt"

	"convoy/kernels/internal/direct"
	"convoy/kernels/internal/gemm"
	"convoy/kernels/internal/integer"
	"convoy/kernels/internal/strips"
	"convoy/kernels/internal/tensor"
)

// IntegersPay reports whether this processor multiplies 16-bit integers faster than float32, with the
// implementation in use. That holds for AVX2, and for AVX-512 with VNNI.
func IntegersPay() bool { return gemm.Int16IsFasterThanFloat32() }

// An IntegerConvolution computes the forward pass of a 1×1 convolution in 16-bit integers. It quantises
// each pixel's vector of channels, and each output's vector of weights, to multiples of 1/32700 of the
// vector's Euclidean norm. With a few hundred channels, that is about as accurate as float16. A pixel
// that contains an infinity or a NaN gives NaN. An IntegerConvolution is not safe for concurrent use.
type IntegerConvolution struct {
	shape Conv
	plan  *direct.Correlation
}

// NewIntegerConvolution plans s. It returns nil unless s is a 1×1 convolution without stride, padding
// and groups, from a multiple of 16 channels to a multiple of 32.
func NewIntegerConvolution(s Conv) *IntegerConvolution {
	panicOnError(s.Check())
	if s.KH*s.KW*s.StrideH*s.StrideW > 1 || s.PadH+s.PadW > 0 || s.Groups > 1 || s.C > integer.MaxQuantisedVectorLength || s.C%16 != 0 || s.O%32 != 0 {
		return nil
	}
	return &IntegerConvolution{s, direct.NewQuantisedForward(s.toInternal())}
}

// Bytes returns how many bytes of memory the plan holds.
func (c *IntegerConvolution) Bytes() int { return 4 * c.plan.PackedWeightFloats() }

// Pack quantises the weights [O][C] to 16-bit integers, and copies them into the plan.
func (c *IntegerConvolution) Pack(p *Pool, w []float32) {
	tensor.CheckLength("IntegerConvolution.Pack", "w", len(w), c.shape.Weights())
	c.plan.Pack(p.threadPool(), w)
}

// Share makes c use the packed weights of from, another plan of the same convolution. See
// Convolution.Share.
func (c *IntegerConvolution) Share(from *IntegerConvolution) {
	if c.shape != from.shape {
		panic(fmt.Sprintf("kernels: IntegerConvolution.Share: %+v cannot use the weights of %+v", c.shape, from.shape))
	}
	c.plan.ShareWeights(from.plan)
}

// Forward computes y[o] = b[o] + Σ x[c]·w[o][c] for each pixel of n examples. b is [O], or nil for no
// bias. x and y may be channel windows of wider maps.
func (c *IntegerConvolution) Forward(p *Pool, n int, x Maps, b []float32, y Maps) {
	const op = "IntegerConvolution.Forward"
	pixels := n * c.shape.H * c.shape.W
	x.checkSize(op, "x", pixels, c.shape.C)
	y.checkSize(op, "y", pixels, c.shape.O)
	e := tensor.Epilogue{Bias: padBias(op, p, c.shape.O, b, true), ClampMin: tensor.NoClampMin}
	c.plan.Run(p.threadPool(), n, strips.ConvInput{Maps: x.toInternal()}, e, strips.ConvOutput{Maps: y.toInternal()})
}
