package measure

import (
	"math"
	"slices"

	"convoy/internal/lists"
	"convoy/internal/numeric/fmath"
)

// A statistic is a positive figure that grows with the errors.
type statistic struct {
	// A sample often lacks the rare large values of a skewed distribution. Its estimate and its standard error
	// are then both too small. So low and high are the statistic as it would be with more such values.
	low, high float64
	without   []float64 // the statistic without each group
}

// Interval returns the 95 % confidence interval of measure.MAE, RMSE or R2, averaged over the columns. It
// returns nil for fewer than FewestGroups, and if errors or deviations occur in at most one group.
//
// It is Student's interval on a logarithmic scale, with an allowance for large values that the sample lacks.
func (d SampleDesign) Interval(metric string, columns ...Residuals) []float64 {
	if d.Groups() < FewestGroups {
		return nil
	}
	of := map[string]func(Residuals) statistic{MAE: d.absolute, RMSE: d.squared, R2: d.unexplained}[metric]
	mean, n := statistic{without: make([]float64, d.Groups())}, float64(len(columns))
	for _, c := range columns {
		s := of(c)
		mean.low += s.low / n
		mean.high += s.high / n
		for group, v := range s.without {
			mean.without[group] += v / n
		}
	}
	if slices.ContainsFunc(mean.without, degenerate) {
		return nil
	}
	factor := fmath.Exp(criticalT(d.Groups()-1) * d.standardError(lists.Map(mean.without, fmath.Log)))
	low, high := mean.low/factor, float64(mean.high*factor)
	switch {
	case degenerate(high):
		return nil
	case metric == R2:
		return []float64{1 - high, 1 - low}
	}
	return []float64{low, high}
}

func degenerate(v float64) bool { return math.IsNaN(v) || v <= 0 || v > math.MaxFloat64 }

// allowance returns the factor by which a total grows if its largest part occurs once more.
func allowance(parts []float64, total float64) float64 { return 1 + slices.Max(parts)/total }

// absolute is the MAE.
func (d SampleDesign) absolute(c Residuals) statistic {
	groups, total := d.sums(c.Absolute)
	mae := total / d.examples()
	return statistic{mae, mae * allowance(groups, total), d.meansWithout(groups, total)}
}

func (c Residuals) squared(i int) float64 { return float64(c.Absolute(i) * c.Absolute(i)) }

// squared is the RMSE. Squares have a much longer tail, so the root gets their whole allowance.
func (d SampleDesign) squared(c Residuals) statistic {
	groups, total := d.sums(c.squared)
	rmse := math.Sqrt(total / d.examples())
	return statistic{rmse, rmse * allowance(groups, total), lists.Map(d.meansWithout(groups, total), math.Sqrt)}
}

// unexplained is 1 − R²: the squared errors over the squared deviations of the true values from their mean.
func (d SampleDesign) unexplained(c Residuals) statistic {
	_, offset := d.sums(func(i int) float64 { return c.Truth[i] - c.Truth[0] })
	deviation := func(i int) float64 { return c.Truth[i] - c.Truth[0] - offset/d.examples() }
	shifts, _ := d.sums(deviation)
	spreads, spread := d.sums(func(i int) float64 { return float64(deviation(i) * deviation(i)) })
	squares, total := d.sums(c.squared)
	s := statistic{total / spread / allowance(spreads, spread), total / spread * allowance(squares, total), make([]float64, d.Groups())}
	for group, size := range d.sizes {
		const rounding = 1e-9
		rest := spread - spreads[group] - shifts[group]*shifts[group]/(d.examples()-size) // around the others' own mean
		if rest < rounding*spread {
			rest = 0
		}
		s.without[group] = (total - squares[group]) / rest
	}
	return s
}
