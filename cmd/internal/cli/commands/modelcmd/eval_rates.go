package modelcmd

import (
	"fmt"
	"strconv"

	"convoy/cmd/internal/cli"
	"convoy/internal/evaluate/scoring"
	"convoy/internal/lists"
	"convoy/internal/text"
	"convoy/internal/text/layout"
	"convoy/internal/text/printable"
)

// aucRow returns the line of the AUC among the main figures, or nothing.
func (r evaluated) aucRow() [][]string {
	if r.ByImage.Overall.AUC == nil {
		return nil
	}
	return [][]string{{"AUC", r.ByImage.Overall.AUC.AsAUC() + text.If(!r.ByImage.Binary, ", the mean of the classes")}}
}

// intervalsClause ends the heading of a table with intervals.
func (r evaluated) intervalsClause() string {
	return text.If(r.AboutIntervals != "", "; "+printable.Text(r.AboutIntervals))
}

func (r evaluated) printRates(out *cli.Printer, shown []scoring.ClassScore) {
	out.Printf("\neach class as the positive one, with 95 %% confidence intervals%s\n", r.intervalsClause())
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
		classes := []int{0, 1}
		if positive := r.Network.Positive(); positive != nil {
			classes = []int{*positive}
		}
		out.Table(layout.Table{}, r.rateRows(g.Diagnosis, classes))
	}
}

func (r evaluated) rateRows(d scoring.Diagnosis, classes []int) [][]string {
	rows := [][]string{{"CLASS", "SENSITIVITY, %", "SPECIFICITY, %", "AUC"}}
	add := func(name string, rates scoring.Rates) {
		rows = append(rows, []string{name, rates.Sensitivity.AsRate(), rates.Specificity.AsRate(), rates.AUC.AsAUC()})
	}
	for _, class := range classes {
		if d.ByClass[class].Sensitivity != nil || d.Binary {
			add(r.Names[class], d.ByClass[class])
		}
	}
	if !d.Binary {
		add("mean of all", d.Overall)
	}
	return rows
}
