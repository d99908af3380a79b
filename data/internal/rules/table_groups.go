package rules

import (
	"cmp"
	"context"
	"maps"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"convoy/data/internal/dataset"
	"convoy/data/internal/sheet"
	"convoy/data/internal/tree"
	"convoy/internal/lists"
)

// Tables with like columns and different images are the splits or parts of one reading. Tables with
// the same images are rivals, and each begins a reading of its own.

// These limits keep the comparison linear in the number of rows.
const (
	maxGroups = 16
	maxViews  = 16
)

// tableGroup is the tables of one reading. The first decides about the columns.
type tableGroup []*surveyed

// proposeTables returns the readings of the tables and sidecars. folders may be nil.
func (v *inventory) proposeTables(ctx context.Context, tables []*surveyed, folders *proposal) (found []*proposal) {
	usual := v.customaryTables(tables)
	groups := groupTables(tables, usual)
	hasFolders := folders != nil && folders.customary
	var main *proposal
	for _, g := range groups {
		p := v.proposeGroup(ctx, g, tables)
		if p == nil {
			continue
		}
		p.customary = !hasFolders && slices.Equal(g, usual)
		p.sure, p.firm = g[0].sure || len(g[0].Labels) > 1, p.customary || g[0].ending == sidecarEndings[0]
		// Beside train.csv or the .cls files, a table of other things only describes the images.
		describes := main != nil && !g[0].sure && !g[0].mentions(main)
		if main == nil && p.firm && p.plausible && (g[0].split == dataset.Train || g[0].ending != "") {
			main = p
		}
		if describes || p.heldOut && (folders == nil || !folders.plausible) {
			p.plausible = false
		}
		found = append(found, p)
	}
	return found
}

// proposeFaulty keeps a table in question that cannot be read or joined with the images, so that its
// fault does not make the folders classes. folders may be nil.
func (v *inventory) proposeFaulty(ctx context.Context, tables []*surveyed, folders *proposal) []*proposal {
	t := lists.Find(tables, func(t *surveyed) bool {
		unjoined := t.Table.Table != nil && t.Files == nil && t.content == nil && minorShare*len(t.Lines) > v.top.Total && MayHoldLabels(filepath.Base(t.path))
		return (t.faulty || unjoined) && t.split != dataset.Val && t.split != dataset.Test
	})
	if t == nil {
		return nil
	}
	p := &proposal{
		source: t.path + ", but " + t.why, flags: labelsIn(t.flag()), size: v.top.Total, plausible: t.ending == sidecarEndings[0], byRows: true,
		views: func() []view { return nil }, list: func() (*listing, error) { return v.readGroup(ctx, tableGroup{t}, nil, true) },
	}
	if len(t.Labels) == 1 && folders != nil && 2*len(t.Lines) > folders.size && !describesFiles(t.Labels[0]) {
		classes := folders.views()[0].counts()
		cells, distinct := t.Labels[0].Size()
		mayAgree := func(cell string) bool { return classes[cell] > 0 || distinct == len(classes) && sheet.IsNumber(cell) }
		p.plausible = folders.plausible && 2*distinct <= cells && t.Labels[0].Count(mayAgree) == 0
	}
	return []*proposal{p}
}

// mentions reports whether t names a class of a reading, as another version of its table would.
func (t *surveyed) mentions(p *proposal) bool {
	names := map[string]int{}
	for _, v := range p.views() {
		maps.Copy(names, v.counts())
	}
	return slices.ContainsFunc(t.columns, func(c *sheet.Column) bool {
		return names[c.Heading] > 0 || c.Count(func(cell string) bool { return names[strings.Trim(cell, `[]"'`)] > 0 }) > 0
	})
}

// customaryTables returns the tables that the customary reading takes.
func (v *inventory) customaryTables(tables []*surveyed) (taken tableGroup) {
	l := v.reader()
	for _, t := range slices.SortedStableFunc(slices.Values(tables), func(a, b *surveyed) int { return trainingFirst(a.labelTable, b.labelTable) }) {
		if t.usual && t.labelled() && l.displaced(t.labelTable) == "" && (len(taken) == 0 || taken.suits(t)) {
			l.take(t.labelTable)
			taken = append(taken, t)
		}
	}
	return taken
}

// suits reports whether t has labels of the group's kind.
func (g tableGroup) suits(t *surveyed) bool {
	return slices.ContainsFunc(g[0].columns, func(c *sheet.Column) bool { return t.column(c) != nil })
}

// groupTables puts each table with labels into at least one group.
func groupTables(tables []*surveyed, usual tableGroup) (groups []tableGroup) {
	left := slices.DeleteFunc(slices.Clone(tables), func(t *surveyed) bool { return !t.labelled() })
	slices.SortStableFunc(left, func(a, b *surveyed) int { return trainingFirst(a.labelTable, b.labelTable) })
	var placed []*surveyed
	for len(left) > 0 && len(groups) < maxGroups {
		from := slices.Concat(left, placed)
		if len(groups) == 0 && len(usual) > 0 {
			from = usual
		}
		g, members := continued(from), map[*surveyed]bool{}
		for _, t := range g {
			members[t] = true
		}
		left = slices.DeleteFunc(left, func(t *surveyed) bool {
			if members[t] {
				placed = append(placed, t)
			}
			return members[t]
		})
		slices.SortStableFunc(g, func(a, b *surveyed) int { return trainingFirst(a.labelTable, b.labelTable) })
		groups = append(groups, g)
	}
	return groups
}

// continued returns the first table with those that continue it.
func continued(tables []*surveyed) (g tableGroup) {
	first, owners := tables[0], map[string]*surveyed{}
	for _, t := range tables {
		if t != first && (t.ending != "" || first.ending != "" || (t.content == nil) != (first.content == nil) || first.aside && t.sure || !g.suits(t) || t.rivals(owners)) {
			continue
		}
		g = append(g, t)
		for _, image := range t.images {
			owners[image] = t
		}
		delete(owners, "")
	}
	return g
}

// rivals reports whether t repeats most images of other tables, or they most of t's. Between two splits
// that is a fault, which reading them reports.
func (t *surveyed) rivals(owners map[string]*surveyed) bool {
	shared, all := map[*surveyed]int{}, 0
	for _, image := range t.images {
		if other := owners[image]; other != nil && (other.split == t.split || other.split == "" || t.split == "") {
			shared[other]++
			if all++; 2*all > t.size || 2*shared[other] > other.size {
				return true
			}
		}
	}
	return false
}

// proposeGroup returns the reading of a group, or nil if no column divides the images into classes.
func (v *inventory) proposeGroup(ctx context.Context, g tableGroup, tables []*surveyed) *proposal {
	first := g[0]
	p := &proposal{source: dataset.FirstOf(g.paths()), flags: labelsIn(v.flagFor(g, tables)), byRows: first.ending == "", heldOut: first.splits == nil && (first.split == dataset.Val || first.split == dataset.Test)}
	var views []view
	for _, labels := range g.views() {
		classes, n := len(labels.counts()), len(labels)
		sure := (first.sure && first.ending != ".txt" || len(first.Labels) > 1) && (classes < n || 2*n > v.top.Total)
		if n > 0 && (classes > 1 || v.o.Whole && sure) && (classes < n || sure) {
			views, p.size = append(views, labels), max(p.size, n)
			p.plausible = p.plausible || !first.aside && (sure || 2*classes <= n)
		}
	}
	switch {
	case first.content != nil:
		views, p.plausible = []view{g.embedded()}, true
		p.size = len(views[0])
	case len(views) == 0 || first.ending != "" && first.aside:
		return nil
	case first.ending != "":
		p.source = sidecarSource(first.ending) + ", as in WebDataset"
	}
	p.views = func() []view { return views }
	p.list = func() (*listing, error) {
		s, err := v.readGroup(ctx, g, tables, p.size == v.top.Total)
		if err == nil {
			s.reading.Path, s.departs = p.flags.Path, !p.customary
		}
		return s, err
	}
	return p
}

func (g tableGroup) paths() []string {
	return lists.Map(g, func(t *surveyed) string { return t.path })
}

// views returns the labels by each column that may hold them.
func (g tableGroup) views() []view {
	columns := g[0].columns[:min(len(g[0].columns), maxViews)]
	if len(g[0].Labels) > 1 {
		columns = columns[:1] // all are read together
	}
	return lists.Map(columns, func(like *sheet.Column) view {
		labels := view{}
		for _, t := range g {
			if c := t.column(like); c != nil {
				t.addTo(labels, c)
			}
		}
		return labels
	})
}

// embedded returns the labels of images that are inside the tables.
func (g tableGroup) embedded() view {
	labels := view{}
	for _, t := range g {
		for row := range t.Lines {
			labels[t.imageName(row)] = strings.Trim(t.columns[0].Cell(row), `[]"`)
		}
	}
	return labels
}

// readGroup reads a group. A faulty table may be one of its splits, or a part unless the group is
// complete, so its fault is reported.
func (v *inventory) readGroup(ctx context.Context, g tableGroup, tables []*surveyed, complete bool) (*listing, error) {
	if g[0].ending != "" {
		return v.readSidecars(ctx, g[0].ending, tables)
	}
	paths := g.paths()
	l := v.reader()
	l.together = setOf(paths)
	for _, t := range tables {
		if t.faulty && t.usual && (t.split != "" || !complete) || t.usual && !t.labelled() && t.split == dataset.Train && g[0].split != "" && g[0].split != dataset.Train {
			paths = append(paths, t.path)
		}
	}
	l.leaveGroups(paths, tables)
	return l.read(ctx, paths...)
}

// flag returns the value of --labels that names t.
func (t *surveyed) flag() string { return cmp.Or(t.ending, filepath.ToSlash(t.path)) }

var digitRuns = regexp.MustCompile(`\d+`)

// flagFor returns the value of --labels that reads a group.
func (v *inventory) flagFor(g tableGroup, tables []*surveyed) string {
	paths := g.paths()
	members, brought := setOf(paths), setOf(append(v.heldOutBeside(paths[0]), paths[0]))
	if !slices.ContainsFunc(tables, func(t *surveyed) bool { return t.labelled() && members[t.path] != brought[t.path] }) || len(g) == 1 {
		return g[0].flag()
	}
	const most = 4
	for _, widen := range []func(path string) string{
		func(path string) string { return tree.Exactly(path) },
		func(path string) string { return digitRuns.ReplaceAllString(tree.Exactly(path), "*[0-9]") },
		func(path string) string {
			return "**/" + digitRuns.ReplaceAllString(tree.Literal(filepath.Base(path)), "*[0-9]")
		},
		func(path string) string { return "*" + tree.Literal(filepath.Ext(path)) },
	} {
		patterns := slices.Compact(slices.Sorted(slices.Values(lists.Map(paths, widen))))
		if list := strings.Join(patterns, ","); len(patterns) <= most && len(v.matching(list)) == len(paths) {
			return list
		}
	}
	return tree.Exactly(paths...)
}
