package evaluate

import (
	"fmt"
	"math"
	"strings"

	"convoy/internal/numeric/measure"
	"convoy/internal/target"
	"convoy/internal/text"
)

// Difference writes the tested difference with its interval.
func (c Changes) Difference() string {
	if c.targets == 0 {
		return c.points()
	}
	ends := ErrorRange(c.Test)
	return "MAE " + SignedError(c.Test.Difference) + text.If(c.targets > 1, " standard deviations") + text.If(ends != "", " (95 % confidence: "+ends+")")
}

func (c Change) points() string {
	return fmt.Sprintf("%+.2f points (95 %% confidence: %+.2f to %+.2f)", 100*c.Test.Difference, 100*c.Test.Low, 100*c.Test.High)
}

// SignedError writes the change of an error.
func SignedError(v float64) string {
	return text.If(v > 0, "+") + target.MetricNamed(measure.MAE).Format(v)
}

// ErrorRange writes the interval of such a change, or "" if it has none.
func ErrorRange(r measure.PairedResult) string {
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
	switch verdict := c.Verdict(); {
	case c.targets > 0 && c.Groups < measure.FewestGroups:
		return unclear + fmt.Sprintf("a test needs %d independent images or groups, not %d.", measure.FewestGroups, c.Groups)
	case c.IsTradeOff():
		return "Neither model is simply better, because there is a trade-off. The new one " + c.Rates.described() +
			". To compare them at one sensitivity, give both a threshold with `model calibrate --sensitivity`."
	case verdict != Unclear && !c.Test.Significant():
		return fmt.Sprintf("The new model is %s: it %s.", verdict, c.Rates.described())
	case verdict != Unclear:
		return fmt.Sprintf("The new model is %s: chance is unlikely to explain the difference (%s, %s).", verdict, pValue(c.Test), test) + c.Rates.sentence()
	case c.Gained+c.Lost == 0:
		return unclear + unchanged + "."
	}
	return unclear + fmt.Sprintf("chance can explain the difference (%s, %s). More %s can decide it.", pValue(c.Test), test, unit) + c.Rates.sentence()
}

func pValue(r measure.PairedResult) string {
	if r.P < 0.0001 {
		return "p < 0.0001"
	}
	return fmt.Sprintf("p = %.3g", r.P)
}

// sentence follows a verdict about the accuracy. It is empty for nil.
func (r *RateChanges) sentence() string {
	if r == nil {
		return ""
	}
	return " The new one " + r.described() + "."
}

// described says what the new model does, without its subject.
func (r *RateChanges) described() string {
	var parts []string
	against := func(c Change, oldCount int) string {
		if c.Old == c.New {
			return ", like the old one"
		}
		return fmt.Sprintf(" instead of %d (%s)", oldCount, pValue(c.Test))
	}
	if c := r.Sensitivity; c.Examples > 0 {
		parts = append(parts, fmt.Sprintf("finds %d of the %s%s", c.New, text.NumberOf(c.Examples, fmt.Sprintf("%.40q image", r.Class)), against(c, c.Old)))
	}
	if c := r.Specificity; c.Examples > 0 {
		parts = append(parts, fmt.Sprintf("has %s among the %s%s", text.NumberOf(c.Examples-c.New, "false positive"), text.NumberOf(c.Examples, "other image"), against(c, c.Examples-c.Old)))
	}
	return strings.Join(parts, ", and ")
}
