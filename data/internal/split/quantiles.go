package split

import (
	"cmp"
	"slices"

	"convoy/data/internal/dataset"
	"convoy/internal/lists"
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
