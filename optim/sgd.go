package optim

import (
	"convoy/gradient"
	"convoy/job"
	"convoy/kernels"
)

// SGD is stochastic gradient descent with momentum and weight decay, as in
// torch.optim.SGD (Sutskever, Martens, Dahl and Hinton, "On the importance of
// initialization and momentum in deep learning", 2013, with the learning rate
// outside the velocity). It clips by norm like torch.nn.utils.clip_grad_norm_
// (Pascanu, Mikolov and Bengio, "On the difficulty of training recurrent neural
// networks", 2013, algorithm 1). With g = clip·grad + WeightDecay·p, a step is
//
//	v = Momentum·v + g
//	p = p − lr·v                    or, with Nesterov, p − lr·(g + Momentum·v)
//
// Without momentum, a step is p = p − lr·g.
type SGD struct {
	// Momentum is SGD's momentum coefficient. With 0, SGD keeps no velocity
	// buffer.
	Momentum float32
	// WeightDecay is the L2 penalty: SGD adds WeightDecay times each parameter
	// to that parameter's gradient.
	WeightDecay float32
	// WeightsOnly exempts biases and normalisation scales from weight decay.
	WeightsOnly bool
	// Nesterov selects Nesterov momentum. It requires a non-zero Momentum.
	Nesterov bool
	// ClipNorm is the maximum L2 norm of the gradient; a gradient with a larger
	// norm is scaled down. 0 disables clipping.
	ClipNorm float32
}

func newSGD(o job.Optimizer) SGD {
	return SGD{
		Momentum: o.Momentum, Nesterov: o.Nesterov,
		WeightDecay: o.WeightDecay, WeightsOnly: !o.DecayBiases, ClipNorm: o.ClipNorm,
	}
}

// Slots returns the name of SGD's only state vector, the velocity, or nil if
// Momentum is 0.
func (o SGD) Slots() []string {
	if o.Momentum == 0 {
		return nil
	}
	return []string{"velocity"}
}

// MaxNorm returns ClipNorm, the threshold for gradient clipping by norm. 0
// disables clipping.
func (o SGD) MaxNorm() float32 { return o.ClipNorm }

// At returns SGD's learning rate, weight decay and gradient clip factor in step
// s, for tensors of the given role.
func (o SGD) At(s Step, role gradient.Role) kernels.Scalars {
	return commonStepHyperparameters(s, role, o.WeightDecay, o.WeightsOnly)
}

// Update applies one SGD step to the parameters in b and to their velocity.
func (o SGD) Update(b *kernels.Block) { kernels.Descend(b, o.Momentum, o.Nesterov) }

// dampenedSGD is SGD with PyTorch's dampening: each step except the first adds
// only (1 − dampening) times the gradient to the velocity.
type dampenedSGD struct {
	SGD
	dampening float32
}

func newPlainOrDampenedSGD(o job.Optimizer) Rule {
	if o.Dampening != 0 && o.Momentum != 0 {
		return dampenedSGD{newSGD(o), o.Dampening}
	}
	return newSGD(o)
}

// At returns SGD's hyperparameters for step s, with the momentum dampening in
// Own[0]. The dampening is 0 in the first step.
func (o dampenedSGD) At(s Step, role gradient.Role) kernels.Scalars {
	scalars := o.SGD.At(s, role)
	if s.optimizerStepCount() > 1 {
		scalars.Own[0] = o.dampening
	}
	return scalars
}

func (o dampenedSGD) Update(b *kernels.Block) {
	original := b.Scalars
	b.Scale *= 1 - b.Own[0]
	b.Decay *= 1 - b.Own[0]
	o.SGD.Update(b)
	b.Scalars = original
}
