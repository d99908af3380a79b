package labels

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"convoy/internal/data/sheet"
	"convoy/internal/job/reading"
	"convoy/internal/lists"
	"convoy/internal/notice"
	"convoy/internal/text"
	"convoy/job"
)

// A mark says whether an image has a class. Marks stand in a column for each class, in one cell as
// in 0,0,1, or in the only column of a set with two classes.
type mark int

const (
	noMark mark = iota
	yes
	no
	minus // no, unless the table has another way to say that
	unsure
	blank
	skipped // the row is left out
)

// markOf knows the cells that show a column to have marks.
func markOf(cell string) mark {
	switch strings.ToLower(plainNumber(cell)) {
	case "1", "+1", "true", "yes", "x", "wahr", "vrai":
		return yes
	case "0", "false", "no", "falsch", "faux":
		return no
	case "-1", "−1":
		return minus
	}
	return noMark
}

// markIn reads a cell that is meant to be a mark.
func markIn(cell string) mark {
	switch strings.ToLower(cell) {
	case "y", "t", "ja", "oui", "si", "sí", "present", "✓", "✔":
		return yes
	case "n", "f", "nein", "non", "absent":
		return no
	case "?", "u", "uncertain", "unsure", "maybe", "0.5":
		return unsure
	}
	if cell == "" || sheet.IsNull(cell) {
		return blank
	}
	return markOf(cell)
}

// IsYes reports whether a cell in a class's column says that the image has the class.
func IsYes(cell string) bool { return markIn(cell) == yes }

// nearlyAll reports whether nearly all cells of a column are marks. The others are then mistakes to
// report, and no reason to drop the class.
func nearlyAll(c *sheet.Column, read func(string) mark) bool {
	cells, _ := c.Size()
	marks := c.Count(func(cell string) bool { return read(cell) != noMark })
	return !c.Named && (10*marks >= 9*cells || marks > 3 && marks == cells-1)
}

func isMarks(c *sheet.Column) bool     { return nearlyAll(c, markOf) }
func saysYesOrNo(c *sheet.Column) bool { return nearlyAll(c, markIn) }

// areMarks reports whether each column surely stands for a class.
func (cs Columns) areMarks() bool { return len(cs) > 1 && cs.all(isMarks) }

// meanMarks reports whether columns that are read together stand for classes, and do not name them.
func (cs Columns) meanMarks() bool {
	return len(cs) > 1 && (cs.all(saysYesOrNo) || slices.ContainsFunc(cs, func(c *sheet.Column) bool {
		return c.Heading != "" && !isHeaded(c) && differs(c) && isMarks(c) || c.Count(isProbability) > 0
	}))
}

func isProbability(cell string) bool {
	x, err := strconv.ParseFloat(cell, 64)
	return err == nil && 0 < x && x < 1
}

// tally counts the marks of each kind.
type tally [skipped]int

// add counts distinct cells, and returns their marks.
func (n *tally) add(cells []string, counts []int) []mark {
	marks := lists.Map(cells, markIn)
	for i, m := range marks {
		n[m] += counts[i]
	}
	return marks
}

// legend says what each mark means: yes, no, skipped, or the mark itself if that is open.
type legend [skipped]mark

// legendOf takes the flags' meanings. Otherwise a table's only alternative to yes means no.
func (r *reader) legendOf(n tally) legend {
	l := legend{noMark, yes, no, minus, unsure, blank}
	if n[no] == 0 && n[minus] == 0 {
		l[blank] = no
	} else if n[no] == 0 && n[blank] == 0 {
		l[minus] = no
	}
	meanings := map[string]mark{job.MarkPresent: yes, job.MarkAbsent: no, job.MarkSkip: skipped}
	if m, given := meanings[r.o.Blank]; given {
		l[blank] = m
	}
	if m, given := meanings[r.o.Uncertain]; given {
		l[unsure] = m
		if l[minus] != no || n[unsure] == 0 {
			l[minus] = m
		}
	}
	return l
}

// askAbout returns the ambiguity of a mark whose meaning is open. assumed is a value of its flag, or "".
func askAbout(cell, place, assumed string, more ...reading.Choice) error {
	var choices []reading.Choice
	for _, c := range [][2]string{{job.MarkAbsent, "the class is absent"}, {job.MarkSkip, "the image has no label"}, {job.MarkPresent, "the class is present"}} {
		add := job.Table{Uncertain: c[0]}
		if markIn(cell) == blank {
			add = job.Table{Blank: c[0]}
		}
		choices = append(choices, Choice(c[1], add, c[0] == assumed))
	}
	what := fmt.Sprintf("the uncertain mark %.40q", cell)
	if markIn(cell) == blank {
		what = "an empty mark"
	}
	return Ambiguity(place+" has "+what, append(choices, more...)...)
}

// list returns the cell that lists the marked classes, or the index of a mark whose meaning is open.
func (l legend) list(marks []mark, classes []string) (cell string, open int) {
	var items []string
	for i, m := range marks {
		switch l[m] {
		case yes:
			items = append(items, classes[i])
		case no:
		case skipped:
			return sheet.Null, -1
		default:
			return "", i
		}
	}
	return sheet.List(items), -1
}

// marked is cellsOf for a column for each class. A row without any mark is unlabelled, unless empty
// cells have a meaning.
func (r *reader) marked(t Table) func(row int) (string, error) {
	var n tally
	byValue := lists.Map(t.Labels, func(c *sheet.Column) []mark { return n.add(c.Values, c.Counts) })
	marks, classes := make([]mark, len(t.Labels)), t.Labels.headings()
	load := func(row int) (empty bool) {
		for i, c := range t.Labels {
			marks[i] = byValue[i][c.Cells[row]]
		}
		return !slices.ContainsFunc(marks, func(m mark) bool { return m != blank })
	}
	unfilled := n[blank] == len(marks)*len(t.Lines)
	for row := 0; row < len(t.Lines) && n[blank] > 0; row++ {
		if load(row) {
			n[blank] -= len(marks)
		}
	}
	l, assumed := r.legendOf(n), ""
	if n[no]+n[minus] == 0 {
		assumed = job.MarkAbsent
	} else if n[blank] == 0 {
		assumed = job.MarkSkip
	}
	return func(row int) (string, error) {
		if load(row) && (l[blank] == blank || unfilled && l[blank] == yes) {
			return sheet.Null, nil
		}
		cell, open := l.list(marks, classes)
		if open < 0 {
			return cell, nil
		}
		c := t.Labels[open]
		if marks[open] == noMark {
			return "", fmt.Errorf("%s has %.40q in the column %s: want 1 or 0 in each class's column, or choose the columns with --label-column", t.RowName(row), c.Cell(row), c)
		}
		place := fmt.Sprintf("the column %s in %s", c, t.RowName(row))
		return "", askAbout(c.Cell(row), place, text.If(c.Cell(row) == "?", assumed))
	}
}

// vectorOf returns the marks in a cell such as [0, 1, 1] or 0,1,1, or nil.
func (r *reader) vectorOf(cell string, listed bool) (items []string) {
	if r.o.Separator == job.SeparatorNone && !listed {
		return nil
	}
	items, is := parseList(cell)
	if !is {
		items = strings.Fields(cell)
		for _, s := range []string{",", ";", "|", r.o.Separator} {
			if s != "" && s != " " && strings.Contains(cell, s) {
				items = lists.Map(strings.Split(cell, s), strings.TrimSpace)
			}
		}
	}
	items = lists.Map(items, func(item string) string { return strings.TrimSuffix(item, ".") }) // NumPy's 1.
	if len(items) < 2 || slices.ContainsFunc(items, func(item string) bool { return item != "" && markOf(item) == noMark }) {
		return nil
	}
	return items
}

// vectors returns the marks of each distinct cell and their usual number, if nearly all rows have that many.
func (r *reader) vectors() (vectors [][]string, length int) {
	vectors = make([][]string, len(r.cells.Values))
	lengths, filled, repeats, decimals := map[int]int{}, 0, false, true
	for i, cell := range r.cells.Values {
		if cell == "" || cell == "[]" || sheet.IsNull(cell) {
			continue
		}
		v := r.vectorOf(cell, r.listed[i])
		vectors[i], filled = v, filled+r.cells.Counts[i]
		if lengths[len(v)] += r.cells.Counts[i]; lengths[len(v)] > lengths[length] {
			length = len(v)
		}
		repeats = repeats || len(v) > 2 || len(v) == 2 && v[0] >= v[1] // [0, 1] may list two classes
		decimals = decimals && plainNumber(cell) != cell               // 1,0 may be a number
	}
	if length == 0 || !repeats || decimals && !r.given || lengths[length] < filled && (length == 2 || 10*lengths[length] < 9*filled) {
		return nil, 0
	}
	return vectors, length
}

// readVectors replaces cells that have a mark for each class by the numbers of their classes.
func (r *reader) readVectors() error {
	vectors, length := r.vectors()
	if length == 0 || r.tables[0].Labels.meanMarks() {
		return nil
	}
	var n tally
	marks := lists.Map(vectors, func(v []string) []mark { return n.add(v, slices.Repeat([]int{1}, len(v))) })
	l, classes := r.legendOf(n), make([]string, length)
	for i := range classes {
		classes[i] = strconv.Itoa(i)
	}
	r.Notes.Add(notice.Notef("numbered_classes", "each cell of %s has a mark for each of %d classes, which are numbered from 0", r.tables[0].Labels, length))
	for i, row := range r.rows {
		if cell := r.cell(row); cell == "" || cell == "[]" || sheet.IsNull(cell) {
			continue
		} else if len(marks[row.Label]) != length {
			return fmt.Errorf("%s has %.60q, and the other rows have %d marks of 1 or 0: correct it", r.rowName(row), cell, length)
		}
		cell, open := l.list(marks[row.Label], classes)
		if open >= 0 {
			return askAbout(vectors[row.Label][open], r.rowName(row), "")
		}
		if err := r.set(i, cell, true); err != nil {
			return err
		}
	}
	return nil
}
