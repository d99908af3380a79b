package rules

import (
	"cmp"
	"context"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"convoy/internal/data/dataset"
	"convoy/internal/data/labels"
	"convoy/internal/data/sheet"
	"convoy/internal/data/tree"
	"convoy/internal/job/reading"
	"convoy/internal/lists"
)

// Tables with like columns and different images are the splits or parts of one reading. Tables with
// the same images each begin a reading of their own.

// tableReading is a way to label the images by tables or by sidecars.
type tableReading struct {
	tables []*surveyed // the first decides about the columns
	views  []columnView
	size   int // the number of images that it labels
	claim  claim
	usual  bool   // replay takes these tables
	flag   string // the value of --labels
}

// columnView has the labels in one column that may hold them.
type columnView struct {
	view
	column *sheet.Column
}

// claim says how surely a table has the labels.
type claim int

const (
	unlikely  claim = iota // its values are credits or sizes, or hardly repeat
	plausible              // its values repeat, as classes do
	declared               // a documented heading, name or format says so
)

// mostReadings and mostViews keep the comparisons linear in the number of rows.
const mostReadings, mostViews = 16, 16

// tableReadings puts each table that may have labels into a reading.
func (v *inventory) tableReadings(all []*surveyed) (found []*tableReading) {
	all = lists.Where(all, (*surveyed).labelled)
	slices.SortStableFunc(all, func(a, b *surveyed) int { return trainingFirst(a.labelTable, b.labelTable) })
	usual, placed := v.replayedTables(all), map[*surveyed]bool{}
	add := func(tables []*surveyed) {
		for _, t := range tables {
			placed[t] = true
		}
		if r := v.newReading(tables); r != nil {
			r.usual, r.flag, found = slices.Equal(tables, usual), v.flagFor(tables, all), append(found, r)
		}
	}
	if len(usual) > 0 {
		add(continued(usual[0], usual))
	}
	for _, t := range all {
		if !placed[t] && len(found) < mostReadings {
			add(continued(t, all))
		}
	}
	largest := 0
	for _, r := range found {
		largest = max(largest, r.size)
	}
	weight := func(r *tableReading) claim {
		if minor(r.size, largest) || r.heldOut() {
			return min(r.claim, plausible) - 1
		}
		return r.claim
	}
	slices.SortStableFunc(found, func(a, b *tableReading) int { return cmp.Compare(weight(b), weight(a)) })
	return found
}

var digits = regexp.MustCompile(`\d+`)

// continued returns a table with those of all that continue it. The tables of one fold have one number.
func continued(first *surveyed, all []*surveyed) []*surveyed {
	ofFold := lists.Where(all, func(t *surveyed) bool { return t.fold() == first.fold() })
	owners, taken := map[string]*surveyed{}, map[*surveyed]bool{}
	repeats := func(t *surveyed) bool {
		shared, sum := map[*surveyed]int{}, 0
		return slices.ContainsFunc(t.images, func(image string) bool {
			other := owners[image]
			if other == nil || areSplitsOfAFold(t, other) { // that is a fault, which reading them reports
				return false
			}
			shared[other], sum = shared[other]+1, sum+1
			return most(sum, t.size) || most(shared[other], other.size)
		})
	}
	for _, t := range slices.Concat([]*surveyed{first}, ofFold, all) {
		if !taken[t] && (t == first || t.continues(first) && !repeats(t)) {
			taken[t] = true
			for _, image := range t.images {
				owners[image] = t
			}
			delete(owners, "")
		}
	}
	return lists.Where(all, func(t *surveyed) bool { return taken[t] })
}

func (t *surveyed) fold() string { return strings.Join(digits.FindAllString(t.path, -1), " ") }

func areSplitsOfAFold(a, b *surveyed) bool {
	return a.split != b.split && a.split != "" && b.split != "" && a.fold() == b.fold()
}

// continues reports whether t is of the same kind as another table.
func (t *surveyed) continues(first *surveyed) bool {
	sameForm := t.ending == "" && first.ending == "" && (t.content == nil) == (first.content == nil)
	return sameForm && t.suits(first) && !(first.aside && t.sure)
}

// suits reports whether t has labels of the same kind as another table.
func (t *surveyed) suits(first *surveyed) bool {
	return slices.ContainsFunc(first.columns, func(c *sheet.Column) bool { return t.column(c) != nil })
}

// newReading returns nil if no column divides the images into classes.
func (v *inventory) newReading(tables []*surveyed) *tableReading {
	first, r := tables[0], &tableReading{tables: tables}
	columns := first.columns[:min(len(first.columns), mostViews)]
	if len(first.Labels) > 1 {
		columns = columns[:1] // all are read together
	}
	for _, like := range columns {
		labels := view{}
		for _, t := range tables {
			t.addTo(labels, t.column(like))
		}
		classes, n := len(labels.counts()), len(labels)
		// A few rows whose labels all differ name images by accident.
		sure := first.content != nil || first.isSure() && (classes < n || most(n, v.top.Total))
		divides, oneSuffices := classes > 1 && (sure || classes < n), v.o.Whole && sure && n > 0
		if !divides && !oneSuffices {
			continue
		}
		r.views, r.size = append(r.views, columnView{labels, like}), max(r.size, n)
		switch {
		case !sure && 2*classes > n:
		case first.declares(like):
			r.claim = declared
		case !first.aside:
			r.claim = max(r.claim, plausible)
		}
	}
	if len(r.views) == 0 || first.ending != "" && r.claim == unlikely {
		return nil
	}
	return r
}

// isSure reports whether a heading or the form of t says that it has labels. A text file may have a caption.
func (t *surveyed) isSure() bool {
	headed, marked := t.sure && t.ending != ".txt", len(t.Labels) > 1 && !t.aside
	return headed || marked
}

// declares reports whether a documented convention says that a column of t has the labels.
func (t *surveyed) declares(c *sheet.Column) bool {
	isCaption := func(cell string) bool { return len(strings.Fields(cell)) > 2 }
	if measures(c) || t.ending == ".txt" && most(c.Count(isCaption), len(c.Cells)) {
		return false
	} else if t.content != nil || labels.Declares(c) {
		return true
	}
	return !t.aside && (isNamedLikeLabels(t.path) || len(t.Labels) > 1)
}

// heldOut reports whether r has no training examples.
func (r *tableReading) heldOut() bool {
	return r.tables[0].splits == nil && isHeldOut(r.tables[0].split)
}

// splits labels each image of r by the split that its table is named after. The other tables train.
func (r *tableReading) splits() view {
	splits := view{}
	for _, t := range r.tables {
		for _, image := range t.images {
			splits[image] = cmp.Or(t.split, dataset.Train)
		}
	}
	delete(splits, "")
	return splits
}

func isHeldOut(split string) bool { return split == dataset.Val || split == dataset.Test }

// relate returns the closest relation that a column of r has to a view.
func (r *tableReading) relate(other view) relation {
	return slices.Max(lists.Map(r.views, func(v columnView) relation { return v.relate(other) }))
}

// corrects reports whether r gives nearly all images the label that a view has.
func (r *tableReading) corrects(other view) bool {
	return slices.ContainsFunc(r.views, func(v columnView) bool {
		equal := 0
		for path, label := range v.view {
			if labels.Fold(label) == labels.Fold(other[path]) {
				equal++
			}
		}
		return nearlyAll(equal, len(v.view))
	})
}

// rivals reports whether r is as likely as the likeliest reading, and gives another set.
func (r *tableReading) rivals(lead *tableReading) bool {
	released := r.usual && r.claim == plausible && lead.tables[0].ending != sidecarEndings[0] // release 3 has read it
	likely := released || r.claim == lead.claim
	if !likely || minor(r.size, lead.size) || r.heldOut() {
		return false
	}
	tests := func(r *tableReading) []*surveyed {
		return lists.Where(r.tables, func(t *surveyed) bool { return isHeldOut(t.split) })
	}
	otherTests := len(tests(r)) > 0 && len(tests(lead)) > 0 && !slices.Equal(tests(r), tests(lead))
	return otherTests || slices.ContainsFunc(r.views, func(v columnView) bool { return lead.relate(v.view) < renamed })
}

// fileNames names the files of r.
func (r *tableReading) fileNames() string {
	if ending := r.tables[0].ending; ending != "" {
		return sidecarSource(ending)
	}
	return few(pathsOfTables(r.tables))
}

func pathsOfTables[T interface{ pathOf() string }](tables []T) []string {
	return lists.Map(tables, T.pathOf)
}

func (t *labelTable) pathOf() string { return t.path }

// choices returns the flags that read r. They name a column if the table's reader would not find it,
// and the splits if its tables look like those.
func (v *inventory) choices(r *tableReading) []reading.Choice {
	if !r.tables[0].aside {
		splits := v.tableSplits(lists.Map(r.tables, func(t *surveyed) *labelTable { return t.labelTable }))
		return slices.Insert(splits, 0, reading.Choice{Meaning: "the labels are in " + r.fileNames(), Add: labelsIn(r.flag)})
	}
	return lists.Map(r.views[:min(len(r.views), 3)], func(v columnView) reading.Choice {
		c := reading.Choice{Meaning: "the labels are in the column " + v.column.String() + " of " + r.fileNames(), Add: labelsIn(r.flag)}
		c.Add.LabelColumn = v.column.Flag()
		return c
	})
}

// flagFor returns the value of --labels that reads some of all tables.
func (v *inventory) flagFor(tables, all []*surveyed) string {
	paths := pathsOfTables(tables)
	members, brought := setOf(paths), setOf(append(v.heldOutBeside(paths[0]), paths[0]))
	if len(tables) == 1 || !slices.ContainsFunc(all, func(t *surveyed) bool { return members[t.path] != brought[t.path] }) {
		return tables[0].flag()
	}
	return v.patternFor(paths)
}

func (t *labelTable) flag() string { return cmp.Or(t.ending, filepath.ToSlash(t.path)) }

// patternFor returns a short pattern that matches only these paths.
func (v *inventory) patternFor(paths []string) string {
	const short = 3
	widened := lists.Map(paths, func(path string) string { return digits.ReplaceAllString(tree.Exactly(path), "*[0-9]") })
	for _, patterns := range [][]string{widened, {"**/" + tree.Literal(filepath.Base(paths[0]))}} {
		list := strings.Join(slices.Compact(slices.Sorted(slices.Values(patterns))), ",")
		if len(paths) > short && strings.Count(list, ",") < short && len(v.matching(list)) == len(paths) {
			return list
		}
	}
	if len(paths) == 1 {
		return filepath.ToSlash(paths[0])
	}
	return tree.Exactly(paths...)
}

// readTable reads r. A faulty table may be one of its splits, or a part unless r is complete, so its
// fault is reported.
func (e *evidence) readTable(ctx context.Context, r *tableReading) (s *listing, err error) {
	first, paths, l := r.tables[0], pathsOfTables(r.tables), e.reader()
	l.together = setOf(paths)
	for _, t := range e.surveyed {
		missed := t.faulty && (t.split != "" || r.size < e.top.Total)
		unlabelledTrain := !t.labelled() && t.split == dataset.Train && isHeldOut(first.split)
		if t.usual && (missed || unlabelledTrain) {
			paths = append(paths, t.path)
		}
	}
	if first.ending != "" {
		s, err = e.readSidecars(ctx, first.ending)
	} else {
		s, err = l.read(ctx, paths...)
	}
	replayed := r.usual && !r.inWorkbook() && (e.o.AsksForTable() || !e.replaysFolders())
	if err == nil && !replayed {
		s.recorded = r.flag
	}
	return s, err
}
