package rules

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"slices"
	"strings"

	"convoy/internal/data/dataset"
	"convoy/internal/data/imagefile"
	"convoy/internal/data/labels"
	"convoy/internal/data/parquet"
	"convoy/internal/data/sheet"
	"convoy/internal/data/tree"
	"convoy/internal/data/workbook"
	"convoy/internal/job/reading"
	"convoy/internal/lists"
	"convoy/job"
)

// labelTable is a table whose columns are known.
type labelTable struct {
	labels.Table
	part
	path    string        // below the set's folder, or absolute
	ending  string        // if it was joined from sidecars
	images  []string      // for each row its image, or ""
	splits  *sheet.Column // may be nil
	splitOf []string      // for each of its values
	groups  *sheet.Column // likewise
	reasons *sheet.Column // why the images of a run's list are no examples; nil in other tables
	// content is a Parquet file whose column of files holds the images themselves, or nil.
	content *io.SectionReader
	pieces  []piece // one for each of Pieces
	// folders says in which folder each file is, if names repeat. It may be nil.
	folders *sheet.Column
	sheet   *worksheet // nil unless the file is a workbook
	// oneHot is the value of --label-column that a run's job file needs, or "".
	oneHot string
	// These say what else the columns may mean, and may be nil.
	fileDoubt, labelDoubt *reading.Ambiguity

	// These are nil unless a row labels several images (table_cases.go).
	fileColumns labels.Columns
	keyed       []int         // the image of each row, or labels.Missing
	cases       *sheet.Column // is equal in the rows of a case
	byKey       byKey         // that has given keyed
	index       *imageIndex   // of those images
	placed      bool          // locateKeys has chosen the place of the keys

	unlabelled []string        // the images whose rows give no label, with slashes
	withheld   []string        // likewise, in splits without any label
	omitted    map[string]bool // as in the inventory that has read it
}

const namesNoImages = "none of its columns names the images here, unless --file-column says so: "

// open reads a table and chooses its columns. If it has no labels of the images, it says why.
func (l *labelled) open(ctx context.Context, t *labelTable) (why string, err error) {
	if tree.IsParquet(t.path) {
		err = l.openParquet(ctx, t)
	} else {
		err = l.openText(ctx, t)
	}
	if err == nil && t.HasRecords() && l.isNamed(t.path) { // releases passed over such files, so they are only offered
		t.Table.Table, err = t.ByRecords(ctx)
	}
	if err != nil {
		return "", err
	} else if len(t.Lines) == 0 {
		return "it has no rows", nil
	}
	t.Name = t.path
	var cases byKey
	if t.content == nil {
		if err := l.indexImages(ctx); err != nil {
			return "", err
		}
		if t.Files, err = l.fileColumn(t); err != nil {
			return "", err
		} else if t.Files == nil {
			if c := lists.Find(t.Columns, func(c *sheet.Column) bool { return c.Holds == parquet.ImageLists }); c != nil {
				return "", errImageLists(c)
			}
			return namesNoImages + sheet.Describe(t.Columns), nil
		}
		if cases, err = l.findCases(t); err != nil {
			return "", err
		}
	}
	if !l.o.Rules.First() {
		t.reasons = t.Reasons()
	}
	if t.splits, err = l.splitColumn(t); err != nil {
		return "", err
	}
	t.splitOf = l.splitsOfValues(t.splits)
	if t.splits != nil && t.IsOwn() && !l.o.Rules.First() {
		if at := slices.Index(t.splits.Values, dataset.LeftOutSplit); at >= 0 {
			t.splitOf[at] = leftOut
		}
	}
	t.Presence, t.groups = t.flagged(l.o.Table.PresenceColumn), t.flagged(l.o.Table.GroupColumn)
	t.Labels, err = l.labelColumns(t)
	if err = cmp.Or(l.joinRows(t, cases), err); err == nil && len(t.Labels) == 0 {
		return fmt.Sprintf("it has no labels, unless %s names them: %s", l.labeller().flag(), sheet.Describe(t.Columns)), nil
	}
	return "", err
}

// joinRows prepares t so that each row has one image. cases may be nil.
func (l *labelled) joinRows(t *labelTable, cases byKey) (err error) {
	if cases != nil {
		return l.spreadCases(t, cases)
	} else if t.fileColumns != nil {
		err = t.spreadColumns()
	}
	if t.content == nil && err == nil {
		t.folders = l.index.folderColumn(t)
	}
	return err
}

func (l *labelled) openText(ctx context.Context, t *labelTable) error {
	if err := l.indexImages(ctx); err != nil {
		return err
	}
	key, o := [4]string{l.full(t.path)}, l.o.Table
	if l.at.Tree.IsFile(key[0]) || l.at.Tree.Made[key[0]] != nil { // a pipe can be read only once
		key = [4]string{key[0], o.FileColumn, l.o.NamedLabels(), o.SplitColumn}
	}
	if t.Table.Table = l.sheets[key]; t.Table.Table != nil {
		return nil
	}
	skips, path := l.skipsWorkbooks && l.at.Tree.IsFile(key[0]), key[0]
	var err error
	if l.books[path] == nil {
		err = l.at.Tree.WithText(ctx, path, func(r io.Reader) (err error) {
			buffered := bufio.NewReader(r)
			switch start, _ := buffered.Peek(workbook.Sniffed); { // an error returns at the next read
			case !workbook.Is(start):
				t.Table.Table, err = sheet.Read(ctx, buffered, l.hints())
				l.sheets[key] = t.Table.Table
			case skips:
				err = errSkipped
			default:
				l.books[path] = readBook(ctx, buffered)
			}
			return err
		})
	}
	b := l.books[path]
	if skips && (b != nil || errors.Is(err, errSkipped) || err != nil && isWorkbook(path)) {
		l.hasWorkbooks = true
		return errSkipped
	} else if b != nil {
		return l.openSheet(ctx, t, b)
	}
	return err
}

func (l *labelled) hints() sheet.Hints {
	return sheet.Hints{IsEntry: l.index.isEntry, IsHeading: l.isHeading, KnowsOwn: !l.o.Rules.First()}
}

// isHeading reports whether a cell is a usual heading, or one that a flag names.
func (l *labelled) isHeading(cell string) bool {
	t, wanted := l.o.Table, l.o.NamedLabels()
	if sheet.Key(cell) == "" || strings.ContainsAny(cell, "0123456789,;|\t") && cell != t.FileColumn && cell != wanted {
		return false
	}
	named := append(strings.Split(wanted, ","), wanted, t.FileColumn, t.SplitColumn)
	return headingRank(cell) < len(fileHeadings) || len(strings.Fields(cell)) <= 2 && labels.IsHeading(cell) || isSplitHeading(cell) ||
		slices.ContainsFunc(named, func(name string) bool { return strings.EqualFold(name, cell) })
}

// flagged returns the column that a flag names, or nil. Another table may have it.
func (t *labelTable) flagged(want string) *sheet.Column {
	if want == job.TableNone {
		return nil
	}
	c, _ := t.Find(want)
	return c
}

// unusedColumns returns the columns that say something, and have no role.
func (t *labelTable) unusedColumns() []*sheet.Column {
	return lists.Where(t.Columns, func(c *sheet.Column) bool {
		cells, _ := c.Size()
		return (cells > 0 || c.Holds != "") && !t.hasRole(c) && !slices.Contains(t.Labels, c)
	})
}

// viewBy returns the cell of each image in a column.
func (t *labelTable) viewBy(c *sheet.Column) view {
	v := view{}
	for row, image := range t.images {
		v[image] = c.Cell(row)
	}
	delete(v, "")
	return v
}

// labelColumns returns the columns of labels. Later tables follow the first.
func (l *labelled) labelColumns(t *labelTable) (labels.Columns, error) {
	named, _ := t.Find(l.o.NamedLabels()) // labels.Choose reports the error
	free := slices.DeleteFunc(slices.Clone(t.Columns), func(c *sheet.Column) bool {
		return t.hasRole(c) || c.Holds != "" || c != named && (l.o.Table.SplitColumn == job.TableNone && isSplitHeading(c.Heading) ||
			!labels.IsHeading(c.Heading) && 2*c.Count(imagefile.HasEnding) > len(c.Cells))
	})
	return l.labeller().columns(t, free)
}

// hasRole reports whether a column is read for something other than labels.
func (t *labelTable) hasRole(c *sheet.Column) bool {
	return c == t.Files || c == t.splits || c == t.groups || c == t.reasons || c == t.Presence || c == t.cases || slices.Contains(t.fileColumns, c)
}

// folder returns the folder in which a table lies, with slashes. It is "." outside the set's folder.
func (t *labelTable) folder() string {
	if filepath.IsAbs(t.path) {
		return "."
	}
	return filepath.ToSlash(filepath.Dir(t.path))
}
