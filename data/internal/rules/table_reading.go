package rules

import (
	"cmp"
	"fmt"
	"slices"

	"convoy/data/internal/dataset"
	"convoy/data/internal/labels"
	"convoy/data/internal/sheet"
	"convoy/internal/jobs/reading"
	"convoy/internal/lists"
	"convoy/internal/text"
	"convoy/job"
)

// origin says where the labels come from.
func (l *labelled) origin() string {
	paths := lists.Map(l.tables, func(t *labelTable) string { return t.path })
	t := l.tables[0]
	columns := fmt.Sprintf("images in the column %s, labels in %s", t.Files, t.Labels)
	if t.folders != nil && t.folders != t.splits {
		columns += fmt.Sprintf(", folders in %s", t.folders)
	}
	if t.splits != nil {
		columns += fmt.Sprintf(", splits in %s", t.splits)
	}
	if others := sheet.Where(t.unusedColumns(), func(c *sheet.Column) bool { return c != t.folders }); len(others) > 0 {
		columns += "; not used: " + lists.First(lists.Map(others, func(c *sheet.Column) string {
			return c.String() + text.If(c.Holds != "", " ("+c.Holds+")")
		}), 20)
	}
	return fmt.Sprintf("read %s: %s", dataset.FirstOf(paths), columns)
}

// labelsFrom returns Set.LabelsFrom.
func (l *labelled) labelsFrom() string {
	columns := l.tables[0].Labels
	return fmt.Sprintf("the %s %s of %s", dataset.Plural(len(columns), "column", "columns"), columns, dataset.FirstOf(lists.Map(l.tables, func(t *labelTable) string { return t.path })))
}

// inEffect adds the columns that were read to the options, if one flag names them in all tables.
func (l *labelled) inEffect(o job.Table) reading.Reading {
	const longest = 1000 // bytes
	shared := func(of func(t *labelTable) labels.Columns) string {
		flags := slices.Compact(lists.Map(l.tables, func(t *labelTable) string {
			if slices.Contains(of(t), nil) {
				return ""
			}
			return of(t).Flag(t.Table.Table, longest)
		}))
		return text.If(len(flags) == 1 && len(flags[0]) <= longest, flags[0])
	}
	o.FileColumn = cmp.Or(o.FileColumn, shared(func(t *labelTable) labels.Columns { return labels.Columns{t.Files} }))
	o.LabelColumn = cmp.Or(o.LabelColumn, shared(func(t *labelTable) labels.Columns { return t.Labels }))
	o.SplitColumn = cmp.Or(o.SplitColumn, shared(func(t *labelTable) labels.Columns { return labels.Columns{t.splits} }))
	return reading.Reading{Table: o, Layout: l.o.Layout}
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
