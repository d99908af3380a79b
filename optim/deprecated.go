package optim

import (
	"convoy/digest"
	"convoy/gradient"
	"convoy/job"
)

// FromJob converts a job's optimizer settings to an SGD update rule.
//
// Deprecated: use RuleOf.
func FromJob(o job.Optimizer) SGD { return newSGD(o) }

// NewState returns the training state before the first step of SGD: the
// parameters params and zeroed optimizer state. It infers each tensor's role
// (weight or bias) from its shape.
//
// Deprecated: use StateOf, whose tensors declare their roles.
func NewState(layout []Tensor, params []float32, o SGD) *State {
	return StateOf(o, withInferredRoles(layout), params)
}

// withInferredRoles returns a copy of layout in which tensors without a role
// get one from their shape. A tensor with two or more dimensions is a weight,
// and any other tensor is a bias. A two-dimensional weight that is followed by
// a matching bias is marked as a fully connected layer.
func withInferredRoles(layout []Tensor) []Tensor {
	all := make([]Tensor, len(layout))
	for i, t := range layout {
		if t.Role == 0 {
			t.Role = gradient.Bias
			if len(t.Dims) > 1 {
				t.Role = gradient.Weight
			}
			t.Factors = len(t.Dims) == 2 && i+1 < len(layout) && len(layout[i+1].Dims) == 1 && layout[i+1].Dims[0] == t.Dims[0]
		}
		all[i] = t
	}
	return all
}

// An Updater applies gradients with SGD. Unlike an Optimizer, it takes the SGD
// hyperparameters as an argument of each call.
//
// Deprecated: use Optimizer.
type Updater struct {
	runner Runner
	sgd    SGD
	// optimizer does the Updater's work. It is replaced whenever a call passes
	// SGD hyperparameters that differ from sgd.
	optimizer *Optimizer
}

// NewUpdater returns an SGD Updater that divides its work among r's threads. If
// r is nil, all work runs on the calling goroutine.
//
// Deprecated: use New.
func NewUpdater(r Runner) *Updater { return &Updater{runner: r, optimizer: New(SGD{}, r)} }

func (u *Updater) optimizerFor(o SGD) *Optimizer {
	if u.sgd != o {
		u.sgd, u.optimizer = o, New(o, u.runner)
	}
	return u.optimizer
}

// Apply performs one SGD step on the training state s with the gradient g, the
// learning rate lr and the clip factor clip. See Optimizer.Apply.
func (u *Updater) Apply(s *State, o SGD, g gradient.Vector, lr, clip float32, wantDigest bool) digest.Sum {
	s.Layout = withInferredRoles(s.Layout)
	return u.optimizerFor(o).Apply(s, g, Step{LR: lr, Clip: clip}, wantDigest)
}

// Digest returns the same hash of the training state as s.Digest, but computes
// it with the Updater's threads.
func (u *Updater) Digest(s *State) digest.Sum { return u.optimizer.Digest(s) }

// Gradient returns the digest (hash) of the gradient g, and the factor that
// clips g to the norm o.ClipNorm. See Optimizer.Gradient.
func (u *Updater) Gradient(o SGD, g gradient.Vector, sums digest.Sums) (digest.Gradient, float32) {
	return u.optimizerFor(o).Gradient(g, sums)
}

// Mean divides a summed gradient by the number of examples. It returns the
// mean's digest (hash), its clip factor, and whether it is finite. See
// Optimizer.Mean.
func (u *Updater) Mean(o SGD, roundToBF16 bool, g gradient.Vector, writeSum Total, sums digest.Sums) (digest.Gradient, float32, bool) {
	return u.optimizerFor(o).Mean(roundToBF16, g, writeSum, sums)
}

// MeanPart writes one range of the mean gradient to dst, and reports whether
// that range is finite. See Optimizer.MeanPart.
func (u *Updater) MeanPart(roundToBF16 bool, f *gradient.Form, dst []float32, offset int, writeSum Total, numExamples int) bool {
	return u.optimizer.MeanPart(roundToBF16, f, dst, offset, writeSum, numExamples)
}
