//go:build long

package layouts

import (
	"bytes"
	"encoding/csv"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"testing"

	"convoy/internal/data/core"
	"convoy/internal/formats/csvout"
	"convoy/internal/job/reading"
	"convoy/internal/lists"
	"convoy/internal/prepare"
	"convoy/job"
)

// TestEveryImageIsListed holds however a layout is read: the list has each generated image once. If the reading
// is right, the examples have their true labels there, and no image is left out without a known reason.
func TestEveryImageIsListed(t *testing.T) {
	sample.Each(t, func(l *Layout, root string, report *Report) {
		f := must(job.ParseOverrides(Overrides(root, reading.Reading{})...))
		set, err := prepare.Opener{}.Data(t.Context(), &f)
		if err != nil {
			report.Count(l, "stops")
			return
		}
		list := must(os.Create(root + ".csv"))
		check(core.WriteImageList(t.Context(), set, list, true))
		check(list.Close())
		check(set.Close())
		content := bytes.TrimPrefix(must(os.ReadFile(list.Name())), []byte(csvout.Mark))
		rows := must(csv.NewReader(bytes.NewReader(content)).ReadAll())[1:]
		files := lists.Set(lists.Map(rows, func(row []string) string { return row[0] }))
		if want := len(l.examples) + l.others; len(rows) != want || len(files) != want {
			report.Fail(l, Fault{"the list lacks or repeats images", fmt.Sprintf("%d rows of %d files, want %d", len(rows), len(files), want)})
		}
		leftOut := core.AccountOf(set).LeftOut
		for _, reason := range slices.Sorted(maps.Keys(leftOut)) {
			report.Count(l, "left out: "+reason)
		}
		if !l.Right(Read(t.Context(), root, reading.Reading{})) {
			return
		}
		if slices.ContainsFunc(set.LeftOut, func(left core.LeftOut) bool { return !looksLikeExamples(l, left) }) {
			report.Fail(l, Fault{"a caution although all examples are read", fmt.Sprint(set.LeftOut)})
		}
		for _, row := range rows {
			at := slices.IndexFunc(l.examples, func(e example) bool { return e.path == row[0] })
			if at >= 0 && row[1] != csvout.Text(strings.Join(l.examples[at].labels, "|")) {
				report.Fail(l, Fault{"the list has a wrong label", fmt.Sprint(row)})
				return
			}
		}
	})
}

// looksLikeExamples reports whether images that are no examples deserve a caution. A preview among the examples
// looks like one without a row. A repository's figure looks misplaced if its folder has the name of a class.
func looksLikeExamples(l *Layout, left core.LeftOut) bool {
	outsideClasses := func(file string) bool {
		top, _, _ := strings.Cut(file, "/")
		return !slices.ContainsFunc(l.examples, func(e example) bool { return slices.Contains(e.labels, top) })
	}
	return left.Reason == "no_row" || core.IsMisplaced(left.Reason) && left.Files != nil && !slices.ContainsFunc(left.Files, outsideClasses)
}
