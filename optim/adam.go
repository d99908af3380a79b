package optim

import (
	"math"

	"convoy/gradient"
	"convoy/internal/numeric/fmath"
	"convoy/job"
	"convoy/kernels"
)

// Adam is the update rule of torch.optim.Adam (Kingma and Ba, "Adam: a method
// for stochastic optimization", 2015). If Decoupled is set, it is
// torch.optim.AdamW (Loshchilov and Hutter, "Decoupled weight decay
// regularization", 2019). See kernels.Adam for the formulas.
type Adam struct {
	// Beta1 and Beta2 are the decay rates of Adam's first and second moment
	// estimates.
	Beta1, Beta2 float32
	// Epsilon is added to the denominator of Adam's update. It must be
	// positive.
	Epsilon     float32
	WeightDecay float32
	// Decoupled selects AdamW: weight decay shrinks the parameters directly,
	// and does not enter the moment estimates.
	Decoupled bool
	// WeightsOnly exempts biases and normalisation scales from weight decay.
	WeightsOnly bool
	// ClipNorm is the maximum L2 norm of the gradient; a gradient with a larger
	// norm is scaled down. 0 disables clipping.
	ClipNorm float32
}

func newAdamOrAMSGrad(o job.Optimizer) Rule {
	if o.AMSGrad {
		return amsgrad{newAdam(o)}
	}
	return newAdam(o)
}

func newAdam(o job.Optimizer) Adam {
	a := Adam{WeightDecay: o.WeightDecay, Decoupled: o.Type == job.OptimizerAdamW, WeightsOnly: !o.DecayBiases, ClipNorm: o.ClipNorm}
	a.Beta1, a.Beta2, a.Epsilon = o.Moments()
	return a
}

// Slots returns the names of Adam's two state vectors, the first and second
// moments, as PyTorch names them.
func (Adam) Slots() []string { return []string{"exp_avg", "exp_avg_sq"} }

// MaxNorm returns ClipNorm, the threshold for gradient clipping by norm. 0
// disables clipping.
func (o Adam) MaxNorm() float32 { return o.ClipNorm }

// At returns Adam's hyperparameters for step s. Own[0] and Own[1] are the bias
// corrections for the first moment and for the square root of the second
// moment.
func (o Adam) At(s Step, role gradient.Role) kernels.Scalars {
	scalars, n := commonStepHyperparameters(s, role, o.WeightDecay, o.WeightsOnly), s.optimizerStepCount()
	scalars.Own[0] = float32(1 / (1 - fmath.Power(float64(o.Beta1), n)))
	scalars.Own[1] = float32(1 / math.Sqrt(1-fmath.Power(float64(o.Beta2), n)))
	return scalars
}

// Update applies one Adam step to the parameters in b and to their two moment
// estimates.
func (o Adam) Update(b *kernels.Block) { kernels.Adam(b, o.Beta1, o.Beta2, o.Epsilon, o.Decoupled) }
