package data

import (
	"image"
	"math"

	"convoy/internal/numeric/floats"
	"convoy/internal/numeric/fmath"
	"convoy/internal/numeric/rng"
	"convoy/nn"
)

// Mixes reports whether training examples are mixed with others, so that Mix must follow Train.
func (p *Preparation) Mixes() bool { return p.augment.Mixes() }

// Mix applies mixup or cutmix to examples that Train has prepared: those at the positions from
// first on in an epoch's order. It changes images and labels in place and fills second. labels gets
// the class with the larger share of each image, so that accuracy keeps its meaning.
//
// The examples at the positions 2k and 2k+1 are mixed into each other, with the random numbers of
// pair k, like timm's Mixup in the mode "pair". An odd last example takes the one before it. Mix
// prepares a partner that is not among the images, so the result does not depend on how an epoch is
// divided into calls.
func (p *Preparation) Mix(s Split, order *Order, epoch, first int, images []float32, labels []int32, second []nn.SecondLabel) {
	size := p.Len()
	for k := 0; k < len(labels); k++ {
		position, own := first+k, images[k*size:(k+1)*size]
		m := p.drawMixture(epoch, position/2)
		if position%2 == 0 && k+1 < len(labels) {
			m.apply(own, images[(k+1)*size:(k+2)*size], p.toHeight, p.toWidth)
			a, b := labels[k], labels[k+1]
			labels[k], second[k] = m.labels(a, b)
			k++
			labels[k], second[k] = m.labels(b, a)
			continue
		}
		partner := position ^ 1
		if partner == s.Len() {
			partner = max(position-1, 0)
		}
		w := p.take()
		w.partner.index[0], w.partner.input = order.At(partner), floats.Grown(w.partner.input, size)
		p.Train(s, order.Round(epoch, partner), w.partner.index[:], w.partner.input, w.partner.label[:])
		m.apply(own, w.partner.input, p.toHeight, p.toWidth)
		labels[k], second[k] = m.labels(labels[k], w.partner.label[0])
		p.give(w)
	}
}

// partner is the memory for an example that Mix prepares itself.
type partner struct {
	index [1]int
	label [1]int32
	input []float32
}

// A mixture says how the two examples of a pair are mixed.
type mixture struct {
	share float32         // of the other example in each
	cut   bool            // cutmix, not mixup
	box   image.Rectangle // that cutmix exchanges
}

func (p *Preparation) drawMixture(epoch, pair int) mixture {
	s, a := rng.At(p.seed, rng.Pair, uint64(epoch), uint64(pair)), p.augment.Augment
	heads := s.Uint32()>>31 == 1
	if a.Cutmix == 0 || a.Mixup > 0 && heads {
		return mixture{share: float32(beta(&s, float64(a.Mixup)))}
	}
	// The box lies around a random pixel and ends at the edges, which reduces its share.
	side := math.Sqrt(beta(&s, float64(a.Cutmix)))
	dy, dx := int(side*float64(p.toHeight))/2, int(side*float64(p.toWidth))/2
	y, x := below(&s, p.toHeight), below(&s, p.toWidth)
	box := image.Rect(x-dx, y-dy, x+dx, y+dy).Intersect(image.Rect(0, 0, p.toWidth, p.toHeight))
	return mixture{share: float32(box.Dx()*box.Dy()) / float32(p.toHeight*p.toWidth), cut: true, box: box}
}

// apply mixes two inputs into each other.
func (m mixture) apply(a, b []float32, height, width int) {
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

// labels returns the labels of a mixed example, first the one with the larger share.
func (m mixture) labels(own, other int32) (int32, nn.SecondLabel) {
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
