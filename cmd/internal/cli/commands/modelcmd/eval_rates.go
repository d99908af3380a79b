package modelcmd

import (
	"cmp"
	"fmt"
	"strconv"

	"convoy/cmd/internal/cli"
	"convoy/internal/lists"
	"convoy/internal/text"
	"convoy/internal/text/layout"
	"convoy/internal/text/printable"
	"convoy/scoring"
)

// positives returns the network's positive class, or else all these classes.
func (r evaluated) positives(classes []int) []int {
	if class := r.Network.Positive(); class != nil {
		return []int{*class}
	}
	return classes
}

// aucRow returns the line of the AUC among the main figures, or nothing.
func (r evaluated) aucRow() [][]string {
	if r.ByImage.Overall.AUC == nil {
		return nil
	}
	return [][]string{{"AUC", r.ByImage.Overall.AUC.AsAUC() + text.If(!r.ByImage.Binary, ", the mean of the classes")}}
}

func (r evaluated) printRates(out *cli.Printer, shown []scoring.ClassScore) {
	intervals := ", with 95 % confidence intervals"
	if r.Dependence != "" {
		intervals = "; no intervals, because " + printable.Text(r.Dependence)
	}
	out.Printf("\n%s%s\n", cmp.Or(text.If(r.Network.Positive() != nil, "the positive class"), "each class as the positive one"), intervals)
	out.Table(layout.Table{}, r.rateRows(r.ByImage, lists.Map(shown, func(s scoring.ClassScore) int { return s.Class })))
}

func (r evaluated) printGroups(out *cli.Printer) {
	g := r.ByGroup
	if g == nil {
		return
	}
	out.Printf("\nwhole groups of `%s`, by their mean probabilities\n", printable.Text(r.GroupedBy))
	rows := [][]string{{"groups", strconv.Itoa(g.Groups) + text.If(g.Mixed > 0, fmt.Sprintf(", without %d whose images have different labels", g.Mixed))}}
	if g.Accuracy != nil {
		rows = append(rows, []string{"group accuracy", fmt.Sprintf("%s%s, %d right", text.Percent(g.Accuracy.Value), g.Accuracy.Ends(100, 1), g.Correct)})
	}
	out.Pairs(rows)
	if g.Binary && g.Groups > 0 {
		out.Table(layout.Table{}, r.rateRows(g.Diagnosis, []int{0, 1}))
	}
}

func (r evaluated) rateRows(d scoring.Diagnosis, classes []int) [][]string {
	rows := [][]string{{"CLASS", "SENSITIVITY, %", "SPECIFICITY, %", "AUC"}}
	add := func(name string, rates scoring.Rates) {
		rows = append(rows, []string{name, rates.Sensitivity.AsRate(), rates.Specificity.AsRate(), rates.AUC.AsAUC()})
	}
	for _, class := range r.positives(classes) {
		if d.ByClass[class].Sensitivity != nil || d.Binary {
			add(r.Names[class], d.ByClass[class])
		}
	}
	if !d.Binary {
		add("mean of all", d.Overall)
	}
	return rows
}
