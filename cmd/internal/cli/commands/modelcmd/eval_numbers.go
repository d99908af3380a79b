package modelcmd

import (
	"fmt"
	"io"

	"convoy/cmd/internal/cli"
	"convoy/internal/apitext"
	"convoy/internal/evaluate/cautions"
	"convoy/internal/evaluate/scoring"
	"convoy/internal/lists"
	"convoy/internal/text"
	"convoy/internal/text/layout"
	"convoy/internal/text/printable"
)

// printErrors is print for a regression model.
func (r evaluated) printErrors(w io.Writer) error {
	out, rows := cli.Printer{To: w}, r.firstRows(r.largestShift)
	if n := len(r.ByTarget); n > 1 {
		metric := r.Network.Kind().Leading(n)
		rows = append(rows, []string{apitext.Words(metric), fmt.Sprintf("%s, the mean of %d targets", apitext.Metric(r.Figures(), metric), n)})
	}
	out.Pairs(rows)
	out.Printf("\nerrors of the images%s\n", r.intervalsClause())
	printTargets(&out, r.ByTarget)
	if r.TargetsByGroup != nil {
		out.Printf("\n%s of `%s`, by their mean values\n", text.NumberOf(len(r.TargetsByGroup[0].Truth), "whole group"), printable.Text(r.GroupedBy))
		printTargets(&out, r.TargetsByGroup)
	}
	if len(r.Mistakes) > 0 {
		out.Printf("\nthe largest errors%s; check whether the true values are right\n", text.If(len(r.ByTarget) > 1, " for their target's spread"))
		rows := [][]string{{"EXAMPLE", "TARGET", "TRUE", "PREDICTED", "ERROR"}}
		for _, m := range r.Mistakes {
			miss := r.Network.Miss(m)
			rows = append(rows, []string{printable.Text(exampleOf(m)), printable.Text(miss.Target), miss.Truth, miss.Predicted, miss.Error})
		}
		out.Table(layout.Table{Wrapped: []string{"TARGET"}}, rows)
	}
	out.Printf("%s", cautions.Remarks("", r.Cautions))
	return out.Err
}

// largestShift names the target that another precision changes most, for its standard deviation.
func (r evaluated) largestShift() string {
	scales, most := r.Network.Decoder().Scales, 0
	for i, shift := range r.Shifts {
		if shift/scales[i].Std > r.Shifts[most]/scales[most].Std {
			most = i
		}
	}
	return fmt.Sprintf("%s by at most %.2g%s", printable.Text(r.Names[most]), r.Shifts[most], text.If(len(scales) > 1, ", and the others by less of their deviation"))
}

func printTargets(out *cli.Printer, all []scoring.TargetScore) {
	rows, shown := [][]string{{"TARGET", "METRIC", "VALUE", "95 % CONFIDENCE", "CONSTANT GUESS"}}, scoring.Weakest(all, printedWorst)
	names := layout.Abridged(lists.Map(shown, func(t scoring.TargetScore) string { return printable.Text(t.Name) }), cli.CellRoom(out.To))
	for i, t := range shown {
		scores := scoring.TargetOf(t.Name, t.Errors).Scores()
		for _, v := range t.Values() {
			interval := ""
			if ends := t.Intervals[v.Name]; ends != nil {
				interval = apitext.Interval(v.Name, ends[0], ends[1])
			}
			rows = append(rows, []string{names[i], apitext.Words(v.Name), apitext.Metric(scores, v.Name), interval, apitext.Baseline(scores, v.Name)})
		}
	}
	out.Table(layout.Table{}, rows)
	if len(shown) < len(all) {
		out.Printf("these are %s; -o json has all\n", weakestWords(shown, all))
	}
}

func weakestWords(shown, all []scoring.TargetScore) string {
	return fmt.Sprintf("the %d of %d targets with the lowest R²", len(shown), len(all))
}
