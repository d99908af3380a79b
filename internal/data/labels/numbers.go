package labels

import (
	"cmp"
	"fmt"
	"math"
	"slices"

	"convoy/internal/data/dataset"
	"convoy/internal/data/sheet"
	"convoy/internal/lists"
	"convoy/internal/notice"
	"convoy/internal/target"
	"convoy/job"
)

// ReadNumbers is Read for regression: each column of labels has a target. o must suit that.
func ReadNumbers(tables []Table, rows []Row, o job.Table) (Set, error) {
	r, names := &reader{tables: tables, o: o}, tables[0].Labels.headings()
	if err := dataset.CheckTargetNames(names); err != nil {
		return Set{}, fmt.Errorf("%s: --target-column: %w", tables[0].Name, err)
	}
	codes := MissingCodesOf(o.Unlabelled)
	// Rows without an image, such as totals, have no say in the notation.
	r.Missing = lists.Where(rows, func(row Row) bool { return row.Image == Missing && r.blankIn(row) < 0 && !r.hasCode(row, codes) })
	r.rows = lists.Where(rows, func(row Row) bool { return row.Image != Missing })
	if len(r.rows) == 0 && len(r.Missing) > 0 {
		return r.Set, nil
	}
	values, err := r.readValues(len(names), codes)
	if err == nil {
		values, err = r.joinNumbers(values)
	}
	if err != nil {
		return Set{}, err
	}
	r.tabulate(target.Numbers, names, values)
	return r.Set, nil
}

// readValues removes the rows that lack a target or have a code in its place, and returns the values of the others.
func (r *reader) readValues(targets int, codes MissingCodes) (values []target.Value, _ error) {
	isCoded, all := func(row Row) bool { return r.hasCode(row, codes) }, len(r.rows)
	errAllCoded := fmt.Errorf("every row of %s has a value that --unlabelled declares as missing: name fewer values", r.tables[0].Name)
	coded := lists.Where(r.rows, isCoded)
	if r.rows = slices.DeleteFunc(r.rows, isCoded); len(r.rows) == 0 && len(coded) > 0 {
		return nil, errAllCoded
	}
	if err := cmp.Or(r.leaveOutBlanks(), r.checkDivided()); err != nil {
		return nil, err
	}
	parsed, err := r.parseNumbers(targets)
	if err != nil {
		return nil, err
	}
	kept := r.rows[:0]
	for i, row := range r.rows {
		if slices.ContainsFunc(parsed[i].Numbers, codes.HasNumber) {
			coded = append(coded, row)
		} else {
			kept, values = append(kept, row), append(values, parsed[i])
		}
	}
	r.rows = kept
	if len(kept) == 0 {
		return nil, errAllCoded
	}
	if len(coded) > 0 {
		r.Notes.Add(notice.Notef(dataset.NoLabel, "rows with a value that --unlabelled declares as missing are left out: %d of %d, such as %s", len(coded), all, r.rowName(coded[0])))
	}
	return values, nil
}

// hasCode reports whether the text of any target in a row is a code for a missing value.
func (r *reader) hasCode(row Row, codes MissingCodes) bool {
	return slices.ContainsFunc(r.tables[row.Table].Labels, func(c *sheet.Column) bool { return codes.HasText(c.Numeral(row.Index)) })
}

// blankIn returns the index of the first target that a row lacks, or -1.
func (r *reader) blankIn(row Row) int {
	return slices.IndexFunc(r.tables[row.Table].Labels, func(c *sheet.Column) bool { return c.Numeral(row.Index) == "" || sheet.IsNull(c.Numeral(row.Index)) })
}

// leaveOutBlanks removes the rows that lack a target, if the user allows it.
func (r *reader) leaveOutBlanks() error {
	isBlank := func(row Row) bool { return r.blankIn(row) >= 0 }
	blanks := lists.Where(r.rows, isBlank)
	switch {
	case len(blanks) == len(r.rows):
		return fmt.Errorf("no row of %s has a number in %s: fill them in, or choose another column with --target-column", r.tables[0].Name, r.tables[0].Labels)
	case len(blanks) == 0:
		return nil
	case r.o.Blank != job.MarkSkip:
		return fmt.Errorf("%s, and a number is missing in %d of %d rows: fill them in, or leave their images out with `--blank skip`",
			r.cellAt(blanks[0], r.blankIn(blanks[0])), len(blanks), len(r.rows))
	}
	r.Notes.Add(notice.Notef(dataset.NoLabel, "rows without a number are left out: %d of %d, such as %s", len(blanks), len(r.rows), r.rowName(blanks[0])))
	r.rows = slices.DeleteFunc(r.rows, isBlank)
	return nil
}

// checkDivided returns an error if the comma of a number seems to have been read as the end of its cell.
func (r *reader) checkDivided() error {
	narrowest := slices.Repeat([]int{math.MaxInt}, len(r.tables))
	for _, row := range r.rows {
		narrowest[row.Table] = min(narrowest[row.Table], r.tables[row.Table].Width(row.Index))
	}
	for _, row := range r.rows {
		for _, c := range r.tables[row.Table].Labels {
			if number := c.Divided(row.Index, narrowest[row.Table]); number != "" {
				return fmt.Errorf("%s has %.40s without quotes, which may be one number or two cells, so the column %s is ambiguous: put quotes around numbers with a comma, and give every row one cell for each heading", r.rowName(row), number, c)
			}
		}
	}
	return nil
}

// cellAt says what a row has for target k.
func (r *reader) cellAt(row Row, k int) string {
	c := r.tables[row.Table].Labels[k]
	if cell := c.Numeral(row.Index); cell != "" && cell != sheet.Null {
		return fmt.Sprintf("%s has %.40q in the column %s", r.rowName(row), cell, c)
	}
	return fmt.Sprintf("%s is blank in the column %s", r.rowName(row), c)
}

// parseNumbers returns the value of each row. A target has one notation in all tables.
func (r *reader) parseNumbers(targets int) ([]target.Value, error) {
	all := make([]float64, len(r.rows)*targets)
	commasLikely := slices.ContainsFunc(r.tables, func(t Table) bool { return t.Separator == ';' })
	for k := range targets {
		cells := lists.Map(r.rows, func(row Row) string { return r.tables[row.Table].Labels[k].Numeral(row.Index) })
		numbers, at, err := target.ParseCells(cells, commasLikely)
		if err != nil {
			return nil, fmt.Errorf("%s, %w", r.cellAt(r.rows[at], k), err)
		}
		for i, number := range numbers {
			all[i*targets+k] = number
		}
	}
	values := make([]target.Value, len(r.rows))
	for i := range values {
		values[i].Numbers = all[i*targets:][:targets]
	}
	return values, nil
}

// joinNumbers keeps one row of each image, and returns the values of these examples.
func (r *reader) joinNumbers(ofRows []target.Value) ([]target.Value, error) {
	for i := range r.rows {
		r.rows[i].Label = i
	}
	numbers := func(row Row) []float64 { return ofRows[row.Label].Numbers }
	differing, err := r.firstRows(func(a, b Row) bool { return slices.Equal(numbers(a), numbers(b)) })
	if err != nil {
		return nil, err
	}
	if len(differing) > 0 {
		a, b, k := r.Examples[differing[0].example], differing[0].Row, 0
		for numbers(a)[k] == numbers(b)[k] {
			k++
		}
		return nil, fmt.Errorf("%s, with the values %v and %v in the column %s: keep one row for each image, for example with their mean",
			r.both(a, b), numbers(a)[k], numbers(b)[k], r.tables[a.Table].Labels[k])
	}
	return lists.Map(r.Examples, func(e Row) target.Value { return ofRows[e.Label] }), nil
}

// TargetsIn returns the columns of another table of the set that have the targets cs, in their order. A
// table without any of them has no labels.
func (cs Columns) TargetsIn(t *sheet.Table, free Columns) (Columns, error) {
	lacking := Columns(lists.Where(cs, func(c *sheet.Column) bool { return !slices.Contains(free, t.Like(c)) }))
	switch len(lacking) {
	case 0:
		return lists.Map(cs, t.Like), nil
	case len(cs):
		return nil, nil
	}
	return nil, fmt.Errorf("it lacks the column %s of --target-column: give all tables the same headings", lacking)
}
