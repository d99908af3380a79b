package labels

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"convoy/internal/data/sheet"
	"convoy/internal/job/reading"
	"convoy/job"
)

// rowsOf returns a table for parse with n rows.
func rowsOf(header string, n int, row func(i int) string) string {
	for i := range n {
		header += fmt.Sprint("/", i, "=", row(i))
	}
	return "f=" + header
}

func TestTheQuestionNamesEveryColumn(t *testing.T) {
	headings := strings.Fields("a b c d e g h i j k l m n o p q source last")
	text := rowsOf(strings.Join(headings, "="), 30, func(i int) (cells string) {
		for k := range headings {
			cells += fmt.Sprint("=$(v", i*(k+1)/7%3, k, ")")
		}
		return cells[1:]
	})
	_, err := readWith(t, text, job.Table{})
	ambiguity, is := errors.AsType[*reading.Ambiguity](err)
	if !is || strings.Count(err.Error(), "\n") != 1+len(headings) {
		t.Fatalf("want a line for each of %d columns: %v", len(headings), err)
	}
	for _, heading := range headings {
		at := slices.IndexFunc(ambiguity.Choices, func(c reading.Choice) bool { return c.Add.LabelColumn == heading })
		if at < 0 || !strings.HasPrefix(ambiguity.Choices[at].Values, "'$(v") {
			t.Errorf("the column %s or its quoted values are missing: %v", heading, err)
		}
	}
}

func TestAWeakHeadingHasRivals(t *testing.T) {
	text := rowsOf("Contrast=ContrastTag", 12, func(i int) string { return []string{"a=on", "b=on", "b=off"}[i%3] })
	s, err := parse(t, text)
	if err != nil {
		t.Fatal(err)
	}
	chosen, err := Choose(s, s.Columns[1:], "")
	if d := Doubt(s, s.Columns[1:], chosen); err != nil || d == nil || !strings.Contains(d.Error(), "--label-column Contrast ") {
		t.Error(d, err)
	}
}

func TestMeasurementsAreSuspected(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	ages, dense, tail := func(int) int { return 10 + r.IntN(200) }, func(i int) int { return i % 50 }, func(i int) int { return min(i%50, i%37) }
	for _, c := range []struct {
		heading string
		value   func(i int) int
		want    bool
	}{
		{"months", ages, true},
		{"label", ages, true},
		{"age", tail, true},
		{"age", func(i int) int { return 20 + i%50 }, true},
		{"label", dense, false},
		{"label", tail, false},
		{"label", func(i int) int { return i % 50 * 7 }, false},
		{"sign", dense, false},
		{"count", func(i int) int { return min(i%13, i%17) }, true},
		{"digit", func(i int) int { return min(i%10, i%17) }, false},
		{"landmark_id", ages, false},
		{"grade", func(i int) int { return 10 * (i % 7) }, false},
	} {
		text := rowsOf(c.heading, 1000, func(i int) string { return fmt.Sprint(c.value(i)) })
		set, err := readWith(t, text, job.Table{LabelColumn: c.heading})
		column, _ := new(sheet.Table).AddColumn(c.heading) // one column fits
		if got := set.SuspectMeasured(column) != nil; err != nil || got != c.want {
			t.Errorf("%.60s: suspected %t, %v", text, got, err)
		}
	}
}

func TestContradictedImagesCanBeLeftOut(t *testing.T) {
	set, err := readWith(t, "f=label/1=a/2=b/2=a/3=b/3=b", job.Table{Uncertain: job.MarkSkip})
	if err != nil || len(set.Examples) != 2 || set.Targets.Sets != nil || set.Examples[1].Index != 3 {
		t.Error(set, err)
	}
}

// FuzzOneHotRuns: each byte is a row of eight marks.
func FuzzOneHotRuns(f *testing.F) {
	f.Add([]byte{1, 2, 4, 1, 2, 4})
	f.Add([]byte{1 | 8, 2 | 8 | 16, 4 | 32, 1 | 128})
	f.Fuzz(func(t *testing.T, rows []byte) {
		s, err := parse(t, rowsOf("a=b=c=d=e=g=h=i", len(rows), func(i int) string { return strings.Join(strings.Split(fmt.Sprintf("%08b", rows[i]), ""), "=") }))
		if err != nil || len(rows) == 0 || len(s.Lines) != len(rows) {
			return
		}
		columns := Columns(s.Columns[1:])
		runs := columns.oneHotRuns()
		for first := range columns {
			for end := first + 1; end <= len(columns); end++ {
				covered, exclusive, used := 0, true, byte(0)
				for _, row := range rows {
					yeses := row << first >> (8 - end + first)
					covered, exclusive, used = covered+int(min(yeses, 1)), exclusive && yeses&(yeses-1) == 0, used|yeses
				}
				is := exclusive && 10*covered >= 9*len(rows) && strings.Count(fmt.Sprintf("%b", used), "1") >= 3
				found := slices.ContainsFunc(runs, func(run Columns) bool { return slices.Equal(run, columns[first:end]) })
				within := slices.ContainsFunc(runs, func(run Columns) bool {
					return slices.Contains(run, columns[first]) && slices.Contains(run, columns[end-1])
				})
				if found && !is || is && !within {
					t.Fatalf("the columns %s of %08b: one-hot %t, runs %v", columns[first:end], rows, is, runs)
				}
			}
		}
	})
}
