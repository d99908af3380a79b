package measure

import (
	"slices"

	"convoy/internal/numeric/fmath"
)

// Softmax returns exp(x[i]) ÷ Σ exp(x[j]). It subtracts the largest score first, to avoid
// overflow.
func Softmax(scores []float32) []float64 {
	top := slices.Max(scores)
	p := make([]float64, len(scores))
	sum := 0.0
	for i, x := range scores {
		p[i] = fmath.Exp(float64(x) - float64(top))
		sum += p[i]
	}
	for i := range p {
		p[i] /= sum
	}
	return p
}
