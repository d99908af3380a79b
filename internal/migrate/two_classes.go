package migrate

import (
	"math"
	"slices"
)

// TwoClasses is what every release has recorded about an evaluation of two classes.
type TwoClasses struct {
	Sizes       [2]int   // the number of examples of each class
	Correct     int      // the number of right answers in both classes
	Unpredicted []uint32 // the classes that are never the answer
	// BalancedAccuracy is the mean of the two recalls, or nil if it was not measured.
	BalancedAccuracy *float64
}

// CorrectInFirst returns how many of the right answers are for examples of class 0. ok is false if that does not
// follow from the recorded figures.
func CorrectInFirst(e TwoClasses) (n int, ok bool) {
	switch {
	case e.Correct == 0 || e.Sizes[0] == 0 || slices.Contains(e.Unpredicted, 0):
		return 0, true
	case e.Sizes[1] == 0 || slices.Contains(e.Unpredicted, 1):
		return e.Correct, true
	case e.Correct == e.Sizes[0]+e.Sizes[1]:
		return e.Sizes[0], true
	}
	// The accuracy and the balanced accuracy are two linear equations for the two counts. With equal sizes
	// they are one equation, and macro F1 does not help: it stays the same if the counts are exchanged.
	if e.BalancedAccuracy == nil || e.Sizes[0] == e.Sizes[1] {
		return 0, false
	}
	balanced, first, second := *e.BalancedAccuracy, float64(e.Sizes[0]), float64(e.Sizes[1])
	solution := (float64(2*balanced*second) - float64(e.Correct)) * first / (second - first)
	return int(math.Round(solution)), math.Abs(solution-math.Round(solution)) < 0.01
}
