package measure

import (
	"math"
	"slices"
)

// Difference tests whether a change of the examples has the mean 0. For independent examples it is the paired
// t-test. With fewer than FewestGroups, the result's interval and p-value are NaN.
//
// If one model is better, the changes are skewed away from 0. So the far end of the interval allows for the
// most extreme group twice more. The near end agrees with the test.
func (d SampleDesign) Difference(change func(example int) float64) PairedResult {
	groups, total := d.sums(change)
	mean := total / d.examples()
	r := PairedResult{Difference: mean, Low: math.NaN(), High: math.NaN(), P: math.NaN()}
	if d.Groups() < FewestGroups {
		return r
	}
	without := d.meansWithout(groups, total)
	deviation, freedom := d.standardError(without), d.Groups()-1
	margin := float64(criticalT(freedom) * deviation)
	r.Low, r.High, r.P = mean-margin, mean+margin, 1
	switch {
	case mean > 0:
		r.High += float64(2 * (mean - slices.Min(without)))
	case mean < 0:
		r.Low -= float64(2 * (slices.Max(without) - mean))
	default:
		return r
	}
	r.P = studentTwoSided(math.Abs(mean)/deviation, freedom)
	return r
}
