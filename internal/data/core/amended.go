package core

import (
	"context"
	"maps"
	"slices"

	"convoy/internal/data/amend"
	"convoy/internal/data/dataset"
	"convoy/internal/formats/corrections"
	"convoy/internal/lists"
	"convoy/internal/target"
)

// Labels that are corrected after a run must count in its evaluation. But its set must stay the run's own,
// because only that has its splits, folds, groups and leaks. So manifest and shards stay as they are, and
// an evaluation asks LabelOf for each example.

// amendments are the corrections that a set's shards lack.
type amendments struct {
	manifest Manifest    // the set's, with the classes and their combinations that only corrections have
	labels   map[int]int // by the place among all examples
}

// Excluded is the label of an example that a later correction leaves out.
const Excluded = amend.Excluded

// Amended returns a view of a run's own set that obeys today's tables. recorded has the corrections that
// the run has applied. They stay unless a row changes them, because the set has lost the labels before.
// photos has the files in the set's folder, and may be nil.
func Amended(ctx context.Context, s *Set, recorded string, tables []*corrections.Table, photos *corrections.Photos) (*Set, error) {
	view := *s
	view.Corrected = recorded
	if files, err := s.Files(Train); err != nil || files == nil || tables == nil {
		return &view, err
	}
	before, err := labelsOf(ctx, s)
	if err != nil {
		return nil, err
	}
	all, err := corrections.ParseRecord(recorded)
	if err != nil {
		return nil, err
	}
	r, err := amend.Apply(ctx, before, amend.Options{Tables: func() ([]*corrections.Table, error) { return tables, nil }, Whole: true, Photos: photos, Earlier: all})
	if err != nil || r.Corrected == "" {
		return &view, err
	}
	later, _ := corrections.ParseRecord(r.Corrected) // Apply has written it
	maps.Copy(all, later)
	a := &amendments{s.Manifest, map[int]int{}}
	a.manifest.ClassNames, a.manifest.LabelSets = slices.Clip(a.manifest.ClassNames), slices.Clip(a.manifest.LabelSets)
	for at, file := range before.Files {
		if c, found := later.Of(file); found {
			a.labels[at] = a.labelFor(c)
		}
	}
	view.Corrected, view.amendments = all.String(), a
	view.LeftOut = slices.Concat(lists.Where(s.LeftOut, func(l LeftOut) bool { return l.Reason != dataset.Excluded }), dataset.LeftOutExcluded(view.Corrected))
	return &view, nil
}

// labelFor returns the label that a correction gives, and adds it to the manifest if it is new.
func (a *amendments) labelFor(c corrections.Correction) int {
	if c.Exclude {
		return Excluded
	}
	m := &a.manifest
	classes := lists.Map(c.Labels, func(name string) int32 {
		if names := m.NamesOfClasses(); !slices.Contains(names, name) {
			m.ClassNames, m.Classes = append(names, name), m.Classes+1
		}
		return int32(slices.Index(m.NamesOfClasses(), name))
	})
	slices.Sort(classes)
	label := slices.IndexFunc(m.LabelSets, func(set []int32) bool { return slices.Equal(set, classes) })
	if label < 0 {
		table := m.table()
		label = table.Add(target.Value{Classes: classes})
		m.LabelSets = table.Sets
	}
	return label
}

// IsAmended reports whether corrections have changed a set since it was stored.
func IsAmended(s *Set) bool { return s.amendments != nil }

// AmendedManifest returns the manifest that describes the results of LabelOf.
func AmendedManifest(s *Set) Manifest {
	if s.amendments == nil {
		return s.Manifest
	}
	return s.amendments.manifest
}

// LabelOf returns the label of example i of a split, which may be Excluded. stored is the label in its shard.
func LabelOf(s *Set, split string, i, stored int) int {
	if s.amendments != nil {
		if label, found := s.amendments.labels[s.Manifest.counts().Start(split)+i]; found {
			return label
		}
	}
	return stored
}
