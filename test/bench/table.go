package main

import (
	"fmt"
	"slices"
	"strings"

	"convoy/internal/lab"
	"convoy/internal/text"
)

// A row is a line of a table: what was measured, and the samples of each figure.
type row struct {
	Labels  []string             `json:"labels"`
	Figures map[string][]float64 `json:"figures"`
}

func newRow(labels ...any) row {
	r := row{Figures: map[string][]float64{}}
	for _, l := range labels {
		r.Labels = append(r.Labels, fmt.Sprint(l))
	}
	return r
}

func (r row) add(figure string, samples ...float64) {
	progress("%s: %s %.5g", strings.Join(r.Labels, ", "), figure, samples)
	r.Figures[figure] = append(r.Figures[figure], samples...)
}

// A column makes a cell from a row.
type column struct {
	heading string
	cell    func(row) string
}

// labels returns the first columns of a table, one for each label of a row.
func labels(headings ...string) (columns []column) {
	for i, h := range headings {
		columns = append(columns, column{h, func(r row) string { return r.Labels[i] }})
	}
	return columns
}

func figure(heading, name string) column {
	return column{heading, func(r row) string { return spread(r.Figures[name]) }}
}

// ratio divides two figures turn by turn.
func ratio(heading, ours, theirs string) column {
	return column{heading, func(r row) string { return ratios(r.Figures[ours], r.Figures[theirs]) }}
}

func ratios(ours, theirs []float64) string {
	each := quotients(ours, theirs)
	if len(each) == 0 {
		return spread(nil)
	}
	return "**" + spread(each) + "**"
}

func quotients(ours, theirs []float64) []float64 {
	each := make([]float64, min(len(ours), len(theirs)))
	for i := range each {
		each[i] = ours[i] / theirs[i]
	}
	return each
}

// spread writes the median of the samples, and their range if there are several.
func spread(samples []float64) string {
	switch len(samples) {
	case 0:
		return "–"
	case 1:
		return text.Significant(samples[0])
	}
	return fmt.Sprintf("%s (%s–%s)", text.Significant(lab.Median(samples)), text.Significant(slices.Min(samples)), text.Significant(slices.Max(samples)))
}

// markdown writes a table, without the columns that have no figure.
func markdown(columns []column, rows []row) string {
	columns = slices.DeleteFunc(slices.Clone(columns), func(c column) bool {
		return !slices.ContainsFunc(rows, func(r row) bool { return c.cell(r) != spread(nil) })
	})
	var b strings.Builder
	line := func(cell func(column) string) {
		for _, c := range columns {
			b.WriteString("| " + cell(c) + " ")
		}
		b.WriteString("|\n")
	}
	line(func(c column) string { return c.heading })
	b.WriteString(strings.Repeat("|---", len(columns)) + "|\n")
	for _, r := range rows {
		line(func(c column) string { return c.cell(r) })
	}
	return b.String()
}
