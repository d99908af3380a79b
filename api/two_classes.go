package api

import (
	"math"
	"slices"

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
// Earlier releases have not recorded them, but they mostly follow from the other figures. ok is false if they
// do not. s may be nil.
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
	unpredicted := s.Measured.GetSomeUnpredicted()
	switch recorded := s.Measured.GetCorrectByClass(); {
	case len(recorded) == 2:
		return int(recorded[0]), int(recorded[0])+int(recorded[1]) == total
	case total == 0 || sizes[0] == 0 || slices.Contains(unpredicted, 0):
		return 0, true
	case sizes[1] == 0 || slices.Contains(unpredicted, 1):
		return total, true
	case total == sizes[0]+sizes[1]:
		return sizes[0], true
	}
	// The accuracy and the balanced accuracy are two linear equations for the two counts. With equal sizes
	// they are one equation, and macro F1 does not help: it stays the same if the counts are exchanged.
	balanced, measured := s.Metric(measure.BalancedAccuracy)
	if !measured || sizes[0] == sizes[1] {
		return 0, false
	}
	first, second := float64(sizes[0]), float64(sizes[1])
	solution := (float64(2*balanced*second) - float64(total)) * first / (second - first)
	return int(math.Round(solution)), math.Abs(solution-math.Round(solution)) < 0.01
}
