package crossval

import "convoy/internal/numeric/measure"

// interval returns Wilson's interval for the number of independent examples that would give an
// accuracy of the same variance. docs/concepts/data.md shows how often it holds.
func (p Predictions) interval(accuracy float64) (low, high float64) {
	return measure.Wilson(accuracy, float64(len(p.Examples))/(p.overlapEffect()*p.groupEffect(accuracy)))
}

// overlapEffect returns the factor by which the variance exceeds the binomial one. The mistakes are
// correlated, because each example also trains the other folds' models. The factor is that of Nadeau
// and Bengio, "Inference for the generalization error", 2003: 1 + k ÷ (k − 1) for k folds.
func (p Predictions) overlapEffect() float64 {
	folds := map[int]bool{}
	for _, e := range p.Examples {
		folds[e.Fold] = true
	}
	k := float64(max(2, len(folds)))
	return 1 + k/(k-1)
}

// groupEffect returns the factor by which groups raise the variance: their design effect, which is
// uncertain if they are few (Korn and Graubard, "Confidence intervals for proportions with small
// expected number of positive counts estimated from survey data", 1998).
func (p Predictions) groupEffect(accuracy float64) float64 {
	residuals := p.residuals(accuracy)
	n, groups := float64(len(p.Examples)), float64(len(residuals))
	switch {
	case groups == n:
		return 1
	case groups == 1 || accuracy == 0 || accuracy == 1: // nothing shows how alike a group's examples are
		return n / groups
	}
	squares := 0.0
	for _, r := range residuals {
		squares += float64(r * r)
	}
	design := squares / (n * accuracy * (1 - accuracy)) * groups / (groups - 1) * (n - 1) / n
	few := student(groups-1) / student(n-1)
	return max(1, design) * few * few
}

// residuals returns, for each group, its number of right answers minus the expected number.
func (p Predictions) residuals(accuracy float64) (sums []float64) {
	index := map[string]int{}
	for _, e := range p.Examples {
		g, known := index[e.Group]
		if !known || e.Group == "" {
			g, index[e.Group] = len(sums), len(sums)
			sums = append(sums, 0)
		}
		sums[g] -= accuracy
		if p.correct(e) {
			sums[g]++
		}
	}
	return sums
}

// student returns the 97.5 % quantile of Student's t distribution by its Cornish-Fisher expansion.
// The error is below 1 % from 3 degrees of freedom.
func student(freedom float64) float64 {
	return 1.96 + (2.372+(2.823+2.556/freedom)/freedom)/freedom
}
