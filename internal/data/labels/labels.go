package labels

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"sort"
	"strings"

	"convoy/internal/data/dataset"
	"convoy/internal/data/sheet"
	"convoy/internal/formats/csvout"
	"convoy/internal/job/reading"
	"convoy/internal/lists"
	"convoy/internal/notice"
	"convoy/internal/target"
	"convoy/internal/text"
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
	// Presence is the column of --presence-column, or nil.
	Presence *sheet.Column
	// Pieces are the files of a partitioned table.
	Pieces []Piece
}

// Piece is a file that has some rows of a table.
type Piece struct {
	Name  string
	First int // row
}

// FileOf returns the name of the file that has a row.
func (t Table) FileOf(row int) string {
	if len(t.Pieces) == 0 {
		return t.Name
	}
	return t.Pieces[sort.Search(len(t.Pieces), func(i int) bool { return t.Pieces[i].First > row })-1].Name
}

// RowName names a row in a message.
func (t Table) RowName(row int) string {
	return fmt.Sprintf("row %d of %s", t.Lines[row], t.FileOf(row))
}

// Row is a row of one of the tables.
type Row struct {
	Table, Index int
	Image        int // from 0, or Missing
	Split        int // 0 for training, else 1 or 2
	Label        int // Read fills it in, as the Targets explain it
}

// Missing is the Image of a row whose file does not exist.
const Missing = -1

// Set is what the tables say.
type Set struct {
	Classes  []string // in bytewise order
	Targets  dataset.Targets
	Examples []Row    // the first row of each image that has labels
	Missing  []Row    // rows with labels and without an image
	Lost     []string // the classes that only those rows have
	Notes    notice.List
	// Ambiguities say what else the cells may mean, although a flag has decided.
	Ambiguities []*reading.Ambiguity
	// Separator is the value of --label-separator that was given or inferred, or "".
	Separator string
	// Failed asks about classes such as #VALUE!, or is nil. A run's job file keeps them.
	Failed error

	offer string // from offerTarget
}

// reader holds the steps of Read.
type reader struct {
	Set
	tables []Table
	rows   []Row         // Label is an index into cells, and later into sets
	cells  *sheet.Column // the labels of each row
	sets   [][]int32     // indices into Classes
	listed map[int]bool  // the cells whose brackets are not the user's text
	o      job.Table
	rules  job.DataRules
	given  bool // the user has said that the set is multi-label
}

// Read turns the labels in rows into classes, as far as o leaves that open.
func Read(tables []Table, rows []Row, o job.Table, rules job.DataRules) (Set, error) {
	r := &reader{rules: rules, tables: tables, rows: slices.Clone(rows), listed: map[int]bool{}, o: o, given: o.Separator != "" && o.Separator != job.SeparatorNone}
	r.Separator, r.offer = o.Separator, offerTarget(tables[0].Labels[0], o)
	for _, step := range []func() error{r.gather, r.readVectors, r.readFinding, r.readPresence, r.leaveOutUnlabelled} {
		if err := step(); err != nil {
			return Set{}, err
		}
	}
	if len(r.rows) == 0 {
		return Set{}, fmt.Errorf("no row of %s has a label in %s: fill them in, or choose another column with --label-column", tables[0].Name, tables[0].Labels)
	}
	parts, err := r.divide()
	if err == nil {
		err = r.name(parts)
	}
	if ambiguity, is := errors.AsType[*reading.Ambiguity](err); is {
		ambiguity.Question = fmt.Sprintf("in %s, %s", tables[0].Name, ambiguity.Question)
		return Set{}, ambiguity
	} else if err != nil {
		return Set{}, fmt.Errorf("%s: %w", tables[0].Name, err)
	}
	multi := r.isMultiLabel()
	joined, err := r.join(multi)
	if err != nil {
		return Set{}, err
	}
	if joined || !multi && r.Separator != job.SeparatorNone { // the flag would say more than was inferred
		r.Separator = o.Separator
	}
	r.number(multi || joined)
	r.Failed = r.checkFormulas()
	return r.Set, nil
}

// isMultiLabel reports whether the cells have any number of labels. If they have one, it leaves out the
// empty ones.
func (r *reader) isMultiLabel() bool {
	multi := r.given || slices.ContainsFunc(r.rows, func(row Row) bool {
		return len(r.sets[row.Label]) != 1 && (row.Label != 0 || r.o.Blank == job.MarkAbsent)
	})
	blank := func(row Row) bool { return row.Label == 0 }
	if !multi || r.o.Blank == job.MarkSkip {
		r.leaveOut(blank)
	} else if at := slices.IndexFunc(r.rows, blank); at >= 0 {
		r.Notes.Add(notice.Notef("empty_cells", "empty cells, as in %s, mean that the image has none of the classes", r.rowName(r.rows[at])))
	}
	if multi && !r.given && !slices.ContainsFunc(r.rows, func(row Row) bool { return len(r.sets[row.Label]) > 1 }) {
		none := slices.IndexFunc(r.rows, func(row Row) bool { return len(r.sets[row.Label]) == 0 })
		r.Notes.Add(notice.Notef("multi_label", "no image has two labels, but %s has none of the classes: so each class is learned on its own, as in a multi-label set", r.rowName(r.rows[none])))
	}
	return multi
}

func (r *reader) rowName(row Row) string { return r.tables[row.Table].RowName(row.Index) }

// cell returns the labels of a row as text.
func (r *reader) cell(row Row) string { return r.cells.Values[row.Label] }

// set changes the cell of row i. listed means that it is a list, if it looks like one.
func (r *reader) set(i int, cell string, listed bool) error {
	err := r.cells.Set(i, cell)
	r.rows[i].Label = int(r.cells.Cells[i])
	if listed {
		r.listed[r.rows[i].Label] = true
	}
	return err
}

// counts returns how many rows have each distinct cell: in all splits, and in the first that has rows.
func (r *reader) counts() (rows, trains []int) {
	rows, trains = make([]int, len(r.cells.Values)), make([]int, len(r.cells.Values))
	first := 2
	for _, row := range r.rows {
		first = min(first, row.Split)
	}
	for _, row := range r.rows {
		rows[row.Label]++
		if row.Split == first {
			trains[row.Label]++
		}
	}
	return rows, trains
}

// gather puts the labels of all tables into one column.
func (r *reader) gather() (err error) {
	all := &sheet.Table{Lines: make([]int32, len(r.rows))}
	if r.cells, err = all.AddColumn(""); err != nil {
		return err
	}
	cellOf := lists.Map(r.tables, r.cellsOf)
	for i, row := range r.rows {
		columns := r.tables[row.Table].Labels
		cell, err := cellOf[row.Table](row.Index)
		if err = cmp.Or(err, r.set(i, cell, len(columns) > 1 || columns[0].Lists && strings.HasPrefix(cell, "["))); err != nil {
			return err
		}
	}
	return nil
}

// cellsOf returns a function that gives the labels of a row as one cell.
func (r *reader) cellsOf(t Table) func(row int) (string, error) {
	switch {
	case len(t.Labels) == 1:
		cells := lists.Map(t.Labels[0].Values, func(cell string) string { return r.restored(t, cell) })
		return func(row int) (string, error) { return cells[t.Labels[0].Cells[row]], nil }
	case t.Labels.meanMarks():
		return r.marked(t)
	}
	return func(row int) (string, error) { // as in label1, label2
		var items []string
		for _, c := range t.Labels {
			cell := c.Cell(row)
			if list, is := parseList(cell); is {
				items = append(items, list...)
			} else if cell != "" && !r.isNull(cell) {
				items = append(items, cell)
			}
		}
		return sheet.List(items), nil
	}
}

// restored returns the label for which Convoy writes a cell, if the table is one that Convoy has written.
func (r *reader) restored(t Table, cell string) string {
	if r.rules.First() || !t.IsOwn() {
		return cell
	}
	return csvout.Unescaped(csvout.Unguarded(cell))
}

// A laterRow names the image of an example again.
type laterRow struct {
	Row
	example int
}

// firstRows makes an example of each image's first row, and returns the rows that disagree with it.
func (r *reader) firstRows(agree func(a, b Row) bool) (differing []laterRow, _ error) {
	r.Examples = make([]Row, 0, len(r.rows))
	first := make(map[int]int, len(r.rows)) // for each image, its example
	var repeated []Row
	for _, row := range r.rows {
		at, seen := first[row.Image]
		switch {
		case row.Image == Missing:
			r.Missing = append(r.Missing, row)
		case !seen:
			first[row.Image], r.Examples = len(r.Examples), append(r.Examples, row)
		case r.Examples[at].Split != row.Split:
			return nil, fmt.Errorf("%s, in different splits: remove one of the rows", r.both(r.Examples[at], row))
		case r.Examples[at].Table != row.Table:
			return nil, Ambiguity(r.both(r.Examples[at], row), lists.Map([]Row{r.Examples[at], row}, func(row Row) reading.Choice {
				name := r.tables[row.Table].Name
				return Choice("the labels are in "+name, job.Table{Path: name}, false)
			})...)
		case agree(r.Examples[at], row):
			repeated = append(repeated, row)
		default:
			differing = append(differing, laterRow{row, at})
		}
	}
	if len(repeated) > 0 {
		r.Notes.Add(notice.Detailf("repeated_rows", "rows that repeat an earlier one are left out: %d, such as %s", len(repeated), r.rowName(repeated[0])))
	}
	return differing, nil
}

// join keeps one row of each image. If many images have rows with different labels and no flag says
// otherwise, the set is multi-label and each image gets the labels of all its rows. If only a few
// images do, they may be mistakes.
func (r *reader) join(multi bool) (joined bool, err error) {
	differing, err := r.firstRows(func(a, b Row) bool { return slices.Equal(r.sets[a.Label], r.sets[b.Label]) })
	if len(differing) == 0 {
		return false, err
	}
	more := map[int][]int32{} // for some examples, the classes of further rows
	for _, row := range differing {
		more[row.example] = append(more[row.example], r.sets[row.Label]...)
	}
	differ := [2]Row{r.Examples[differing[0].example], differing[0].Row}
	labels := fmt.Sprintf("%s, with the labels %.40q and %.40q", r.both(differ[0], differ[1]), r.cells.Values[differ[0].Label], r.cells.Values[differ[1].Label])
	many := len(more) >= 3 && 10*len(more) >= len(r.Examples)
	if sure := many && !multi && r.o.Separator == ""; !r.given && r.tables[0].Presence == nil && (!sure || r.hasVotes()) {
		mayBeMistakes := !sure && 2*len(more) <= len(r.Examples) // else --uncertain is only for marks
		if mayBeMistakes && r.o.Uncertain == job.MarkSkip {
			r.leaveOutContested(more, labels)
			return false, nil
		}
		s := r.Separator
		if s == "" || s == job.SeparatorNone {
			s = string(r.freeSeparator())
		}
		add := job.Table{Separator: s, Blank: text.If(r.o.Blank == "" && !multi && r.cells.Counts[0] > 0, job.MarkSkip)}
		choices := []reading.Choice{Choice("an image has the labels of all its rows", add, sure)}
		if mayBeMistakes {
			choices = append(choices, Choice("images whose rows disagree are left out", job.Table{Uncertain: job.MarkSkip}, false))
		}
		return false, Ambiguity(fmt.Sprintf("the rows of %d of %d images contradict each other: %s: correct them if these are mistakes", len(more), len(r.Examples), labels),
			choices...)
	}
	r.Notes.Add(notice.Notef("labels_from_several_rows", "%d of %d images get several labels from several rows: %s", len(more), len(r.Examples), labels))
	for at := range r.Examples {
		e := &r.Examples[at]
		if more[at] != nil {
			r.sets = append(r.sets, sortedSet(append(more[at], r.sets[e.Label]...)))
			e.Label = len(r.sets) - 1
		}
	}
	return true, nil
}

// leaveOutContested removes the examples whose rows disagree. example describes the first.
func (r *reader) leaveOutContested(contested map[int][]int32, example string) {
	r.Notes.Add(notice.Notef(dataset.NoLabel, "rows without a label are left out, since those of %d of %d images contradict each other: %s", len(contested), len(r.Examples), example))
	kept := r.Examples[:0]
	for at, e := range r.Examples {
		if _, is := contested[at]; !is {
			kept = append(kept, e)
		}
	}
	r.Examples = kept
}

// hasVotes reports whether several people have labelled the images, so that rows may disagree.
func (r *reader) hasVotes() bool {
	return slices.ContainsFunc(r.tables[0].Columns, func(c *sheet.Column) bool {
		_, distinct := c.Size()
		return distinct > 1 && hasWord(c, annotatorWords)
	})
}

// both says that two rows are about one image.
func (r *reader) both(a, b Row) string {
	return fmt.Sprintf("%s and %s both name %.80q", r.rowName(a), r.rowName(b), r.tables[a.Table].Files.Cell(a.Index))
}

func sortedSet(classes []int32) []int32 {
	slices.Sort(classes)
	return slices.Compact(classes)
}

// onlyMissing returns the classes of the rows without an image, apart from the sorted ones that examples have.
func (r *reader) onlyMissing(present []int32) (names []string) {
	var classes []int32
	for _, row := range r.Missing {
		classes = append(classes, r.sets[row.Label]...)
	}
	for _, class := range sortedSet(classes) {
		if _, found := slices.BinarySearch(present, class); !found {
			names = append(names, r.Classes[class])
		}
	}
	return names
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
	r.Lost = r.onlyMissing(classes)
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
	}
	kind := target.One
	if multi {
		kind = target.Several
	}
	r.tabulate(kind, nil, lists.Map(r.Examples, func(e Row) target.Value { return target.Value{Classes: r.sets[e.Label]} }))
}

// tabulate gives each example its value. names are those of the numeric targets.
func (r *reader) tabulate(k target.Kind, names []string, values []target.Value) {
	var labels []int
	r.Targets, labels = dataset.Tabulate(k, names, values)
	for i, label := range labels {
		r.Examples[i].Label = label
	}
}
