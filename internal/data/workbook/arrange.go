package workbook

import (
	"errors"
	"slices"

	"convoy/internal/data/sheet"
)

// arrange removes the empty columns of s, gives its rows one length, and repeats the text of merged
// cells. A merge makes neither a row nor a column, so one over the whole sheet costs little.
func (b *book) arrange(s *Sheet, merges []merge) error {
	columns := filledColumns(s.Rows)
	s.columns = columns
	cells := len(s.Rows) * len(columns)
	if cells > maxCells {
		return errCells
	}
	const cellBytes = 16
	if err := b.afford(cellBytes * int64(cells)); err != nil {
		return err
	}
	for i, r := range s.Rows {
		s.Rows[i].Cells = make([]string, len(columns))
		for at, column := range columns {
			if column <= len(r.Cells) {
				s.Rows[i].Cells[at] = r.Cells[column-1]
			}
		}
	}
	var blocks []block
	for _, m := range merges {
		if k, filled := blockOf(m, s.Rows, columns); filled {
			blocks, cells = append(blocks, k), cells-len(k.rows)*(k.right-k.left)
		}
	}
	if cells < 0 {
		return damaged(errors.New("merged cells overlap"))
	}
	for _, k := range blocks {
		k.fillDown()
	}
	for _, k := range blocks {
		k.fillAcross()
	}
	return nil
}

// filledColumns returns the numbers of the columns that have some text, in order.
func filledColumns(rows []sheet.Row) (columns []int) {
	var filled []bool
	for _, r := range rows {
		filled = append(filled, make([]bool, max(0, len(r.Cells)-len(filled)))...)
		for i, cell := range r.Cells {
			filled[i] = filled[i] || cell != ""
		}
	}
	for i, is := range filled {
		if is {
			columns = append(columns, i+1)
		}
	}
	return columns
}

// block is a merge among the rows and columns that are kept.
type block struct {
	rows        []sheet.Row
	left, right int // bounds of a slice of cells
}

// blockOf finds a merge, and reports whether it has a text.
func blockOf(m merge, rows []sheet.Row, columns []int) (k block, filled bool) {
	byLine := func(r sheet.Row, line int) int { return r.Line - line }
	top, hasRow := slices.BinarySearchFunc(rows, m.first.Row, byLine)
	bottom, _ := slices.BinarySearchFunc(rows, m.last.Row+1, byLine)
	left, hasColumn := slices.BinarySearch(columns, m.first.Column)
	right, _ := slices.BinarySearch(columns, m.last.Column+1)
	return block{rows[top:bottom], left, right}, hasRow && hasColumn && rows[top].Cells[left] != ""
}

// fillDown also removes the texts that the merge covers.
func (k block) fillDown() {
	for i, r := range k.rows {
		r.Cells[k.left], k.rows[i].Merged = k.rows[0].Cells[k.left], true
		clear(r.Cells[k.left+1 : k.right])
	}
}

// fillAcross leaves a title in one cell, so that it does not look like a row of headings.
func (k block) fillAcross() {
	filled := func(cell string) bool { return cell != "" }
	for _, r := range k.rows {
		if k.right-k.left > 1 && (slices.ContainsFunc(r.Cells[:k.left], filled) || slices.ContainsFunc(r.Cells[k.right:], filled)) {
			for i := k.left + 1; i < k.right; i++ {
				r.Cells[i] = r.Cells[k.left]
			}
		}
	}
}
