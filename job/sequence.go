package job

import "cmp"

// Sequence describes a job's steps. Every epoch consists of its training steps,
// the last of which may be smaller, and then one evaluation on the test
// examples. An evaluation is a step like any other: it has an index, partials
// and a row. But its gradient is empty and it does not change the state,
// except for the few numbers of a plateau schedule.
//
// If the data has validation examples, the epochs evaluate those instead, and
// one last step evaluates the test examples. After an early stop, that step
// replaces the next training step. The model's checkpoint is the state before
// the test. The leader publishes the test's row only after that checkpoint is
// recorded, which the job's end awaits anyway. Otherwise a replica could fetch
// a later state and never write the model.
//
// A job that continues another one also starts at step 0. But its epochs and
// training steps are counted from the beginning of the training, so that both
// jobs together do the same as one longer job.
//
// With LocalSteps, a training step is a round of several batches: see Batches.
type Sequence struct {
	Train, Test  int // examples in an epoch
	Epochs       int // epochs in the whole training; the job runs those after Before
	Before       int // epochs that ran before this job
	Batch        int // examples in a training step
	MicroBatches int // M
	Last         LastBatch
	Val          int // examples; 0 without a validation split
	// Stop is the state at the end of an epoch at which the job stops early, or 0. The recipe
	// does not have it: evaluations decide it.
	Stop int
	// LocalSteps is the largest number of batches in a training step; 0 means 1.
	LocalSteps int
}

// Step is one element of a Sequence.
type Step struct {
	Evaluation bool
	Validation bool // an evaluation of the validation examples
	Final      bool // the evaluation of the test examples that follows validated epochs
	Epoch      int  // epoch of the whole training, from 0
	Index      int  // within the epoch, from 0
	Examples   int
	// Blank marks the evaluation of a job without test examples. It computes nothing, and only ends
	// the epoch or the job. It counts one example, because no step is empty.
	Blank bool
}

// PerEpoch returns the number of steps in an epoch, including its evaluation.
func (s Sequence) PerEpoch() int { return s.TrainingPerEpoch() + 1 }

// TrainingPerEpoch returns the number of training steps in an epoch.
func (s Sequence) TrainingPerEpoch() int {
	if s.LocalSteps > 1 {
		return (s.BatchesPerEpoch() + s.LocalSteps - 1) / s.LocalSteps
	}
	return s.BatchesPerEpoch()
}

// Len returns the number of steps in the job.
func (s Sequence) Len() int { return s.ModelStep() + min(1, s.Val) }

// ModelStep returns the state after the last epoch, which is the job's model.
func (s Sequence) ModelStep() int { return cmp.Or(s.Stop, (s.Epochs-s.Before)*s.PerEpoch()) }

// Overall returns the index of step t in the whole training.
func (s Sequence) Overall(t int) int { return s.Before*s.PerEpoch() + t }

// TrainingBefore returns the number of training steps before step t in the
// whole training.
func (s Sequence) TrainingBefore(t int) int {
	if s.Val > 0 {
		t = min(t, s.ModelStep())
	}
	t = s.Overall(t)
	return t/s.PerEpoch()*s.TrainingPerEpoch() + t%s.PerEpoch()
}

// At returns step t, for 0 ≤ t < Len.
func (s Sequence) At(t int) Step {
	if s.Val > 0 && t >= s.ModelStep() {
		return Step{Evaluation: true, Final: true, Epoch: s.Before + s.ModelStep()/s.PerEpoch() - 1, Index: s.PerEpoch(), Examples: max(s.Test, 1), Blank: s.Test == 0}
	}
	step := Step{Epoch: s.Before + t/s.PerEpoch(), Index: t % s.PerEpoch()}
	if step.Index == s.TrainingPerEpoch() {
		step.Evaluation, step.Validation = true, s.Val > 0
		step.Examples, step.Blank = cmp.Or(s.Val, s.Test, 1), s.Val+s.Test == 0
	} else {
		step.Examples = s.First(step.Index+1) - s.First(step.Index)
	}
	return step
}

// Positions returns the positions [low, high) of the examples in micro-batch m
// of step t. For a training step they are positions in the epoch's order, for
// an evaluation they are indices of its examples. If low == high, the
// micro-batch is empty.
func (s Sequence) Positions(t, m int) (low, high int) {
	step := s.At(t)
	if !step.Evaluation {
		return s.cut(step, m), s.cut(step, m+1)
	}
	return m * step.Examples / s.MicroBatches, (m + 1) * step.Examples / s.MicroBatches
}

// Cuts appends to cuts the boundaries of micro-batches [low, high) of step t,
// relative to the first example: first 0, last the number of examples.
func (s Sequence) Cuts(cuts []int, t, low, high int) []int {
	first, _ := s.Positions(t, low)
	for m := low; m < high; m++ {
		begin, _ := s.Positions(t, m)
		cuts = append(cuts, begin-first)
	}
	_, end := s.Positions(t, high-1)
	return append(cuts, end-first)
}

// EndsEpoch reports whether state t follows an epoch's evaluation.
func (s Sequence) EndsEpoch(t int) bool { return t > 0 && t%s.PerEpoch() == 0 }

// DigestDue reports whether the run's record contains the digest of state t. It
// contains states 0 to 4, every 16th state, and the states before and after
// each evaluation. The last state is one of these.
func (s Sequence) DigestDue(t int) bool {
	return t < 5 || t%16 == 0 || s.At(t).Evaluation || s.At(t-1).Evaluation
}

// CheckpointDue reports whether state t, for 0 ≤ t ≤ Len, is written to disk.
// The model always is. If every > 0, so is the first state after each multiple
// of that many batches. If every == 0, so is the state at the end of each epoch.
// State 0 never is, because it follows from the recipe, and neither is the state
// after a final test, which equals the model.
func (s Sequence) CheckpointDue(every, t int) bool {
	switch {
	case t <= 0, s.Val > 0 && t > s.ModelStep():
		return false
	case t >= s.ModelStep():
		return true
	case every == 0:
		return s.EndsEpoch(t)
	}
	return s.BatchesBefore(t)/every > s.BatchesBefore(t-1)/every
}
