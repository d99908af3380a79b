package api

import (
	"cmp"
	"slices"
)

// Sums are the totals over a step's examples, which all kinds of rows have.
type Sums interface {
	GetLossSum() float64
	GetCorrect() uint32
	GetTop5() uint32
	GetExamples() uint32
	GetMeasured() *Measured
}

// ScoresOf divides a step's totals by the number of its examples.
func ScoresOf(r Sums) *Scores {
	n := float64(max(1, r.GetExamples()))
	return &Scores{Loss: r.GetLossSum() / n, Accuracy: float64(r.GetCorrect()) / n, Top5: float64(r.GetTop5()) / n, Measured: r.GetMeasured()}
}

// NewEvaluated describes a state by its validation figures, or by its test figures if those are nil.
func NewEvaluated(step uint64, epoch uint32, validation, test *Scores) *Evaluated {
	if validation != nil {
		test = nil
	}
	return &Evaluated{Step: step, Epoch: epoch, Validation: validation, TestLoss: test.GetLoss(), TestAccuracy: test.GetAccuracy(), TestMeasured: test.GetMeasured()}
}

// Deciding returns the figures by which states are compared: the validation's if the job has
// validation examples, else the test's.
func (e *Evaluated) Deciding() *Scores {
	return cmp.Or(e.GetValidation(), &Scores{Loss: e.GetTestLoss(), Accuracy: e.GetTestAccuracy(), Measured: e.GetTestMeasured()})
}

// Deciding returns the figures by which trials are ranked: the validation's if the trial has
// validation examples, else the test's.
func (t *Trial) Deciding() *Scores {
	return cmp.Or(t.GetValidation(), &Scores{Loss: t.GetTestLoss(), Accuracy: t.GetTestAccuracy(), Measured: t.GetTestMeasured()})
}

// Tested reports whether the trial has test figures. With validation examples it gets them only
// at its end.
func (t *Trial) Tested() bool {
	return t.GetEpochs() > 0 && (t.GetValidation() == nil || t.GetOutcome() == Outcome_OUTCOME_FINISHED)
}

// Test returns the trial's test figures, or nil unless it is Tested.
func (t *Trial) Test() *Scores {
	if !t.Tested() {
		return nil
	}
	return &Scores{Loss: t.TestLoss, Accuracy: t.TestAccuracy, Measured: t.TestMeasured}
}

// Test returns the job's last test figures, or nil.
func (s *JobStatus) Test() *Scores {
	if !s.GetHasTest() {
		return nil
	}
	return &Scores{Loss: s.TestLoss, Accuracy: s.TestAccuracy, Top5: s.TestTop5, Measured: s.TestMeasured}
}

// BestTest returns the test figures of the best state. With validation examples only the last
// state is tested, so they are nil unless that is the best.
func (s *JobStatus) BestTest() *Scores {
	switch b := s.GetBest(); {
	case b == nil:
	case b.Validation == nil:
		return b.Deciding()
	case b.Epoch == s.Epoch:
		return s.Test()
	}
	return nil
}

// ModelStep returns the step of the job's last checkpoint. That is its number of steps, without a
// final test, which changes no state.
func (s *JobStatus) ModelStep() uint64 {
	if s.GetValidation() != nil && (s.HasTest || s.Phase != Phase_PHASE_FINISHED) {
		return s.Steps - 1
	}
	return s.GetSteps()
}

// Split names the examples of an evaluation: "validation" or "test".
func (r *LedgerRow) Split() string {
	if r.GetValidation() {
		return "validation"
	}
	return "test"
}

// SplitOf names the examples that decide in a job, trial or state with these validation figures.
func SplitOf(validation *Scores) string {
	if validation == nil {
		return "test"
	}
	return "validation"
}

// SplitOfAll names the examples that decide in several jobs or trials.
func SplitOfAll[J any](jobs []J, validates func(J) bool) string {
	switch {
	case !slices.ContainsFunc(jobs, validates):
		return "test"
	case slices.ContainsFunc(jobs, func(j J) bool { return !validates(j) }):
		return "validation or test"
	}
	return "validation"
}

// Split names the examples by which the sweep ranks its trials.
func (r *SweepRecord) Split() string {
	return SplitOfAll(r.GetTrials(), func(t *Trial) bool { return t.Validation != nil })
}

// Pooled returns the figures of the job's folds without a loss, or nil.
func (s *JobStatus) Pooled() *Scores {
	v := s.GetCrossValidation()
	if v == nil {
		return nil
	}
	return &Scores{Accuracy: v.Accuracy, Measured: cmp.Or(v.Measured, &Measured{Metrics: v.Metrics})}
}
