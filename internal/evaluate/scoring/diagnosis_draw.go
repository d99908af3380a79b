package scoring

import (
	"cmp"
	"fmt"
	"slices"

	"convoy/internal/formats/picture"
	"convoy/internal/lists"
	"convoy/internal/numeric/measure"
	"convoy/internal/text"
)

// AsRate writes a share in per cent with its interval, or "" for nil.
func (e *Estimate) AsRate() string { return e.format(100, 1) }

// AsAUC is AsRate for an area under a ROC curve.
func (e *Estimate) AsAUC() string { return e.format(1, 3) }

func (e *Estimate) format(scale float64, decimals int) string {
	if e == nil {
		return ""
	}
	return fmt.Sprintf("%.*f%s", decimals, scale*e.Value, e.Ends(scale, decimals))
}

// Ends writes the interval so that it can follow the value, or "" if there is none.
func (e *Estimate) Ends(scale float64, decimals int) string {
	if e.Interval == nil {
		return ""
	}
	return fmt.Sprintf(" (%.*f–%.*f)", decimals, scale*e.Interval[0], decimals, scale*e.Interval[1])
}

// ROCPicture returns the curves of the classes with the lowest AUC, without a title. It returns nil if no class has
// a curve. examples says what t was evaluated on, and groups may be nil.
func (e Evaluation) ROCPicture(t *Network, examples string, d Diagnosis, groups *WholeGroups) *picture.ROC {
	var classes []int
	for class, rates := range d.ByClass {
		if rates.ROC != nil {
			classes = append(classes, class)
		}
	}
	p := &picture.ROC{Lines: []string{examples}, Ring: "the model's threshold"}
	if d.Binary && t.Threshold() == nil {
		p.Ring = "the more probable class"
	}
	auc := func(class int) float64 { return d.ByClass[class].AUC.Value }
	switch n := len(classes); {
	case n == 0:
		return nil
	case d.Binary && t.Positive() != nil:
		classes = []int{*t.Positive()}
	case n > picture.MaxROCCurves:
		slices.SortStableFunc(classes, func(a, b int) int { return cmp.Compare(auc(a), auc(b)) })
		classes = classes[:picture.MaxROCCurves]
		p.Lines[0] += fmt.Sprintf("; the %d of %d classes with the lowest AUC", len(classes), n)
	}
	p.Lines[0] += text.If(!d.Binary, fmt.Sprintf("; mean AUC %.3f", d.Overall.AUC.Value))
	if rule := t.Rule(); rule != "" {
		p.Lines = append(p.Lines, "the model answers "+rule)
	}
	column := func(heading string, d Diagnosis, cell func(Rates) string) {
		p.Columns = append(p.Columns, slices.Concat([]string{heading}, lists.Map(classes, func(class int) string { return cell(d.ByClass[class]) })))
	}
	column("AUC", d, func(r Rates) string { return r.AUC.AsAUC() })
	column("sensitivity, %", d, func(r Rates) string { return r.Sensitivity.AsRate() })
	column("specificity, %", d, func(r Rates) string { return r.Specificity.AsRate() })
	p.Classes, p.Examples = lists.Map(classes, func(class int) string { return t.names[class] }), e.curvesOf(d, classes)
	if groups != nil && groups.Overall.AUC != nil {
		column("AUC of "+text.NumberOf(groups.Groups, "group"), groups.Diagnosis, func(r Rates) string { return r.AUC.AsAUC() })
		p.Groups = e.curvesOf(groups.Diagnosis, classes)
	}
	return p
}

func (e Evaluation) curvesOf(d Diagnosis, classes []int) []picture.ROCCurve {
	return lists.Map(classes, func(class int) (curve picture.ROCCurve) {
		rates := d.ByClass[class]
		if rates.ROC == nil {
			return curve
		}
		curve.Corners = lists.Map(rates.ROC.Corners(), func(c measure.Corner) picture.Point { return picture.Point{X: c.FalsePositives, Y: c.TruePositives} })
		if d.Binary || e.Result.Thresholds != nil { // other answers follow from no threshold, so they are not on the curve
			curve.Working = &picture.Point{X: 1 - rates.Specificity.Value, Y: rates.Sensitivity.Value}
		}
		return curve
	})
}
