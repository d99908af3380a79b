package modelcmd

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"

	"convoy/cmd/internal/cli"
	"convoy/cmd/internal/cli/outfile"
	"convoy/internal/evaluate"
	"convoy/internal/evaluate/cautions"
	"convoy/internal/evaluate/scoring"
	"convoy/internal/formats/picture"
	"convoy/internal/lists"
	"convoy/internal/target"
	"convoy/internal/text"
	"convoy/internal/text/layout"
	"convoy/internal/text/printable"
)

// compared shows the result of `model compare`.
type compared struct{ *evaluate.Comparison }

func (r compared) print(w io.Writer) error {
	if r.Errors != nil {
		return r.printErrors(w)
	}
	out := cli.Printer{To: w}
	out.Pairs(r.Rows())
	classes := r.Classes()
	if all := len(classes); all > printedClasses {
		change := func(s evaluate.ClassChanges) int { return max(s.New-s.Old, s.Old-s.New) }
		slices.SortStableFunc(classes, func(a, b evaluate.ClassChanges) int { return cmp.Or(change(b)-change(a), b.Lost-a.Lost) })
		classes = classes[:printedWorst]
		out.Printf("\nright answers in the %d of %d classes that changed most\n", len(classes), all)
	} else {
		out.Printf("\nright answers by class\n")
	}
	out.Table(layout.Table{}, r.classRows(classes, cli.CellRoom(w)))
	out.Printf("\n%s\n%s", r.Conclusion(), cautions.Remarks("", r.Cautions))
	return out.Err
}

func (r compared) classRows(classes []evaluate.ClassChanges, room int) [][]string {
	rows := [][]string{{"CLASS", "EXAMPLES", "OLD", "NEW", "GAINED", "LOST"}}
	if !r.Older.Network.Kind().Has(target.Ranking) || !r.Newer.Network.Kind().Has(target.Ranking) { // a model could predict all classes
		rows[0] = append(rows[0], "FALSE POSITIVES")
	}
	names := layout.Abridged(lists.Map(lists.Map(classes, r.ClassName), printable.Text), room)
	for i, s := range classes {
		row := slices.Concat(names[i:i+1], lists.Map([]int{s.Examples, s.Old, s.New, s.Gained, s.Lost}, strconv.Itoa))
		rows = append(rows, append(row, fmt.Sprintf("%d old, %d new", s.OldFalse, s.NewFalse))[:len(rows[0])])
	}
	return rows
}

func (r compared) title() string {
	return fmt.Sprintf("from %s to %s, on %s", r.Older.Name, r.Newer.Name, r.Data().Name)
}

// draw writes a picture of the lost images, and then of the gained ones.
func (r compared) draw(file *outfile.PictureFile) error {
	if r.Errors != nil {
		return r.drawErrors(file)
	}
	album := picture.Album{
		Title: r.title(),
		Lines: []string{r.GainedAndLost() + text.If(max(r.Gained, r.Lost) > evaluate.MostChanges, fmt.Sprintf("; at most %d of each are shown", evaluate.MostChanges)), r.Difference()},
	}
	var shown []scoring.Mistake
	for _, change := range []string{"lost", "gained"} {
		for _, j := range r.ChangedImages(evenly(r.Changed(change == "gained"), evaluate.MostChanges)) {
			m := scoring.Mistake{Position: scoring.Position{Split: j.Split, Index: j.Index}, File: j.File}
			shown = append(shown, m)
			album.Photos = append(album.Photos, picture.Captioned{File: exampleOf(m), Caption: []string{
				strings.ToUpper(change) + ": " + labelList(j.Labels), "old: " + labelList(j.Old), "new: " + labelList(j.New),
			}})
		}
	}
	return drawAlbum(file, album, r.Newer.Images, shown)
}

// evenly returns at most n elements that are spread over a list, which is usually in the order of the classes.
func evenly(list []int, n int) (some []int) {
	n = min(n, len(list))
	for k := range n {
		some = append(some, list[k*len(list)/n])
	}
	return some
}

func labelList(names []string) string { return cmp.Or(strings.Join(names, ", "), "no label") }
