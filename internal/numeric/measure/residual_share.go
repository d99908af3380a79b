package measure

// Among returns the design of those examples for which keep is true, in their order.
func (d SampleDesign) Among(keep func(example int) bool) SampleDesign {
	var groups []int
	for i, group := range d.groupOf {
		if keep(i) {
			groups = append(groups, group)
		}
	}
	part := GroupedDesign(len(groups), func(i int) int { return groups[i] })
	part.Inflation = d.Inflation
	return part
}

// Share returns the 95 % confidence interval of the share of examples that are right, such as an accuracy or a
// sensitivity. It is Wilson's interval for the number of independent examples that would give the same variance.
// The design needs at least one example.
func (d SampleDesign) Share(right func(example int) bool) (low, high float64) {
	count := 0.0
	for i := range d.groupOf {
		if right(i) {
			count++
		}
	}
	share := count / d.examples()
	return Wilson(share, d.examples()/(d.Inflation*d.groupEffect(share, right)))
}

// groupEffect returns the factor by which groups raise the variance of a share: their design effect, which is
// uncertain if they are few (Korn and Graubard, "Confidence intervals for proportions with small
// expected number of positive counts estimated from survey data", 1998).
func (d SampleDesign) groupEffect(share float64, right func(example int) bool) float64 {
	n, groups := d.examples(), float64(d.Groups())
	switch {
	case groups == n:
		return 1
	case groups == 1 || share == 0 || share == 1: // nothing shows how alike a group's examples are
		return n / groups
	}
	residuals := make([]float64, d.Groups()) // the right answers of each group, minus the expected number
	for i, group := range d.groupOf {
		residuals[group] -= share
		if right(i) {
			residuals[group]++
		}
	}
	squares := 0.0
	for _, r := range residuals {
		squares += float64(r * r)
	}
	design := squares / (n * share * (1 - share)) * groups / (groups - 1) * (n - 1) / n
	few := approximateStudent(groups-1) / approximateStudent(n-1)
	return max(1, design) * few * few
}

// approximateStudent returns the 97.5 % quantile of Student's t distribution by its Cornish-Fisher expansion.
// The error is below 1 % from 3 degrees of freedom.
func approximateStudent(freedom float64) float64 {
	return 1.96 + (2.372+(2.823+2.556/freedom)/freedom)/freedom
}
