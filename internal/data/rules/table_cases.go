package rules

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"convoy/internal/data/dataset"
	"convoy/internal/data/labels"
	"convoy/internal/data/sheet"
	"convoy/internal/data/tree"
	"convoy/internal/job/reading"
	"convoy/internal/lists"
)

// A table may have a row for each case, such as a patient: --file-column then names several columns of files, or
// a column of keys (keys.go). Such a table is spread into a row for each image once its labels are chosen, so
// nothing else knows the difference. The images of a row are a group.

// byKey has the images of each key.
type byKey map[string][]int

// caseKey identifies a column whose keys have been found. Each offer that is tried reads it again.
type caseKey struct {
	table, sheet, exclude string
	column, rows          int
}

// namesFiles estimates the number of rows whose cell in a column names exactly one image. It is 0 if all these
// images are left out.
func (l *labelled) namesFiles(t *labelTable, c *sheet.Column) (rows int) {
	step, used, byName := 1+len(t.Lines)/sampledCells, false, *t
	byName.Files = c
	if t.fileColumns == nil {
		byName.folders = l.index.folderColumn(&byName)
	}
	for row := 0; row < len(t.Lines); row += step {
		if _, found, _ := l.imagesOf(&byName, row, t.split); len(found) == 1 {
			rows, used = rows+step, used || !l.omits("", found[0])
		}
	}
	if !used {
		return 0
	}
	return rows
}

// numbersFolders reports whether the numbers in a column name files only by accident: they also name folders,
// and these files lie in the folders of other rows.
func (x *imageIndex) numbersFolders(c *sheet.Column) bool {
	cells, distinct := c.Size()
	if distinct > 2*len(x.folders) || distinct < 3 || !nearlyAll(distinct, cells) || c.Count(sheet.IsNumber) < cells || !most(x.joinOf(c).named, distinct) {
		return false
	}
	k, elsewhere := x.locateKeys(c, x.sample(), false), 0
	for cell := range c.Filled() {
		found := x.meant(cell)
		found = found[:min(len(found), mostChoices)]
		strays := lists.Where(found, func(i int) bool {
			p := x.images[i].spell()
			key := k.at(p, k.place)
			return k.inFolder(p) && key != "" && key != x.keyOf(cell)
		})
		if most(len(strays), len(found)) {
			elsewhere++
		}
	}
	return most(elsewhere, distinct) && nearlyAll(k.found, min(distinct, sampledImages/2))
}

// findCases returns the images of each key in t.Files, or nil if that column names files. Keys count only in
// tables that the user has named, with the column.
func (l *labelled) findCases(t *labelTable) (byKey, error) {
	chosen := l.isNamed(t.path) && len(l.tables) == 0 || len(l.tables) > 0 && l.tables[0].keyed != nil
	if !chosen || l.inventory.o.Table.FileColumn == "" { // not one that a reader has assumed
		return nil, nil
	} else if t.fileColumns != nil {
		return l.findCompound(t), nil
	}
	x, files := l.index, l.namesFiles(t, t.Files)
	if x.numbersFolders(t.Files) {
		files = 0
	}
	cases, err := l.byPattern(t, files)
	if cases == nil && err == nil && !most(files, len(t.Lines)) {
		key := caseKey{t.path, l.o.Table.Sheet, l.o.Layout.Exclude, t.Files.Number, len(t.Lines)}
		if x.cases[key] == nil {
			x.cases[key] = x.byPlace(x.locateKeys(t.Files, x.sample(), false))
		}
		if cases = x.cases[key]; len(cases) <= 2*files {
			return nil, nil
		}
		t.placed = true
	}
	if cases.hasHeading(x, t.Files) {
		if t.Table.Table, err = t.WithoutHeader(); err == nil {
			t.Files = t.Columns[t.Files.Number-1]
		}
	}
	return cases, err
}

// byPlace returns the images of each key, and of the heading in case that is a key too.
func (x *imageIndex) byPlace(k keyed) byKey {
	if k.found == 0 {
		return nil
	}
	all := x.keysOf(append(slices.Clip(k.column.Values), k.column.Heading))
	if !hasDigit(k.column.Heading) {
		all = k.keys
	}
	cases := byKey{}
	for i, m := range x.images {
		if key := all.at(m.spell(), k.place); key != "" {
			cases[key] = append(cases[key], i)
		}
	}
	return cases
}

// hasHeading reports whether a column's heading is a key that it lacks: then the table has no header.
func (cases byKey) hasHeading(x *imageIndex, c *sheet.Column) bool {
	key := x.keyOf(c.Heading)
	return hasDigit(key) && cases[key] != nil && !x.keysOf(c.Values).known[key]
}

// byPattern returns the images of the groups that --group-pattern finds, if the cells of t.Files name these groups
// rather than single files.
func (l *labelled) byPattern(t *labelTable, files int) (byKey, error) {
	if l.o.Layout.GroupPattern == "" {
		return nil, nil
	}
	groupOf, err := reading.Pattern("--group-pattern", l.o.Layout.GroupPattern)
	if err != nil {
		return nil, err
	}
	x, cases := l.index, byKey{}
	for i, m := range x.images {
		if key := x.keyOf(groupOf(tree.Slashed(m.path))); key != "" {
			cases[key] = append(cases[key], i)
		}
	}
	named, images := 0, 0
	for key := range x.keysOf(t.Files.Values).known {
		named, images = named+min(len(cases[key]), 1), images+len(cases[key])
	}
	if rows := len(t.Lines); named == 0 || images <= files || 20*named < 19*min(files, rows) {
		return nil, nil
	}
	return cases, nil
}

// spreadCases gives t a row for each image of each row's key.
func (l *labelled) spreadCases(t *labelTable, cases byKey) error {
	const mostRows = 64 // for each image
	var rows []int
	t.keyed, t.byKey, t.index = []int{}, cases, l.index
	for row := range t.Lines {
		images := l.ofCase(t, row, cases[l.index.rowKey(t.naming(), row)])
		if t.keyed = append(t.keyed, images...); len(t.keyed) > len(t.Lines)+mostRows*len(l.index.images) {
			return fmt.Errorf("--file-column: many rows have the same cell in the column %s: choose the column that tells the cases apart", t.Files)
		}
		rows = append(rows, slices.Repeat([]int{row}, len(images))...)
	}
	err := t.repeat(rows)
	t.cases = t.Files
	return err
}

// naming returns the columns of --file-column.
func (t *labelTable) naming() labels.Columns {
	if len(t.fileColumns) > 0 {
		return t.fileColumns
	}
	return labels.Columns{t.Files}
}

// ofCase returns those of a key's images that a row means, or labels.Missing. Splits may number their cases
// alike, and a case's folder may have one of masks.
func (l *labelled) ofCase(t *labelTable, row int, images []int) []int {
	x, split, beside := l.index, t.splitAt(row), strings.ToLower(tidy(t.folder()))+"/"
	for _, better := range []func(indexed) bool{
		func(m indexed) bool { return !x.omitted[m.path] },
		func(m indexed) bool { return !m.companion },
		func(m indexed) bool { return strings.HasPrefix(m.key, beside) },
		func(m indexed) bool { return split != "" && m.split == split },
	} {
		images = preferring(images, func(i int) bool { return better(x.images[i]) })
	}
	if len(images) == 0 {
		return []int{labels.Missing}
	}
	return images
}

// spreadColumns gives t a row for each filled cell of its columns of files.
func (t *labelTable) spreadColumns() error {
	var rows []int
	var files []string
	for row := range t.Lines {
		cells := lists.Map(t.fileColumns, func(c *sheet.Column) string { return c.Cell(row) })
		filled := lists.Where(cells, func(cell string) bool { return cell != "" && !sheet.IsNull(cell) })
		if len(filled) == 0 {
			filled = cells[:1]
		}
		rows, files = append(rows, slices.Repeat([]int{row}, len(filled))...), append(files, filled...)
	}
	err := t.repeat(rows)
	add := func(heading string, cell func(i int) string) (c *sheet.Column) {
		if err == nil {
			c, err = t.AddColumn(heading)
		}
		for i := 0; i < len(rows) && err == nil; i++ {
			err = c.Set(i, cell(i))
		}
		return c
	}
	t.Files = add(t.fileColumns.String(), func(i int) string { return files[i] })
	t.cases = add(dataset.Rows, func(i int) string { return t.path + ":" + strconv.Itoa(int(t.Lines[i])) })
	return err
}

// repeat replaces the table of t by one with these rows, which are in order.
func (t *labelTable) repeat(rows []int) error {
	table, err := t.Repeat(rows)
	if err = cmp.Or(err, dataset.AffordExamples(len(rows), 2*dataset.FileBytes)); err != nil {
		return err
	}
	same := func(c *sheet.Column) *sheet.Column { return table.Columns[c.Number-1] }
	for _, c := range []**sheet.Column{&t.Files, &t.splits, &t.groups, &t.Presence} {
		if *c != nil {
			*c = same(*c)
		}
	}
	for i, p := range t.Pieces {
		t.Pieces[i].First, _ = slices.BinarySearch(rows, p.First)
	}
	t.Table.Table, t.Labels, t.fileColumns = table, lists.Map(t.Labels, same), lists.Map(t.fileColumns, same)
	return nil
}
