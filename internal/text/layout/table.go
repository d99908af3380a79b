package layout

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strings"

	"convoy/internal/lists"
	"convoy/internal/text/printable"
)

const (
	gap     = "  "
	missing = "-" // an empty cell, so that scripts can count columns
	// Wrapped columns keep this width, or the smaller one if no optional column is left to make room.
	readable, tight = 24, 16
)

// A Table says how to print rows that are too wide. Print tries, in this order: headings of two
// lines, wrapping, leaving out optional columns, several tables that repeat the first column, and
// a list of Pairs for each row. The fields name columns by their headings.
type Table struct {
	Wrapped  []string // hold sentences or lists
	Dotted   []string // hold names such as layer1.0.conv1, which may wrap after a dot
	Optional []string // the least important first; a note names those that are left out
	Second   string   // begins the second table, if there is one
	Keys     int      // leading columns that each table repeats; unset: 1
	Right    bool     // aligns all other columns to the right
	Growing  bool     // keeps room in wrapped columns for the rows of later calls

	omitted []string
	printed []string // the headings above the last rows
}

// Print prints rows, of which the first has the headings. Call it again to continue a long
// table: it repeats the headings only if the columns change.
func (t *Table) Print(w io.Writer, rows [][]string) error {
	room, known := Room(w), len(t.omitted)
	columns := t.choose(t.columnsOf(rows), room)
	parts := t.split(columns, room)
	blocks := lists.Map(parts, func(part []column) string { return t.render(part, room, len(parts) > 1) })
	for i := 1; parts == nil && i < len(rows); i++ {
		record := lists.Map(columns, func(c column) []string { return []string{c.heading, c.cells[i-1]} })
		blocks, t.printed = append(blocks, pairs(record, room)), nil
	}
	if _, err := io.WriteString(Raw(w), strings.Join(blocks, "\n")); err != nil || len(t.omitted) == known {
		return err
	}
	if s, ok := w.(Screen); ok {
		w = s.Notes
	}
	_, err := fmt.Fprintf(w, "note: -o wide also shows %s\n", strings.Join(t.omitted[known:], ", "))
	return err
}

func (t *Table) columnsOf(rows [][]string) (all []column) {
	for i, heading := range rows[0] {
		if slices.Contains(t.omitted, heading) {
			continue
		}
		c := column{heading: printable.Text(heading), right: t.Right && i >= t.keys(), lines: Wrap}
		c.wraps = slices.Contains(t.Wrapped, heading)
		if slices.Contains(t.Dotted, heading) {
			c.wraps, c.lines = true, wrapAtDots
		}
		for _, row := range rows[1:] {
			c.add(cmp.Or(printable.Text(row[i]), missing))
		}
		if c.wraps && t.Growing {
			c.widest = max(c.widest, readable)
		}
		all = append(all, c)
	}
	return all
}

func (t *Table) keys() int { return max(1, t.Keys) }

// choose leaves out the optional columns for which there is no room.
func (t *Table) choose(all []column, room int) []column {
	without := func(headings []string) []column {
		return slices.DeleteFunc(slices.Clone(all), func(c column) bool { return slices.Contains(headings, c.heading) })
	}
	out := t.Optional
	if least(without(out), tight) > room && !t.Growing {
		return all // it takes several tables in any case
	}
	for i := len(out) - 1; i >= 0; i-- {
		if fewer := slices.Concat(out[:i], out[i+1:]); least(without(fewer), readable) <= room {
			out = fewer
		}
	}
	for _, c := range all {
		if slices.Contains(out, c.heading) {
			t.omitted = append(t.omitted, c.heading)
		}
	}
	return without(out)
}

// split divides columns among tables, without those that are empty. It returns nil if a column
// does not fit beside the keys.
func (t *Table) split(all []column, room int) (parts [][]column) {
	if least(all, readable) <= room {
		return [][]column{all}
	}
	keys := slices.Clip(all[:t.keys()])
	part := keys
	for _, c := range all[len(keys):] {
		full := c.filled && least(append(part, c), tight) > room
		if len(part) > len(keys) && (full || c.heading == t.Second) {
			parts, part = append(parts, part), keys
		}
		if c.filled {
			part = append(part, c)
		}
		if least(part, tight) > room {
			return nil
		}
	}
	if len(part) > len(keys) {
		parts = append(parts, part)
	}
	return parts
}

// render writes columns that fit as one table.
func (t *Table) render(columns []column, room int, several bool) string {
	var b strings.Builder
	widths := share(columns, room)
	row := func(linesOf func(c column, width int) []string) {
		cells, height := make([][]string, len(columns)), 0
		for i, c := range columns {
			cells[i] = linesOf(c, widths[i])
			height = max(height, len(cells[i]))
		}
		for y := range height {
			line := ""
			for i, c := range columns {
				line += c.aligned(cells[i], y, widths[i]) + gap
			}
			b.WriteString(strings.TrimRight(line, " ") + "\n")
		}
	}
	headings := lists.Map(columns, func(c column) string { return c.heading })
	if several || !slices.Equal(headings, t.printed) {
		row(column.headingLines)
	}
	t.printed = headings
	for y := range columns[0].cells {
		row(func(c column, width int) []string { return c.lines(c.cells[y], width) })
	}
	return b.String()
}
