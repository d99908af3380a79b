package core

import (
	"slices"

	"convoy/internal/data/dataset"
	"convoy/internal/data/split"
	"convoy/internal/job/reading"
	"convoy/internal/lists"
)

// UnlabelledLeaks says how the unlabelled training images of a set relate to its groups.
type UnlabelledLeaks struct {
	Counted bool // WithUnlabelled has filled in the other fields
	// Grouped and InFolds count the held-out examples whose group has unlabelled training images.
	Grouped Duplicates
	InFolds int
	Unknown int // unlabelled training images whose group is not known, although the set has groups
	KeptOut int // unlabelled images that are not added, because their group has held-out examples
}

// A membership has the groups of the labelled and the unlabelled images by one grouping. "" is no group.
type membership struct {
	labelled, unlabelled []string
	unknown              []bool          // for each unlabelled image
	heldOut              map[string]bool // the groups with validation or test examples
}

// memberships has an element for each grouping that the user or the DICOM headers have named.
type memberships []membership

func isNamed(g split.Grouping) bool { return g.Given || g.Single() }

// hasPatients reports whether the headers of further DICOM files can say which groups they belong to.
func (s *Set) hasPatients() bool {
	return slices.ContainsFunc(s.groupings, func(g split.Grouping) bool { return g.Column == dataset.Patients && g.OfOther != nil })
}

// membershipsOf finds the groups of some unlabelled images.
func (s *Set) membershipsOf(unlabelled dataset.Set) (all memberships, err error) {
	named := lists.Where(s.groupings, isNamed)
	if named == nil {
		return nil, nil
	}
	files, err := s.allFiles()
	if files == nil {
		return nil, err
	}
	for _, g := range named {
		if g.Pattern != "" { // an imported set has only numbers for its groups
			if g.Of, err = reading.Pattern("--group-pattern", g.Pattern); err != nil {
				return nil, err
			}
			g.OfOther = func(o dataset.Other) (string, bool) { return g.Of(o.File), g.Of(o.File) != "" }
		}
		all = append(all, newMembership(g, files, s.Manifest.Train, unlabelled))
	}
	return all, nil
}

// newMembership takes the files of all splits, of which the first train.
func newMembership(g split.Grouping, files []string, train int, unlabelled dataset.Set) membership {
	m := membership{labelled: lists.Map(files, g.Of), heldOut: map[string]bool{}}
	for _, group := range m.labelled[train:] {
		m.heldOut[group] = group != ""
	}
	for i, file := range unlabelled.Train.Files {
		other, group, known := dataset.Other{File: file}, "", false
		if unlabelled.Subjects != nil {
			other.Subject = unlabelled.Subjects[i]
		}
		if g.OfOther != nil {
			group, known = g.OfOther(other)
		}
		m.unlabelled, m.unknown = append(m.unlabelled, group), append(m.unknown, !known)
	}
	return m
}

// heldOut reports whether unlabelled image i is in one group with a validation or test example.
func (all memberships) heldOut(i int) bool {
	return slices.ContainsFunc(all, func(m membership) bool { return m.heldOut[m.unlabelled[i]] })
}

// leaks counts what the unlabelled images with these indices share with the held-out examples of a set.
func (all memberships) leaks(set Manifest, added []int) UnlabelledLeaks {
	l, shared := UnlabelledLeaks{Counted: true}, make([]bool, set.counts().All())
	for _, m := range all {
		trains := map[string]bool{}
		for _, i := range added {
			trains[m.unlabelled[i]] = m.unlabelled[i] != ""
		}
		for at, group := range m.labelled {
			shared[at] = shared[at] || trains[group]
		}
	}
	count := func(from, n int) int { return len(lists.Where(shared[from:][:n], func(is bool) bool { return is })) }
	l.InFolds, l.Grouped = count(0, len(set.FoldOf)), Duplicates{count(set.Train, set.Val), count(set.Train+set.Val, set.Test)}
	l.Unknown = len(lists.Where(added, func(i int) bool {
		return slices.ContainsFunc(all, func(m membership) bool { return m.unknown[i] })
	}))
	return l
}
