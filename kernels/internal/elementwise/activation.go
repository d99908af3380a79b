package elementwise

import (
	"math"

	"convoy/kernels/internal/isa"
)

// An Activation is an elementwise activation function whose derivative can be computed from its output.
type Activation uint8

// The activation functions, in the same order as kernels.Activation. The last constant is their number.
const (
	Identity Activation = iota
	ReLU
	Sigmoid
	Tanh
	ScaledTanh
	NumActivations = iota
)

// GenericActivations holds the forward and backward function of each activation in pure Go. The generated
// assembly must match them bit for bit.
var GenericActivations = [NumActivations]struct{ Forward, Backward func(x, g float32) float32 }{
	Identity:   {func(x, _ float32) float32 { return x }, func(_, g float32) float32 { return g }},
	ReLU:       {ReLUForward, ReLUBackward},
	Sigmoid:    {SigmoidForward, SigmoidBackward},
	Tanh:       {TanhForward, TanhBackward},
	ScaledTanh: {ScaledTanhForward, ScaledTanhBackward},
}

// ForwardOp returns the elementwise loop that computes the activation. The activation must not be Identity.
func (a Activation) ForwardOp() Op { return 2 * Op(a-ReLU) }

// BackwardOp returns the elementwise loop that computes the activation's gradient. The activation must not
// be Identity.
func (a Activation) BackwardOp() Op { return a.ForwardOp() + 1 }

func ReLUForward(x, _ float32) float32 {
	if 0 > x {
		return 0
	}
	return x
}

func ReLUBackward(y, gy float32) float32 {
	if y > 0 {
		return gy
	}
	return 0
}

func SigmoidForward(x, _ float32) float32 {
	v := -x
	if sigmoidExpMinArg > v {
		v = sigmoidExpMinArg
	}
	if sigmoidExpMaxArg < v {
		v = sigmoidExpMaxArg
	}
	scale, p := ExpAsPowerOfTwoAndExpm1(v)
	return 1 / isa.FMA(1+p, scale, 1)
}

// The sigmoid clamps −x to [sigmoidExpMinArg, sigmoidExpMaxArg], the domain of ExpAsPowerOfTwoAndExpm1.
// Outside of this range, the sigmoid rounds to 1 or 0 anyway.
const sigmoidExpMinArg, sigmoidExpMaxArg = -87, 89

func SigmoidBackward(y, gy float32) float32 { return gy * float32(y*(1-y)) }

func TanhForward(x, _ float32) float32 {
	a := -Abs(x)
	if tanhMinArg > a {
		a = tanhMinArg
	}
	scale, p := ExpAsPowerOfTwoAndExpm1(a + a)
	e := isa.FMA(scale, p, scale-1)
	return math.Float32frombits(math.Float32bits(e/(2+e))&^float32SignBit | math.Float32bits(x)&float32SignBit)
}

// tanhMinArg is the argument below which tanh rounds to −1.
const tanhMinArg = -20

func TanhBackward(y, gy float32) float32 { return gy * float32((1-y)*(1+y)) }

// The scaled tanh is scaledTanhAmplitude·tanh(scaledTanhInputScale·x). Its derivative is
// (scaledTanhAmplitude−y)·(scaledTanhAmplitude+y)·scaledTanhDerivativeScale.
const (
	scaledTanhAmplitude       = 1.7159
	scaledTanhInputScale      = 2.0 / 3
	scaledTanhDerivativeScale = scaledTanhInputScale / scaledTanhAmplitude
)

func ScaledTanhForward(x, _ float32) float32 {
	return scaledTanhAmplitude * TanhForward(float32(scaledTanhInputScale*x), 0)
}

func ScaledTanhBackward(y, gy float32) float32 {
	return gy * float32(float32((scaledTanhAmplitude-y)*(scaledTanhAmplitude+y))*scaledTanhDerivativeScale)
}

const float32SignBit = 1 << 31

func Abs(x float32) float32 { return math.Float32frombits(math.Float32bits(x) &^ float32SignBit) }

// The constants of the exponential function, ExpAsPowerOfTwoAndExpm1. ln2High is the float32 nearest to ln
// 2, and ln2Low is the remainder. Adding expRoundingBias to a small number leaves the nearest integer plus
// 127 in the low bits. expCoeff2 to expCoeff6 are the coefficients of a polynomial for (eʳ − 1 − r)/r².
// They minimise the greatest error of eʳ−1 relative to r for |r| ≤ ln 2/2 (Remez). That error is 0.24 ulp
// of a float32.
const (
	log2e           = 1.44269504088896341
	ln2High         = 0x1.62e43p-1
	ln2Low          = math.Ln2 - ln2High
	expRoundingBias = 3<<22 + 127

	expCoeff2 = 0x1p-1
	expCoeff3 = 0x1.5554aap-3
	expCoeff4 = 0x1.555538p-5
	expCoeff5 = 0x1.122c52p-7
	expCoeff6 = 0x1.6cd79p-10
)

// ExpAsPowerOfTwoAndExpm1 returns scale and p with exp(x) = scale·(1 + p) for −87 ≤ x ≤ 89. scale is a power
// of two, or +Inf from 88.37 on. The reduction to |r| ≤ ln 2/2 and the order of operations are
// from Cody and Waite, "Software Manual for the Elementary Functions", 1980, with fused
// products.
func ExpAsPowerOfTwoAndExpm1(x float32) (scale, p float32) {
	shifted := isa.FMA(x, log2e, expRoundingBias)
	k := shifted - expRoundingBias
	r := isa.FMA(k, -ln2Low, isa.FMA(k, -ln2High, x))
	p = isa.FMA(expCoeff6, r, expCoeff5)
	p = isa.FMA(p, r, expCoeff4)
	p = isa.FMA(p, r, expCoeff3)
	p = isa.FMA(p, r, expCoeff2)
	p = isa.FMA(float32(r*r), p, r)
	return math.Float32frombits(math.Float32bits(shifted) << 23), p
}

// ActivationConstants returns the constants of this file by the names of their macros in the GPU's kernels.
func ActivationConstants() map[string]any {
	return map[string]any{
		"ACTIVATION_RELU": ReLU, "ACTIVATION_SIGMOID": Sigmoid, "ACTIVATION_TANH": Tanh, "ACTIVATION_SCALED_TANH": ScaledTanh,
		"SIGMOID_EXP_MIN_ARG": float32(sigmoidExpMinArg), "SIGMOID_EXP_MAX_ARG": float32(sigmoidExpMaxArg),
		"TANH_MIN_ARG":          float32(tanhMinArg),
		"SCALED_TANH_AMPLITUDE": float32(scaledTanhAmplitude), "SCALED_TANH_INPUT_SCALE": float32(scaledTanhInputScale),
		"SCALED_TANH_DERIVATIVE_SCALE": float32(scaledTanhDerivativeScale),
		"EXP_LOG2E":                    float32(log2e), "EXP_LN2_HIGH": float32(ln2High), "EXP_LN2_LOW": float32(ln2Low),
		"EXP_ROUNDING_BIAS": float32(expRoundingBias),
		"EXP_COEFF2":        float32(expCoeff2), "EXP_COEFF3": float32(expCoeff3), "EXP_COEFF4": float32(expCoeff4),
		"EXP_COEFF5": float32(expCoeff5), "EXP_COEFF6": float32(expCoeff6),
	}
}
