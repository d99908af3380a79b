package modelcmd

import (
	"cmp"
	"fmt"
	"io"
	"math"
	"slices"
	"strings"

	"convoy/cmd/internal/cli"
	"convoy/cmd/internal/cli/outfile"
	"convoy/internal/evaluate"
	"convoy/internal/evaluate/cautions"
	"convoy/internal/formats/picture"
	"convoy/internal/lists"
	"convoy/internal/numeric/measure"
	"convoy/internal/target"
	"convoy/internal/text"
	"convoy/internal/text/layout"
	"convoy/internal/text/printable"
)

// printErrors is print for regression models.
func (r compared) printErrors(w io.Writer) error {
	out := cli.Printer{To: w}
	out.Pairs(r.Rows())
	if len(r.Errors.Targets) > 1 {
		r.printTargets(&out)
	}
	const printed = 5
	if changed := slices.Concat(r.Errors.Largest(false, printed), r.Errors.Largest(true, printed)); changed != nil {
		rows := [][]string{{"EXAMPLE", "CHANGE", "TARGET", "TRUE", "OLD", "NEW"}}
		for _, i := range changed {
			rows = append(rows, lists.Map(append([]string{exampleOf(r.Example(i))}, r.cells(i)...), printable.Text))
		}
		out.Printf("\nthe images whose error changed most\n")
		out.Table(layout.Table{Wrapped: []string{"TARGET"}}, rows)
	}
	out.Printf("\n%s\n%s", r.Conclusion(), cautions.Remarks("", r.Cautions))
	return out.Err
}

func (r compared) printTargets(out *cli.Printer) {
	shown := slices.Clone(r.Errors.Targets)
	if len(shown) > printedClasses {
		size := func(t evaluate.TargetChange) float64 { return math.Abs(t.Test.Difference) / t.Unit }
		slices.SortStableFunc(shown, func(a, b evaluate.TargetChange) int { return cmp.Compare(size(b), size(a)) })
		shown = shown[:printedWorst]
	}
	rows, format := [][]string{{"TARGET", "OLD", "NEW", "DIFFERENCE", "95 % CONFIDENCE"}}, target.MetricNamed(measure.MAE).Format
	for _, t := range shown {
		rows = append(rows, []string{printable.Text(t.New.Name), format(t.Old.MAE), format(t.New.MAE), evaluate.SignedError(t.Test.Difference), evaluate.ErrorRange(t.Test)})
	}
	out.Printf("\nMAE of %s\n", cmp.Or(text.If(len(shown) == len(r.Errors.Targets), "each target"), fmt.Sprintf("the %d of %d targets that changed most", len(shown), len(r.Errors.Targets))))
	out.Table(layout.Table{Wrapped: []string{"TARGET"}}, rows)
}

// cells has the direction of an image's change, and the name and the true, old and new value of its deciding target.
func (r compared) cells(i int) []string {
	t := r.Errors.Deciding(i)
	values := lists.Map([]float64{t.New.Truth[i], t.Old.Predicted[i], t.New.Predicted[i]}, t.New.Scale.Format)
	return append([]string{cmp.Or(text.If(r.Errors.ByExample[i] < 0, evaluate.Better), evaluate.Worse), t.New.Name}, values...)
}

// drawErrors is draw for regression models.
func (r compared) drawErrors(file *outfile.PictureFile) error {
	album := picture.Album{Title: r.title(), Lines: []string{r.GainedAndLost() + "; these changed most", r.Difference()}}
	changed := slices.Concat(r.Errors.Largest(false, evaluate.MostChanges), r.Errors.Largest(true, evaluate.MostChanges))
	for _, i := range changed {
		cells := r.cells(i)
		album.Photos = append(album.Photos, picture.Captioned{File: exampleOf(r.Example(i)), Caption: []string{
			strings.ToUpper(cells[0]) + ": " + cells[1], "true: " + cells[2], "old: " + cells[3], "new: " + cells[4],
		}})
	}
	return drawAlbum(file, album, r.Newer.Images, lists.Map(changed, r.Example))
}
