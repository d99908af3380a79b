package measure

import (
	"math"
	"slices"
)

// This file draws conclusions from a model's errors: 95 % confidence intervals of MAE, RMSE, R² and
// shares such as the accuracy, and a paired test of two regression models. The examples may come in groups, such as
// the images of one patient, within which errors are correlated.
//
// The standard errors of a regression come from the jackknife that leaves out one group at a time. It needs no random numbers,
// and takes linear time. Results are bit-identical on every machine.

// A Residuals has the true and the predicted values of one target, for each example.
type Residuals struct{ Truth, Predicted []float64 }

// Add appends an example.
func (c *Residuals) Add(truth, predicted float64) {
	c.Truth = append(c.Truth, truth)
	c.Predicted = append(c.Predicted, predicted)
}

// Absolute returns the absolute error of example i.
func (c Residuals) Absolute(i int) float64 { return math.Abs(c.Predicted[i] - c.Truth[i]) }

// MedianError returns the median of the absolute errors, or 0 without examples.
func (c Residuals) MedianError() float64 {
	all := make([]float64, max(1, len(c.Truth)))
	for i := range c.Truth {
		all[i] = c.Absolute(i)
	}
	slices.Sort(all)
	return all[len(all)/2]
}

// Errors returns the column's metrics.
func (c Residuals) Errors() Errors { return ErrorsOf(c.Truth, c.Predicted) }

// FewestGroups is the number of independent examples or groups that an interval or a test needs.
const FewestGroups = 10

// A SampleDesign says how the examples depend on each other.
type SampleDesign struct {
	// Inflation multiplies all variances. It is 1 if the groups are independent.
	Inflation float64

	groupOf []int
	sizes   []float64
}

// GroupedDesign returns the design of n examples, of which those with the same key form a group.
func GroupedDesign[K comparable](n int, key func(example int) K) SampleDesign {
	d, index := SampleDesign{Inflation: 1, groupOf: make([]int, n)}, map[K]int{}
	for i := range n {
		group, found := index[key(i)]
		if !found {
			group = len(d.sizes)
			index[key(i)], d.sizes = group, append(d.sizes, 0)
		}
		d.groupOf[i] = group
		d.sizes[group]++
	}
	return d
}

// IndependentDesign returns the design in which each of n examples is a group.
func IndependentDesign(n int) SampleDesign { return GroupedDesign(n, func(i int) int { return i }) }

// Groups returns their number.
func (d SampleDesign) Groups() int { return len(d.sizes) }

// Means returns a column with the mean true and the mean predicted value of each group.
func (d SampleDesign) Means(c Residuals) (means Residuals) {
	truth, _ := d.sums(func(i int) float64 { return c.Truth[i] })
	predicted, _ := d.sums(func(i int) float64 { return c.Predicted[i] })
	for group, size := range d.sizes {
		means.Add(truth[group]/size, predicted[group]/size)
	}
	return means
}

func (d SampleDesign) examples() float64 { return float64(len(d.groupOf)) }

// sums adds a figure of the examples within each group, and over all groups.
func (d SampleDesign) sums(figure func(example int) float64) (groups []float64, total float64) {
	groups = make([]float64, len(d.sizes))
	for i, group := range d.groupOf {
		v := figure(i)
		groups[group] += v
		total += v
	}
	return groups, total
}

// meansWithout returns for each group the mean over the examples of all other groups. It takes the results of sums.
func (d SampleDesign) meansWithout(groups []float64, total float64) []float64 {
	means := make([]float64, len(groups))
	for group, sum := range groups {
		means[group] = (total - sum) / (d.examples() - d.sizes[group])
	}
	return means
}

// standardError takes the values that a statistic has without each group.
func (d SampleDesign) standardError(without []float64) float64 {
	n, sum, squares := float64(len(without)), 0.0, 0.0
	for _, v := range without {
		sum += v
	}
	for _, v := range without {
		deviation := v - sum/n
		squares += float64(deviation * deviation)
	}
	return math.Sqrt(d.Inflation * squares * (n - 1) / n)
}

// IsIndependent reports whether the examples have neither groups nor any other dependence.
func (d SampleDesign) IsIndependent() bool { return d.Groups() == len(d.groupOf) && d.Inflation == 1 }
