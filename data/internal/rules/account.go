package rules

import (
	"cmp"
	"context"
	"fmt"
	"path/filepath"
	"slices"
	"sync"

	"convoy/data/internal/dataset"
	"convoy/data/internal/sheet"
	"convoy/internal/lists"
)

// maxUnused is the number of unused tables that get a note each.
const maxUnused = 8

// account tells what the chosen reading leaves of the tables, with the flags that would use it.
func (v *inventory) account(ctx context.Context, s *listing, p *proposal, tables []*surveyed) error {
	read := setOf(s.tables)
	unused := slices.DeleteFunc(slices.Clone(tables), func(t *surveyed) bool { return read[t.path] })
	flags := map[*surveyed]string{}
	for _, g := range slices.Backward(groupTables(tables, v.customaryTables(tables))) {
		if split := g[0].split; !g[0].aside && (split == dataset.Train || split == "") { // never advise training on held-out examples
			flag := v.flagFor(g, tables)
			for _, t := range g {
				flags[t] = flag
			}
		}
	}
	noted := v.noteSplitLists(ctx, s, p, unused)
	var reasons []string
	paths := map[string][]string{}
	for _, t := range unused {
		why := cmp.Or(t.why, "the labels come from "+s.labelsFrom)
		if _, ending := endingOf(t.path); isWorkbook(ending) {
			why = "to read the labels from it, save it as CSV and name that with --labels"
		} else if flags[t] != "" && !t.aside {
			why += fmt.Sprintf("; %s reads them from there", labelsIn(flags[t]))
		}
		if t.labelled() || t.faulty || MayHoldLabels(filepath.Base(t.path)) && !slices.Contains(noted, t.path) {
			if paths[why] = append(paths[why], t.path); len(paths[why]) == 1 {
				reasons = append(reasons, why)
			}
		}
	}
	for i, why := range reasons {
		if i == maxUnused {
			s.Notes = append(s.Notes, "more tables are not used, such as "+paths[why][0])
			break
		}
		n := len(paths[why])
		s.Notes = append(s.Notes, fmt.Sprintf("the %s %s %s not used: %s", dataset.Plural(n, "table", "tables"), dataset.FirstOf(paths[why]), dataset.Plural(n, "is", "are"), why))
	}
	return v.addAttributes(s, unused)
}

// addAttributes gives s the columns of the tables that describe its images without labelling them.
func (v *inventory) addAttributes(s *listing, tables []*surveyed) error {
	type cells struct {
		images []string
		column *sheet.Column
	}
	known, group := setOf(lists.Map(s.attributes, func(a dataset.Attribute) string { return a.Name })), v.o.Table.GroupColumn
	var names []string
	columns := map[string][]cells{}
	for _, t := range tables {
		if t.size == 0 || t.content != nil {
			continue
		}
		wanted, _ := t.Find(group) // another table may have it
		for _, c := range t.Columns {
			name := c.Flag()
			if c == wanted {
				name = group
			} else if c == t.Files || c == t.splits || c.Heading == "" || !t.aside && slices.Contains(t.Labels, c) {
				continue
			}
			columns[name] = append(columns[name], cells{t.images, c})
			if !known[name] {
				names, known[name] = append(names, name), true
			}
		}
	}
	if v.o.AsksForGroups() && !known[group] {
		return fmt.Errorf("--group-column: no table of the images in %s has a column %q: choose among their columns (%s), or take groups from the paths with --group-pattern", v.at.Path, group, cmp.Or(dataset.FirstOf(names), "none"))
	}
	for _, name := range names {
		byFile := sync.OnceValue(func() map[string]string {
			values := map[string]string{}
			for _, c := range columns[name] {
				for row, image := range c.images {
					if cell := c.column.Cell(row); !sheet.IsNull(cell) {
						values[filepath.ToSlash(image)] = cell
					}
				}
			}
			return values
		})
		s.attributes = append(s.attributes, dataset.Attribute{name, func(file string) string { return byFile()[file] }})
	}
	return nil
}

// leaveGroups lets addAttributes find the column of groups, if only tables other than paths have it.
func (l *labelled) leaveGroups(paths []string, tables []*surveyed) {
	read, has := setOf(paths), map[bool]bool{}
	for _, t := range tables {
		if t.size > 0 {
			_, err := t.Find(l.o.Table.GroupColumn)
			has[read[t.path]] = has[read[t.path]] || err == nil
		}
	}
	if has[false] && !has[true] {
		l.o.Table.GroupColumn = ""
	}
}
