package formats

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"path/filepath"
	"slices"
	"strings"

	"convoy/data/imagefile"
	"convoy/data/internal/labels"
	"convoy/data/internal/parquet"
	"convoy/data/internal/sheet"
	"convoy/job"
)

// labelTable is a table whose columns are known.
type labelTable struct {
	labels.Table
	part
	path   string        // below the set's folder, or absolute
	splits *sheet.Column // may be nil
	groups *sheet.Column // likewise
	// content is a Parquet file whose column of files holds the images themselves, or nil.
	content *io.SectionReader
}

// open reads a table and chooses its columns. If it has no labels of the images, it says why.
func (l *labelled) open(ctx context.Context, t *labelTable) (why string, err error) {
	if isParquet(t.path) {
		err = l.openParquet(ctx, t)
	} else {
		err = l.openText(ctx, t)
	}
	if err != nil {
		return "", err
	} else if len(t.Lines) == 0 {
		return "it has no rows", nil
	}
	t.Name = t.path
	if t.content == nil {
		if err := l.indexImages(ctx); err != nil {
			return "", err
		}
		if t.Files, err = l.fileColumn(t); err != nil {
			return "", err
		} else if t.Files == nil {
			return fmt.Sprintf("none of its columns names the images here, unless --file-column says so: %s", sheet.Describe(t.Columns)), nil
		}
	}
	if t.splits, err = l.splitColumn(t); err != nil {
		return "", err
	}
	var noGroups error // matters only in a table with labels
	t.groups, noGroups = l.groupColumn(t)
	if t.Labels, err = l.labelColumns(t); err == nil && len(t.Labels) == 0 {
		return fmt.Sprintf("it has no labels, unless --label-column names them: %s", sheet.Describe(t.Columns)), nil
	}
	return "", cmp.Or(noGroups, err)
}

func (l *labelled) openText(ctx context.Context, t *labelTable) error {
	if err := l.indexImages(ctx); err != nil {
		return err
	}
	f, err := l.at.tree.Open(l.full(t.path))
	if err != nil {
		return err
	}
	defer func() { _ = f.Close() }() // nothing was written
	r, err := unpacked(f)
	if err != nil {
		return err
	}
	t.Table.Table, err = sheet.Read(ctx, r, sheet.Hints{IsEntry: l.index.isEntry, IsHeading: l.isHeading})
	return err
}

func (l *labelled) openParquet(ctx context.Context, t *labelTable) error {
	content, err := l.at.tree.content(l.full(t.path))
	if err != nil {
		return err
	}
	table, images, err := parquet.Read(ctx, content)
	t.Table.Table, t.Hidden = table, true
	if err != nil || len(images) == 0 {
		return err
	}
	if want := l.o.Table.FileColumn; want != "" {
		if t.Files, err = t.Find(want); err != nil {
			return fmt.Errorf("--file-column: %w", err)
		}
	} else if found := bestHeadings(images); len(found) == 1 {
		t.Files = found[0]
	} else {
		return severalFileColumns(found)
	}
	if slices.Contains(images, t.Files) {
		t.content = content
	}
	return nil
}

// fileHeadings lists the keys of the headings of files, the surest first.
var fileHeadings = [][]string{
	{"filename", "file", "filepath", "path", "imagepath", "imgpath", "imagefile", "imagefilename", "imagename", "imgname", "fname", "filenames", "files"},
	{"image", "img", "images", "picture", "photo", "imageid", "imgid", "imageindex", "fileid"},
	{"id", "name", "idcode"},
}

// headingRank returns the index into fileHeadings, or a greater number.
func headingRank(heading string) int {
	key := sheet.Key(heading)
	if key == "" || key == "unnamed" || key == "index" { // row numbers
		return len(fileHeadings) + 1
	}
	for rank, keys := range fileHeadings {
		if slices.Contains(keys, key) {
			return rank
		}
	}
	return len(fileHeadings)
}

// bestHeadings returns the columns whose headings most surely say that they have files.
func bestHeadings(columns []*sheet.Column) []*sheet.Column {
	best := len(fileHeadings) + 1
	for _, c := range columns {
		best = min(best, headingRank(c.Heading))
	}
	return slices.DeleteFunc(slices.Clone(columns), func(c *sheet.Column) bool { return headingRank(c.Heading) > best })
}

// isHeading reports whether a cell is a usual heading, or one that a flag names.
func (l *labelled) isHeading(cell string) bool {
	t := l.o.Table
	if sheet.Key(cell) == "" || strings.ContainsAny(cell, "0123456789,;|\t") && cell != t.FileColumn && cell != t.LabelColumn {
		return false
	}
	named := append(strings.Split(t.LabelColumn, ","), t.LabelColumn, t.FileColumn, t.SplitColumn)
	return headingRank(cell) < len(fileHeadings) || len(strings.Fields(cell)) <= 2 && labels.IsHeading(cell) || isSplitHeading(cell) ||
		slices.ContainsFunc(named, func(name string) bool { return strings.EqualFold(name, cell) })
}

// fileColumn returns the column that names the images, or nil.
func (l *labelled) fileColumn(t *labelTable) (*sheet.Column, error) {
	if want := l.o.Table.FileColumn; want != "" {
		c, err := t.Find(want)
		if err != nil && len(l.tables) == 0 && (t.split != "" || l.isNamed(t.path)) {
			return nil, fmt.Errorf("--file-column: %w", err)
		}
		return c, nil
	}
	counts, most := make([]int, len(t.Columns)), 0
	for i, c := range t.Columns {
		if !labels.IsHeading(c.Heading) && !c.Named {
			counts[i] = l.index.named(c)
			most = max(most, counts[i])
		}
	}
	// Labels such as 1 and 2 may name images too, but fewer.
	found := slices.DeleteFunc(slices.Clone(t.Columns), func(c *sheet.Column) bool { return 2*counts[c.Number-1] <= most })
	withEnding := func(c *sheet.Column) bool { return 2*c.Count(imagefile.HasEnding) > len(c.Cells) }
	if most == 0 && t.split != Test { // the error then says that the files are missing
		found = slices.DeleteFunc(slices.Clone(t.Columns), func(c *sheet.Column) bool { return !withEnding(c) })
	}
	if slices.ContainsFunc(found, withEnding) {
		found = slices.DeleteFunc(found, func(c *sheet.Column) bool { return !withEnding(c) })
	}
	if found = bestHeadings(found); len(found) == 0 {
		return nil, nil
	}
	if slices.ContainsFunc(found[1:], func(c *sheet.Column) bool { return !l.index.agree(c, found[0]) }) {
		return nil, severalFileColumns(found)
	}
	return found[0], nil
}

func severalFileColumns(found []*sheet.Column) error {
	return fmt.Errorf("the images may be in the columns %s: choose with --file-column, such as --file-column %q", sheet.Describe(found), found[0].String())
}

// labelColumns returns the columns of labels. Later tables follow the first.
func (l *labelled) labelColumns(t *labelTable) (labels.Columns, error) {
	free := slices.DeleteFunc(slices.Clone(t.Columns), func(c *sheet.Column) bool {
		return c == t.Files || c == t.splits || c == t.groups || l.o.Table.SplitColumn == job.TableNone && isSplitHeading(c.Heading) && c.Heading != l.o.Table.LabelColumn
	})
	if len(l.tables) > 0 {
		return l.tables[0].Labels.In(free), nil
	}
	return labels.Choose(t.Table.Table, free, l.o.Table.LabelColumn)
}

// folder returns the folder in which a table lies, with slashes. It is "." outside the set's folder.
func (t *labelTable) folder() string {
	if filepath.IsAbs(t.path) {
		return "."
	}
	return filepath.ToSlash(filepath.Dir(t.path))
}
