package kernels

import "math"

// A FusedActivation is the activation that Channelwise and Normalisation apply in their last
// pass. Unlike that of an Activation, its derivative is computed from its argument u. The zero
// value is the identity.
type FusedActivation struct {
	Kind  FusedKind
	Slope float32 // the negative slope, for FusedLeaky
}

// FusedKind names the function of a FusedActivation. internal/gen depends on the order.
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
	fusedKinds       = iota
)

// clamp returns the low and high of a tile that computes the activation, if a tile can.
// Otherwise they are those of the identity.
func (c FusedActivation) clamp() (low, high float32, ok bool) {
	switch c.Kind {
	case FusedReLU:
		return 0, 0, true
	case FusedReLU6:
		return 0, 6, true
	}
	return noLow, 0, c.Kind == FusedIdentity
}

// at returns the activation's value.
func (c FusedActivation) at(u float32) float32 {
	switch c.Kind {
	case FusedIdentity:
		return u
	case FusedReLU:
		return relu(u, 0)
	case FusedReLU6:
		if 6 < u {
			return 6
		}
		return relu(u, 0)
	case FusedLeaky:
		return c.backward(u, u)
	}
	gate, _ := c.gate(u)
	if c.Kind == FusedHardSigmoid {
		return gate
	}
	return u * gate
}

// backward returns g times the activation's derivative.
func (c FusedActivation) backward(u, g float32) float32 {
	switch c.Kind {
	case FusedIdentity:
		return g
	case FusedReLU:
		return reluBackward(u, g)
	case FusedReLU6:
		return reluBackward(6-u, reluBackward(u, g))
	case FusedLeaky:
		if u > 0 {
			return g
		}
		return float32(c.Slope * g)
	}
	gate, slope := c.gate(u)
	if c.Kind == FusedHardSigmoid {
		return float32(g * slope)
	}
	return float32(g * fma(u, slope, gate))
}

// gate returns the factor of u in an activation u·gate(u), and that factor's derivative.
func (c FusedActivation) gate(u float32) (gate, slope float32) {
	switch c.Kind {
	case FusedSiLU:
		gate = sigmoid(u, 0)
		return gate, gate * (1 - gate)
	case FusedHardSigmoid, FusedHardSwish:
		if u > -3 && u < 3 {
			slope = 1.0 / 6
		}
		return float32(FusedActivation{Kind: FusedReLU6}.at(u+3) * (1.0 / 6)), slope
	case FusedGELUTanh:
		square := float32(u * u)
		gate = sigmoid(float32(u*fma(geluCubic, square, geluLinear)), 0)
		return gate, float32(gate*(1-gate)) * fma(3*geluCubic, square, geluLinear)
	}
	return gaussian(u)
}

// The gate of FusedGELUTanh is sigmoid(geluLinear·u + geluCubic·u³).
const (
	geluLinear = 2 * math.Sqrt2 / math.SqrtPi
	geluCubic  = 0.044715 * geluLinear
)

// gaussian returns the normal distribution at u and its density, by formula 26.2.17 of
// Abramowitz and Stegun, "Handbook of Mathematical Functions", 1964, whose error is below
// 7.5e-8. Beyond ±8.9 the density is 0, so that no subnormal numbers slow down later layers.
func gaussian(u float32) (distribution, density float32) {
	if exponent := float32(float32(u*u) * -0.5); exponent > -40 {
		scale, p := expParts(exponent)
		density = fma(p, scale, scale) * (1 / (math.Sqrt2 * math.SqrtPi))
	}
	t := 1 / fma(magnitude(u), 0.2316419, 1)
	p := float32(1.330274429)
	for _, b := range [...]float32{-1.821255978, 1.781477937, -0.356563782, 0.319381530} {
		p = fma(p, t, b)
	}
	tail := float32(float32(p*t) * density)
	if u > 0 {
		return 1 - tail, density
	}
	return tail, density
}
