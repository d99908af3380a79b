package measure

import (
	"math"
	"sync"

	"convoy/internal/numeric/fmath"
)

// studentTwoSided returns the probability that Student's t is further than t from 0. freedom is at least FewestGroups − 1.
//
// With u = x ÷ √(freedom + x²), the density is proportional to (1 − u²)^(freedom/2 − 1) between −1 and 1.
func studentTwoSided(t float64, freedom int) float64 {
	return min(1, areaFrom(1/math.Sqrt(1+float64(freedom)/(t*t)), freedom)/areaFrom(0, freedom))
}

// areaFrom integrates that density by Simpson's rule, from a point to where it has fallen by a factor of e³⁰.
func areaFrom(from float64, freedom int) float64 {
	const steps, fall = 256, 30
	to := math.Sqrt(1 - float64((1-float64(from*from))*fmath.Exp(-2*fall/float64(freedom-2))))
	step, sum := float64((to-from)/steps), 0.0
	for i := range steps {
		u, weight := from+float64(float64(i)*step), min(2+2*(i%2), 1+3*i) // 1, 4, 2, 4, 2 and so on
		sum += float64(float64(weight) * fmath.Power(math.Sqrt(max(0, 1-float64(u*u))), freedom-2))
	}
	return sum * step / 3
}

// criticals caches criticalT, because all metrics of all targets need the same one.
var criticals sync.Map

// criticalT returns the t whose twoSided probability is SignificanceLevel.
func criticalT(freedom int) float64 {
	if known, ok := criticals.Load(freedom); ok {
		return known.(float64)
	}
	low, high := 1.0, 3.0
	for range 40 {
		if middle := float64((low + high) / 2); studentTwoSided(middle, freedom) > SignificanceLevel {
			low = middle
		} else {
			high = middle
		}
	}
	criticals.Store(freedom, high)
	return high
}
