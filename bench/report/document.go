// Package report is what the measuring programs share: they run others on a quiet
// machine (call.go, load.go), keep raw figures with their origin (raw.go), and write
// them as the tables of a page (document.go).
package report

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"strings"
)

// A Part is a section of a page. Table returns "" if nothing was measured, and adds
// the source of its figures to origins.
type Part struct {
	Name, Heading string
	Table         func(origins *Table) (string, error)
}

// WritePage writes the measured parts of a page, each between two comments, and leaves
// the text around the comments as it is. A new page starts with the title.
func WritePage(path, title string, parts []Part) error {
	page, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		page, err = []byte("# "+title+"\n"), nil
	}
	if err != nil {
		return err
	}
	text, origins := string(page), newOrigins()
	for _, p := range parts {
		table, err := p.Table(origins)
		if err != nil {
			return fmt.Errorf("%s: %w", p.Name, err)
		}
		text = replace(text, p.Name, p.Heading, table)
	}
	slices.SortFunc(origins.rows, func(a, b []string) int { return strings.Compare(a[0], b[0]) })
	text = replace(text, "origins", "Where the figures come from", origins.String())
	return os.WriteFile(path, []byte(text), 0o644)
}

// replace puts a table with its heading between the comments that enclose a part. If
// the page lacks them, the part goes to the end.
func replace(text, part, heading, table string) string {
	if table == "" {
		return text
	}
	begin, end := "<!-- begin "+part+" -->\n", "<!-- end "+part+" -->\n"
	before, rest, found := strings.Cut(text, begin)
	_, after, closed := strings.Cut(rest, end)
	if !found || !closed {
		before, after = text+"\n", ""
	}
	return before + begin + "## " + heading + "\n\n" + strings.TrimRight(table, "\n") + "\n" + end + after
}

// A Table is Markdown's.
type Table struct {
	Head []string
	rows [][]string
}

// Add adds a row.
func (t *Table) Add(cells ...string) { t.rows = append(t.rows, cells) }

// String returns the table, or "" if it has no rows.
func (t *Table) String() string {
	if len(t.rows) == 0 {
		return ""
	}
	var b strings.Builder
	line := func(cells []string) { fmt.Fprintf(&b, "| %s |\n", strings.Join(cells, " | ")) }
	line(t.Head)
	line(slices.Repeat([]string{"---"}, len(t.Head)))
	for _, r := range t.rows {
		line(r)
	}
	return b.String()
}

func newOrigins() *Table {
	return &Table{Head: []string{"figures", "measured (UTC)", "Convoy", "processor", "system", "Go", "PyTorch", "cores used by others"}}
}

// From adds a raw file's origin.
func (t *Table) From(what string, o Origin, others []float64) {
	t.Add(what, o.Date, o.Revision, fmt.Sprintf("%s, %d CPUs", o.CPU, o.CPUs), o.OS, o.Go, o.Torch, Number(Median(others), 3))
}

// Each is f of every element.
func Each[T any](list []T, f func(T) float64) []float64 {
	values := make([]float64, len(list))
	for i, v := range list {
		values[i] = f(v)
	}
	return values
}

// Ratios are those of the alternations, one by one.
func Ratios(ours, theirs []float64) []float64 {
	n := min(len(ours), len(theirs))
	r := make([]float64, n)
	for i := range r {
		r[i] = ours[i] / theirs[i]
	}
	return r
}

// Median is the middle of v, 0 of nothing.
func Median(v []float64) float64 {
	if len(v) == 0 {
		return 0
	}
	v = slices.Sorted(slices.Values(v))
	return (v[(len(v)-1)/2] + v[len(v)/2]) / 2
}

// Spread is the median with the least and the greatest.
func Spread(v []float64, digits int) string {
	if len(v) == 0 {
		return "–"
	}
	f := func(x float64) string { return Number(x, digits) }
	return fmt.Sprintf("%s (%s–%s)", f(Median(v)), f(slices.Min(v)), f(slices.Max(v)))
}

// Number writes x with the given number of digits, without an exponent.
func Number(x float64, digits int) string {
	for limit := 1.0; digits > 0 && x >= limit; limit *= 10 {
		digits--
	}
	if x < 1 {
		digits--
	}
	return fmt.Sprintf("%.*f", max(digits, 0), x)
}

// Percent writes a share as whole percent.
func Percent(share float64) string { return fmt.Sprintf("%.0f %%", 100*share) }
