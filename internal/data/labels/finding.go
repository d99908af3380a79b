package labels

import (
	"cmp"
	"fmt"
	"slices"

	"convoy/internal/data/sheet"
	"convoy/internal/text"
	"convoy/job"
)

// readFinding gives empty and uncertain marks their meaning if the only column of labels says yes or no,
// as one of CheXpert's does. Under a heading such as label, -1 is a class and an empty cell is unlabelled.
func (r *reader) readFinding() error {
	t, filled := r.tables[0], r.filledSplits()
	marks, written := r.singleMarks()
	if marks == nil {
		if at := slices.IndexFunc(r.rows, func(row Row) bool { return row.Label == 0 && filled[row.Split] }); at >= 0 && r.o.Blank == job.MarkPresent {
			return fmt.Errorf("--blank present: %s is empty, and %s names classes: give absent or skip", r.rowName(r.rows[at]), t.Labels)
		}
		return nil
	}
	var n tally
	for _, row := range r.rows {
		if filled[row.Split] {
			n[marks[row.Label]]++
		}
	}
	c, l := t.Labels[0], r.legendOf(n)
	hasGaps := func(o *sheet.Column) bool {
		cells, _ := o.Size()
		return o != c && cells > 0 && isMarks(o) && (cells < len(o.Cells) || slices.ContainsFunc(o.Values, isMinus))
	}
	isFinding := c.Heading != "" && !isHeaded(c) && (10*n[blank] > len(r.rows) || n[no]+n[minus] == 0 || slices.ContainsFunc(t.Columns, hasGaps))
	for i, row := range r.rows {
		m := marks[row.Label]
		place := func() string { return fmt.Sprintf("the column %s in %s", c, r.rowName(row)) }
		switch {
		case m == yes || m == no || !filled[row.Split]:
		case m == blank && r.o.Blank != "", m != blank && r.o.Uncertain != "":
			if err := r.set(i, written[l[m]], false); err != nil {
				return err
			}
		case isFinding && m == blank && (r.o.Unlabelled == "" || !mayBeClass(r.cell(row))):
			return askAbout(r.cell(row), place(), job.MarkSkip)
		case isFinding && l[m] == minus && r.o.Unlabelled == "":
			withheld := t.Hidden && n[no] > 0
			return askAbout(r.cell(row), place(), text.If(withheld, job.MarkSkip), Choice("it is a class of its own", r.asClasses(isMinus), !withheld))
		}
	}
	return nil
}

// singleMarks returns the mark of each distinct cell and the cell for each meaning. It returns nil
// unless all cells are marks, with one word for yes and one for no.
func (r *reader) singleMarks() (marks []mark, written map[mark]string) {
	written = map[mark]string{skipped: sheet.Null}
	for _, cell := range r.cells.Values {
		m := markIn(cell)
		if m == noMark || (m == yes || m == no) && written[m] != "" && Fold(written[m]) != Fold(cell) {
			return nil, nil
		}
		marks, written[m] = append(marks, m), cmp.Or(written[m], cell)
	}
	written[yes] = cmp.Or(written[yes], "1")
	written[no] = cmp.Or(written[no], "0")
	return marks, written
}
