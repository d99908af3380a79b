package elementwise

import (
	"math"

	"convoy/kernels/internal/isa"
)

// An Activation is a function of each value whose derivative follows from its result.
type Activation uint8

// The activations, in the order of kernels.Activation.
const (
	Identity Activation = iota
	ReLU
	Sigmoid
	Tanh
	ScaledTanh
	Activations = iota
)

// GenericActivations are the reference for the generated loops.
var GenericActivations = [Activations]struct{ Forward, Backward func(x, g float32) float32 }{
	Identity:   {func(x, _ float32) float32 { return x }, func(_, g float32) float32 { return g }},
	ReLU:       {ReLUOf, ReLUBackward},
	Sigmoid:    {SigmoidOf, SigmoidBackward},
	Tanh:       {TanhOf, TanhBackward},
	ScaledTanh: {ScaledTanhOf, ScaledTanhBackward},
}

// Forward and backward return the elementwise loops of an activation other than Identity.
func (a Activation) Forward() Op  { return 2 * Op(a-ReLU) }
func (a Activation) Backward() Op { return a.Forward() + 1 }

func ReLUOf(x, _ float32) float32 {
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

func SigmoidOf(x, _ float32) float32 {
	v := -x
	if sigmoidLow > v {
		v = sigmoidLow
	}
	if sigmoidTop < v {
		v = sigmoidTop
	}
	scale, p := ExpParts(v)
	return 1 / isa.FMA(1+p, scale, 1)
}

// sigmoid clamps −x to this range, outside of which its result is 1 or 0.
const sigmoidLow, sigmoidTop = -87, 89

func SigmoidBackward(y, gy float32) float32 { return gy * float32(y*(1-y)) }

func TanhOf(x, _ float32) float32 {
	a := -Magnitude(x)
	if tanhLow > a {
		a = tanhLow
	}
	scale, p := ExpParts(a + a)
	e := isa.FMA(scale, p, scale-1)
	return math.Float32frombits(math.Float32bits(e/(2+e))&^sign | math.Float32bits(x)&sign)
}

// tanhLow is the argument below which tanh rounds to −1.
const tanhLow = -20

func TanhBackward(y, gy float32) float32 { return gy * float32((1-y)*(1+y)) }

// The scaled tanh is tanhHeight·tanh(tanhWidth·x). Its derivative is
// (tanhHeight−y)·(tanhHeight+y)·tanhSlope.
const (
	tanhHeight = 1.7159
	tanhWidth  = 2.0 / 3
	tanhSlope  = tanhWidth / tanhHeight
)

func ScaledTanhOf(x, _ float32) float32 { return tanhHeight * TanhOf(float32(tanhWidth*x), 0) }

func ScaledTanhBackward(y, gy float32) float32 {
	return gy * float32(float32((tanhHeight-y)*(tanhHeight+y))*tanhSlope)
}

const sign = 1 << 31

func Magnitude(x float32) float32 { return math.Float32frombits(math.Float32bits(x) &^ sign) }

// Constants of ExpParts. ln2High is the float32 nearest to ln 2, and ln2Low the remainder.
// Adding expMagic to a small number leaves the nearest integer plus 127 in the low bits. exp2
// to exp6 are the coefficients of (eʳ − 1 − r)/r² that minimize the greatest error of eʳ−1
// relative to r for |r| ≤ ln 2/2 (Remez). That error is 0.24 of a float32's last place.
const (
	log2e    = 1.44269504088896341
	ln2High  = 0x1.62e43p-1
	ln2Low   = math.Ln2 - ln2High
	expMagic = 3<<22 + 127

	exp2 = 0x1p-1
	exp3 = 0x1.5554aap-3
	exp4 = 0x1.555538p-5
	exp5 = 0x1.122c52p-7
	exp6 = 0x1.6cd79p-10
)

// ExpParts returns scale and p with exp(x) = scale·(1 + p) for −87 ≤ x ≤ 89. scale is a power
// of two, or +Inf from 88.37 on. The reduction to |r| ≤ ln 2/2 and the order of operations are
// from Cody and Waite, "Software Manual for the Elementary Functions", 1980, with fused
// products.
func ExpParts(x float32) (scale, p float32) {
	shifted := isa.FMA(x, log2e, expMagic)
	k := shifted - expMagic
	r := isa.FMA(k, -ln2Low, isa.FMA(k, -ln2High, x))
	p = isa.FMA(exp6, r, exp5)
	p = isa.FMA(p, r, exp4)
	p = isa.FMA(p, r, exp3)
	p = isa.FMA(p, r, exp2)
	p = isa.FMA(float32(r*r), p, r)
	return math.Float32frombits(math.Float32bits(shifted) << 23), p
}
