package rules

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"convoy/internal/data/dataset"
	"convoy/internal/data/labels"
	"convoy/internal/data/sheet"
	"convoy/internal/job/reading"
	"convoy/internal/lists"
	"convoy/internal/text"
	"convoy/job"
)

// Numbers may fit several places in the paths, as those of patients do in patient_02/slice_001.png. Recorded
// runs depend on the place that locateKeys chooses, so it stays. This file finds its rivals.

// fit says how a column's keys occur at one place.
type fit struct {
	place
	keyOf        []string // for each image of the contest, or ""
	keys, images int      // different keys, and images with one
	alike        int      // images that are named like those, with a key or without
}

// contest has the places that fit a column's keys.
type contest struct {
	keys
	index  *imageIndex
	images []indexed
	leader *fit // at the place that locateKeys has chosen
	rivals []*fit
}

// contest compares the place of k with all others.
func (x *imageIndex) contest(k keyed) contest {
	c := contest{keys: k.keys, index: x}
	others := k.otherPlaces(x)
	if others == nil {
		return c
	}
	c.images = preferring(x.images, func(m indexed) bool { return !x.omitted[m.path] })
	c.images = preferring(c.images, func(m indexed) bool { return !m.companion && m.split != dataset.Test })
	fits := c.measure(append([]place{k.place}, others...))
	if c.leader, fits = fits[0], fits[1:]; c.leader.images == 0 { // it has only test images or masks
		return c
	}
	slices.SortStableFunc(fits, func(a, b *fit) int { return cmp.Or(b.keys-a.keys, b.images-a.images) })
	for _, f := range fits {
		if f.keys > 1 && !f.repeats(c.leader) && !slices.ContainsFunc(c.rivals, f.repeats) && !c.leaderBeats(f) {
			c.rivals = append(c.rivals, f)
		}
	}
	return c
}

// otherPlaces returns the places at which a sample of the images has other keys than at the place of k.
func (k keyed) otherPlaces(x *imageIndex) (others []place) {
	paths := lists.Map(x.sample(), indexed.spell)
	keysAt := func(at place) string {
		return strings.Join(lists.Map(paths, func(p spelled) string { return k.at(p, at) }), "/")
	}
	seen := map[string]bool{keysAt(k.place): true}
	for _, at := range places(x.depth) {
		if found := keysAt(at); !seen[found] && strings.Trim(found, "/") != "" {
			seen[found], others = true, append(others, at)
		}
	}
	return others
}

// measure returns a fit for each place. Among names of one form, such as copy_3_8172, a few may have a key
// by accident. Those count only at the first place, or if no other names have keys.
func (c contest) measure(at []place) []*fit {
	fits := lists.Map(at, func(at place) *fit { return &fit{place: at, keyOf: make([]string, len(c.images))} })
	forms, sizes := make([]string, len(c.images)), map[string]int{}
	for i, m := range c.images {
		p := m.spell()
		forms[i] = digits.ReplaceAllLiteralString(p.name(), "0")
		sizes[forms[i]]++
		for _, f := range fits {
			f.keyOf[i] = c.at(p, f.place)
		}
	}
	for _, f := range fits {
		hits, keys, hasSure := map[string]int{}, map[string]bool{}, false
		for i, key := range f.keyOf {
			if key != "" {
				hits[forms[i]]++
				hasSure = hasSure || !minor(hits[forms[i]], sizes[forms[i]])
			}
		}
		counted := map[string]bool{}
		for i, key := range f.keyOf {
			form := forms[i]
			if key == "" || f != fits[0] && hasSure && minor(hits[form], sizes[form]) {
				f.keyOf[i] = ""
				continue
			}
			if !counted[form] {
				counted[form], f.alike = true, f.alike+sizes[form]
			}
			keys[key], f.images = true, f.images+1
		}
		f.keys = len(keys)
	}
	return fits
}

// repeats reports whether nearly all images with a key in f have the same key in other.
func (f *fit) repeats(other *fit) bool {
	equal := 0
	for i, key := range f.keyOf {
		if key != "" && key == other.keyOf[i] {
			equal++
		}
	}
	return nearlyAll(equal, f.images)
}

// order is negative if the leader's keys come before those of f in the paths, and 0 if no path has both.
func (c contest) order(f *fit) int {
	for i, key := range f.keyOf {
		if own := c.leader.keyOf[i]; key != "" && own != "" && key != own {
			p := c.images[i].spell()
			first, _ := c.find(p, c.leader.place)
			other, _ := c.find(p, f.place)
			return first - other
		}
	}
	return 0
}

// leaderBeats reports whether f is no rival. A counter follows the case that it counts in, so a place before
// the leader's needs fewer keys than one behind it.
func (c contest) leaderBeats(f *fit) bool {
	lead := c.leader
	switch order := c.order(f); {
	case order < 0:
		return !most(f.keys, lead.keys) || minor(f.images, f.alike)
	case order == 0:
		return !most(f.keys, lead.keys)
	}
	// The visits in visit_2/p17.png, or the storage in part_2/p17.png.
	return minor(f.keys, lead.keys) && nearlyAll(lead.images, f.images) && (most(lead.keys, len(c.known)) || lead.nestsIn(f))
}

// nestsIn reports whether the images of each key of f have one key in other.
func (f *fit) nestsIn(other *fit) bool {
	outer := map[string]string{}
	for i, key := range f.keyOf {
		if own := other.keyOf[i]; key != "" && own != "" {
			if outer[key] = cmp.Or(outer[key], own); outer[key] != own {
				return false
			}
		}
	}
	return true
}

// favoursLeader reports whether nothing speaks for any rival, except that it fits.
func (c contest) favoursLeader() bool {
	lead := c.leader
	complete := lead.keys == len(c.known) && lead.images == len(c.images)
	return !slices.ContainsFunc(c.rivals, func(f *fit) bool {
		better := lead.keys >= f.keys && lead.images >= f.images && lead.keys+lead.images > f.keys+f.images
		return !(better && c.order(f) < 0) && !(complete && !most(f.keys, lead.keys))
	})
}

// keyRows finds the rows of a table by their keys, for examples.
type keyRows struct {
	table  *labelTable
	keys   *sheet.Column
	labels *sheet.Column // that may hold them, or nil
	rowOf  map[string]int
}

func (x *imageIndex) keyRows(t *labelTable, keys *sheet.Column) keyRows {
	r := keyRows{table: t, keys: keys, rowOf: map[string]int{}}
	for row := range slices.Backward(t.Lines) {
		r.rowOf[x.keyOf(keys.Cell(row))] = row
	}
	if columns := slices.Concat(t.Labels, preferring(t.dividing(keys), labels.Declares)); len(columns) > 0 {
		r.labels = columns[0]
	}
	return r
}

// label returns the cell of a key's row in the column of labels, or else the key.
func (r keyRows) label(key string) string {
	if r.labels == nil {
		return key
	}
	return r.labels.Cell(r.rowOf[key])
}

// name describes a key's row.
func (r keyRows) name(key string) string {
	return fmt.Sprintf("the row with %.60q", r.keys.Cell(r.rowOf[key])) + text.If(r.labels != nil, fmt.Sprintf(" (%.30s)", r.label(key))) + " in " + r.table.path
}

// choices returns flags for each place, the likeliest first. add names the table and its column.
func (c contest) choices(rows keyRows, add job.Table) []reading.Choice {
	choice := func(f, other *fit) reading.Choice {
		choice := labels.Choice(c.describe(rows, f, other), add, false)
		choice.Add.GroupPattern = c.patternOf(f)
		return choice
	}
	all, at := lists.Map(c.rivals, func(f *fit) reading.Choice { return choice(f, c.leader) }), 0
	if !c.favoursLeader() && slices.ContainsFunc(c.rivals, func(f *fit) bool { return c.order(f) >= 0 }) {
		at = len(all)
	}
	return slices.Insert(all, at, choice(c.leader, c.rivals[0]))
}

// describe says how f labels an image that other labels differently, and which images only other labels.
func (c contest) describe(rows keyRows, f, other *fit) string {
	example, best, lacking := 0, 0, ""
	for i, key := range f.keyOf {
		rival, telling := other.keyOf[i], 0
		switch {
		case key == "" && rival != "":
			lacking = cmp.Or(lacking, c.images[i].path)
		case key == "":
		case rival == "" || rival == key:
			telling = 1
		case rows.label(key) == rows.label(rival):
			telling = 2
		default:
			telling = 3
		}
		if telling > best {
			example, best = i, telling
		}
	}
	return rows.name(f.keyOf[example]) + " labels " + c.images[example].path + text.If(lacking != "", ", and no row labels "+lacking)
}
