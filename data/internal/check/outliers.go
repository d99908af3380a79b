package check

import (
	"fmt"
	"slices"

	"convoy/internal/lists"
)

// Outlier is the kind of finding for numeric targets that lie far from all others.
const Outlier = "outlying_values"

// outliers finds values whose distance from the middle nine tenths is several times the range of those.
func (e *examined) outliers() Finding {
	const tail, far = 20, 5
	f := Finding{Kind: Outlier, Remedy: "look for slips and other units; if such a number stands for a missing value, empty its cell and add --blank skip"}
	labels := slices.Concat(e.files.Train.Labels, e.files.Val.Labels, e.files.Test.Labels)
	for k, name := range e.files.Targets.Names {
		values := lists.Map(labels, func(label int32) float64 { return e.files.Targets.Value(int(label)).Numbers[k] })
		sorted, cut := slices.Sorted(slices.Values(values)), len(values)/tail
		low, high := sorted[cut], sorted[len(sorted)-1-cut]
		for at, v := range values {
			if high > low && max(low-v, v-high) > far*(high-low) {
				f.Cases = append(f.Cases, Case{fmt.Sprintf("%.60s is %.7g, and mostly %.7g to %.7g", name, v, low, high), []int{at}})
			}
		}
	}
	f.Summary = counting(len(f.Cases), "value lies", "values lie") + " far from the others"
	return f
}
