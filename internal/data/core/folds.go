package core

import (
	"context"
	"fmt"
	"slices"

	"convoy/internal/data/dataset"
	"convoy/internal/data/split"
	"convoy/internal/lists"
	"convoy/internal/notice"
	"convoy/internal/text"
	"convoy/internal/text/printable"
	"convoy/job"
)

// DigitsInFolds is the name of the built-in set once it has folds. It is then stored and sent like
// any other set.
const DigitsInFolds = job.BuiltinDataSet + "-folds"

// mostInFolds keeps the folds and groups within a manifest's size.
const mostInFolds = 1_000_000

// TooFewGroups is the error of InFolds for a set that has fewer independent groups of examples than folds.
type TooFewGroups = split.TooFewGroups

// checkFolds also accepts a set that InFolds has yet to deal.
func (m Manifest) checkFolds() error {
	if m.Folds < 0 || m.Folds == 1 || m.Folds > job.MaxFolds {
		return fmt.Errorf("%d folds: want 2 to %d", m.Folds, job.MaxFolds)
	}
	if m.FoldOf == nil && m.GroupOf == nil {
		return nil
	}
	if len(m.FoldOf) != m.Labelled() || m.GroupOf != nil && len(m.GroupOf) != m.Labelled() {
		return fmt.Errorf("folds of %d and groups of %d examples: want those of %d", len(m.FoldOf), len(m.GroupOf), m.Labelled())
	}
	if used := slices.Compact(slices.Sorted(slices.Values(m.FoldOf))); len(used) != m.Folds || int(used[m.Folds-1]) != m.Folds-1 {
		return fmt.Errorf("want examples in each of %d folds, and in no other", m.Folds)
	}
	return nil
}

// InFolds returns the set with its labelled training examples dealt into o.Folds folds. They are
// stratified, and keep the given groups together. So they do near-duplicates, unless
// o.IgnoreDuplicates. The shards do not change. A set from files must have been opened with o.Folds. The result
// replaces s.
func InFolds(ctx context.Context, s *Set, o Options) (*Set, error) {
	m, n := s.Manifest, s.Manifest.Labelled()
	if m.Folds == o.Folds && m.FoldOf != nil {
		return s, nil
	}
	if n > mostInFolds {
		return nil, fmt.Errorf("%d training images are more than the %d of a cross-validation: leave out --folds, because a test split is as reliable for so many", n, mostInFolds)
	}
	labelled, err := s.foldedExamples(ctx, o)
	if err != nil {
		return nil, err
	}
	var units split.Units
	if m.FoldOf, units, err = s.deal(ctx, labelled, o); err != nil {
		return nil, err
	}
	first := units.First
	m.Folds, m.GroupOf = o.Folds, first
	if slices.Equal(first, split.Unjoined(n)) {
		m.GroupOf = nil
	}
	if m.Builtin() {
		m.Name, m.Generator = DigitsInFolds, 0
	}
	with := *s
	with.Leaks.Folds = foldLeaks(m.FoldOf, s.copies[Train], s.groupings, labelled.Train.Files)
	with.Manifest = m
	Tell(&with, append(units.Notes(), with.foldNotes(m, split.InOneFold(labelled, m.FoldOf))...)...)
	return &with, m.Check()
}

// foldedExamples returns the labels, the files and the copies of the labelled training examples.
func (s *Set) foldedExamples(ctx context.Context, o Options) (labelled dataset.Set, err error) {
	if err = s.compare(ctx, o.Progress); err == nil {
		labelled, err = s.labelling(ctx)
	}
	if err == nil {
		labelled.Train.Labels, err = Labelled(s).Labels(ctx, Train)
	}
	if err == nil {
		labelled.Train.Files, err = Labelled(s).Files(Train)
	}
	if !o.IgnoreDuplicates {
		labelled.Train.Copies = s.copies[Train]
	}
	return labelled, err
}

// deal returns the fold of each example of foldedExamples, and the units that the folds keep whole.
func (s *Set) deal(ctx context.Context, labelled dataset.Set, o Options) (folds []byte, units split.Units, err error) {
	if folds, units.First, err = s.uncorrectedFolds(ctx, o); folds != nil || err != nil {
		return folds, units, err
	}
	draw := func(first []int32) bool {
		folds, err = split.Folds(labelled, first, o.Folds)
		return err == nil
	}
	if !o.Rules.First() {
		units = split.Draw(labelled, s.groupings, draw)
	} else if units.First, err = Labelled(s).foldUnitsByFirstRules(ctx, labelled, o); err == nil {
		draw(units.First)
	}
	return folds, units, err
}

// foldNotes says what a user should know about the folds of m. lonely are the classes in one fold.
func (s *Set) foldNotes(m Manifest, lonely []int) (notes notice.List) {
	if m.GroupOf != nil {
		groups := len(slices.Compact(slices.Sorted(slices.Values(m.GroupOf))))
		notes = append(notes, notice.Detailf("folds_keep_groups", "the folds keep groups and near-duplicates together: the %d images form %s", len(m.GroupOf), text.NumberOf(groups, "group")))
	}
	if lonely != nil {
		names := m.NamesOfClasses()
		notes = append(notes, notice.Cautionf("class_in_one_fold", "all images of %s are in one fold, whose model cannot learn them",
			lists.First(lists.Map(lonely, func(class int) string { return printable.Text(names[class]) }), 5)).Advise("add independent ones"))
	}
	if flag := s.Leaks.Folds.GroupFlag; flag != "" {
		notes = append(notes, notice.Detailf("groups_across_folds", "the images seem to form groups, which the folds divide, so results may look better than they are").
			Advise("add `%s`", flag))
	}
	return notes
}

// TrainedInFolds counts the examples in folds that After has found to have trained a job's weights.
func TrainedInFolds(s *Set) (n int) {
	roles := s.roles[Train]
	for _, role := range roles[:min(len(roles), len(s.Manifest.FoldOf))] {
		if role == split.Trained {
			n++
		}
	}
	return n
}

// FoldSets returns a set for each fold of s. It trains on the other folds and on the unlabelled
// examples, keeps the validation split, and has the fold as its test split. They read s, and need no Close.
func FoldSets(ctx context.Context, s *Set, p Progress) ([]*Set, error) {
	files, err := s.asFiles(ctx, func(int) {})
	if err != nil {
		return nil, err
	}
	files.Fit, files.Notes, files.Warnings, files.Close = "", nil, nil, func() error { return nil }
	unlabelled := split.Beyond(files.Train, s.Manifest.Labelled())
	files.Found = nil // a fold's job accounts only for the images that it gets
	sets := make([]*Set, s.Manifest.Folds)
	for fold := range sets {
		m, d := s.Manifest, split.Divider{Files: files, Groupings: s.groupings, Rules: s.rules}
		m.Name = FoldName(m.Name, fold)
		m.Folds, m.FoldOf, m.GroupOf, m.Fitted, m.Validation, m.Unlabelled, m.TrainAll = 0, nil, nil, "", nil, 0, false
		split.HoldOut(&d.Files, s.Manifest.FoldOf, fold)
		made, err := newSharder(ctx, m, d, p)
		if err == nil {
			sets[fold], err = made.open(ctx, dataset.SmallBytes()/int64(len(sets)))
		}
		if err == nil {
			sets[fold], err = sets[fold].followedBy(ctx, unlabelled, p)
		}
		if err != nil {
			return nil, err
		}
	}
	return sets, nil
}

// FoldName returns the name that FoldSets gives a fold of the set with this name. Folds count from 0.
func FoldName(name string, fold int) string { return fmt.Sprintf("%.55s-fold-%d", name, fold+1) }

// FoldManifest describes a set that has only some training examples of s, which have these labels. It has the
// scales that FoldSets gives such a set.
func FoldManifest(ctx context.Context, s *Set, labels []int32) (Manifest, error) {
	m := s.Manifest
	table, err := TargetsOf(ctx, s)
	m.Train, m.Val, m.Test = len(labels), 0, 0
	m.Numbers, m.Scales = table.Numbers, scalesOf(table, labels)
	return m, err
}

// SampleSplit names the split that shows what a set's images look like: the test split, if it has one.
func SampleSplit(m Manifest) string {
	if m.Test == 0 {
		return Train
	}
	return Test
}
