package rules

import (
	"maps"
	"slices"
	"strings"

	"convoy/internal/data/labels"
	"convoy/internal/data/sheet"
	"convoy/internal/lists"
)

// Several columns may make up one key, as a patient's number and a slice's do for 049/brain/17.jpg. Each has
// its own place in the paths.

// compound has the parts of such a key.
type compound []keyed

// rowKey returns the key that a row has in one or more columns.
func (x *imageIndex) rowKey(columns labels.Columns, row int) string {
	return strings.Join(lists.Map(columns, func(c *sheet.Column) string { return x.keyOf(c.Cell(row)) }), "/")
}

func (parts compound) columns() labels.Columns {
	return lists.Map(parts, func(k keyed) *sheet.Column { return k.column })
}

// match returns those of some images whose key a row has, and the number of different keys in the rows.
func (parts compound) match(x *imageIndex, images []indexed) (cases byKey, keys int) {
	cases, known, columns := byKey{}, map[string]bool{}, parts.columns()
	for row := range columns[0].Cells {
		known[x.rowKey(columns, row)] = true
	}
	for i, m := range images {
		p := m.spell()
		found := lists.Map(parts, func(k keyed) string { return k.at(p, k.place) })
		if key := strings.Join(found, "/"); known[key] && !slices.Contains(found, "") {
			cases[key] = append(cases[key], i)
		}
	}
	return cases, len(known)
}

// findCompound returns the images of each row's key in t.fileColumns, or nil if these columns name files.
func (l *labelled) findCompound(t *labelTable) byKey {
	x, sample := l.index, l.index.sample()
	if slices.ContainsFunc(t.fileColumns, func(c *sheet.Column) bool { return most(l.namesFiles(t, c), len(t.Lines)) }) {
		return nil
	}
	cases, _ := compound(lists.Map(t.fileColumns, func(c *sheet.Column) keyed { return x.locateKeys(c, sample, true) })).match(x, x.images)
	if len(cases) == 0 {
		return nil
	}
	return cases
}

// compoundTable returns the first two columns that tell the rows of t apart and occur in a good part of the
// paths, or nothing.
func (x *imageIndex) compoundTable(t *surveyed) []caseTable {
	const mostColumns = 8
	columns := lists.Where(t.Columns, func(c *sheet.Column) bool {
		cells, distinct := c.Size()
		return mayBeKeys(c) && !nearlyAll(distinct, cells)
	})
	sample := x.sample()
	found := lists.Map(columns[:min(len(columns), mostColumns)], func(c *sheet.Column) keyed { return x.locateKeys(c, sample, true) })
	found = lists.Where(found, func(k keyed) bool { return k.found > 1 && most(k.images, len(sample)) })
	for i, first := range found {
		for _, second := range found[i+1:] {
			parts := compound{first, second}
			if second.folders && !first.folders { // the first column names the groups
				parts = compound{second, first}
			}
			cases, keys := parts.match(x, sample)
			if first.place == second.place || !nearlyAll(keys, len(t.Lines)) || minor(len(cases), min(keys, len(sample))) {
				continue
			}
			key := slices.Min(slices.Collect(maps.Keys(cases)))
			parts[0].example, parts[0].key = sample[cases[key][0]].path, key
			return []caseTable{{surveyed: t, by: parts[0], keys: parts.columns(), flag: parts[0].column.Flag() + "," + parts[1].column.Flag()}}
		}
	}
	return nil
}
