package labels

import (
	"fmt"
	"slices"
	"strconv"

	"convoy/internal/data/sheet"
	"convoy/internal/job/reading"
	"convoy/internal/lists"
	"convoy/job"
)

// presenceWords are the keys of headings above whether a row's label applies.
var presenceWords = []string{"confidence", "present", "presence", "ispresent"}

// presenceIn reads a cell of such a column. Any confidence above 0 means yes.
func presenceIn(cell string) mark {
	if x, err := strconv.ParseFloat(cell, 64); err == nil && x > 0 {
		return yes
	}
	return markIn(cell)
}

// checkPresence returns an ambiguity if a column may say that the labels of some rows are absent: by its
// heading, or because it differs among the rows of an image that are not about boxes.
func (t Table) checkPresence(rows []Row) error {
	if len(t.Labels) != 1 {
		return nil
	}
	hasBoxes := slices.ContainsFunc(t.Columns, func(c *sheet.Column) bool { return hasWord(c, []string{"x", "xmin", "bbox", "box", "left"}) })
	found := lists.Where(t.Columns, func(c *sheet.Column) bool {
		if c == t.Files || c == t.Labels[0] || !differs(c) || parallel(c, t.Labels[0]) {
			return false
		}
		if slices.Contains(presenceWords, sheet.Key(c.Heading)) {
			return nearlyAll(c, presenceIn) && c.Count(func(cell string) bool { return markIn(cell) == no || isMinus(cell) }) > 0
		}
		return !hasBoxes && rank(c) != rankOrigin && saysYesOrNo(c) && t.variesInImage(c, rows)
	})
	if len(found) == 0 {
		return nil
	}
	choices := lists.Map(found[:min(few, len(found))], func(c *sheet.Column) reading.Choice {
		return Choice(fmt.Sprintf("0 in %s means absent", c), job.Table{PresenceColumn: c.Flag()}, false)
	})
	ambiguity := Ambiguity(fmt.Sprintf("in %s, the column %s may say whether an image has the row's label", t.Name, found[0]),
		append(choices, Choice("every row's label is present", job.Table{PresenceColumn: job.TableNone}, true))...)
	ambiguity.Stops = t.variesInImage(found[0], rows)
	return ambiguity
}

// variesInImage reports whether two rows of one image differ in their labels and in c.
func (t Table) variesInImage(c *sheet.Column, rows []Row) bool {
	first := map[int]Row{}
	for _, row := range rows {
		if other, seen := first[row.Image]; !seen || row.Image == Missing {
			first[row.Image] = row
		} else if c.Cells[other.Index] != c.Cells[row.Index] && other.Label != row.Label {
			return true
		}
	}
	return false
}

// readPresence removes the rows whose label is absent. An image with only such rows has no class.
func (r *reader) readPresence() error {
	if r.o.PresenceColumn == "" {
		rows := make([][]Row, len(r.tables))
		for _, row := range r.rows {
			rows[row.Table] = append(rows[row.Table], row)
		}
		for i, t := range r.tables {
			if err := t.checkPresence(rows[i]); err != nil {
				return err
			}
		}
		return nil
	}
	marks, err := r.presences()
	if err != nil || !slices.ContainsFunc(marks, func(m mark) bool { return m != yes }) {
		return err
	}
	hasRow, left := map[int]bool{}, map[int]bool{}
	for i, row := range r.rows {
		hasRow[row.Image], left[row.Image] = hasRow[row.Image] || marks[i] == yes, left[row.Image] || marks[i] == skipped
	}
	var kept []Row
	for i, row := range r.rows {
		switch {
		case row.Image == Missing:
		case left[row.Image]:
			err = r.set(i, sheet.Null, false)
		case marks[i] == no && hasRow[row.Image]:
			continue
		case marks[i] == no:
			hasRow[row.Image], err = true, r.set(i, sheet.List(nil), true)
		}
		if err != nil {
			return err
		}
		kept = append(kept, r.rows[i])
	}
	r.rows = kept
	return nil
}

// presences returns yes, no or skipped for each row.
func (r *reader) presences() ([]mark, error) {
	var n tally
	marks := lists.Map(r.rows, func(row Row) mark {
		m := yes
		if c := r.tables[row.Table].Presence; c != nil {
			m = presenceIn(c.Cell(row.Index))
		}
		n[m]++
		return m
	})
	l := r.legendOf(n)
	for i, row := range r.rows {
		c := r.tables[row.Table].Presence
		switch marks[i] = l[marks[i]]; marks[i] {
		case yes, no, skipped:
		case noMark:
			return nil, fmt.Errorf("--presence-column: %s has %.40q in the column %s: want 1 or 0", r.rowName(row), c.Cell(row.Index), c)
		default:
			return nil, askAbout(c.Cell(row.Index), fmt.Sprintf("the column %s in %s", c, r.rowName(row)), "")
		}
	}
	return marks, nil
}
