package rules

import (
	"cmp"
	"path/filepath"
	"slices"
	"strings"

	"convoy/internal/data/imagefile"
	"convoy/internal/data/labels"
	"convoy/internal/data/sheet"
	"convoy/internal/job/reading"
	"convoy/internal/lists"
)

// A labeller is the part of reading tables in which classes and numbers differ.
type labeller interface {
	// columns chooses among the columns that have no other role.
	columns(t *labelTable, free labels.Columns) (labels.Columns, error)
	read([]labels.Table, []labels.Row) (labels.Set, error)
	flag() string // that names the columns
	// compared returns the columns by which tables are compared with each other.
	compared(labels.Columns) labels.Columns
}

func (l *labelled) labeller() labeller {
	if l.o.Table.TargetColumn != "" {
		return byNumbers{l}
	}
	return byClasses{l}
}

type byClasses struct{ *labelled }

func (byClasses) flag() string { return "--label-column" }

func (byClasses) compared(all labels.Columns) labels.Columns { return all }

func (l byClasses) columns(t *labelTable, free labels.Columns) (labels.Columns, error) {
	if len(l.tables) > 0 {
		return l.tables[0].Labels.In(t.Table.Table, free), nil
	}
	if l.o.Table.LabelColumn == "" && !l.o.Recorded { // released job files depend on Choose
		const flagBytes = 1000
		if classes := labels.OneHot(free); classes != nil {
			t.oneHot = classes.Flag(t.Table.Table, flagBytes)
			return classes, nil
		}
	}
	chosen, err := labels.Choose(t.Table.Table, free, l.o.Table.LabelColumn)
	if l.o.Table.LabelColumn == "" && err == nil {
		t.labelDoubt = labels.Doubt(t.Table.Table, free, chosen)
	}
	return chosen, err
}

func (l byClasses) read(tables []labels.Table, rows []labels.Row) (labels.Set, error) {
	return labels.Read(tables, rows, l.o.Table, l.o.Rules)
}

type byNumbers struct{ *labelled }

func (byNumbers) flag() string { return "--target-column" }

func (byNumbers) compared(all labels.Columns) labels.Columns { return all[:min(len(all), 1)] }

func (l byNumbers) columns(t *labelTable, free labels.Columns) (labels.Columns, error) {
	if len(l.tables) > 0 {
		return l.tables[0].Labels.TargetsIn(t.Table.Table, free)
	}
	return labels.Wanted(t.Table.Table, free, l.flag(), l.o.Table.TargetColumn)
}

// read sorts the examples by their images, so that a table can be sorted without changing the set.
func (l byNumbers) read(tables []labels.Table, rows []labels.Row) (labels.Set, error) {
	found, err := labels.ReadNumbers(tables, rows, l.o.Table)
	if err != nil {
		return found, reading.BadNumbers{Err: err}
	}
	name := func(e labels.Row) string {
		t := l.tables[e.Table]
		if t.content != nil { // the names of its images begin with their rows
			return t.Files.Cell(e.Index)
		}
		return filepath.ToSlash(t.images[e.Index])
	}
	slices.SortFunc(found.Examples, func(a, b labels.Row) int {
		if a.Label != b.Label {
			return a.Label - b.Label
		}
		return cmp.Or(strings.Compare(name(a), name(b)), a.Image-b.Image)
	})
	return found, nil
}

// besideTargets returns the columns that may have another role. A count may be the name of a file by accident.
func (l *labelled) besideTargets(t *labelTable) []*sheet.Column {
	targets, _ := labels.Find(t.Table.Table, l.o.Table.TargetColumn) // columns reports the error
	return lists.Where(t.Columns, func(c *sheet.Column) bool { return !slices.Contains(targets, c) || c.Count(imagefile.HasEnding) > 0 })
}
