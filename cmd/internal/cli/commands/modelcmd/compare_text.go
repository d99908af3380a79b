package modelcmd

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"

	"convoy/client/runs"
	"convoy/cmd/internal/cli"
	"convoy/cmd/internal/cli/outfile"
	"convoy/internal/formats/picture"
	"convoy/internal/lists"
	"convoy/internal/target"
	"convoy/internal/text"
	"convoy/internal/text/layout"
	"convoy/internal/text/printable"
	"convoy/scoring"
)

func (r compared) print(w io.Writer) error {
	out := cli.Printer{To: w}
	out.Pairs(r.figureRows(r.score, r.Difference(), r.GainedAndLost()))
	classes := r.classes()
	if all := len(classes); all > printedClasses {
		change := func(s scoring.ClassChanges) int { return max(s.New-s.Old, s.Old-s.New) }
		slices.SortStableFunc(classes, func(a, b scoring.ClassChanges) int { return cmp.Or(change(b)-change(a), b.Lost-a.Lost) })
		classes = classes[:printedWorst]
		out.Printf("\nright answers in the %d of %d classes that changed most\n", len(classes), all)
	} else {
		out.Printf("\nright answers by class\n")
	}
	out.Table(layout.Table{}, r.classRows(classes, cli.CellRoom(w)))
	out.Printf("\n%s\n%s", r.Conclusion(), runs.Remarks("", r.cautions))
	return out.Err
}

func (r compared) figureRows(score func(*contender) string, difference, changes string) [][]string {
	rows := [][]string{{"data", text.If(r.images.leftOut() != "", fmt.Sprintf("%d of ", r.Examples)) + r.images.source(r.data()) + runs.CorrectionsIn(r.newer.set.Corrected).Clause()}}
	add := func(label, value string) {
		if value != "" {
			rows = append(rows, []string{label, printable.Text(value)})
		}
	}
	add("left out", r.images.leftOut())
	add("groups", r.groups())
	add("answers", r.answeredBy())
	add("old", score(r.older)+": "+r.older.name)
	add("new", score(r.newer)+": "+r.newer.name)
	add("difference", difference)
	add("changes", changes)
	for _, m := range r.both() {
		if names := r.unknownTo(m); names != nil {
			add(m.role+" lacks", quotedList(names)+", whose images count as its mistakes")
		}
	}
	return rows
}

func (r compared) score(m *contender) string {
	correct := map[*contender]int{r.older: r.Old, r.newer: r.New}[m]
	return fmt.Sprintf("%s, %d of %d right", text.Percent(r.share(correct)), correct, r.Examples)
}

// groups says which images the test has kept together, "" if none.
func (r compared) groups() string {
	switch g := r.images.groups; {
	case r.Groups == r.Examples:
		return ""
	case g.Flags == "":
		return fmt.Sprintf("%d, because equal images count as one", r.Groups)
	case g.Suspected:
		return fmt.Sprintf("%d, because the images seem to be grouped as by `%s`; if they are independent, add `--group-column none`", r.Groups, g.Flags)
	default:
		return fmt.Sprintf("%d, by `%s`", r.Groups, g.Flags)
	}
}

func (r compared) classRows(classes []scoring.ClassChanges, room int) [][]string {
	rows := [][]string{{"CLASS", "EXAMPLES", "OLD", "NEW", "GAINED", "LOST"}}
	if !r.older.network.Kind().Has(target.Ranking) || !r.newer.network.Kind().Has(target.Ranking) { // a model could predict all classes
		rows[0] = append(rows[0], "FALSE POSITIVES")
	}
	names := layout.Abridged(lists.Map(lists.Map(classes, r.className), printable.Text), room)
	for i, s := range classes {
		row := slices.Concat(names[i:i+1], lists.Map([]int{s.Examples, s.Old, s.New, s.Gained, s.Lost}, strconv.Itoa))
		rows = append(rows, append(row, fmt.Sprintf("%d old, %d new", s.OldFalse, s.NewFalse))[:len(rows[0])])
	}
	return rows
}

// mostChanges is the number of lost images in a picture, and of gained ones.
const mostChanges = 30

func (r compared) title() string {
	return fmt.Sprintf("from %s to %s, on %s", r.older.name, r.newer.name, r.data().Name)
}

// draw writes a picture of the lost images, and then of the gained ones.
func (r compared) draw(file *outfile.PictureFile) error {
	album := picture.Album{
		Title: r.title(),
		Lines: []string{r.GainedAndLost() + text.If(max(r.Gained, r.Lost) > mostChanges, fmt.Sprintf("; at most %d of each are shown", mostChanges)), r.Difference()},
	}
	var shown []scoring.Mistake
	for _, change := range []string{"lost", "gained"} {
		for _, j := range r.changedImages(evenly(r.changed(change == "gained"), mostChanges)) {
			m := scoring.Mistake{Position: scoring.Position{Split: j.Split, Index: j.Index}, File: j.File}
			shown = append(shown, m)
			album.Photos = append(album.Photos, picture.Captioned{File: exampleOf(m), Caption: []string{
				strings.ToUpper(change) + ": " + labelList(j.Labels), "old: " + labelList(j.Old), "new: " + labelList(j.New),
			}})
		}
	}
	return drawAlbum(file, album, r.newer.set, shown)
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
