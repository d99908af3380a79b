package rules

import (
	"cmp"
	"fmt"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"sync"

	"convoy/internal/data/dataset"
	"convoy/internal/data/decode"
	"convoy/internal/data/sheet"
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

// cells are a column of a table, with the name and the image of each row.
type cells struct {
	images        []string
	files, column *sheet.Column
}

// attributes returns the columns that describe the examples without labelling them, such as that of groups.
func (s *listing) attributes(o dataset.Options) ([]dataset.Attribute, error) {
	var names []string
	columns, cases := map[string][]cells{}, map[string]bool{}
	for i, t := range s.describing() {
		for _, c := range t.Columns {
			name, isLabel := c.Flag(), (i < len(s.tables) || t.ending != "") && slices.Contains(t.Labels, c)
			if c == t.groups {
				name = o.Table.GroupColumn
			} else if c != t.cases && t.hasRole(c) || isLabel || c.Holds != "" {
				continue
			}
			cases[name] = cases[name] || c == t.cases
			if columns[name] = append(columns[name], cells{t.images, t.Files, c}); len(columns[name]) == 1 {
				names = append(names, name)
			}
		}
	}
	headers := PatientAttribute(lists.Map(s.Files, func(f decode.File) string { return f.Path }), s.subjects)
	if o.AsksForGroups() && columns[o.Table.GroupColumn] == nil && (headers == nil || o.Table.GroupColumn != dataset.Patients) {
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
		a := dataset.Attribute{Name: name, Of: func(file string) string { return byFile()[file] }, Cases: cases[name]}
		if name == o.Table.GroupColumn || a.Cases {
			a.OfOther = s.otherRows(columns[name]).cellOf
		}
		return a
	}), headers...), nil
}

// otherRows has the rows of a column whose images are not examples, by the stem of their names.
type otherRows map[string][]otherRow

type otherRow struct{ name, cell string }

// matchedName returns a path without its ending, in the form in which ends of paths are compared.
func matchedName(name string) string { return "/" + strings.ToLower(withoutEnding(tidy(name))) }

func (s *listing) otherRows(columns []cells) otherRows {
	examples, rows := setOf(lists.Map(s.Files, func(f decode.File) string { return f.Path })), otherRows{}
	for _, c := range columns {
		for row, image := range c.images {
			if cell := c.column.Cell(row); !examples[image] && cell != "" && !sheet.IsNull(cell) {
				name := matchedName(cmp.Or(image, c.files.Cell(row)))
				rows[path.Base(name)] = append(rows[path.Base(name)], otherRow{name, cell})
			}
		}
	}
	return rows
}

// cellOf returns the cell of the rows whose path ends like an image's. It is not known if they differ.
func (rows otherRows) cellOf(o dataset.Other) (cell string, known bool) {
	name := matchedName(o.File)
	for _, row := range rows[path.Base(name)] {
		if !strings.HasSuffix(name, row.name) && !strings.HasSuffix(row.name, name) {
			continue
		} else if known && row.cell != cell {
			return "", false
		}
		cell, known = row.cell, true
	}
	return cell, known
}
