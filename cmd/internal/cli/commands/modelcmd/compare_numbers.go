package modelcmd

import (
	"cmp"
	"fmt"
	"io"
	"math"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"convoy/api"
	"convoy/api/apitext"
	"convoy/client/runs"
	"convoy/cmd/internal/cli"
	"convoy/cmd/internal/cli/outfile"
	"convoy/internal/formats/picture"
	"convoy/internal/lists"
	"convoy/internal/numeric/measure"
	"convoy/internal/system/failure"
	"convoy/internal/system/platform"
	"convoy/internal/target"
	"convoy/internal/text"
	"convoy/internal/text/layout"
	"convoy/internal/text/printable"
	"convoy/kernels"
	"convoy/scoring"
)

// numberComparison is the comparisonReport of two regression models. Gained and lost images are those whose error
// has shrunk or grown.
type numberComparison struct {
	*compared
	scoring.ErrorChanges
	scores map[*contender]*api.Scores
}

func compareNumbers(c *cobra.Command, pool *kernels.Pool, common *compared) (comparisonReport, error) {
	r := numberComparison{compared: common, scores: map[*contender]*api.Scores{}}
	var evaluations []scoring.Evaluation
	for _, m := range r.both() {
		meter := m.meter(c)
		e, err := m.network.Evaluate(c.Context(), pool, m.set, scoring.EvalOptions{Split: r.images.split, Only: r.images.positions, HeldOut: m.folds.scores(), Progress: meter.Count})
		meter.Close()
		if err != nil {
			return nil, fmt.Errorf("%s: %w", platform.Quote(m.name), err)
		}
		evaluations = append(evaluations, e)
		r.scores[m], m.answers.Result = e.Figures(), e.Result
	}
	r.ErrorChanges = scoring.CompareErrors(evaluations[0].Targets(r.older.network.ClassNames()), evaluations[1].Targets(r.newer.network.ClassNames()), r.images.units)
	r.Changes = r.Overall()
	return r, nil
}

// comparableKinds returns an error unless both networks predict classes, or both the same numeric targets.
func comparableKinds(older, newer *contender) error {
	a, b := slices.Sorted(slices.Values(older.network.TargetNames())), slices.Sorted(slices.Values(newer.network.TargetNames()))
	if slices.Equal(a, b) {
		return nil
	}
	words := func(targets []string) string {
		return cmp.Or(text.If(len(targets) > 0, "the values of "+quotedList(targets)), "classes")
	}
	return failure.Usagef("%s predicts %s, but %s predicts %s: name two models with the same targets, or evaluate each with `coordinator model eval`",
		platform.Quote(older.name), words(a), platform.Quote(newer.name), words(b))
}

func (r numberComparison) print(w io.Writer) error {
	out := cli.Printer{To: w}
	out.Pairs(r.figureRows(r.score, r.Difference(), r.GainedAndLost()))
	if len(r.Targets) > 1 {
		r.printTargets(&out)
	}
	const printed = 5
	if changed := slices.Concat(r.Largest(false, printed), r.Largest(true, printed)); changed != nil {
		rows := [][]string{{"EXAMPLE", "CHANGE", "TARGET", "TRUE", "OLD", "NEW"}}
		for _, i := range changed {
			rows = append(rows, lists.Map(append([]string{exampleOf(r.images.example(i))}, r.cells(i)...), printable.Text))
		}
		out.Printf("\nthe images whose error changed most\n")
		out.Table(layout.Table{Wrapped: []string{"TARGET"}}, rows)
	}
	out.Printf("\n%s\n%s", r.Conclusion(), runs.Remarks("", r.cautions))
	return out.Err
}

// score begins with the figure that the test compares.
func (r numberComparison) score(m *contender) string {
	figures := apitext.Listed(apitext.Figures(r.scores[m]), ", ")
	if len(r.Targets) == 1 {
		return figures
	}
	sum := 0.0
	for _, t := range r.Targets {
		sum += map[*contender]float64{r.older: t.Old.MAE, r.newer: t.New.MAE}[m] / t.Unit
	}
	return fmt.Sprintf("MAE %.4f standard deviations, mean %s", sum/float64(len(r.Targets)), figures)
}

func (r numberComparison) printTargets(out *cli.Printer) {
	shown := slices.Clone(r.Targets)
	if len(shown) > printedClasses {
		size := func(t scoring.TargetChange) float64 { return math.Abs(t.Test.Difference) / t.Unit }
		slices.SortStableFunc(shown, func(a, b scoring.TargetChange) int { return cmp.Compare(size(b), size(a)) })
		shown = shown[:printedWorst]
	}
	rows, format := [][]string{{"TARGET", "OLD", "NEW", "DIFFERENCE", "95 % CONFIDENCE"}}, target.MetricNamed(measure.MAE).Format
	for _, t := range shown {
		rows = append(rows, []string{printable.Text(t.New.Name), format(t.Old.MAE), format(t.New.MAE), scoring.SignedError(t.Test.Difference), scoring.ErrorRange(t.Test)})
	}
	out.Printf("\nMAE of %s\n", cmp.Or(text.If(len(shown) == len(r.Targets), "each target"), fmt.Sprintf("the %d of %d targets that changed most", len(shown), len(r.Targets))))
	out.Table(layout.Table{Wrapped: []string{"TARGET"}}, rows)
}

// cells has the direction of an image's change, and the name and the true, old and new value of its deciding target.
func (r numberComparison) cells(i int) []string {
	t := r.Deciding(i)
	values := lists.Map([]float64{t.New.Truth[i], t.Old.Predicted[i], t.New.Predicted[i]}, t.New.Scale.Format)
	return append([]string{cmp.Or(text.If(r.ByExample[i] < 0, scoring.Better), scoring.Worse), t.New.Name}, values...)
}

func (r numberComparison) draw(file *outfile.PictureFile) error {
	album := picture.Album{Title: r.title(), Lines: []string{r.GainedAndLost() + "; these changed most", r.Difference()}}
	changed := slices.Concat(r.Largest(false, mostChanges), r.Largest(true, mostChanges))
	for _, i := range changed {
		cells := r.cells(i)
		album.Photos = append(album.Photos, picture.Captioned{File: exampleOf(r.images.example(i)), Caption: []string{
			strings.ToUpper(cells[0]) + ": " + cells[1], "true: " + cells[2], "old: " + cells[3], "new: " + cells[4],
		}})
	}
	return drawAlbum(file, album, r.newer.set, lists.Map(changed, r.images.example))
}

type targetChangeJSON struct {
	Name       string    `json:"name"`
	Difference float64   `json:"mae_difference"`
	Interval   []float64 `json:"difference_interval"`
	P          float64   `json:"p_value"`
}

type changedValueJSON struct {
	Name  string  `json:"name"`
	Truth float64 `json:"true_value"`
	Old   float64 `json:"old_value"`
	New   float64 `json:"new_value"`
}

func (r numberComparison) json() ModelComparisonJSON {
	j := r.commonJSON()
	j.ErrorDifference = &r.Test.Difference
	for m, own := range map[*contender]*contenderJSON{r.older: &j.Old, r.newer: &j.New} {
		own.Metrics, own.TestBaselines = runs.MetricsOf(r.scores[m]), runs.BaselinesOf(r.scores[m])
	}
	for _, t := range r.Targets {
		j.Old.TestTargets = append(j.Old.TestTargets, runs.TargetOf(t.Old.Name, t.Old.Errors))
		j.New.TestTargets = append(j.New.TestTargets, runs.TargetOf(t.New.Name, t.New.Errors))
		j.Targets = append(j.Targets, targetChangeJSON{t.New.Name, t.Test.Difference, endsOf(t.Test), t.Test.P})
	}
	image := func(i int) changedImageJSON {
		at := r.images.example(i)
		return changedImageJSON{File: at.File, Split: at.Split, Index: at.Index, Values: lists.Map(r.Targets, func(t scoring.TargetChange) changedValueJSON {
			return changedValueJSON{t.New.Name, t.New.Truth[i], t.Old.Predicted[i], t.New.Predicted[i]}
		})}
	}
	j.GainedImages, j.LostImages = lists.Map(r.Largest(true, mostChanges), image), lists.Map(r.Largest(false, mostChanges), image)
	return j
}
