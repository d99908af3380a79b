package kernels

import (
	"fmt"

	"convoy/kernels/internal/elementwise"
	"convoy/kernels/internal/norm"
	"convoy/kernels/internal/tensor"
)

// An Activation is a function of each value whose derivative follows from its result. It is an
// operation of its own, or a part of a stage of Lanes.
type Activation uint8

// Each activation computes what the operation of the same name does.
const (
	Identity Activation = iota
	ReLU
	Sigmoid
	Tanh
	ScaledTanh
)

// ReLUForward computes y = max(0, x) for c channels of each pixel: 0 where 0 > x, else x. y
// may be x.
func ReLUForward(p *Pool, pixels, c int, x, y Maps) {
	p.forward("ReLUForward", ReLU, pixels, c, x, y)
}

// ReLUBackward computes gx = gy where the output y > 0, else 0. gx may be gy.
func ReLUBackward(p *Pool, pixels, c int, y, gy, gx Maps) {
	p.backward("ReLUBackward", ReLU, pixels, c, y, gy, gx)
}

// SigmoidForward computes y = 1/(1+exp(−x)), where the sum is one FMA of the two parts of
// the exponential. The error is at most 2.5 ulp, except that y is 0 below −88.37, where the true
// value is subnormal. y may be x.
func SigmoidForward(p *Pool, pixels, c int, x, y Maps) {
	p.forward("SigmoidForward", Sigmoid, pixels, c, x, y)
}

// SigmoidBackward computes gx = gy · (y·(1−y)) from the output y. gx may be gy.
func SigmoidBackward(p *Pool, pixels, c int, y, gy, gx Maps) {
	p.backward("SigmoidBackward", Sigmoid, pixels, c, y, gy, gx)
}

// TanhForward computes y = tanh(x). With e = exp(−2|x|) − 1, |y| is −e/(2+e), and y has the
// sign of x. The error is at most 2.5 ulp, also near 0. y may be x.
func TanhForward(p *Pool, pixels, c int, x, y Maps) {
	p.forward("TanhForward", Tanh, pixels, c, x, y)
}

// TanhBackward computes gx = gy · ((1−y)·(1+y)) from the output y. This form keeps its
// precision where y is close to 1. gx may be gy.
func TanhBackward(p *Pool, pixels, c int, y, gy, gx Maps) {
	p.backward("TanhBackward", Tanh, pixels, c, y, gy, gx)
}

// ScaledTanhForward computes y = 1.7159·tanh(⅔·x), with each product rounded. The function
// goes through (1, 1) and (−1, −1) (LeCun, Bottou, Bengio and Haffner, "Gradient-based
// learning applied to document recognition", 1998, appendix A). y may be x.
func ScaledTanhForward(p *Pool, pixels, c int, x, y Maps) {
	p.forward("ScaledTanhForward", ScaledTanh, pixels, c, x, y)
}

// ScaledTanhBackward computes gx = gy · (((A−y)·(A+y))·(2/3A)) from the output y, where A is
// 1.7159. gx may be gy.
func ScaledTanhBackward(p *Pool, pixels, c int, y, gy, gx Maps) {
	p.backward("ScaledTanhBackward", ScaledTanh, pixels, c, y, gy, gx)
}

func (p *Pool) forward(name string, a Activation, pixels, c int, x, y Maps) {
	x.check(name, "x", pixels, c)
	y.check(name, "y", pixels, c)
	elementwise.Run(p.inner(), elementwise.Activation(a).Forward(), pixels, c, x.inner(), tensor.Maps{}, y.inner())
}

func (p *Pool) backward(name string, a Activation, pixels, c int, y, gy, gx Maps) {
	y.check(name, "y", pixels, c)
	gy.check(name, "gy", pixels, c)
	gx.check(name, "gx", pixels, c)
	elementwise.Run(p.inner(), elementwise.Activation(a).Backward(), pixels, c, y.inner(), gy.inner(), gx.inner())
}

// A FusedActivation is the activation that Channelwise and Normalisation apply in their last
// pass. Unlike that of an Activation, its derivative is computed from its argument u. The zero
// value is the identity.
type FusedActivation struct {
	Kind  FusedKind
	Slope float32 // the negative slope, for FusedLeaky
}

func (a FusedActivation) inner() norm.Activation {
	return norm.Activation{Kind: norm.Kind(a.Kind), Slope: a.Slope}
}

// FusedKind names the function of a FusedActivation.
type FusedKind uint8

// The kinds of activations. At a corner, the derivative is that of the flatter side, and for
// FusedHardSwish that of the straight side.
const (
	FusedIdentity    FusedKind = iota
	FusedReLU                  // max(u, 0)
	FusedReLU6                 // min(max(u, 0), 6)
	FusedLeaky                 // u if u > 0, else Slope·u
	FusedSiLU                  // u·sigmoid(u)
	FusedGELU                  // u·Φ(u), with the normal distribution Φ
	FusedGELUTanh              // u·(1 + tanh(√(2/π)·(u + 0.044715·u³)))/2
	FusedHardSigmoid           // min(max(u + 3, 0), 6)/6
	FusedHardSwish             // u·FusedHardSigmoid(u)
)

// Dropout computes, forward from x and backward from gy,
//
//	y[i] = x[i] · 1/(1−rate) if keep[i] ≠ 0, else 0
//
// (Srivastava and others, "Dropout: a simple way to prevent neural networks
// from overfitting", 2014, with the scaling in training). The caller provides
// the mask keep, which therefore can depend only on the example. y may be x.
func Dropout(p *Pool, rate float32, keep []uint8, x, y []float32) {
	const op = "Dropout"
	if !(rate >= 0 && rate < 1) {
		panic(fmt.Sprintf("kernels: %s: a rate of %g, want one from 0 to below 1", op, rate))
	}
	tensor.Length(op, "keep", len(keep), len(x))
	tensor.Length(op, "y", len(y), len(x))
	elementwise.Dropout(p.inner(), 1/(1-rate), keep, x, y)
}
