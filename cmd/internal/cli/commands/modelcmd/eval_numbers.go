package modelcmd

import (
	"cmp"
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"convoy/api/apitext"
	"convoy/client/runs"
	"convoy/cmd/internal/cli"
	"convoy/cmd/internal/cli/outfile"
	"convoy/data/core"
	"convoy/internal/formats/picture"
	"convoy/internal/lists"
	"convoy/internal/numeric/measure"
	"convoy/internal/numeric/residual"
	"convoy/internal/text"
	"convoy/internal/text/layout"
	"convoy/internal/text/printable"
	"convoy/scoring"
)

// numberEvaluation is the evalReport of a regression model.
type numberEvaluation struct {
	*evaluated
	targets   []scoring.TargetScore
	ofGroups  []scoring.TargetScore // nil without named groups
	intervals string                // a clause about them
}

func reportNumbers(_ *cobra.Command, e *evaluated, groups core.Groups) evalReport {
	r, byGroup := numberEvaluation{evaluated: e, targets: e.Targets(e.names)}, e.Outcomes.Design(groups)
	design, lost := byGroup, e.lostGroups
	if r.heldOut != nil {
		design, lost = r.heldOut.Predictions().Design(), false
	}
	if byGroup.Groups() < r.Examples && !groups.Suspected {
		whole := residual.Independent(byGroup.Groups())
		whole.Inflation, r.groupedBy = design.Inflation, groups.Flags
		r.ofGroups = lists.Map(r.targets, func(t scoring.TargetScore) scoring.TargetScore { return t.OfGroups(byGroup).WithIntervals(whole) })
	}
	unit := cmp.Or(text.If(design.Groups() < r.Examples, "groups"), "examples")
	switch {
	case lost:
		r.intervals = "; no intervals, because the images are in groups that are not known"
	case design.Groups() < residual.FewestGroups:
		r.intervals = fmt.Sprintf("; no intervals, because they need %d %s", residual.FewestGroups, unit)
	default:
		r.intervals = text.If(design.Groups() < r.Examples, fmt.Sprintf("; the intervals allow for their %d groups", design.Groups()))
		r.targets = lists.Map(r.targets, func(t scoring.TargetScore) scoring.TargetScore { return t.WithIntervals(design) })
	}
	if groups.Suspected && r.heldOut == nil && design.Groups() < r.Examples {
		r.intervals += "; they seem to be grouped as by `" + groups.Flags + "`"
	}
	return r
}

func (r numberEvaluation) print(w io.Writer) error {
	out, rows := cli.Printer{To: w}, r.firstRows(r.largestShift)
	if n := len(r.targets); n > 1 {
		metric := r.network.Kind().Leading(n)
		rows = append(rows, []string{apitext.Words(metric), fmt.Sprintf("%s, the mean of %d targets", apitext.Metric(r.Figures(), metric), n)})
	}
	out.Pairs(rows)
	out.Printf("\nerrors of the images%s\n", printable.Text(r.intervals))
	printTargets(&out, r.targets)
	if r.ofGroups != nil {
		out.Printf("\n%s of `%s`, by their mean values\n", text.NumberOf(len(r.ofGroups[0].Truth), "whole group"), printable.Text(r.groupedBy))
		printTargets(&out, r.ofGroups)
	}
	if len(r.Mistakes) > 0 {
		out.Printf("\nthe largest errors%s; check whether the true values are right\n", text.If(len(r.targets) > 1, " for their target's spread"))
		rows := [][]string{{"EXAMPLE", "TARGET", "TRUE", "PREDICTED", "ERROR"}}
		for _, m := range r.Mistakes {
			miss := r.network.Miss(m)
			rows = append(rows, []string{printable.Text(exampleOf(m)), printable.Text(miss.Target), miss.Truth, miss.Predicted, miss.Error})
		}
		out.Table(layout.Table{Wrapped: []string{"TARGET"}}, rows)
	}
	out.Printf("%s", runs.Remarks("", r.cautions))
	return out.Err
}

// largestShift names the target that another precision changes most, for its standard deviation.
func (r numberEvaluation) largestShift() string {
	scales, most := r.network.Decoder().Scales, 0
	for i, shift := range r.Shifts {
		if shift/scales[i].Std > r.Shifts[most]/scales[most].Std {
			most = i
		}
	}
	return fmt.Sprintf("%s by at most %.2g%s", printable.Text(r.names[most]), r.Shifts[most], text.If(len(scales) > 1, ", and the others by less of their deviation"))
}

func printTargets(out *cli.Printer, all []scoring.TargetScore) {
	rows, shown := [][]string{{"TARGET", "METRIC", "VALUE", "95 % CONFIDENCE", "CONSTANT GUESS"}}, scoring.Weakest(all, printedWorst)
	names := layout.Abridged(lists.Map(shown, func(t scoring.TargetScore) string { return printable.Text(t.Name) }), cli.CellRoom(out.To))
	for i, t := range shown {
		scores := runs.TargetOf(t.Name, t.Errors).Scores()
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

func (r numberEvaluation) album() picture.Album {
	return picture.Album{Title: "the largest errors of " + r.title(), Lines: []string{r.examples()}, Photos: lists.Map(r.Mistakes, func(m scoring.Mistake) picture.Captioned {
		miss := r.network.Miss(m)
		return picture.Captioned{File: exampleOf(m), Caption: []string{miss.Target, "true " + miss.Truth, "predicted " + miss.Predicted}}
	})}
}

// drawPlot writes the predicted against the true values.
func (r evaluated) drawPlot(file *outfile.PictureFile) error {
	all := r.Targets(r.names)
	shown := scoring.Weakest(all, picture.MaxParityPanels)
	content, err := picture.Parity{
		Title: r.title(), Panels: lists.Map(shown, scoring.TargetScore.Panel),
		Lines: []string{r.examples() + "; darker dots stand for more of them" + text.If(len(shown) < len(all), "; "+weakestWords(shown, all))},
	}.Encode(file.Format)
	if err != nil {
		return err
	}
	return file.Write(content)
}

// RegressionJSON has the part of an evaluation that only a regression model has.
type RegressionJSON struct {
	Targets []targetScoreJSON `json:"target_scores,omitempty"`
	Worst   []worstJSON       `json:"largest_errors,omitempty"`
	Groups  *groupMeansJSON   `json:"group_means,omitempty"`
}

type targetScoreJSON struct {
	runs.TargetJSON
	MAEInterval  []float64 `json:"mae_interval,omitempty"`
	RMSEInterval []float64 `json:"rmse_interval,omitempty"`
	R2Interval   []float64 `json:"r2_interval,omitempty"`
	Shift        *float64  `json:"largest_change,omitempty"`
}

func targetScoreOf(t scoring.TargetScore) targetScoreJSON {
	return targetScoreJSON{
		TargetJSON:  runs.TargetOf(t.Name, t.Errors),
		MAEInterval: t.Intervals[measure.MAE], RMSEInterval: t.Intervals[measure.RMSE], R2Interval: t.Intervals[measure.R2],
	}
}

type groupMeansJSON struct {
	GroupedBy string            `json:"grouped_by"`
	Groups    int               `json:"group_count"`
	Targets   []targetScoreJSON `json:"target_scores"`
}

type worstJSON struct {
	File   string              `json:"example_file,omitempty"`
	Split  string              `json:"split"`
	Index  int                 `json:"example_index"`
	Target string              `json:"worst_target"`
	Values []answeredValueJSON `json:"values"`
}

type answeredValueJSON struct {
	Name      string  `json:"name"`
	Predicted float64 `json:"predicted_value"`
	Truth     float64 `json:"true_value"`
}

func (r numberEvaluation) json(bool) EvaluationJSON {
	j := r.commonJSON()
	j.Targets = lists.Map(r.targets, targetScoreOf)
	if r.Changed != nil {
		for i, shift := range r.Shifts {
			j.Targets[i].Shift = &shift
		}
	}
	if r.ofGroups != nil {
		j.Groups = &groupMeansJSON{r.groupedBy, len(r.ofGroups[0].Truth), lists.Map(r.ofGroups, targetScoreOf)}
	}
	for _, m := range r.Mistakes {
		worst := worstJSON{File: m.File, Split: m.Split, Index: m.Index, Target: r.names[m.Class]}
		for i, name := range r.names {
			worst.Values = append(worst.Values, answeredValueJSON{name, m.Predicted[i], m.Truth[i]})
		}
		j.Worst = append(j.Worst, worst)
	}
	return j
}
