package layout

import (
	"strings"

	"convoy/internal/lists"
)

type column struct {
	heading      string
	cells        []string
	lines        func(cell string, width int) []string // wraps a cell
	wraps, right bool
	filled       bool // a cell has a value
	widest       int  // cell
	unbroken     int  // the widest line of a cell that is wrapped tightly
}

func (c *column) add(cell string) {
	c.cells, c.widest, c.filled = append(c.cells, cell), max(c.widest, Width(cell)), c.filled || cell != missing
	if !c.wraps {
		c.unbroken = c.widest
		return
	}
	for _, line := range c.lines(cell, tight) {
		c.unbroken = max(c.unbroken, Width(line))
	}
}

// headingLines breaks a heading that is too wide in two, at a space or after the group of a
// setting. A path stays whole.
func (c column) headingLines(width int) []string {
	at := strings.LastIndexAny(c.heading, " .") + 1
	if at <= 1 || Width(c.heading) <= width || strings.ContainsAny(c.heading, `/\-`) {
		return []string{c.heading}
	}
	return []string{strings.TrimSpace(c.heading[:at]), c.heading[at:]}
}

// least returns the smallest width of the column, if text is wrapped to the given one.
func (c column) least(wrapped int) int {
	n := max(c.unbroken, min(c.widest, wrapped))
	for _, line := range c.headingLines(n) {
		n = max(n, Width(line))
	}
	return n
}

// aligned returns line y of a cell.
func (c column) aligned(lines []string, y, width int) string {
	switch {
	case y >= len(lines):
		return padded("", width)
	case c.right:
		return padded("", width-Width(lines[y])) + lines[y]
	}
	return padded(lines[y], width)
}

// least returns the smallest width of a table.
func least(columns []column, wrapped int) int {
	n := -len(gap)
	for _, c := range columns {
		n += c.least(wrapped) + len(gap)
	}
	return n
}

// share returns the widths of columns. Spare room goes to the wrapped ones in turn, and then to
// headings of two lines.
func share(columns []column, room int) []int {
	widths := lists.Map(columns, func(c column) int { return c.least(tight) })
	spare := room - least(columns, tight)
	for grown := true; grown; {
		grown = false
		for i, c := range columns {
			if spare > 0 && widths[i] < c.widest {
				widths[i], spare, grown = widths[i]+1, spare-1, true
			}
		}
	}
	for i, c := range columns {
		if more := Width(c.heading) - widths[i]; more > 0 && more <= spare {
			widths[i], spare = widths[i]+more, spare-more
		}
	}
	return widths
}
