package prepare

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"convoy/data"
	"convoy/internal/data/core"
	"convoy/internal/evaluate/scoring"
	"convoy/internal/system/failure"
	"convoy/job"
)

// A teacher repeats the labels of the images that have trained it, so they flatter its own figures, and
// through its answers those of the student. This file keeps them out of the splits that are set aside.

// lineages say which images a job's initial weights and its teacher have seen. Each may be nil.
type lineages struct{ weights, teacher *lineage }

// teacherLineage returns the one that the run of f has stored, or else traces it. It is nil without a teacher.
func (o Opener) teacherLineage(ctx context.Context, f job.File) (*lineage, error) {
	l, err := storedLineage(cmp.Or(o.Home, f.At("")), f.Teacher.Stored())
	if l != nil || err != nil || f.Teacher.From == "" {
		return l, err
	}
	if l, err = o.trace(ctx, f.Teacher.From, mostAncestors); err == nil {
		l.unrecorded = replacesTeacher(f)
	}
	return l, err
}

// replacesTeacher reports whether an override names the teacher.
func replacesTeacher(f job.File) bool {
	return f.Overridden("teacher.from") || f.Overridden("teacher")
}

// untaught returns a set that counts its held-out images that have trained the teacher. It sets others
// aside if there are any. The result replaces set.
func (o Opener) untaught(ctx context.Context, f *job.File, set *data.Set, l lineages) (*data.Set, error) {
	if l.teacher == nil {
		return set, nil
	}
	defer o.endProgress()
	counted, err := o.countTaught(ctx, set, l.teacher)
	if err == nil && counted.Leaks.Taught != (core.Duplicates{}) && !generated(set.Manifest.Name) {
		counted, err = o.avoidTaught(ctx, f, counted, l)
	}
	if err != nil {
		return nil, cmp.Or(ctx.Err(), failure.Usage(errors.Join(err, set.Close())))
	}
	return counted, nil
}

// countTaught returns a copy of a set with the leaks through a teacher. It reads no images if the teacher
// was trained on this very set.
func (o Opener) countTaught(ctx context.Context, set *data.Set, l *lineage) (*data.Set, error) {
	counted, m := *set, core.Labelled(set).Manifest
	if generated(m.Name) {
		counted.Leaks.Taught.Val, counted.Leaks.Folds.Taught = l.generatedVal(m), l.trainedInFolds(&data.Set{Manifest: m})
		return &counted, nil
	}
	if slices.ContainsFunc(l.Sets, func(s earlierSet) bool { return !generated(s.Data.Name) && !scoring.SameSet(m, s.Data) }) {
		if err := o.readSets(ctx, l); err != nil {
			return nil, err
		}
	}
	counted.Leaks.TeacherUntraced, counted.Leaks.Folds.Taught = l.Lost, l.trainedInFolds(&data.Set{Manifest: m})
	if len(l.Images) == 0 {
		return &counted, nil
	}
	after, err := set.After(ctx, l.Images, o.progress())
	if err != nil {
		return nil, err
	}
	after = core.AfterGroups(after, l.Groups)
	l.keepDoubts(after)
	counted.Leaks.Taught, counted.Leaks.TeacherUntraced = after.Leaks.Trained, l.Lost || after.Leaks.Untraced
	counted.Leaks.Folds.Taught = l.trainedInFolds(after)
	return &counted, nil
}

// avoidTaught sets aside images that have trained neither the teacher nor the initial weights. It returns
// set if there are none, if the job cross-validates, or if it continues a run with these splits.
func (o Opener) avoidTaught(ctx context.Context, f *job.File, set *data.Set, l lineages) (*data.Set, error) {
	m, weights := core.Labelled(set).Manifest, cmp.Or(l.weights, &lineage{})
	if m.Validation == nil && m.ValAside == nil || m.Folds > 0 || weights.Continued == m.Digest().String() {
		return set, nil
	}
	if err := cmp.Or(o.readSets(ctx, weights), o.readSets(ctx, l.teacher)); err != nil {
		return nil, err
	}
	both, err := set.After(ctx, slices.Concat(weights.Images, l.teacher.Images), o.progress())
	if err != nil {
		return nil, err
	}
	both = core.AfterExclusions(core.AfterExclusions(both, weights.Corrected), l.teacher.Corrected)
	both = core.AfterGroups(both, weights.Groups.With(l.teacher.Groups))
	n := core.SupplyOf(both)
	if n.Untrained == 0 || f.DataRules().First() && 2*n.Untrained < n.Wanted {
		return set, nil
	}
	// A student's splits have their usual size, unless that takes half of the new images.
	lacking := n.Wanted - (n.Untrained - n.New)
	takesHalf := n.New > 0 && 2*lacking >= n.New
	extends := f.Data.HeldOut == job.HeldOutExtended || takesHalf && l.teacher.mayExtend(*f)
	divided, err := o.dividedAgain(ctx, f, both, extends, set.Leaks.Taught, "the teacher")
	if err != nil || divided == both {
		return set, err
	}
	divided.Leaks.Trained, divided.Leaks.Untraced = core.Duplicates{}, false
	if divided, err = divided.After(ctx, weights.Images, o.progress()); err != nil {
		return nil, err
	}
	divided.Leaks.Untraced = divided.Leaks.Untraced || weights.Lost
	return o.countTaught(ctx, divided, l.teacher)
}
