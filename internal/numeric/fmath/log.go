package fmath

import "math"

// Log returns the natural logarithm of x. Log(+Inf) = +Inf, Log(±0) = −Inf,
// Log(x < 0) = NaN, Log(NaN) = NaN.
func Log(x float64) float64 {
	switch {
	case x != x || math.IsInf(x, 1):
		return x
	case x < 0:
		return math.NaN()
	case x == 0:
		return math.Inf(-1)
	}
	m, kf := split(x)
	// With s = f/(2+f): log(1+f) = 2·atanh(s) = 2s + s·R = f − (f²/2 − s(f²/2+R)).
	f := m - 1
	s := f / (2 + f)
	s2 := float64(s * s)
	r := float64(float64(s2*2) * (1.0/3 + float64(s2*atanhTail(s2))))
	half := float64(0.5 * f * f)
	return float64(kf*ln2Hi) - ((half - (float64(s*(half+r)) + float64(kf*ln2Lo))) - f)
}

// atanhTail returns (atanh(s)/s − 1 − s²/3)/s⁴ for s2 = s² ≤ 0.0295.
func atanhTail(s2 float64) float64 {
	p := 1.0/23 + float64(s2*(1.0/25))
	p = 1.0/21 + float64(s2*p)
	p = 1.0/19 + float64(s2*p)
	p = 1.0/17 + float64(s2*p)
	p = 1.0/15 + float64(s2*p)
	p = 1.0/13 + float64(s2*p)
	p = 1.0/11 + float64(s2*p)
	p = 1.0/9 + float64(s2*p)
	p = 1.0/7 + float64(s2*p)
	return 1.0/5 + float64(s2*p)
}

// split returns m in [√½, √2) and a whole number k with x = m·2ᵏ, for x > 0.
func split(x float64) (m, k float64) {
	const sqrt2Mantissa = 0x6a09e667f3bcd // of √2
	e := 0
	if x < 0x1p-1022 {
		x *= 0x1p54
		e = -54
	}
	bits := math.Float64bits(x)
	e += int(bits>>52) - 1023
	mantissa := bits & (1<<52 - 1)
	if mantissa >= sqrt2Mantissa {
		e++
		return math.Float64frombits(1022<<52 | mantissa), float64(e)
	}
	return math.Float64frombits(1023<<52 | mantissa), float64(e)
}
