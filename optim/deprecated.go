package optim

import (
	"convoy/digest"
	"convoy/gradient"
	"convoy/job"
)

// FromJob returns the optimizer that a recipe asks for.
//
// Deprecated: use RuleOf.
func FromJob(o job.Optimizer) SGD { return newSGD(o) }

// NewState returns the state before the first step.
//
// Deprecated: use StateOf, whose tensors have roles.
func NewState(layout []Tensor, params []float32, o SGD) *State {
	return StateOf(o, withRoles(layout), params)
}

// withRoles gives tensors without a role the one that their dimensions suggest: weights
// have at least two, and those of a fully connected layer have two with the bias behind.
func withRoles(layout []Tensor) []Tensor {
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

// An Updater applies gradients with the SGD that each call names.
//
// Deprecated: use Optimizer.
type Updater struct {
	runner Runner
	sgd    SGD
	with   *Optimizer // of sgd
}

// NewUpdater returns an updater that divides its work among r's threads. If r is
// nil, the caller's goroutine does all of it.
//
// Deprecated: use New.
func NewUpdater(r Runner) *Updater { return &Updater{runner: r, with: New(SGD{}, r)} }

func (u *Updater) by(o SGD) *Optimizer {
	if u.sgd != o {
		u.sgd, u.with = o, New(o, u.runner)
	}
	return u.with
}

// Apply is Optimizer.Apply.
func (u *Updater) Apply(s *State, o SGD, g gradient.Vector, lr, clip float32, wantDigest bool) digest.Sum {
	s.Layout = withRoles(s.Layout)
	return u.by(o).Apply(s, g, Step{LR: lr, Clip: clip}, wantDigest)
}

// Digest is s.Digest().
func (u *Updater) Digest(s *State) digest.Sum { return u.with.Digest(s) }

// Gradient is Optimizer.Gradient.
func (u *Updater) Gradient(o SGD, g gradient.Vector, sums digest.Sums) (digest.Gradient, float32) {
	return u.by(o).Gradient(g, sums)
}

// Mean is Optimizer.Mean.
func (u *Updater) Mean(o SGD, round bool, g gradient.Vector, total Total, sums digest.Sums) (digest.Gradient, float32, bool) {
	return u.by(o).Mean(round, g, total, sums)
}

// MeanPart is Optimizer.MeanPart.
func (u *Updater) MeanPart(round bool, f *gradient.Form, part []float32, first int, total Total, examples int) bool {
	return u.with.MeanPart(round, f, part, first, total, examples)
}
