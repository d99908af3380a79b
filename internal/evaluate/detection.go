package evaluate

import (
	"convoy/internal/evaluate/cautions"
	"convoy/internal/evaluate/scoring"
	"convoy/internal/text/printable"
)

// A Detection says how well a model of two classes finds its positive class, at its threshold. Results begin with it.
type Detection struct {
	cautions.BinaryRates
	AboutIntervals string // as in Metrics
}

// detectionOf describes the rates of a network with a positive class.
func detectionOf(t *scoring.Network, rates scoring.Rates, positives, negatives int, aboutIntervals string) *Detection {
	d := &Detection{cautions.BinaryRates{PositiveClass: t.PositiveName(), NegativeClass: t.ClassNames()[1-*t.Positive()], Positives: positives, Negatives: negatives}, aboutIntervals}
	d.Sensitivity, d.SensitivityInterval = estimateJSON(rates.Sensitivity)
	d.Specificity, d.SpecificityInterval = estimateJSON(rates.Specificity)
	return d
}

// Rows returns the sensitivity and the specificity as labels and printable values for people. d may be nil.
func (d *Detection) Rows() (rows [][]string) {
	if d == nil {
		return nil
	}
	for _, rate := range d.Each() {
		rows = append(rows, []string{rate.Name, printable.Text(rate.String())})
	}
	if d.AboutIntervals != "" {
		rows = append(rows, []string{"", printable.Text(d.AboutIntervals)})
	}
	return rows
}
