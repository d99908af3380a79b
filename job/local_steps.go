package job

import "errors"

// This file has what local_steps changes. A training step of the Sequence is then a round, which
// takes the place of several batches. Each micro-batch is a replica: it starts from the round's
// state with an optimizer of zeros, takes one local step for each batch, and returns by how much its
// parameters fell. The outer optimizer applies the mean (Douillard et al., "DiLoCo: distributed
// low-communication training of language models", 2023, whose replicas keep their optimizers).

const maxLocalSteps = 4096

// These are the defaults of the outer optimizer; docs/reference/studies.md has the experiment.
// Nesterov's momentum β is stable while a change, times the rate, is less than (2+2β)/(1+2β) of the way
// to the minimum. Replicas with a momentum overshoot it, so the rate is below 1.
const (
	outerLR       = 0.7
	outerMomentum = 0.85
)

// Outer holds the settings of the outer optimizer, which is SGD with Nesterov's momentum. A recipe
// with local steps has both, and any other has none.
type Outer struct {
	LR       Optional `json:"lr,omitzero"`
	Momentum Optional `json:"momentum,omitzero"`
}

// Local reports whether the recipe's training steps are rounds of local steps (local SGD).
func (r Recipe) Local() bool { return r.LocalSteps > 1 }

// completeOuter gives a recipe with local steps both settings of the outer optimizer, and any other none.
func completeOuter(r *Recipe, f *File) {
	r.Outer = Outer{}
	if r.Local() {
		r.Outer = Outer{Given(f.Outer.LR.Or(outerLR)), Given(f.Outer.Momentum.Or(outerMomentum))}
	}
}

// leaveRounds drops the outer optimizer after an override has turned rounds off. Settings from
// overrides stay, so that Check rejects them.
func (f *File) leaveRounds(former int) {
	if former > 1 && f.LocalSteps == 1 && !f.Overridden("outer.lr") && !f.Overridden("outer.momentum") {
		f.Outer = Outer{}
	}
}

func (f File) checkOuter() error {
	if f.LocalSteps <= 1 && f.Outer != (Outer{}) {
		return errors.New("outer is for rounds of local steps: set local_steps, for example to 8, or leave outer out")
	}
	return nil
}

// checkLocalSteps checks the keys of a recipe, which may come from another process.
func (r Recipe) checkLocalSteps() error {
	switch {
	case r.LocalSteps == 0 && r.Outer == Outer{}:
		return nil
	case r.LocalSteps < 2 || !r.Outer.LR.given || !r.Outer.Momentum.given || r.Factors != "":
		return errors.New("local_steps: a recipe has 2 or more, with outer.lr and outer.momentum and without factors")
	}
	return inRange("local_steps", r.LocalSteps, 2, maxLocalSteps)
}

// BatchesPerEpoch returns the number of batches in an epoch. Each is one step of the job's
// optimizer, and is what people count as a training step.
func (s Sequence) BatchesPerEpoch() int { return (s.Trained() + s.Batch - 1) / s.Batch }

// BatchesBefore returns the number of batches before step t in the whole training.
func (s Sequence) BatchesBefore(t int) int { return s.batchesIn(s.TrainingBefore(t)) }

// Batches returns the number of batches in step t: 0 in an evaluation, 1 in a training step, and
// up to LocalSteps in a round.
func (s Sequence) Batches(t int) int { return s.BatchesBefore(t+1) - s.BatchesBefore(t) }

// batchesIn returns the number of batches in the first n training steps. An epoch's rounds differ
// by at most one batch, and its last round is a long one.
func (s Sequence) batchesIn(n int) int {
	if s.LocalSteps <= 1 || n == 0 {
		return n
	}
	batches, rounds := s.BatchesPerEpoch(), s.TrainingPerEpoch()
	return n/rounds*batches + n%rounds*batches/rounds
}

// LocalPositions returns the part of Positions(t, m) that replica m takes in its local step k, for
// 0 ≤ k < Batches(t). If low == high, the replica leaves that step out.
func (s Sequence) LocalPositions(t, m, k int) (low, high int) {
	first, end := s.Positions(t, m)
	steps := s.Batches(t)
	return first + k*(end-first)/steps, first + (k+1)*(end-first)/steps
}
