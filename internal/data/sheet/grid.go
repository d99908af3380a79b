package sheet

import (
	"context"
	"slices"
)

// Row is a row of a worksheet that is not blank. All rows of a sheet have one length.
type Row struct {
	Line   int
	Cells  []string
	Merged bool // some of its cells are merged with others
}

// FromRows finds the table in a worksheet, as Read does in CSV. It does not change the rows.
func FromRows(ctx context.Context, all []Row, h Hints) (*Table, error) {
	rest := all
	next := func() (rows []row, _ error) {
		for ; len(rest) > 0 && len(rows) < sampled; rest = rest[1:] {
			r := rest[0]
			cells := make([]string, len(r.Cells))
			for i, cell := range r.Cells {
				cells[i] = unwrapped(cell)
			}
			if plain := (row{r.Line, cells}); plain.filled() > 0 {
				rows = append(rows, plain)
			}
		}
		return rows, nil
	}
	rows, _ := next()
	header, rows := h.divide(h.joinHeadings(rows, func(line int) bool {
		return slices.ContainsFunc(all[:len(all)-len(rest)], func(r Row) bool { return r.Line == line && r.Merged })
	}))
	return fill(ctx, header, rows, next, Dialect{})
}

// joinHeadings makes one row of headings that merged cells spread over several. The lowest heading
// of each column counts.
func (h Hints) joinHeadings(rows []row, merged func(line int) bool) []row {
	first := slices.IndexFunc(rows, h.hasEntry)
	for i := 0; i+1 < first; i++ {
		upper, lower := rows[i], rows[i+1]
		if !merged(upper.line) || upper.filled() < 2 || lower.line > upper.line+1 || repeats(lower, rows[first:]) {
			continue
		}
		for at, cell := range lower.cells {
			if cell == "" {
				lower.cells[at] = upper.cells[at]
			}
		}
		rows, i, first = slices.Delete(rows, i, i+1), i-1, first-1
	}
	return rows
}

// repeats reports whether a row shares a cell with one below, as a row whose image is missing does.
func repeats(r row, below []row) bool {
	return slices.ContainsFunc(below, func(b row) bool {
		for i, cell := range r.cells {
			if cell != "" && cell == b.cells[i] {
				return !slices.Equal(r.cells, b.cells)
			}
		}
		return false
	})
}
