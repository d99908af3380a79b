package optim

import (
	"math"

	"convoy/gradient"
	"convoy/internal/numeric/fmath"
	"convoy/kernels"
)

// amsgrad is the AMSGrad variant of Adam, which divides by the maximum of all
// second-moment estimates so far (Reddi, Kale and Kumar, 2018).
type amsgrad struct{ Adam }

func (o amsgrad) Slots() []string { return append(o.Adam.Slots(), "max_exp_avg_sq") }

func (o amsgrad) Update(b *kernels.Block) {
	rate, decay, keep := b.LR*b.Own[0], b.Decay, float32(1)
	if o.Decoupled {
		decay, keep = 0, 1-float32(b.LR*b.Decay)
	}
	for row := range b.Rows {
		p, m, v, largest := b.Row(b.Params, row), b.Row(b.Slots[0], row), b.Row(b.Slots[1], row), b.Row(b.Slots[2], row)
		for i, g := range b.Gradient(row) {
			g = float32(b.Scale*g) + float32(decay*p[i])
			largest[i] = max(largest[i], updateMovingAverage(&v[i], float32(g*g), o.Beta2))
			p[i] = float32(keep*p[i]) - rate*updateMovingAverage(&m[i], g, o.Beta1)/(float32(b.Own[1]*sqrt32(largest[i]))+o.Epsilon)
		}
	}
}

// adamax is torch.optim.Adamax, which divides by a decaying maximum of the gradient's magnitude.
type adamax struct{ Adam }

// Slots returns the names of Adamax's two state vectors. Both names differ from
// Adam's, so that a run that switches between the two optimizers inherits
// neither moment: a single inherited moment would not match the other one.
func (adamax) Slots() []string { return []string{"adamax_exp_avg", "exp_inf"} }

func (o adamax) Update(b *kernels.Block) {
	rate := b.LR * b.Own[0]
	for row := range b.Rows {
		p, m, largest := b.Row(b.Params, row), b.Row(b.Slots[0], row), b.Row(b.Slots[1], row)
		for i, g := range b.Gradient(row) {
			g = scaledGradWithWeightDecay(b, g, p[i])
			largest[i] = max(o.Beta2*largest[i], max(g, -g)+o.Epsilon)
			p[i] -= rate * updateMovingAverage(&m[i], g, o.Beta1) / largest[i]
		}
	}
}

// nadam is torch.optim.NAdam with its default momentum_decay (Dozat, 2016): Adam with Nesterov's momentum.
type nadam struct{ Adam }

// At returns NAdam's hyperparameters for step s. Own[0] is the coefficient of
// the first moment in the update direction, and Own[2] is the coefficient of
// the gradient.
func (o nadam) At(s Step, role gradient.Role) kernels.Scalars {
	const momentumDecay = 0.004
	base := fmath.Exp(momentumDecay * fmath.Log(0.96))
	mu := func(n int) float64 { return float64(float64(o.Beta1) * (1 - float64(fmath.Power(base, n)/2))) }
	n, product := s.optimizerStepCount(), 1.0
	// The product of NAdam's momentum coefficients is cut off after 64
	// steps. Each of those coefficients is at most about ½, so the product
	// is then too small to change the result.
	for i := range min(n, 64) {
		product = float64(product * mu(i+1))
	}
	scalars := o.Adam.At(s, role)
	scalars.Own[0] = float32(mu(n+1) / (1 - float64(product*mu(n+1))))
	scalars.Own[2] = float32((1 - mu(n)) / (1 - product))
	return scalars
}

func (o nadam) Update(b *kernels.Block) {
	for row := range b.Rows {
		p, m, v := b.Row(b.Params, row), b.Row(b.Slots[0], row), b.Row(b.Slots[1], row)
		for i, g := range b.Gradient(row) {
			g = scaledGradWithWeightDecay(b, g, p[i])
			direction := float32(b.Own[0]*updateMovingAverage(&m[i], g, o.Beta1)) + float32(b.Own[2]*g)
			p[i] -= b.LR * direction / (float32(b.Own[1]*sqrt32(updateMovingAverage(&v[i], float32(g*g), o.Beta2))) + o.Epsilon)
		}
	}
}

// radam is torch.optim.RAdam, rectified Adam (Liu et al., 2020). It ignores the
// second moment during the first steps, while that estimate is unreliable.
// Afterwards it scales the learning rate down according to the estimate's
// variance.
type radam struct{ Adam }

// At returns RAdam's hyperparameters for step s, in a form that lets Adam's
// kernel compute both the initial unrectified steps and the later rectified
// ones. The update's denominator is Own[1]·√v + Own[2], where v is the second
// moment.
func (o radam) At(s Step, role gradient.Role) kernels.Scalars {
	scalars, forgotten := o.Adam.At(s, role), fmath.Power(float64(o.Beta2), s.optimizerStepCount())
	longest := 2/(1-float64(o.Beta2)) - 1
	length := longest - float64(2*s.optimizerStepCount())*forgotten/(1-forgotten)
	if length <= 5 {
		scalars.Own[1], scalars.Own[2] = 0, 1
		return scalars
	}
	scalars.Own[0] *= float32(math.Sqrt((length - 4) * (length - 2) * longest / ((longest - 4) * (longest - 2) * length)))
	scalars.Own[2] = scalars.Own[1] * o.Epsilon
	return scalars
}

func (o radam) Update(b *kernels.Block) { kernels.Adam(b, o.Beta1, o.Beta2, b.Own[2], false) }
