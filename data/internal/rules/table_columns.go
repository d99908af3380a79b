package rules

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
	"convoy/data/internal/tree"
	"convoy/internal/lists"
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
	pieces  []piece // one for each of Pieces
	// folders says in which folder each file is, if names repeat. It may be nil.
	folders *sheet.Column
}

// open reads a table and chooses its columns. If it has no labels of the images, it says why.
func (l *labelled) open(ctx context.Context, t *labelTable) (why string, err error) {
	if tree.IsParquet(t.path) {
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
			if c := lists.Find(t.Columns, func(c *sheet.Column) bool { return c.Holds == parquet.ImageLists }); c != nil {
				return "", errImageLists(c)
			}
			return fmt.Sprintf("none of its columns names the images here, unless --file-column says so: %s", sheet.Describe(t.Columns)), nil
		}
	}
	if t.splits, err = l.splitColumn(t); err != nil {
		return "", err
	}
	if t.content == nil {
		t.folders = l.index.folderColumn(t)
	}
	t.Presence = l.presenceColumn(t)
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
	return l.at.Tree.WithText(ctx, l.full(t.path), func(r io.Reader) (err error) {
		t.Table.Table, err = sheet.Read(ctx, r, sheet.Hints{IsEntry: l.index.isEntry, IsHeading: l.isHeading})
		return err
	})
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

// presenceColumn returns the column of --presence-column, or nil.
func (l *labelled) presenceColumn(t *labelTable) *sheet.Column {
	if want := l.o.Table.PresenceColumn; want != job.TableNone {
		c, _ := t.Find(want) // listing checks that some table has it
		return c
	}
	return nil
}

// labelColumns returns the columns of labels. Later tables follow the first.
func (l *labelled) labelColumns(t *labelTable) (labels.Columns, error) {
	named, _ := t.Find(l.o.Table.LabelColumn) // labels.Choose reports the error
	free := slices.DeleteFunc(slices.Clone(t.Columns), func(c *sheet.Column) bool {
		return t.hasRole(c) || c.Holds != "" || c != named && (l.o.Table.SplitColumn == job.TableNone && isSplitHeading(c.Heading) ||
			!labels.IsHeading(c.Heading) && 2*c.Count(imagefile.HasEnding) > len(c.Cells))
	})
	if len(l.tables) > 0 {
		return l.tables[0].Labels.In(t.Table.Table, free), nil
	}
	return labels.Choose(t.Table.Table, free, l.o.Table.LabelColumn)
}

// hasRole reports whether a column is read for something other than labels.
func (t *labelTable) hasRole(c *sheet.Column) bool {
	return c == t.Files || c == t.splits || c == t.groups || c == t.Presence
}

// folder returns the folder in which a table lies, with slashes. It is "." outside the set's folder.
func (t *labelTable) folder() string {
	if filepath.IsAbs(t.path) {
		return "."
	}
	return filepath.ToSlash(filepath.Dir(t.path))
}
