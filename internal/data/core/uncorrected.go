package core

import (
	"context"
	"errors"
	"slices"

	"convoy/internal/data/dataset"
	"convoy/internal/data/split"
	"convoy/internal/formats/corrections"
	"convoy/internal/lists"
	"convoy/internal/notice"
	"convoy/job"
)

// A correction moves no image between splits or folds, so that the runs before and after it can be compared.
// Each division therefore divides the set as it is without its corrections, and applies them to the result.

// An uncorrectedSet opens a set without its corrections, in the same splits. The result needs no Close.
type uncorrectedSet func(context.Context) (*Set, error)

// then returns u with a further step, or nil if u is nil.
func (u uncorrectedSet) then(step func(context.Context, *Set) (*Set, error)) uncorrectedSet {
	if u == nil {
		return nil
	}
	return func(ctx context.Context) (*Set, error) {
		s, err := u(ctx)
		if err != nil {
			return nil, err
		}
		return step(ctx, s)
	}
}

// redrawn is for corrections that would leave a split or a fold empty.
var redrawn = notice.Notef("corrections_redraw_split", "the corrections exclude all images that were held out together, so others are held out than without them")

// divideUncorrected is divide for files that may have corrections.
func (o Options) divideUncorrected(ctx context.Context, d *split.Divider, m *Manifest) (uncorrectedSet, error) {
	u := d.Files.Uncorrected
	d.Files.Uncorrected = nil
	if u == nil {
		return nil, o.divide(ctx, d, m)
	}
	before, about := *d, *m
	files := &before.Files
	files.Classes, files.ClassNames, files.Targets, files.Corrected = u.Classes, u.ClassNames, u.Targets, ""
	files.Train, files.Val, files.Test, files.Notes = u.Train, u.Val, u.Test, slices.Clip(files.Notes)
	if err := o.divide(ctx, &before, &about); err != nil { // then there is no run to compare with
		return nil, o.divide(ctx, d, m)
	}
	record := d.Files.Corrected
	open := func(ctx context.Context) (*Set, error) {
		lent, about := before, about
		lent.Files.Corrected = record // it explains the excluded images that were held out, or are broken
		lent.Files.Reconcile()
		lent.Files.Corrected = ""
		lent.Files.Close = func() error { return nil }
		about.setTargets(lent.Files)
		s, err := newSharder(ctx, about, lent, o.Progress)
		if err != nil {
			return nil, err
		}
		return s.open(ctx, dataset.SmallBytes())
	}
	if about.Validation == nil && about.ValAside == nil && o.Folds == 0 { // the examples stay sorted by their new labels
		return open, o.divide(ctx, d, m)
	}
	after, err := correctionOf(d.Files, d.Files.Corrected).apply(before)
	if errors.As(err, new(emptiedSplit)) {
		d.Files.Notes.Add(redrawn)
		return nil, o.divide(ctx, d, m)
	}
	*d, *m = after, about
	m.setTargets(d.Files)
	return open, err
}

// dividedUncorrected is Divided for a set that has corrections, and whose splits must change.
func (s *Set) dividedUncorrected(ctx context.Context, o Options) (*Set, error) {
	before, err := s.uncorrected(ctx)
	if err == nil && s.Manifest.Val == 0 && before.Manifest.Val > 0 {
		before, err = before.Divided(ctx, Options{Val: job.ValidationNone, Rules: o.Rules, IgnoreDuplicates: o.IgnoreDuplicates})
	}
	if err != nil {
		return nil, err
	}
	plain := *s
	plain.uncorrected, before.extends = nil, s.extends
	divided, err := before.Divided(ctx, o)
	if err != nil { // then there is no run to compare with
		return plain.Divided(ctx, o)
	} else if divided == before {
		return s, nil
	}
	labelled, err := s.labelling(ctx)
	if err != nil {
		return nil, err
	}
	// The result tells what s does, and what the division has added.
	told, earlier := *divided, slices.Concat(before.notes, CautionsOf(before.Warnings))
	told.notes, told.Warnings, told.close = s.notes, s.Warnings, s.close
	Tell(&told, lists.Where(slices.Concat(divided.notes, CautionsOf(divided.Warnings)), func(n notice.Notice) bool { return !slices.Contains(earlier, n) })...)
	corrected, err := told.relabelled(ctx, correctionOf(labelled, s.Corrected), o.Progress)
	if errors.As(err, new(emptiedSplit)) {
		Tell(&plain, redrawn)
		return plain.Divided(ctx, o)
	} else if err != nil {
		return nil, err
	}
	corrected.findGroups = s.findGroups
	return corrected.open(ctx, dataset.SmallBytes())
}

// uncorrectedFolds returns the folds that the training examples of s have without its corrections, and their
// units. It returns nil if s has no corrections, or if those would leave a fold empty.
func (s *Set) uncorrectedFolds(ctx context.Context, o Options) (folds []byte, first []int32, err error) {
	if s.uncorrected == nil {
		return nil, nil, nil
	}
	before, err := s.uncorrected(ctx)
	if err != nil {
		return nil, nil, err
	}
	if before, err = InFolds(ctx, before, o); err != nil { // then there is no run to compare with
		return nil, nil, ctx.Err()
	}
	files, err := before.Files(Train)
	record, damaged := corrections.ParseRecord(s.Corrected)
	if err = errors.Join(err, damaged); err != nil {
		return nil, nil, err
	}
	kept := indexes(len(files), func(i int) bool {
		c, _ := record.Of(files[i])
		return !c.Exclude
	})
	m := before.Manifest
	folds = lists.Map(kept, func(i int) byte { return m.FoldOf[i] })
	if len(slices.Compact(slices.Sorted(slices.Values(folds)))) < o.Folds {
		return nil, nil, nil
	}
	first = split.Unjoined(len(kept))
	if m.GroupOf != nil {
		firstOf := map[int32]int32{}
		for k, i := range kept {
			if _, seen := firstOf[m.GroupOf[i]]; !seen {
				firstOf[m.GroupOf[i]] = int32(k)
			}
			first[k] = firstOf[m.GroupOf[i]]
		}
	}
	return folds, first, nil
}
