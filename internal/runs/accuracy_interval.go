package runs

import (
	"convoy/api"
	"convoy/internal/numeric/measure"
)

// FinalEvaluation returns the evaluation of a split with which a job has ended, or nil. The validation split has one
// only in a job without a test.
func FinalEvaluation(s *api.JobStatus, split string) *Evaluated {
	for _, e := range evaluationsOf(s) {
		if e.Split == split {
			return &e
		}
	}
	return nil
}

// AccuracyInterval returns the 95 % confidence interval of a single-label accuracy, which the cautions give too. For
// PooledSplit it is the interval of the metric that apitext.Bounded names, whatever the kind of target.
func (e Evaluated) AccuracyInterval() (low, high float64) {
	if e.Split == PooledSplit { // the mistakes of folds are correlated
		return e.Pooled.GetLow(), e.Pooled.GetHigh()
	}
	return measure.Wilson(e.Scores.Accuracy, e.independent())
}
