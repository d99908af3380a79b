package core

import (
	"context"
	"errors"
	"fmt"

	"convoy/internal/data/dataset"
	"convoy/internal/data/split"
	"convoy/internal/notice"
)

// A cluster stores a data set with the splits of the job that has uploaded it. This file undoes those splits for a
// later job that has only the stored set.

// WithTestForFolds sets a test split aside from a set that is stored in folds and has none. The split keeps together
// what the folds keep together. The result replaces s, which a failure closes. p may be nil.
func WithTestForFolds(ctx context.Context, s *Set, p Progress) (*Set, error) {
	stored := s.Manifest
	s = Labelled(s)
	m := s.Manifest
	if m.Draws > 0 {
		return nil, errors.Join(errDrawn(m), s.Close())
	}
	files, err := AsFiles(ctx, s, p)
	if err != nil {
		return nil, err
	}
	units := stored.GroupOf
	if units == nil {
		units = split.Unjoined(m.Train)
	}
	parts, err := split.Folds(files, units, ValidationUnit/defaultValidation)
	if err != nil { // there are too few groups for a split of the usual size
		parts = stored.FoldOf
	}
	d := split.Divider{Files: files, Groupings: s.groupings, Rules: s.rules}
	split.HoldOut(&d.Files, parts, 0)
	d.Files.Fit, m.Fitted, m.Folds, m.FoldOf, m.GroupOf = "", "", 0, nil, nil
	d.Files.Notes.Add(notice.Notef("test_for_folds", "%s is stored for a cross-validation, so %d of its images are set aside as the test split", m.Name, d.Files.Test.Len()))
	made, err := newSharder(ctx, m, d, p)
	if err != nil {
		return nil, errors.Join(err, s.Close())
	}
	return made.open(ctx, dataset.SmallBytes())
}

// WithoutValAside returns the validation examples that were set aside from a set to its training examples. The result
// replaces s, which a failure closes.
func WithoutValAside(ctx context.Context, s *Set, o Options) (*Set, error) {
	if s.Manifest.ValAside == nil {
		return s, nil
	}
	s = Labelled(s) // the unlabelled images were chosen for the present splits
	m := s.Manifest
	if m.Draws > 0 {
		return nil, errors.Join(errDrawn(m), s.Close())
	}
	m.ValAside, m.Folds, m.FoldOf, m.GroupOf = nil, 0, nil, nil
	made, err := s.dividedAs(ctx, m, o)
	if err != nil {
		return nil, errors.Join(err, s.Close())
	}
	return made.open(ctx, dataset.SmallBytes())
}

func errDrawn(m Manifest) error {
	return fmt.Errorf("%s is stored with a script's random versions of its training images, so its splits cannot change: submit the job from that script", m.Title())
}
