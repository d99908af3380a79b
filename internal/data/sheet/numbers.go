package sheet

import (
	"cmp"
	"regexp"
	"sort"
)

// Numeral returns the text of a cell that should hold a number. Unlike Cell, it does not depend on how a
// file formats or encodes its numbers.
func (c *Column) Numeral(row int) string {
	if cell := c.Cell(row); c.Exact != nil && cell != Null {
		return c.Exact(c.table.Lines[row], cell)
	}
	return c.Cell(row)
}

// Date returns the Numeral of a cell that its file declares to be a date or a time.
func Date(shown string) string { return "the date " + shown }

// Dialect is what a file of CSV shows besides its cells. It is zero for other files.
type Dialect struct {
	Separator byte
	header    int   // the cells of the header, also empty ones
	widths    []run // ascending
}

// A run is some rows with equally many cells, also empty ones.
type run struct{ line, cells int }

func (d *Dialect) add(r row) {
	if len(d.widths) == 0 || d.widths[len(d.widths)-1].cells != len(r.cells) {
		d.widths = append(d.widths, run{r.line, len(r.cells)})
	}
}

// Width returns the number of cells that a row has in its file of CSV, also empty ones.
func (t *Table) Width(row int) int {
	if later := sort.Search(len(t.widths), func(i int) bool { return t.widths[i].line > int(t.Lines[row]) }); later > 0 {
		return t.widths[later-1].cells
	}
	return t.header
}

var withComma = regexp.MustCompile(`^[-+−]?\d[\d. ]*,\d[\d.]*([eE][-+]?\d+)?\s?%?$`)

// Divided returns a number whose comma may have divided or moved a cell, or "". Such a row has more cells
// than the header or than the narrowest row, or a cell without a heading follows.
func (c *Column) Divided(row, narrowest int) string {
	t := c.table
	upTo := t.Columns[:min(c.Number+1, len(t.Columns))]
	unheaded := c.Heading != "" && upTo[len(upTo)-1].Heading == ""
	wide := t.Width(row) > min(narrowest, cmp.Or(t.header, narrowest))
	if t.Separator != ',' || !wide && !unheaded {
		return ""
	}
	for i := len(upTo) - 1; i > 0; i-- {
		if joined := upTo[i-1].Cell(row) + "," + upTo[i].Cell(row); withComma.MatchString(joined) {
			return joined
		} else if !wide {
			break
		}
	}
	return ""
}
