package rules

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"convoy/internal/data/labels"
	"convoy/internal/data/sheet"
	"convoy/internal/job/reading"
	"convoy/internal/lists"
	"convoy/internal/text"
	"convoy/job"
)

// This file finds the tables that may have a row for each case. Numbers occur in paths by accident, so such a
// table is only ever offered, with an example.

// caseTable is a table whose rows may label the images by their keys.
type caseTable struct {
	*surveyed
	by   keyed          // the first of the columns
	keys labels.Columns // one, or the two of a compound key
	flag string         // of --file-column
	// outplaced means that only a rival of the place of by has keys for a good part of the images.
	outplaced bool
}

// caseTables returns the ways in which tables that name no files may label a good part of the images.
func (v *inventory) caseTables(tables []*surveyed) (all []caseTable) {
	for _, t := range tables {
		namesNoFiles := t.Table.Table != nil && t.content == nil && t.ending == "" && !most(t.size, len(t.Lines))
		if !namesNoFiles || v.index == nil || len(t.Columns) < 2 || len(all) > mostChoices {
			continue
		}
		found := v.keyedTables(t)
		if v.o.Table.FileColumn == "" && !slices.ContainsFunc(found, caseTable.isUnique) {
			found = append(v.index.compoundTable(t), found...)
		}
		all = append(all, found...)
	}
	return preferring(all, func(t caseTable) bool { return !isHeldOut(t.split) })
}

func (t caseTable) isUnique() bool {
	cells, distinct := t.by.column.Size()
	return nearlyAll(distinct, cells)
}

func mayBeKeys(c *sheet.Column) bool {
	_, distinct := c.Size()
	return distinct > 1 && !c.Named && !labels.IsHeading(c.Heading) && !measures(c)
}

// numbersRows reports whether c only has numbers beside a column of file names. What is in doubt then is which
// images of those names are meant, even if the numbers occur in the paths.
func (t *surveyed) numbersRows(c *sheet.Column) bool {
	cells, _ := c.Size()
	return most(t.size+t.unclear, len(t.Lines)) && c.Count(sheet.IsNumber) == cells && t.Files.Count(sheet.IsNumber) == 0
}

// keyedTables returns t with each of the columns that have the most keys in the paths.
func (v *inventory) keyedTables(t *surveyed) (all []caseTable) {
	const mostColumns, mostKept = 64, 2
	x, sample := v.index, v.index.sample()
	columns := lists.Where(t.Columns, func(c *sheet.Column) bool {
		cells, distinct := c.Size()
		return mayBeKeys(c) && !minor(distinct, cells) && !t.numbersRows(c)
	})
	if c, err := t.Find(v.o.Table.FileColumn); err == nil {
		columns = []*sheet.Column{c}
	}
	found := lists.Map(columns[:min(len(columns), mostColumns)], func(c *sheet.Column) keyed { return x.locateKeys(c, sample, false) })
	covers := func(c *sheet.Column, keys, images, among int) bool {
		_, distinct := c.Size()
		fewNumbers := keys < mostChoices && minor(keys, distinct) && c.Count(sheet.IsNumber) > 0 // as in part1 and part2
		exceedsFiles := images*len(x.images) > 2*t.size*among
		return keys > 1 && !fewNumbers && !minor(images, among) && exceedsFiles
	}
	covering := lists.Where(found, func(k keyed) bool { return covers(k.column, k.found, k.images, len(sample)) })
	outplaced := covering == nil && t.declaresLabels()
	if outplaced { // as by the numbers in p02/IMG_0017.png
		found = lists.Where(found, func(k keyed) bool { return k.found > 1 && caseTable{by: k}.isUnique() })
		covering = lists.Where(found[:min(len(found), mostKept)], func(k keyed) bool {
			c := x.contest(k)
			return slices.ContainsFunc(c.rivals, func(f *fit) bool { return covers(k.column, f.keys, f.images, len(c.images)) })
		})
	}
	found = covering
	found = preferring(found, func(k keyed) bool { return headingRank(k.column.Heading) != headedRowNumbers })
	slices.SortStableFunc(found, func(a, b keyed) int { return b.found - a.found })
	for _, k := range found[:min(len(found), mostKept)] {
		flag := k.column.Flag()
		if hasDigit(k.column.Heading) && x.byPlace(k).hasHeading(x, k.column) {
			flag = "0" + strconv.Itoa(k.column.Number) // 1 may be the label in the first row
		}
		if 10*k.found >= 9*found[0].found {
			all = append(all, caseTable{t, k, labels.Columns{k.column}, flag, outplaced})
		}
	}
	return all
}

// offers returns the flags that read each of some tables, at each place that fits its keys. Tables with the same
// column of keys may also be read together.
func (x *imageIndex) offers(tables []caseTable) (all []reading.Choice) {
	for _, t := range tables {
		if c := x.contest(t.by); len(t.keys) == 1 && c.rivals != nil {
			all = append(all, c.choices(x.keyRows(t.labelTable, t.by.column), t.choice(x).Add.Table)...)
		} else {
			all = append(all, t.choice(x))
		}
	}
	if len(tables) < 2 {
		return all
	}
	alike := lists.Where(tables, func(t caseTable) bool { return t.flag == tables[0].flag })
	var together []reading.Choice
	for _, shared := range x.sharedChoice(lists.Map(alike, func(t caseTable) *labelTable { return t.labelTable }), all[0].Add.Table) {
		for _, c := range lists.Where(all, func(c reading.Choice) bool { return c.Add.Table == all[0].Add.Table }) {
			both := shared
			both.Add.Layout = c.Add.Layout
			if c.Add.GroupPattern != "" {
				both.Meaning += ", and " + c.Meaning
			}
			together = append(together, both)
		}
	}
	return append(together, all...)
}

// severalPlaces continues a question about rows for cases.
func severalPlaces(offers []reading.Choice) string {
	return text.If(slices.ContainsFunc(offers, func(c reading.Choice) bool { return c.Add.GroupPattern != "" }), ", which fits several places in the paths")
}

// choice shows which image one of the rows would label.
func (t caseTable) choice(x *imageIndex) reading.Choice {
	row := 0
	for row+1 < len(t.Lines) && x.rowKey(t.keys, row) != t.by.key {
		row++
	}
	cells := lists.Map(t.keys, func(c *sheet.Column) string { return fmt.Sprintf("%.60q", c.Cell(row)) })
	meaning := fmt.Sprintf("the row with %s in %s labels images such as %s", strings.Join(cells, " and "), t.path, t.by.example)
	return labels.Choice(meaning, job.Table{Path: t.surveyed.flag(), FileColumn: t.flag}, false)
}

// dividing returns the columns in which several keys share a value, as they do with labels. A table that only
// gives each class folder a name has none.
func (t *labelTable) dividing(keys ...*sheet.Column) []*sheet.Column {
	_, cases := keys[0].Size()
	return lists.Where(besides(t.Columns, keys...), func(c *sheet.Column) bool {
		cells, distinct := c.Size()
		return distinct > 1 && 3*distinct <= 2*min(cells, cases) && !measures(c)
	})
}

func (t caseTable) divides() bool { return t.dividing(t.keys...) != nil }

// confirms reports whether a column gives a sample of the images the classes that they have.
func (t caseTable) confirms(x *imageIndex, classes view) bool {
	rows, sample := map[string]int{}, x.sample()
	for row := range t.Lines {
		rows[x.keyOf(t.by.column.Cell(row))] = row
	}
	keys := lists.Map(sample, func(m indexed) string { return t.by.at(m.spell(), t.by.place) })
	return len(t.keys) == 1 && slices.ContainsFunc(t.dividing(t.keys...), func(c *sheet.Column) bool {
		cells := view{}
		for i, key := range keys {
			if key != "" {
				cells[sample[i].path] = c.Cell(rows[key])
			}
		}
		return len(cells.counts()) > 1 && 2*len(cells.counts()) <= t.by.found && cells.relate(classes) >= renamed
	})
}

// mayNameClasses reports whether a column has a different text for each key.
func (t caseTable) mayNameClasses() bool {
	return slices.ContainsFunc(besides(t.Columns, t.by.column), func(c *sheet.Column) bool {
		_, distinct := c.Size()
		return distinct == len(t.Lines) && c.Count(hasDigit) < distinct/2
	})
}

// suspectCases looks for unused tables with a row for each case. It stops the command if many numbered folders
// have been read as classes, and such a table declares labels for them. Other tables may describe classes.
func (e *evidence) suspectCases(_ context.Context, s *listing) *reading.Ambiguity {
	const manyFolders = 12
	if e.sourceChosen() || e.o.AsksForTable() || e.o.NamesSources() {
		return nil
	}
	d, tables := &reading.Ambiguity{Remote: true}, lists.Where(e.caseTables(s.unused()), caseTable.divides)
	e.casesConfirm = slices.ContainsFunc(tables, func(t caseTable) bool { return t.confirms(e.index, s.view()) })
	if e.casesConfirm {
		return nil
	}
	var offered []caseTable
	for _, t := range tables {
		byAccident := t.by.column.Count(sheet.IsNumber) > 0 && !t.by.folders // as the epochs of a training's log do
		if byAccident && !t.declaresLabels() && !e.areStorage(e.byFolder) {
			continue
		}
		numbered := !t.outplaced && len(s.tables) == 0 && t.by.folders && len(s.Classes) > manyFolders && len(seriesOf(s.Classes)) == 1
		d.Stops = d.Stops || numbered && t.declaresLabels() && !t.mayNameClasses()
		foldersMayBeCases := len(s.tables) == 0 && (t.by.folders || e.areStorage(e.byFolder))
		d.Remote = d.Remote && !t.declaresLabels() && !foldersMayBeCases
		t.offered, offered = true, append(offered, t)
	}
	if offered == nil {
		return nil
	}
	offers := e.index.offers(offered)
	d.Question = few(slices.Compact(pathsOfTables(offered))) + " may have a row for each case, such as a patient" + severalPlaces(offers)
	d.Choices = append(offers, assume(e.confirm(s)))
	return d
}

// surveyAgain returns the tables that the flags allow, with the workbooks and among the images that have been
// tried last. It has none if the labels are not in a table.
func (v *inventory) surveyAgain(ctx context.Context) *evidence {
	e := &evidence{inventory: v.with(reading.Reading{})}
	e.cache = cmp.Or(v.wider, v.cache)
	if e.all == nil || v.o.Recorded || v.o.AsksForFolders() || v.o.Layout.LabelPattern != "" || e.indexImages(ctx) != nil {
		return e
	}
	if want := cmp.Or(v.o.Table.Path, v.at.Named); want == "" {
		e.surveyed = e.survey(ctx)
	} else if paths, err := e.locate(want); err == nil && len(paths) == 1 {
		e.surveyed = []*surveyed{e.reader().examine(ctx, paths[0])}
	}
	return e
}

// likelyCases returns the tables that may have labels in a row for each case.
func (e *evidence) likelyCases() []caseTable {
	return lists.Where(e.caseTables(e.surveyed), func(t caseTable) bool { return t.divides() || e.o.AsksForTable() || e.at.Named != "" })
}

// onlyCaseTable returns the flags of the table that --file-column must mean, because no table names files by
// that column and only one has keys in it.
func (v *inventory) onlyCaseTable(ctx context.Context) (_ reading.Reading, found bool) {
	if v.o.Table.FileColumn == "" || v.sourceChosen() {
		return reading.Reading{}, false
	}
	e := v.surveyAgain(ctx)
	tables := lists.Where(e.likelyCases(), func(t caseTable) bool { return !t.outplaced })
	if len(tables) != 1 || slices.ContainsFunc(e.surveyed, func(t *surveyed) bool { return t.size > 0 && most(t.size, len(t.Lines)) }) {
		return reading.Reading{}, false
	}
	return tables[0].choice(e.index).Add, true
}

// explain returns the error of a set that cannot be read, with the offers that work.
func (v *inventory) explain(ctx context.Context, err error) error {
	e := v.surveyAgain(ctx) // no rule can read these tables
	cases, others := e.index.offers(e.likelyCases()), e.recordChoices()
	ofCases := "a table may have a row for each case, such as a patient" + severalPlaces(cases)
	if namesakes := e.namesakes(); namesakes != nil {
		others = append(namesakes.Choices, others...)
	}
	if ambiguity, is := errors.AsType[*reading.Ambiguity](err); is {
		question := strings.TrimSuffix(err.Error(), ambiguity.Error()) + ambiguity.Question
		if len(cases) > 0 && strings.Contains(question, namesNoImages) {
			question = v.at.Path + ": " + ofCases
		}
		if ambiguity.Choices[0].Topic != "" { // a table that names the files is likelier
			return v.checkStop(ctx, question, slices.Concat(ambiguity.Choices, cases, others))
		}
		return v.checkStop(ctx, question, slices.Concat(cases, ambiguity.Choices, others))
	}
	question := fmt.Sprintf("%v. But %s", err, ofCases)
	if errors.As(err, new(noTables)) {
		question = v.at.Path + ": " + ofCases
	}
	if len(cases) == 0 {
		question = fmt.Sprintf("%v. But a table may have the labels", err)
	}
	if len(cases)+len(others) > 0 {
		if checked := v.checkStop(ctx, question, append(cases, others...)); reading.IsAmbiguity(checked) || len(cases) > 0 && errors.As(err, new(noTables)) {
			return checked
		}
	}
	return err
}
