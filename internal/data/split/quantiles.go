package split

import (
	"cmp"
	"slices"

	"convoy/internal/data/dataset"
	"convoy/internal/lists"
	"convoy/internal/target"
)

// maxQuantiles is the greatest number of strata of a numeric target.
const maxQuantiles = 10

// byQuantiles divides examples by the rank of their first target. Each stratum gives a whole number of
// the held units, so that rounding does not change a split's size.
func byQuantiles(set dataset.Set, held int) strata {
	values := lists.Map(set.Train.Labels, func(label int32) float64 { return set.Targets.Value(int(label)).Numbers[0] })
	order := make([]int, len(values))
	for i := range order {
		order[i] = i
	}
	slices.SortFunc(order, func(a, b int) int { return cmp.Or(cmp.Compare(values[a], values[b]), a-b) })
	held = max(1, min(held, len(order)-held))
	quantiles, labels := min(held, maxQuantiles), make([]int32, len(order))
	for rank, i := range order {
		labels[i] = int32(rank * held / len(order) * quantiles / held)
	}
	return exclusive(labels, quantiles)
}

// asClasses returns the labels of all splits, to tell whether the images of a group tend to agree. Numbers
// rarely are equal, so they agree if they lie on one side of the median.
func asClasses(set dataset.Set) []int32 {
	labels := slices.Concat(set.Train.Labels, set.Val.Labels, set.Test.Labels)
	if set.Targets.Kind.Has(target.Classes) {
		return labels
	}
	sorted := slices.Sorted(slices.Values(labels)) // readers number the values in ascending order
	upper := max(sorted[len(sorted)/2], sorted[0]+1)
	return lists.Map(labels, func(label int32) int32 { return min(label/upper, 1) })
}
