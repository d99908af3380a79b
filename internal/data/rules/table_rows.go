package rules

import (
	"cmp"
	"context"
	"fmt"
	"path"
	"slices"
	"strings"

	"convoy/internal/data/dataset"
	"convoy/internal/data/decode"
	"convoy/internal/data/labels"
	"convoy/internal/data/sheet"
	"convoy/internal/data/tree"
	"convoy/internal/lists"
	"convoy/internal/notice"
	"convoy/internal/text"
	"convoy/job"
)

// listing joins the tables' rows with the images.
func (l *labelled) listing(ctx context.Context) (s *listing, err error) {
	if err := cmp.Or(l.checkParquet(), l.checkPresence(), l.checkSheet(), l.shareCases()); err != nil {
		return nil, err
	}
	var rows []labels.Row
	var tables []labels.Table
	for i, t := range l.tables {
		if err := cmp.Or(ctx.Err(), dataset.AffordExamples(len(rows)+len(t.Lines), 2*dataset.FileBytes)); err != nil {
			return nil, err
		}
		if rows, err = l.appendRows(rows, i); err != nil {
			return nil, err
		}
		tables = append(tables, t.Table)
	}
	l.splitByFolders(rows)
	found, err := l.labeller().read(tables, rows)
	if err != nil {
		return nil, err
	}
	s = &listing{List: decode.List{From: l.at, Root: l.at.Path, Classes: found.Classes, Targets: found.Targets}, tables: l.tables, separator: found.Separator, ambiguities: found.Ambiguities}
	if s.missing, err = l.missing(found); err == nil && !l.o.Recorded {
		err = l.checkClasses(s, found)
	}
	if err != nil {
		return nil, err
	}
	l.keepUnlabelled(rows, found)
	s.lost = found.Lost
	origins := l.labelOrigins()
	s.Files = lists.Map(found.Examples, func(e labels.Row) decode.File {
		return decode.File{Path: l.tables[e.Table].images[e.Index], Split: dataset.Splits[e.Split], Label: e.Label, LabelFrom: origins[e.Table]}
	})
	if l.tables[0].content != nil {
		files := tree.Made{}
		s.From, s.spools = files, []func() error{func() error { return l.spoolImages(ctx, files, found.Examples) }}
	}
	first, paths := l.tables[0], few(pathsOfTables(l.tables))
	s.labelsFrom = first.labelsIn(paths)
	unused := lists.Map(l.unused, func(why string) notice.Notice { return notice.Notef("unused_table", "%s", why) })
	s.Notes = slices.Concat(notice.List{notice.Detailf("table_columns", "read %s: %s", paths, first.roles())}, l.noteSheets(), unused, found.Notes, s.Notes, l.withoutRow(rows))
	return s, l.checkSplits(s, found)
}

// checkClasses looks for errors and measurements among the classes. A set to evaluate may be a small sample.
func (l *labelled) checkClasses(s *listing, found labels.Set) error {
	if l.inventory.o.Evaluates() || found.Failed != nil {
		return found.Failed
	}
	if columns := l.tables[0].Labels; l.o.Table.Separator == "" && len(columns) == 1 {
		if d := found.SuspectMeasured(columns[0]); d != nil {
			s.ambiguities = append(s.ambiguities, d)
		} else {
			s.Notes.Add(found.NoteNumbers(columns[0]))
		}
	}
	if l.o.Whole {
		return nil
	}
	return found.CheckRepeats()
}

// roles says what each column is read as.
func (t *labelTable) roles() string {
	roles := fmt.Sprintf("images in the column %s, labels in %s", t.Files, t.Labels)
	if t.keyed != nil {
		roles = fmt.Sprintf("parts of the images' paths in %s, labels in %s", t.naming(), t.Labels)
	}
	if t.folders != nil && t.folders != t.splits {
		roles += fmt.Sprintf(", folders in %s", t.folders)
	}
	if t.splits != nil {
		roles += fmt.Sprintf(", splits in %s", t.splits)
	}
	others := lists.Map(lists.Where(t.unusedColumns(), func(c *sheet.Column) bool { return c != t.folders }), func(c *sheet.Column) string {
		return c.String() + text.If(c.Holds != "", " ("+c.Holds+")")
	})
	return roles + text.If(len(others) > 0, "; other columns: "+lists.First(others, 20))
}

// checkPresence returns an error if no table has the column of --presence-column.
func (l *labelled) checkPresence() error {
	want := l.o.Table.PresenceColumn
	if want == "" || want == job.TableNone || slices.ContainsFunc(l.tables, func(t *labelTable) bool { return t.Presence != nil }) {
		return nil
	}
	_, err := l.tables[0].Find(want)
	return fmt.Errorf("%s: --presence-column: %w", l.tables[0].path, err)
}

// appendRows appends the rows of table i, with their images and splits. A row whose split is not
// known yet gets noSplit.
func (l *labelled) appendRows(rows []labels.Row, i int) ([]labels.Row, error) {
	t := l.tables[i]
	err := t.checkSplitValues()
	rows, t.images = slices.Grow(rows, len(t.Lines)), make([]string, len(t.Lines))
	claims := map[int]claimant{}
	for at := 0; at < len(t.Lines) && err == nil; at++ {
		split := t.splitAt(at)
		row := labels.Row{Table: i, Index: at, Image: len(rows), Split: slices.Index(dataset.Splits, split)}
		if split == leftOut {
			continue
		} else if t.content != nil {
			t.images[at] = t.imageName(at)
		} else if row.Image, err = l.imageOf(t, at, split, claims); err != nil || l.omits(t.Files.Cell(at), row.Image) {
			continue
		} else if row.Image != labels.Missing {
			t.images[at] = l.index.images[row.Image].path
		}
		rows = append(rows, row)
	}
	return rows, err
}

const noSplit = -1

// claimant is a row that names an image with a folder.
type claimant struct {
	row       int
	name      string
	shortened bool
}

// imagesOf returns the name in a row, and what imageIndex.find returns for it.
func (l *labelled) imagesOf(t *labelTable, row int, split string) (name string, found []int, shortened bool) {
	if t.keyed != nil {
		return "", besides(t.keyed[row:row+1], labels.Missing), false
	}
	name = l.index.nameIn(t.Files.Cell(row))
	found, shortened = l.index.find(name, t, split)
	if t.folders != nil {
		found = l.index.inFolder(t, row, t.folders)
	}
	return name, found, shortened
}

// imageOf returns the image of a row, or labels.Missing.
func (l *labelled) imageOf(t *labelTable, row int, split string, claims map[int]claimant) (int, error) {
	name, found, shortened := l.imagesOf(t, row, split)
	if len(found) == 0 {
		return labels.Missing, nil
	}
	if len(found) > 1 && slices.ContainsFunc(found, func(i int) bool { return !l.omits("", i) }) {
		paths := lists.Map(found, func(i int) string { return l.index.images[i].path })
		return 0, l.whichNamesake(t, fmt.Sprintf("%s names %.80q, which may be %s: write the whole path in the table, or leave out the other files", t.RowName(row), t.Files.Cell(row), few(paths)), paths)
	}
	if t.keyed != nil || !hasFolder(t.Files.Cell(row)) {
		return found[0], nil
	}
	before, claimed := claims[found[0]]
	if cell, other := t.Files.Cell(row), t.Files.Cell(before.row); claimed && cell != other && uploaded.MatchString(cell) && t.Labels[0].Cell(row) != t.Labels[0].Cell(before.row) {
		return 0, fmt.Errorf("%s and row %d give different labels to two uploads of %s: remove one row, or put the uploaded files here", t.RowName(row), t.Lines[before.row], name)
	}
	if other := before.name; claimed && (shortened || before.shortened) && !strings.EqualFold(path.Dir(other), path.Dir(name)) {
		return 0, fmt.Errorf("%s names %.80q and row %d names %.80q, and only %s is here: add the missing folder, or correct the paths",
			t.RowName(row), name, t.Lines[before.row], other, l.index.images[found[0]].path)
	}
	claims[found[0]] = claimant{row, name, shortened}
	return found[0], nil
}

// splitByFolders gives the rows without a split that of their image's folder, if some of these are for
// training. Otherwise a folder called test may be a class.
func (l *labelled) splitByFolders(rows []labels.Row) {
	inFolder := func(r labels.Row) string {
		if r.Split != noSplit || r.Image == labels.Missing || l.tables[r.Table].content != nil || l.o.Table.SplitColumn != "" {
			return ""
		}
		return l.index.images[r.Image].split
	}
	trains := slices.ContainsFunc(rows, func(r labels.Row) bool { return inFolder(r) == dataset.Train })
	for i, r := range rows {
		if trains && inFolder(r) != "" {
			rows[i].Split = slices.Index(dataset.Splits, inFolder(r))
		}
		rows[i].Split = max(rows[i].Split, 0)
	}
}

// missing lists the rows whose file does not exist. It returns an error without SkipBroken.
func (l *labelled) missing(found labels.Set) (list []string, err error) {
	for _, r := range found.Missing {
		t := l.tables[r.Table]
		list = append(list, fmt.Sprintf("%.200s (%s: there is no such image)", cmp.Or(t.Files.Cell(r.Index), `""`), t.RowName(r.Index)))
	}
	n := len(list)
	if n == 0 || l.o.SkipBroken && len(found.Examples) > 0 {
		return list, nil
	}
	for i, r := range found.Missing[:min(n, 5)] {
		list[i] = fmt.Sprintf("%.80q in %s", l.tables[r.Table].Files.Cell(r.Index), l.tables[r.Table].RowName(r.Index))
	}
	remedy := "add the files, correct the rows, or leave them out with `--skip-broken`"
	if len(found.Examples) == 0 {
		remedy = "name the folder that holds the images, and the table with --labels"
		if len(l.index.images) > 0 {
			remedy = fmt.Sprintf("the images here have names such as %s: correct the table, or choose another column with --file-column", l.index.images[0].path)
		}
	}
	err = fmt.Errorf("%d of %d rows name an image that is missing in %s: %s: %s", n, n+len(found.Examples), l.at.Path, few(list), remedy)
	return nil, missingImages{err, most(len(found.Examples), min(l.top.Total, n+len(found.Examples)))}
}

// missingImages is the error for rows without an image.
type missingImages struct {
	error
	few bool // most rows have an image, or most images have a row
}

// withoutRow returns a note about the images that no table names.
func (l *labelled) withoutRow(rows []labels.Row) (notes notice.List) {
	if l.tables[0].content != nil {
		return l.missingShards()
	}
	named, n := lists.Map(l.index.images, func(m indexed) bool { return l.omitted[m.path] }), l.top.Total
	for _, r := range rows {
		if r.Image != labels.Missing && !named[r.Image] {
			named[r.Image], n = true, n-1
		}
	}
	if n == 0 {
		return nil
	}
	lack := "a row" + text.If(l.tables[0].reasons != nil, " that gives a label")
	return notice.List{notice.Notef(dataset.NoRow, "%s without %s %s not used, such as %s", text.NumberOf(n, "image"), lack, dataset.Plural(n, "is", "are"), l.index.images[slices.Index(named, false)].path)}
}

// checkSplits returns an error if the network would be tested on a class that it cannot learn. A set
// with a single split is read whatever that is called, unless a table may have had the others.
func (l *labelled) checkSplits(s *listing, found labels.Set) error {
	if l.o.Whole || len(s.Files) == 0 {
		return nil
	}
	if only := s.Files[0].Split; only != dataset.Train && s.InSplit(only) == len(s.Files) && (len(l.unused) == 0 || l.isNamed(l.tables[0].path)) {
		for i := range s.Files {
			s.Files[i].Split = dataset.Train
		}
		s.Notes.Add(notice.Notef("only_split", "the only split, %s, is read as the training examples", only))
	}
	if s.InSplit(dataset.Train) == 0 {
		return fmt.Errorf("%s has no training examples with labels: %s", s.Root, cmp.Or(few(l.unused), "call their split train"))
	}
	var unseen []string
	for class, n := range s.Counts() {
		if n == 0 {
			unseen = append(unseen, s.Classes[class])
		}
	}
	switch {
	case len(unseen) == 0:
	case s.Targets.Exclusive():
		return fmt.Errorf("in %s, only validation or test rows have the %s %s: write a class's name alike in all rows, or remove these rows%s",
			s.Root, dataset.Plural(len(unseen), "class", "classes"), few(unseen), found.OfferTarget())
	default: // rare labels are usual here, and their images have others
		s.Notes.Add(notice.Notef("untrained_classes", "no training image has %s: the network cannot learn that", few(unseen)))
	}
	return nil
}
