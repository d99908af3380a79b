package evaluation

import (
	"fmt"
	"math"

	"convoy/internal/numeric/measure"
	"convoy/internal/numeric/paired"
	"convoy/internal/numeric/residual"
	"convoy/internal/target"
	"convoy/internal/text"
)

// These are the verdicts about the new network.
const (
	Better  = "better"
	Worse   = "worse"
	Unclear = "unclear"
)

// Verdict says what the test has found.
func (c Changes) Verdict() string {
	switch {
	case !c.Test.Significant():
		return Unclear
	case c.Improved:
		return Better
	}
	return Worse
}

// Difference writes the tested difference with its interval.
func (c Changes) Difference() string {
	if c.targets == 0 {
		return fmt.Sprintf("%+.2f points (95 %% confidence: %+.2f to %+.2f)", 100*c.Test.Difference, 100*c.Test.Low, 100*c.Test.High)
	}
	ends := ErrorRange(c.Test)
	return "MAE " + SignedError(c.Test.Difference) + text.If(c.targets > 1, " standard deviations") + text.If(ends != "", " (95 % confidence: "+ends+")")
}

// SignedError writes the change of an error.
func SignedError(v float64) string {
	return text.If(v > 0, "+") + target.MetricNamed(measure.MAE).Format(v)
}

// ErrorRange writes the interval of such a change, or "" if it has none.
func ErrorRange(r paired.Result) string {
	return text.If(!math.IsNaN(r.Low), SignedError(r.Low)+" to "+SignedError(r.High))
}

// GainedAndLost counts the images that have changed.
func (c Changes) GainedAndLost() string {
	if c.targets == 0 {
		return fmt.Sprintf("%s gained, %d lost", text.NumberOf(c.Gained, "image"), c.Lost)
	}
	return fmt.Sprintf("%s with a smaller error, %d with a larger one", text.NumberOf(c.Gained, "image"), c.Lost)
}

// Conclusion is the verdict in words.
func (c Changes) Conclusion() string {
	const unclear = "It is unclear which model is better: "
	test, ofGroups, unchanged := "McNemar's exact test", "permutation test of whole groups", "both get the same images right"
	if c.targets > 0 {
		test, ofGroups, unchanged = "paired t-test", "t-test of whole groups", "both have the same errors"
	}
	unit := "images"
	if c.Groups < c.Examples {
		test, unit = ofGroups, "groups"
	}
	p := fmt.Sprintf("p = %.3g", c.Test.P)
	if c.Test.P < 0.0001 {
		p = "p < 0.0001"
	}
	switch {
	case c.targets > 0 && c.Groups < residual.FewestGroups:
		return unclear + fmt.Sprintf("a test needs %d independent images or groups, not %d.", residual.FewestGroups, c.Groups)
	case c.Verdict() != Unclear:
		return fmt.Sprintf("The new model is %s: chance is unlikely to explain the difference (%s, %s).", c.Verdict(), p, test)
	case c.Gained+c.Lost == 0:
		return unclear + unchanged + "."
	}
	return unclear + fmt.Sprintf("chance can explain the difference (%s, %s). More %s can decide it.", p, test, unit)
}
