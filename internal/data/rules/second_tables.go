package rules

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"unicode"

	"convoy/internal/data/labels"
	"convoy/internal/data/sheet"
	"convoy/internal/job/reading"
	"convoy/internal/lists"
	"convoy/job"
)

// An unused table may label the same images differently: it is of the other eye, of another rater, or an older
// version. This file joins such tables with the images as the used one was joined, and compares their cells.

// dissent is an unused table that gives some examples other labels.
type dissent struct {
	*surveyed
	by, says        labels.Columns // have its images or keys, and their labels
	differ, shared  int            // images
	image           string         // one that differs
	label, ownLabel string         // in the used table, and in this one
}

func (d dissent) String() string {
	return fmt.Sprintf("%s gives %d of %d images other labels: %s is %.40q there, not %.40q", d.path, d.differ, d.shared, d.image, d.ownLabel, d.label)
}

// dissents returns the unused tables that disagree with those of s.
func (s *listing) dissents(ctx context.Context) (all []dissent) {
	e := s.evidence
	if e == nil || len(s.tables) == 0 || s.tables[0].content != nil || e.top == nil {
		return nil
	}
	others := s.unused()
	if e.at.Named != "" && !e.gathered {
		others = lists.Where(e.survey(ctx), func(t *surveyed) bool { return !slices.Contains(pathsOfTables(s.tables), t.path) })
	}
	for _, t := range others {
		if t.Table.Table == nil || t.content != nil || len(all) == mostChoices {
			continue
		}
		if d := e.compare(ctx, s.tables, t); d.differ > 0 {
			all = append(all, d)
		}
	}
	return all
}

// compare returns how t differs from the used tables.
func (e *evidence) compare(ctx context.Context, used []*labelTable, t *surveyed) dissent {
	first := used[0]
	if first.keyed == nil && t.Files == nil && e.o.Table.FileColumn != "" { // it has another heading
		l := e.reader()
		l.o.Table.FileColumn = ""
		if t = l.examine(ctx, t.path); t.Table.Table == nil {
			return dissent{}
		}
	}
	d := dissent{surveyed: t, says: first.labelsLike(t.labelTable)}
	if d.says == nil {
		return d
	}
	var theirs cellsByImage
	if first.keyed != nil {
		d.by = first.keysLike(t.labelTable, d.says)
		for row := 0; row < len(t.Lines) && d.by != nil; row++ {
			for _, i := range besides(e.reader().ofCase(t.labelTable, row, first.byKey[first.index.rowKey(d.by, row)]), labels.Missing) {
				theirs.add(first.index.images[i].path, d.says, row)
			}
		}
	}
	if theirs == nil {
		d.by, theirs = labels.Columns{t.Files}, cellsOf(d.says, t.labelTable)
	}
	for _, own := range used {
		ours := cellsOf(own.Labels, own)
		for _, image := range slices.Sorted(maps.Keys(ours)) {
			if theirs[image] == nil {
				continue
			}
			d.shared++
			if sameLabels(ours[image], theirs[image], len(d.says) > 1) {
				continue
			}
			if d.differ++; d.differ == 1 {
				d.image, d.label, d.ownLabel = image, strings.Join(ours[image], ","), strings.Join(theirs[image], ",")
			}
		}
	}
	return d
}

// cellsByImage has the cells of labels in the rows of each image.
type cellsByImage map[string][]string

func cellsOf(columns labels.Columns, t *labelTable) (cells cellsByImage) {
	for row, image := range t.images {
		cells.add(image, columns, row)
	}
	return cells
}

// add adds a row, unless it has no image or no label.
func (m *cellsByImage) add(image string, columns labels.Columns, row int) {
	cells := lists.Map(columns, func(c *sheet.Column) string { return c.Cell(row) })
	if image == "" || !slices.ContainsFunc(cells, func(cell string) bool { return cell != "" && !sheet.IsNull(cell) }) {
		return
	}
	if *m == nil {
		*m = cellsByImage{}
	}
	if before := (*m)[image]; !slices.Equal(before, cells) {
		(*m)[image] = append(before, cells...)
	}
}

// sameLabels reports whether two lists of cells say the same. The order of the labels counts only among columns.
func sameLabels(a, b []string, columns bool) bool {
	if columns && len(a) == len(b) {
		return slices.EqualFunc(a, b, func(a, b string) bool { return labels.Fold(a) == labels.Fold(b) })
	}
	return slices.Equal(a, b) || slices.Equal(labelWordsOf(a...), labelWordsOf(b...))
}

// labelWordsOf returns the different words in some cells, in order.
func labelWordsOf(cells ...string) (words []string) {
	for _, cell := range cells {
		for word := range strings.FieldsFuncSeq(cell, func(r rune) bool { return unicode.IsSpace(r) || strings.ContainsRune(`,;|[]"'`, r) }) {
			words = append(words, labels.Fold(word))
		}
	}
	slices.Sort(words)
	return slices.Compact(words)
}

// labelsLike returns the columns of another table that have labels of the same kind as t, or nil. Such a column
// shares the words of the classes. Numbers may mean anything, so they need the same heading, or one of labels.
func (t *labelTable) labelsLike(other *labelTable) labels.Columns {
	like := labels.Columns(lists.Map(t.Labels, other.Like))
	if len(like) > 1 {
		if slices.Contains(like, nil) {
			return nil
		}
		return like
	}
	own := t.Labels[0]
	known := setOf(labelWordsOf(own.Values...))
	isKnown := func(cell string) bool {
		return !slices.ContainsFunc(labelWordsOf(cell), func(word string) bool { return !known[word] })
	}
	_, classes := own.Size()
	for _, c := range besides(append(like, other.Columns...), nil, other.Files) {
		cells, distinct := c.Size()
		shared, words := c.Count(isKnown), c.Count(sheet.IsNumber) == 0
		alike := words && most(shared, cells) && most(distinct, classes) && len(other.Columns) == len(t.Columns)
		if c == like[0] || labels.Declares(c) { // another version may rename its largest class
			alike = most(shared, cells) || words && !minor(shared, cells)
		}
		if alike || c == like[0] && measures(own) {
			return labels.Columns{c}
		}
	}
	return nil
}

// keysLike returns the columns of another table that have the keys of t, or nil. taken are its labels.
func (t *labelTable) keysLike(other *labelTable, taken labels.Columns) labels.Columns {
	if like := labels.Columns(lists.Map(t.naming(), other.Like)); !slices.Contains(like, nil) {
		return like
	}
	for _, c := range besides(other.Columns, taken...) {
		cells, distinct := c.Size()
		isKey := func(cell string) bool { return t.byKey[t.index.keyOf(cell)] != nil }
		if mayBeKeys(c) && nearlyAll(distinct, cells) && most(c.Count(isKey), cells) {
			return labels.Columns{c}
		}
	}
	return nil
}

// dissentChoices returns the flags that read both tables, or the other one. The last leaves the others out.
func (e *evidence) dissentChoices(s *listing, all []dissent) (choices []reading.Choice) {
	first := s.tables[0]
	if first.keyed != nil {
		tables := append(slices.Clone(s.tables), lists.Map(all, func(d dissent) *labelTable { return d.labelTable })...)
		choices = first.index.sharedChoice(tables, job.Table{})
	}
	for _, d := range all {
		r := lists.Find(e.readings, func(r *tableReading) bool { return slices.Contains(r.tables, d.surveyed) })
		if r != nil && first.keyed == nil && !r.heldOut() {
			choices = append(choices, e.choices(r)...)
		}
		c := reading.Choice{Meaning: "the labels are in " + d.path, Add: labelsIn(d.flag())}
		if given := e.o.Table.FileColumn; given != "" && d.by[0] != d.flagged(given) && len(d.by) == 1 {
			c.Add.FileColumn = d.by[0].Flag()
		}
		if len(d.says) == 1 && d.Like(first.Labels[0]) != d.says[0] && e.o.Table.TargetColumn == "" {
			c.Add.LabelColumn = d.says[0].Flag()
		}
		choices = append(choices, c)
	}
	return append(choices, ignoring(first.path+" is right", pathsOfTables(all)...))
}
