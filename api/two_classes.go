package api

import (
	"math"

	"convoy/internal/migrate"
	"convoy/internal/numeric/measure"
)

// TwoClassSizes returns the number of evaluated examples of each class, for a single-label set of two classes.
// ok is false if m, which may be nil, has not counted them.
func (m *Measured) TwoClassSizes() (sizes [2]int, ok bool) {
	if m.GetLabels() == 0 || m.Commonest > 1 || m.CommonestExamples > m.Labels {
		return sizes, false
	}
	sizes[m.Commonest], sizes[1-m.Commonest] = int(m.CommonestExamples), int(m.Labels-m.CommonestExamples)
	return sizes, true
}

// TwoClassCorrect returns the number of right answers for the examples of each of two classes with these sizes.
// ok is false if they are not known. s may be nil.
func (s *Scores) TwoClassCorrect(sizes [2]int) (correct [2]int, ok bool) {
	if s == nil {
		return correct, false
	}
	total := int(math.Round(s.Accuracy * float64(sizes[0]+sizes[1])))
	correct[0], ok = s.correctInFirst(sizes, total)
	correct[1] = total - correct[0]
	return correct, ok && min(correct[0], correct[1]) >= 0 && correct[0] <= sizes[0] && correct[1] <= sizes[1]
}

// correctInFirst returns how many of the right answers are for examples of class 0.
func (s *Scores) correctInFirst(sizes [2]int, total int) (n int, ok bool) {
	if recorded := s.Measured.GetCorrectByClass(); len(recorded) == 2 {
		return int(recorded[0]), int(recorded[0])+int(recorded[1]) == total
	}
	old := migrate.TwoClasses{Sizes: sizes, Correct: total, Unpredicted: s.Measured.GetSomeUnpredicted()}
	if balanced, measured := s.Metric(measure.BalancedAccuracy); measured {
		old.BalancedAccuracy = &balanced
	}
	return migrate.CorrectInFirst(old)
}
