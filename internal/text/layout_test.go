package text_test

import (
	"io"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"convoy/internal/test/property"
	"convoy/internal/text/layout"
)

// narrowest is the smallest width that package layout uses.
const narrowest = 40

func TestLayoutWrap(t *testing.T) {
	for text, want := range map[string]string{
		"accuracy 9 % now":       "accuracy|9 % now",
		"run `a long command`.":  "run|`a long command`.",
		"in 'my long/path' here": "in|'my long/path'|here",
		"猫と犬の写真、です":              "猫と犬の写|真、です",
		"runs/猫と犬の写真":            "runs/猫と犬の写真",
		"first,second,third":     "first,|second,|third",
		"1,234,567,890":          "1,234,567,890",
	} {
		if got := strings.Join(layout.Wrap(text, 10), "|"); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func TestLayoutTable(t *testing.T) {
	rows := [][]string{{"ID", "TEST LOSS", "DIGEST"}, {"猫猫猫猫", "1", "0123456789"}}
	for _, c := range []struct {
		width int
		table layout.Table
		want  string
	}{
		{31, layout.Table{}, "ID        TEST LOSS  DIGEST\n猫猫猫猫  1          0123456789\n"},
		{30, layout.Table{}, "ID        TEST  DIGEST\n          LOSS\n猫猫猫猫  1     0123456789\n"},
		{25, layout.Table{Optional: []string{"DIGEST", "TEST LOSS"}}, "ID        TEST LOSS\n猫猫猫猫  1\nnote: -o wide also shows DIGEST\n"},
		{25, layout.Table{}, "ID        TEST LOSS\n猫猫猫猫  1\n\nID        DIGEST\n猫猫猫猫  0123456789\n"},
		{19, layout.Table{}, "ID         猫猫猫猫\nTEST LOSS  1\nDIGEST     0123456789\n"},
	} {
		var out strings.Builder
		if err := c.table.Print(layout.Screen{Stream: &out, Width: c.width, Notes: &out}, rows); err != nil || out.String() != c.want {
			t.Errorf("%d columns: %v\n%swant\n%s", c.width, err, &out, c.want)
		}
	}
}

func TestTableWrapsTightlyBeforeItSplits(t *testing.T) {
	rows := [][]string{{"LAYER", "TYPE", "SIZE"}, {"features.denseblock1.norm1", "Conv 64, kernel 3×3, no bias", "1"}}
	table := layout.Table{Dotted: []string{"LAYER"}, Wrapped: []string{"TYPE"}, Optional: []string{"SIZE"}}
	const want = `LAYER              TYPE
features.          Conv 64, kernel
denseblock1.norm1  3×3, no bias
note: -o wide also shows SIZE
`
	var out strings.Builder
	if err := table.Print(layout.Screen{Stream: &out, Width: 36, Notes: &out}, rows); err != nil || out.String() != want {
		t.Errorf("%v\n%swant\n%s", err, &out, want)
	}
}

func TestTablesFitAndLoseNothing(t *testing.T) {
	property.Check(t, func(t *rapid.T) {
		headings := strings.Fields("A B C D E F")[:rapid.IntRange(1, 6).Draw(t, "columns")]
		cell := rapid.StringMatching(`([a-cé]{1,30}( [a-c]{1,30}){0,5})?`)
		rows := rapid.SliceOfN(rapid.SliceOfN(cell, len(headings), len(headings)), 1, 3).Draw(t, "rows")
		width := rapid.IntRange(narrowest, 120).Draw(t, "width")
		var out strings.Builder
		table := layout.Table{Wrapped: []string{"B", "E"}, Second: "D"}
		if err := table.Print(layout.Screen{Stream: &out, Width: width}, append([][]string{headings}, rows...)); err != nil {
			t.Fatal(err)
		}
		if slices.ContainsFunc(strings.Split(out.String(), "\n"), func(line string) bool { return layout.Width(line) > width }) {
			t.Fatalf("too wide:\n%s", &out)
		}
		for word := range strings.FieldsSeq(strings.Join(slices.Concat(rows...), " ")) {
			if !slices.Contains(strings.Fields(out.String()), word) {
				t.Fatalf("%s is missing:\n%s", word, &out)
			}
		}
	})
}

func TestWidthOfPipes(t *testing.T) {
	for columns, want := range map[string][2]int{"": {layout.Standard, layout.Unlimited}, "wide": {layout.Standard, layout.Unlimited}, "1": {narrowest, narrowest}, "100": {100, 100}} {
		t.Setenv("COLUMNS", columns)
		if got := [2]int{layout.Page(io.Discard), layout.Room(io.Discard)}; got != want {
			t.Errorf("COLUMNS=%s: help and results have %v, want %v", columns, got, want)
		}
	}
}
