package rules

import (
	"fmt"
	"path/filepath"
	"slices"
	"sync"

	"convoy/data/internal/dataset"
	"convoy/data/internal/decode"
	"convoy/data/internal/labels"
	"convoy/data/internal/sheet"
	"convoy/internal/lists"
	"convoy/job"
)

// groupColumn returns the column of --group-column, or nil. Tables of held-out examples may lack it.
func (l *labelled) groupColumn(t *labelTable) (*sheet.Column, error) {
	want := l.o.Table.GroupColumn
	if want == "" || want == job.TableNone {
		return nil, nil
	}
	c, err := t.Find(want)
	if err != nil && (len(l.tables) == 0 || t.split == l.tables[0].split) {
		return nil, fmt.Errorf("--group-column: %w", err)
	}
	return c, nil
}

// unusedColumns returns the columns that say something, and have no role.
func (t *labelTable) unusedColumns() []*sheet.Column {
	return slices.DeleteFunc(slices.Clone(t.Columns), func(c *sheet.Column) bool {
		cells, _ := c.Size()
		return cells == 0 && c.Holds == "" || t.hasRole(c) || slices.Contains(t.Labels, c)
	})
}

// attributes returns the column of groups and the unused ones. files has the image of each example.
func (l *labelled) attributes(files []decode.File, examples []labels.Row) []dataset.Attribute {
	var names []string
	columns := map[string][]*sheet.Column{} // for each table
	for i, t := range l.tables {
		add := func(name string, c *sheet.Column) {
			if columns[name] == nil {
				names, columns[name] = append(names, name), make([]*sheet.Column, len(l.tables))
			}
			columns[name][i] = c
		}
		if t.groups != nil {
			add(l.o.Table.GroupColumn, t.groups)
		}
		for _, c := range t.unusedColumns() {
			add(c.Flag(), c)
		}
	}
	if len(names) == 0 {
		return nil
	}
	paths := lists.Map(files, func(f decode.File) string { return filepath.ToSlash(f.Path) })
	index := sync.OnceValue(func() map[string]int {
		index := make(map[string]int, len(paths))
		for i, path := range paths {
			index[path] = i
		}
		return index
	})
	return lists.Map(names, func(name string) dataset.Attribute {
		return dataset.Attribute{Name: name, Of: func(file string) string {
			at, found := index()[filepath.ToSlash(file)]
			if !found {
				return ""
			}
			row := examples[at]
			if c := columns[name][row.Table]; c != nil && !sheet.IsNull(c.Cell(row.Index)) {
				return c.Cell(row.Index)
			}
			return ""
		}}
	})
}
