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
func IntegersPay() bool { return gemm.IntegersFaster() }

// An IntegerConvolution is the plan of the forward pass of a 1×1 convolution in 16-bit integers. It
// rounds the channels of each pixel, and the weights of each output, to multiples of 1/32700 of their
// Euclidean length. With some hundred channels that is about as exact as float16. A pixel with
// an infinity or a NaN gives NaN. A plan serves one caller at a time.
//
// Deprecated: only package nn needs it.
type IntegerConvolution struct {
	s    Conv
	plan *direct.Correlation
}

// NewIntegerConvolution plans s. It returns nil unless s is a 1×1 convolution without stride, padding
// and groups, from a multiple of 16 channels to a multiple of 32.
//
// Deprecated: only package nn needs it.
func NewIntegerConvolution(s Conv) *IntegerConvolution {
	must(s.Check())
	if s.KH*s.KW*s.StrideH*s.StrideW > 1 || s.PadH+s.PadW > 0 || s.Groups > 1 || s.C > integer.MaxDepth || s.C%16 != 0 || s.O%32 != 0 {
		return nil
	}
	return &IntegerConvolution{s, direct.NewInteger(s.inner())}
}

// Bytes returns how many bytes of memory the plan holds.
func (c *IntegerConvolution) Bytes() int { return 4 * c.plan.Floats() }

// Pack rounds the weights [O][C], and copies them into the plan.
func (c *IntegerConvolution) Pack(p *Pool, w []float32) {
	tensor.Length("IntegerConvolution.Pack", "w", len(w), c.s.Weights())
	c.plan.Pack(p.inner(), w)
}

// Share is to an IntegerConvolution what Convolution.Share is to a Convolution.
func (c *IntegerConvolution) Share(from *IntegerConvolution) {
	if c.s != from.s {
		panic(fmt.Sprintf("kernels: IntegerConvolution.Share: %+v cannot use the weights of %+v", c.s, from.s))
	}
	c.plan.Share(from.plan)
}

// Forward computes y[o] = b[o] + Σ x[c]·w[o][c] for each pixel of n examples. b is [O], or nil for no
// bias. Both maps may be windows.
func (c *IntegerConvolution) Forward(p *Pool, n int, x Maps, b []float32, y Maps) {
	const op = "IntegerConvolution.Forward"
	pixels := n * c.s.H * c.s.W
	x.check(op, "x", pixels, c.s.C)
	y.check(op, "y", pixels, c.s.O)
	e := tensor.Epilogue{Bias: padBias(op, p, c.s.O, b, true), Low: tensor.NoLow}
	c.plan.Run(p.inner(), n, strips.Input{Maps: x.inner()}, e, strips.Sink{Maps: y.inner()})
}
