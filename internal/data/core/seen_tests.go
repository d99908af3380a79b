package core

import (
	"context"
	"fmt"
	"maps"

	"convoy/internal/data/dataset"
)

// WithoutSeenTests returns s without the test examples that have trained a job's initial weights or its teacher, as
// trained reports them. The set's account keeps them. If no example remains of a test split that was set aside, they
// all train instead. The set then has no test split, and its job no test figure. The result replaces s. p may be nil.
func WithoutSeenTests(ctx context.Context, s *Set, trained func(i int) bool, p Progress) (*Set, error) {
	s = Labelled(s)
	unseen := indexes(s.Manifest.Test, func(i int) bool { return !trained(i) })
	if len(unseen) == s.Manifest.Test {
		return s, nil
	}
	return s.withTests(ctx, unseen, dataset.SeenTest, p)
}

// withTests returns the labelled examples of s with only some of its test examples. reason is for the others.
func (s *Set) withTests(ctx context.Context, kept []int, reason string, p Progress) (*Set, error) {
	s = Labelled(s)
	m := s.Manifest
	d := Options{Rules: s.rules}.divider()
	d.Regrouped, d.Separated, d.Groupings, d.Roles = s.Regrouped, s.separated, s.groupings, maps.Clone(s.roles)
	var err error
	if d.Files, err = s.asFiles(ctx, begin(p, StageLabels, m.counts().All())); err != nil {
		return nil, err
	}
	if d.Files.Draws, err = s.furtherDraws(ctx); err != nil {
		return nil, err
	}
	if len(kept) == 0 && m.Validation != nil && m.Draws == 0 && m.Folds == 0 {
		d.Recall(Test)
		m.Validation = nil
	} else {
		d.KeepOnly(Test, kept, reason)
	}
	without, err := newSharder(ctx, m, d, p)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", m.Title(), err)
	}
	set, err := without.open(ctx, dataset.SmallBytes())
	if err != nil {
		return nil, err
	}
	set.Leaks.Untraced, set.Leaks.TeacherUntraced, set.Leaks.Folds = s.Leaks.Untraced, s.Leaks.TeacherUntraced, s.Leaks.Folds
	set.Leaks.Taught.Val = s.Leaks.Taught.Val
	return set, nil
}
