package labels

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"convoy/data/internal/sheet"
	"convoy/job"
)

// Table is one of a set's tables.
type Table struct {
	*sheet.Table
	Name   string
	Files  *sheet.Column
	Labels Columns
	// Hidden means that -1 stands for a label that is kept secret, as on Hugging Face.
	Hidden bool
}

// Place names a row in a message.
func (t Table) Place(row int) string { return fmt.Sprintf("row %d of %s", t.Lines[row], t.Name) }

// Row is a row of one of the tables.
type Row struct {
	Table, Index int
	Image        int // from 0, or Missing
	Split        int // 0 for training, else 1 or 2
	Label        int // Read fills it in: an index into the sets if there are any, else into the classes
}

// Missing is the Image of a row whose file does not exist.
const Missing = -1

// Set is what the tables say.
type Set struct {
	Classes  []string  // in bytewise order
	Sets     [][]int32 // the combinations of classes, as in data.Manifest; nil if each image has one class
	Examples []Row     // the first row of each image that has labels
	Missing  []Row     // rows with labels and without an image
	Notes    []string
}

// reader holds the steps of Read.
type reader struct {
	Set
	tables []Table
	rows   []Row         // Label is an index into cells, and later into sets
	cells  *sheet.Column // the labels of each row
	sets   [][]int32     // indices into Classes
	given  bool          // the user has said that the set is multi-label
}

// Read turns the labels in rows into classes. separate is the value of --label-separator.
// It changes rows.
func Read(tables []Table, rows []Row, separate string) (Set, error) {
	r := &reader{tables: tables, rows: rows, given: separate != "" && separate != job.SeparatorNone}
	if err := r.gather(); err != nil {
		return Set{}, err
	}
	r.leaveOut(r.isUnknown())
	if len(r.rows) == 0 {
		return Set{}, fmt.Errorf("no row of %s has a label in %s: fill them in, or choose another column with --label-column", tables[0].Name, tables[0].Labels)
	}
	parts, err := r.divide(separator(separate))
	if err == nil {
		err = r.name(parts)
	}
	if err != nil {
		return Set{}, fmt.Errorf("%s: %w", tables[0].Name, err)
	}
	multi := r.isMultiLabel()
	joined, err := r.join(multi, separate == "")
	if err != nil {
		return Set{}, err
	}
	r.number(multi || joined)
	return r.Set, nil
}

// isMultiLabel reports whether the cells have any number of labels. If they have one, it leaves out the
// empty ones.
func (r *reader) isMultiLabel() bool {
	multi := r.given || slices.ContainsFunc(r.rows, func(row Row) bool { return len(r.sets[row.Label]) != 1 && row.Label != 0 })
	blank := func(row Row) bool { return row.Label == 0 }
	if !multi {
		r.leaveOut(blank)
	} else if at := slices.IndexFunc(r.rows, blank); at >= 0 {
		r.note("empty cells, as in %s, mean that the image has none of the classes", r.place(r.rows[at]))
	}
	if multi && !r.given && !slices.ContainsFunc(r.rows, func(row Row) bool { return len(r.sets[row.Label]) > 1 }) {
		none := slices.IndexFunc(r.rows, func(row Row) bool { return len(r.sets[row.Label]) == 0 })
		r.note("no image has two labels, but %s has none of the classes: so each class is learned on its own, as in a multi-label set", r.place(r.rows[none]))
	}
	return multi
}

func (r *reader) note(format string, args ...any) {
	r.Notes = append(r.Notes, fmt.Sprintf(format, args...))
}

func (r *reader) place(row Row) string { return r.tables[row.Table].Place(row.Index) }

// gather puts the labels of all tables into one column.
func (r *reader) gather() (err error) {
	all := &sheet.Table{Lines: make([]int32, len(r.rows))}
	if r.cells, err = all.AddColumn(""); err != nil {
		return err
	}
	var cellOf []func(int) (string, error)
	for _, t := range r.tables {
		cellOf = append(cellOf, t.cellsOf())
	}
	for i, row := range r.rows {
		cell, err := cellOf[row.Table](row.Index)
		if err = cmp.Or(err, r.cells.Set(i, cell)); err != nil {
			return err
		}
		r.rows[i].Label = int(r.cells.Cells[i])
	}
	return nil
}

// isUnknown returns a function that reports whether a row is unlabelled. In a multi-label set an
// empty cell may also mean that no class applies, unless all cells of the split are empty.
func (r *reader) isUnknown() func(Row) bool {
	null := func(row Row) bool { return sheet.IsNull(r.cells.Values[row.Label]) }
	minus := func(row Row) bool { return plainNumber(r.cells.Values[row.Label]) == "-1" }
	var filled [3]bool
	minusTrains := false
	for _, row := range r.rows {
		filled[row.Split] = filled[row.Split] || row.Label != 0 && !null(row) && r.cells.Values[row.Label] != "[]"
		minusTrains = minusTrains || row.Split == 0 && minus(row)
	}
	fromZero := slices.Contains(r.cells.Values, "0") // else the classes may be -1 and 1
	return func(row Row) bool {
		return !filled[row.Split] || null(row) || minus(row) && (filled[0] && !minusTrains || r.tables[row.Table].Hidden && (fromZero || !filled[0]))
	}
}

// leaveOut removes rows without a label.
func (r *reader) leaveOut(unknown func(Row) bool) {
	at, before := slices.IndexFunc(r.rows, unknown), len(r.rows)
	if at < 0 {
		return
	}
	first := r.place(r.rows[at])
	r.rows = slices.DeleteFunc(r.rows, unknown)
	r.note("rows without a label are left out: %d of %d, such as %s", before-len(r.rows), before, first)
}

// divide returns the labels in each distinct cell, and counts the rows that are left.
func (r *reader) divide(s separator) ([][]string, error) {
	clear(r.cells.Counts)
	cells := make([]string, len(r.cells.Values))
	for _, row := range r.rows {
		r.cells.Counts[row.Label]++
		cells[row.Label] = r.cells.Values[row.Label]
	}
	parts, err := parseLists(cells)
	if err != nil {
		return nil, err
	}
	if s == "" {
		var plain []string
		for i, cell := range cells {
			if parts[i] == nil && cell != "" {
				plain = append(plain, cell)
			}
		}
		var note string
		if s, note, err = findSeparator(plain); err != nil {
			return nil, err
		} else if note != "" {
			r.note("%s", note)
		}
	}
	for i, cell := range cells {
		if parts[i] == nil && cell != "" {
			parts[i] = s.split(cell)
		}
	}
	return parts, nil
}

// join keeps one row of each image. If many images have rows with different labels and mayJoin is
// true, the set is multi-label and each image gets the labels of all its rows. If only a few
// images do, they count as mistakes.
func (r *reader) join(multi, mayJoin bool) (joined bool, err error) {
	r.Examples = make([]Row, 0, len(r.rows))
	first := make(map[int]int, len(r.rows)) // for each image, its example
	more := map[int][]int32{}               // for some examples, the classes of further rows
	var differ [2]Row                       // the first two rows that do
	var repeated []Row
	for _, row := range r.rows {
		at, seen := first[row.Image]
		switch {
		case row.Image == Missing:
			r.Missing = append(r.Missing, row)
		case !seen:
			first[row.Image], r.Examples = len(r.Examples), append(r.Examples, row)
		case r.Examples[at].Split != row.Split:
			return false, fmt.Errorf("%s, in different splits: remove one of the rows", r.both(r.Examples[at], row))
		case r.Examples[at].Table != row.Table:
			return false, fmt.Errorf("%s: choose one of the tables with --labels", r.both(r.Examples[at], row))
		case slices.Equal(r.sets[r.Examples[at].Label], r.sets[row.Label]):
			repeated = append(repeated, row)
		default:
			if len(more) == 0 {
				differ = [2]Row{r.Examples[at], row}
			}
			more[at] = append(more[at], r.sets[row.Label]...)
		}
	}
	if len(repeated) > 0 {
		r.note("rows that repeat an earlier one are left out: %d, such as %s", len(repeated), r.place(repeated[0]))
	}
	if len(more) == 0 {
		return false, nil
	}
	labels := fmt.Sprintf("%s, with the labels %.40q and %.40q", r.both(differ[0], differ[1]), r.cells.Values[differ[0].Label], r.cells.Values[differ[1].Label])
	if many := len(more) >= 3 && 10*len(more) >= len(r.Examples); !r.given && (multi || !mayJoin || !many) {
		return false, fmt.Errorf("the rows of %d of %d images contradict each other: %s: correct them; if each row gives one of several labels, say so with %s",
			len(more), len(r.Examples), labels, separator("|").flag())
	}
	r.note("%d of %d images get several labels from several rows: %s", len(more), len(r.Examples), labels)
	for at := range r.Examples {
		e := &r.Examples[at]
		if more[at] != nil {
			r.sets = append(r.sets, sortedSet(append(more[at], r.sets[e.Label]...)))
			e.Label = len(r.sets) - 1
		}
	}
	return true, nil
}

// both says that two rows are about one image.
func (r *reader) both(a, b Row) string {
	return fmt.Sprintf("%s and %s both name %.80q", r.place(a), r.place(b), r.tables[a.Table].Files.Cell(a.Index))
}

func sortedSet(classes []int32) []int32 {
	slices.Sort(classes)
	return slices.Compact(classes)
}

// number keeps the classes and combinations that the examples have, and puts them in order.
func (r *reader) number(multi bool) {
	var labels []int // that occur
	var classes []int32
	seen := make([]bool, len(r.sets))
	for _, e := range r.Examples {
		if !seen[e.Label] {
			seen[e.Label], labels, classes = true, append(labels, e.Label), append(classes, r.sets[e.Label]...)
		}
	}
	names, classes := r.Classes, sortedSet(classes)
	slices.SortFunc(classes, func(a, b int32) int { return strings.Compare(names[a], names[b]) })
	numbers := make([]int32, len(names))
	r.Classes = nil
	for i, class := range classes {
		numbers[class], r.Classes = int32(i), append(r.Classes, names[class])
	}
	for _, label := range labels {
		set := []int32{}
		for _, class := range r.sets[label] {
			set = append(set, numbers[class])
		}
		r.sets[label] = sortedSet(set)
		r.Sets = append(r.Sets, r.sets[label])
	}
	slices.SortFunc(r.Sets, slices.Compare)
	r.Sets = slices.CompactFunc(r.Sets, slices.Equal)
	for i, e := range r.Examples {
		r.Examples[i].Label, _ = slices.BinarySearchFunc(r.Sets, r.sets[e.Label], slices.Compare)
	}
	if !multi { // then set i is class i
		r.Sets = nil
	}
}
