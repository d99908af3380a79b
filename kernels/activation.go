package kernels

import (
	"fmt"

	"convoy/kernels/internal/elementwise"
	"convoy/kernels/internal/norm"
	"convoy/kernels/internal/tensor"
)

// An Activation is an elementwise activation function whose derivative can be computed from its
// output. It runs as a separate operation, such as ReLUForward, or as part of a LaneStage.
type Activation uint8

// The activation functions. ReLUForward, SigmoidForward, TanhForward and ScaledTanhForward give their
// formulas.
const (
	Identity Activation = iota
	ReLU
	Sigmoid
	Tanh
	ScaledTanh
)

// ReLUForward computes y = max(0, x) for c channels of each pixel. The result is 0 where 0 > x, and x
// elsewhere. y may be the same memory as x.
func ReLUForward(p *Pool, pixels, c int, x, y Maps) {
	p.activationForward("ReLUForward", ReLU, pixels, c, x, y)
}

// ReLUBackward computes gx = gy where the output y > 0, else 0. gx may be gy.
func ReLUBackward(p *Pool, pixels, c int, y, gy, gx Maps) {
	p.activationBackward("ReLUBackward", ReLU, pixels, c, y, gy, gx)
}

// SigmoidForward computes y = 1/(1+exp(−x)). It evaluates exp(−x) as a power of two times a polynomial,
// and adds the 1 in the same FMA. The error is at most 2.5 ulp, except that y is 0 for x below −88.37,
// where the true value is subnormal. y may be the same memory as x.
func SigmoidForward(p *Pool, pixels, c int, x, y Maps) {
	p.activationForward("SigmoidForward", Sigmoid, pixels, c, x, y)
}

// SigmoidBackward computes gx = gy · (y·(1−y)) from the output y. gx may be gy.
func SigmoidBackward(p *Pool, pixels, c int, y, gy, gx Maps) {
	p.activationBackward("SigmoidBackward", Sigmoid, pixels, c, y, gy, gx)
}

// TanhForward computes y = tanh(x). With e = exp(−2|x|) − 1, |y| is −e/(2+e), and y has the
// sign of x. The error is at most 2.5 ulp, also near 0. y may be x.
func TanhForward(p *Pool, pixels, c int, x, y Maps) {
	p.activationForward("TanhForward", Tanh, pixels, c, x, y)
}

// TanhBackward computes gx = gy · ((1−y)·(1+y)) from the output y. This form keeps its
// precision where y is close to 1. gx may be gy.
func TanhBackward(p *Pool, pixels, c int, y, gy, gx Maps) {
	p.activationBackward("TanhBackward", Tanh, pixels, c, y, gy, gx)
}

// ScaledTanhForward computes y = 1.7159·tanh(⅔·x), with each product rounded. The function
// goes through (1, 1) and (−1, −1) (LeCun, Bottou, Bengio and Haffner, "Gradient-based
// learning applied to document recognition", 1998, appendix A). y may be x.
func ScaledTanhForward(p *Pool, pixels, c int, x, y Maps) {
	p.activationForward("ScaledTanhForward", ScaledTanh, pixels, c, x, y)
}

// ScaledTanhBackward computes gx = gy · (((A−y)·(A+y))·(2/3A)) from the output y, where A is
// 1.7159. gx may be gy.
func ScaledTanhBackward(p *Pool, pixels, c int, y, gy, gx Maps) {
	p.activationBackward("ScaledTanhBackward", ScaledTanh, pixels, c, y, gy, gx)
}

func (p *Pool) activationForward(op string, a Activation, pixels, c int, x, y Maps) {
	x.checkSize(op, "x", pixels, c)
	y.checkSize(op, "y", pixels, c)
	elementwise.RunParallel(p.threadPool(), elementwise.Activation(a).ForwardOp(), pixels, c, x.toInternal(), tensor.Maps{}, y.toInternal())
}

func (p *Pool) activationBackward(op string, a Activation, pixels, c int, y, gy, gx Maps) {
	y.checkSize(op, "y", pixels, c)
	gy.checkSize(op, "gy", pixels, c)
	gx.checkSize(op, "gx", pixels, c)
	elementwise.RunParallel(p.threadPool(), elementwise.Activation(a).BackwardOp(), pixels, c, y.toInternal(), gy.toInternal(), gx.toInternal())
}

// A FusedActivation is the activation function that Channelwise and Normalisation apply in their last
// pass over the data. Its derivative is computed from its input u, whereas the derivative of an
// Activation is computed from its output. The zero value is the identity.
type FusedActivation struct {
	Kind  FusedKind
	Slope float32 // the negative slope, for FusedLeaky
}

func (a FusedActivation) toInternal() norm.Activation {
	return norm.Activation{Kind: norm.ActivationKind(a.Kind), Slope: a.Slope}
}

// A FusedKind selects the activation function of a FusedActivation.
type FusedKind uint8

// The activation functions that can be fused, as functions of their input u. Where a function is not
// differentiable, the backward pass uses the derivative of the flatter side. FusedHardSwish uses the
// derivative of its linear side.
const (
	FusedIdentity    FusedKind = iota
	FusedReLU                  // ReLU: max(u, 0)
	FusedReLU6                 // ReLU6: min(max(u, 0), 6)
	FusedLeaky                 // leaky ReLU: u if u > 0, else Slope·u
	FusedSiLU                  // SiLU: u·sigmoid(u)
	FusedGELU                  // GELU: u·Φ(u), where Φ is the standard normal CDF
	FusedGELUTanh              // GELU's tanh approximation: u·(1 + tanh(√(2/π)·(u + 0.044715·u³)))/2
	FusedHardSigmoid           // hard sigmoid: min(max(u + 3, 0), 6)/6
	FusedHardSwish             // hard swish: u·FusedHardSigmoid(u)
)

// Dropout computes inverted dropout. The backward pass is the same call, with the output gradient as x:
//
//	y[i] = x[i] · 1/(1−rate) if keep[i] ≠ 0, else 0
//
// (Srivastava and others, "Dropout: a simple way to prevent neural networks from overfitting", 2014,
// with the scaling in training). The caller provides the mask keep, so that the caller can derive the
// mask from the example alone. y may be the same memory as x.
func Dropout(p *Pool, rate float32, keep []uint8, x, y []float32) {
	const op = "Dropout"
	if !(rate >= 0 && rate < 1) {
		panic(fmt.Sprintf("kernels: %s: a rate of %g, want one from 0 to below 1", op, rate))
	}
	tensor.CheckLength(op, "keep", len(keep), len(x))
	tensor.CheckLength(op, "y", len(y), len(x))
	elementwise.Dropout(p.threadPool(), 1/(1-rate), keep, x, y)
}
