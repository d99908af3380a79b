package evaluate

import (
	"math"
	"slices"

	"convoy/internal/lists"
	"convoy/internal/numeric/measure"
)

// These are the verdicts about the new network.
const (
	Better  = "better"
	Worse   = "worse"
	Unclear = "unclear" // also that of a trade-off
)

// rateLevel is the significance level at which the sensitivity or the specificity decides a verdict by itself. The
// test of the accuracy already has measure.SignificanceLevel, and all three together stay below 6 %.
const rateLevel = 0.01

// rateMargin is the change of a rate that stands against a verdict although chance can explain it. Positive images
// are often too few for a test, and a model that finds 5 of 9 instead of all must not be called better.
const rateMargin = 0.05

// These are the directions of a change, as seen by the new network.
const (
	up   = 1
	down = -1
)

// Verdict says what the tests have found. With a positive class, a network is better if its accuracy, sensitivity or
// specificity is significantly higher, and neither of the two rates has fallen significantly or by more than rateMargin.
func (c Changes) Verdict() string {
	switch {
	case c.IsTradeOff():
		return Unclear
	case c.proves(up):
		return Better
	case c.proves(down):
		return Worse
	}
	return Unclear
}

// IsTradeOff reports whether the new network has gained in one respect, and lost sensitivity or specificity for it,
// or the reverse.
func (c Changes) IsTradeOff() bool {
	opposite := c.rateMoved(up, measure.SignificanceLevel, 1) && c.rateMoved(down, measure.SignificanceLevel, 1)
	return opposite || c.proves(up) && c.rateMoved(down, measure.SignificanceLevel, rateMargin) || c.proves(down) && c.rateMoved(up, measure.SignificanceLevel, rateMargin)
}

// proves reports whether a test is significant in a direction.
func (c Changes) proves(direction float64) bool {
	return c.Test.Significant() && c.Improved == (direction == up) || c.rateMoved(direction, rateLevel, 1)
}

// rateMoved reports whether the sensitivity or the specificity has changed in a direction, either significantly at a
// level or by more than a margin. No change exceeds the margin 1.
func (c Changes) rateMoved(direction, level, margin float64) bool {
	if c.Rates == nil {
		return false
	}
	return slices.ContainsFunc([]Change{c.Rates.Sensitivity, c.Rates.Specificity}, func(rate Change) bool {
		return rate.Test.Difference*direction > 0 && (rate.Test.P <= level || math.Abs(rate.Test.Difference) > margin)
	})
}

// declined returns the classes that the new network finds less often, significantly and by more than rateMargin. The
// level is divided among all classes that have examples (Bonferroni's correction).
func (c Changes) declined() []ClassChanges {
	tested := lists.Where(c.ByClass, func(s ClassChanges) bool { return s.Examples > 0 })
	return lists.Where(tested, func(s ClassChanges) bool {
		return s.Test.Difference < -rateMargin && s.Test.P <= measure.SignificanceLevel/float64(len(tested))
	})
}

// declined returns the targets whose error has grown significantly, with the same correction.
func (c ErrorChanges) declined() []TargetChange {
	return lists.Where(c.Targets, func(t TargetChange) bool {
		return t.Test.Difference > 0 && t.Test.P <= measure.SignificanceLevel/float64(len(c.Targets))
	})
}
