package api

import "cmp"

// Sums are the totals over a step's examples, which all kinds of rows have.
type Sums interface {
	GetLossSum() float64
	GetCorrect() uint32
	GetTop5() uint32
	GetExamples() uint32
}

// ScoresOf divides a step's totals by the number of its examples.
func ScoresOf(r Sums) *Scores {
	n := float64(max(1, r.GetExamples()))
	return &Scores{Loss: r.GetLossSum() / n, Accuracy: float64(r.GetCorrect()) / n, Top5: float64(r.GetTop5()) / n}
}

// Deciding returns the figures by which states are compared: the validation's if the job has
// validation examples, else the test's.
func (e *Evaluated) Deciding() *Scores {
	return cmp.Or(e.GetValidation(), &Scores{Loss: e.GetTestLoss(), Accuracy: e.GetTestAccuracy()})
}

// Deciding returns the figures by which trials are ranked: the validation's if the trial has
// validation examples, else the test's.
func (t *Trial) Deciding() *Scores {
	return cmp.Or(t.GetValidation(), &Scores{Loss: t.GetTestLoss(), Accuracy: t.GetTestAccuracy()})
}

// Tested reports whether the trial has test figures. With validation examples it gets them only
// at its end.
func (t *Trial) Tested() bool {
	return t.GetEpochs() > 0 && (t.GetValidation() == nil || t.GetOutcome() == Outcome_OUTCOME_FINISHED)
}

// SplitOf names the examples that decide in a job, trial or state with these validation figures.
func SplitOf(validation *Scores) string {
	if validation == nil {
		return "test"
	}
	return "validation"
}
