package rules

import (
	"cmp"
	"fmt"
	"path/filepath"
	"slices"
	"sync"

	"convoy/data/internal/dataset"
	"convoy/data/internal/sheet"
	"convoy/internal/lists"
)

// describing returns the tables that say something about the examples, those with the labels first.
func (s *listing) describing() []*labelTable {
	others := lists.Where(s.unused(), func(t *surveyed) bool { return t.size > 0 && t.content == nil })
	hasGroups := func(t *labelTable) bool { return t.groups != nil && !t.inWorkbook() }
	if slices.ContainsFunc(s.tables, hasGroups) || slices.ContainsFunc(others, func(t *surveyed) bool { return hasGroups(t.labelTable) }) {
		others = slices.DeleteFunc(others, func(t *surveyed) bool { return t.inWorkbook() }) // see workbooks_last.go
	}
	return slices.Concat(s.tables, lists.Map(others, func(t *surveyed) *labelTable { return t.labelTable }))
}

// attributes returns the columns that describe the examples without labelling them, such as that of groups.
func (s *listing) attributes(o dataset.Options) ([]dataset.Attribute, error) {
	type cells struct {
		images []string
		column *sheet.Column
	}
	var names []string
	columns := map[string][]cells{}
	for i, t := range s.describing() {
		for _, c := range t.Columns {
			name, isLabel := c.Flag(), (i < len(s.tables) || t.ending != "") && slices.Contains(t.Labels, c)
			if c == t.groups {
				name = o.Table.GroupColumn
			} else if t.hasRole(c) || isLabel || c.Holds != "" {
				continue
			}
			if columns[name] = append(columns[name], cells{t.images, c}); len(columns[name]) == 1 {
				names = append(names, name)
			}
		}
	}
	patients := s.patients()
	if o.AsksForGroups() && columns[o.Table.GroupColumn] == nil && (patients == nil || o.Table.GroupColumn != dataset.Patients) {
		return nil, fmt.Errorf("--group-column: no table of the images in %s has a column %q: choose among their columns (%s), or take groups from the paths with --group-pattern",
			s.Root, o.Table.GroupColumn, cmp.Or(few(names), "none"))
	}
	return append(lists.Map(names, func(name string) dataset.Attribute {
		byFile := sync.OnceValue(func() view {
			values := view{}
			for _, c := range slices.Backward(columns[name]) {
				for row, image := range c.images {
					if cell := c.column.Cell(row); cell != "" && !sheet.IsNull(cell) {
						values[filepath.ToSlash(image)] = cell
					}
				}
			}
			return values
		})
		return dataset.Attribute{Name: name, Of: func(file string) string { return byFile()[file] }}
	}), patients...), nil
}
