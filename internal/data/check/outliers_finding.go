package check

import (
	"fmt"
)

// Outlier is the kind of finding for numeric targets that lie far from all others.
const Outlier = OutliersCaution

// outliers has a case for each outlying value of each target.
func (e *examined) outliers() Finding {
	f := Finding{Kind: Outlier, Remedy: OutliersRemedy}
	for _, t := range OutliersIn(e.files) {
		for i, at := range t.Examples {
			f.Cases = append(f.Cases, Case{fmt.Sprintf("%.60s is %.7g, and mostly %.7g to %.7g", t.Name, t.Values[i], t.Ordinary.Low, t.Ordinary.High), []int{at}})
		}
	}
	f.Summary = counting(len(f.Cases), "value lies", "values lie") + " far from the others"
	return f
}
