package sheet

import (
	"slices"

	"convoy/internal/lists"
)

// Repeat returns a table with some rows of t, which may repeat. Its columns share their values with those of
// t, so change only columns that are added later.
func (t *Table) Repeat(rows []int) (*Table, error) {
	to := &Table{Dialect: t.Dialect, Lines: lists.Map(rows, func(row int) int32 { return t.Lines[row] })}
	for _, from := range t.Columns {
		c, err := to.AddColumn(from.Heading)
		if err != nil {
			return nil, err
		}
		c.Named, c.Lists, c.Holds, c.Exact = from.Named, from.Lists, from.Holds, from.Exact
		c.Values, c.Counts, c.index = slices.Clip(from.Values), make([]int, len(from.Values)), nil
		for i, row := range rows {
			c.Cells[i] = from.Cells[row]
			c.Counts[c.Cells[i]]++
		}
	}
	return to, nil
}

// WithoutHeader returns a table without headings, whose first row has those of t.
func (t *Table) WithoutHeader() (*Table, error) {
	to := &Table{Dialect: t.Dialect, Lines: slices.Insert(slices.Clone(t.Lines), 0, t.Lines[0]-1)}
	for _, from := range t.Columns {
		c, err := to.AddColumn("")
		if err == nil {
			c.Exact = from.Exact
			err = c.Set(0, from.Heading)
		}
		for row := 0; row < len(from.Cells) && err == nil; row++ {
			err = c.Set(row+1, from.Cell(row))
		}
		if err != nil {
			return nil, err
		}
	}
	return to, nil
}
