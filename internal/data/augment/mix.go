package augment

import (
	"image"
	"math"

	"convoy/internal/numeric/fmath"
	"convoy/internal/numeric/rng"
	"convoy/nn"
)

// A Mixture says how the two examples of a pair are mixed.
type Mixture struct {
	share float32         // of the other example in each
	cut   bool            // cutmix, not mixup
	box   image.Rectangle // that cutmix exchanges
}

// Mixture returns that of a pair in an epoch. It mixes inputs of the network, which have height × width
// pixels.
func (g *Augmenter) Mixture(epoch, pair, height, width int) Mixture {
	s := rng.At(g.seed, rng.Pair, uint64(epoch), uint64(pair))
	heads := s.Uint32()>>31 == 1
	if g.Cutmix == 0 || g.Mixup > 0 && heads {
		return Mixture{share: float32(beta(&s, float64(g.Mixup)))}
	}
	// The box lies around a random pixel and ends at the edges, which reduces its share.
	side := math.Sqrt(beta(&s, float64(g.Cutmix)))
	dy, dx := int(side*float64(height))/2, int(side*float64(width))/2
	y, x := below(&s, height), below(&s, width)
	box := image.Rect(x-dx, y-dy, x+dx, y+dy).Intersect(image.Rect(0, 0, width, height))
	return Mixture{share: float32(box.Dx()*box.Dy()) / float32(height*width), cut: true, box: box}
}

// Apply mixes two inputs into each other.
func (m Mixture) Apply(a, b []float32, height, width int) {
	if !m.cut {
		own, other := 1-m.share, m.share
		for i, x := range a {
			y := b[i]
			a[i], b[i] = float32(own*x)+float32(other*y), float32(own*y)+float32(other*x)
		}
		return
	}
	for channel := 0; channel < len(a); channel += height * width {
		for y := m.box.Min.Y; y < m.box.Max.Y; y++ {
			row := channel + y*width
			for i := row + m.box.Min.X; i < row+m.box.Max.X; i++ {
				a[i], b[i] = b[i], a[i]
			}
		}
	}
}

// Labels returns the labels of a mixed example, first the one with the larger share.
func (m Mixture) Labels(own, other int32) (int32, nn.SecondLabel) {
	if m.share > 0.5 {
		return other, nn.SecondLabel{Label: own, Weight: 1 - m.share}
	}
	return own, nn.SecondLabel{Label: other, Weight: m.share}
}

// beta draws from the distribution Beta(α, α): it is x ÷ (x + y) for two Gamma(α) numbers.
func beta(s *rng.Stream, alpha float64) float64 {
	x, y := logGamma(s, alpha), logGamma(s, alpha)
	return 1 / (1 + fmath.Exp(y-x))
}

// logGamma returns the logarithm of a number from the distribution Gamma(α). The number itself
// would underflow for a small α. It is a Gamma(α+1) number times u^(1/α) for a uniform u (Marsaglia
// and Tsang, "A simple method for generating gamma variables", 2000).
func logGamma(s *rng.Stream, alpha float64) float64 {
	d := alpha + 2.0/3
	for {
		x, _ := s.Normals()
		root := 1 + x/math.Sqrt(9*d)
		if root <= 0 {
			continue
		}
		v := float64(root * root * root)
		if fmath.Log(1-s.Float64()) < float64(x*x/2)+float64(d*(1-v+fmath.Log(v))) {
			return fmath.Log(d*v) + fmath.Log(1-s.Float64())/alpha
		}
	}
}
