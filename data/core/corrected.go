package core

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"convoy/data/internal/amend"
	"convoy/data/internal/dataset"
	"convoy/data/internal/split"
	"convoy/internal/formats/corrections"
	"convoy/internal/notice"
)

// Corrected applies corrections to a set that has shards already, such as an imported one. Its splits stay
// as they are. dir is where its tables are looked for. The result is as from Stream, and replaces s.
func Corrected(ctx context.Context, s *Set, dir string, o Options) (_ *Set, err error) {
	defer func() {
		if err != nil {
			err = errors.Join(fmt.Errorf("%s: %w", s.Manifest.Title(), err), s.Close())
		}
	}()
	tables, unreadable := corrections.Around(dir, o.Layout.Corrections)
	if recorded, _ := corrections.ParseRecord(o.Corrected); len(recorded) == 0 && len(tables) == 0 && (unreadable == nil || o.Corrected != "") {
		return s, nil
	}
	labelled := Labelled(s)
	before, err := labelsOf(ctx, labelled)
	if err != nil {
		return nil, err
	}
	r, err := amend.Apply(before, amend.Options{
		Tables: func() ([]*corrections.Table, error) { return tables, unreadable }, Recorded: o.Corrected, Whole: o.Whole,
	})
	if err != nil {
		return nil, err
	}
	s.Warnings = slices.Concat(s.Warnings, r.Warnings)
	Tell(s, r.Notes...)
	if r.Corrected == "" {
		return s, nil
	}
	labelled.notes, labelled.Warnings = s.notes, s.Warnings
	if n := s.Manifest.Unlabelled; n > 0 {
		Tell(labelled, notice.Notef("unlabelled_left_out", "the %d unlabelled images of %s are left out of the corrected set", n, s.Manifest.Name).
			Advise("name their folder with --unlabelled-data"))
	}
	grouped, err := labelled.withGroups(o) // the new set counts as read from files
	if err != nil {
		return nil, err
	}
	return grouped.relabelled(ctx, r, o.Progress)
}

// labelsOf returns the labels of all splits, in the order of dataset.Splits.
func labelsOf(ctx context.Context, s *Set) (amend.Labels, error) {
	m := s.Manifest
	labelled, err := s.labelling(ctx)
	if err != nil {
		return amend.Labels{}, err
	}
	l := amend.Labels{Classes: m.NamesOfClasses()[:labelled.Classes], Targets: labelled.Targets}
	for _, name := range dataset.Splits {
		files, err := s.Files(name)
		if err != nil {
			return l, err
		} else if len(files) < m.Len(name) {
			return l, errors.New("its images have no file names, so corrections cannot name them: add --corrections none")
		}
		labels, err := s.Labels(ctx, name)
		if err != nil {
			return l, err
		}
		for i, label := range labels {
			l.Files, l.Of = append(l.Files, files[i]), append(l.Of, int(label))
		}
	}
	return l, nil
}

// relabelled makes new shards with the labels of r.
func (s *Set) relabelled(ctx context.Context, r amend.Result, p Progress) (*Set, error) {
	m := s.Manifest
	advance := begin(p, StageLabels, m.counts().All())
	files, err := s.asFiles(ctx, func(string, []byte) { advance(1) })
	if err != nil {
		return nil, err
	}
	for k, e := range []*dataset.Examples{&files.Train, &files.Val, &files.Test} {
		var kept []int
		for i, label := range r.Of[m.counts().Start(dataset.Splits[k]):][:e.Len()] {
			e.Labels[i] = int32(label)
			if label != amend.Excluded {
				kept = append(kept, i)
			}
		}
		if len(kept) == 0 && e.Len() > 0 {
			return nil, fmt.Errorf("the corrections leave out the whole %s split: keep some of its images", dataset.Splits[k])
		}
		*e = split.Selected(*e, kept)
	}
	files.Classes, files.ClassNames, files.Targets, files.Corrected = len(r.Classes), r.Classes, r.Targets, r.Corrected
	files.LeftOut = slices.Concat(files.LeftOut, dataset.LeftOutExcluded(r.Corrected))
	m.setTargets(files)
	corrected, err := newSharder(ctx, m, split.Divider{Files: files, Groupings: s.groupings, Regrouped: s.Regrouped}, p)
	if err != nil {
		return nil, err
	}
	return corrected.open(ctx, dataset.SmallBytes())
}
