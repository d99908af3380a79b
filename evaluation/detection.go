package evaluation

import (
	"fmt"

	"convoy/internal/text"
	"convoy/internal/text/printable"
	"convoy/scoring"
)

// A Detection says how well a model of two classes finds its positive class. Results begin with it.
type Detection struct {
	scoring.Rates
	Positive, Negative   string // the names of the classes
	Positives, Negatives int    // their examples
	AboutIntervals       string // as in Metrics
}

// Rows returns the sensitivity and the specificity as labels and printable values for people. d may be nil.
func (d *Detection) Rows() (rows [][]string) {
	if d == nil {
		return nil
	}
	add := func(name string, e *scoring.Estimate, class string, examples int) {
		value := "unknown, because no image is " + printable.Text(class)
		if e != nil {
			value = fmt.Sprintf("%.1f %%%s of %s", 100*e.Value, e.Ends(100, 1), text.NumberOf(examples, printable.Text(class)+" image"))
		}
		rows = append(rows, []string{name, value})
	}
	add("sensitivity", d.Sensitivity, d.Positive, d.Positives)
	add("specificity", d.Specificity, d.Negative, d.Negatives)
	if d.AboutIntervals != "" {
		rows = append(rows, []string{"", printable.Text(d.AboutIntervals)})
	}
	return rows
}
