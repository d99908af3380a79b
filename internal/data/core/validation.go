package core

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"convoy/internal/data/check"
	"convoy/internal/data/dataset"
	"convoy/internal/data/split"
	"convoy/internal/notice"
	"convoy/internal/target"
	"convoy/internal/text"
	"convoy/internal/text/printable"
	"convoy/job"
)

// Aside describes a hold-out split. It says how test or validation examples were chosen
// from a set that came without any.
type Aside struct {
	Of10000 int    `json:"of_10000"` // this many of 10,000 training examples
	Seed    uint64 `json:"seed"`
}

// TestFrom describes where the test examples come from, as far as the manifest
// says.
func (m Manifest) TestFrom() string { return testFrom(m, "") }

// ValFrom describes where the validation examples come from, if there are any.
func (m Manifest) ValFrom() string {
	return testFrom(Manifest{Test: m.Val, Validation: m.ValAside, Target: m.Target}, "")
}

// TestFromTraining is Set.TestFrom for a set that holds nothing out.
const TestFromTraining = "a sample of the training examples"

func testFrom(m Manifest, folder string) string {
	switch v := m.Validation; {
	case m.Test == 0:
		return ""
	case m.TrainAll:
		return TestFromTraining
	case v != nil:
		return fmt.Sprintf("set aside: %v of each %s, seed %d", float64(v.Of10000)/ValidationUnit, cmp.Or(text.If(m.Kind().Has(target.Classes), "class"), "quantile"), v.Seed)
	case folder != "":
		return "the folder " + printable.Text(folder)
	}
	return "the set's own"
}

// DigitsWithVal is the name of the built-in set once a validation split is set aside. It is then
// stored and sent like any other set.
const DigitsWithVal = job.BuiltinDataSet + "-val"

// WithValidation returns the set with the validation split that v asks for, which may be s
// itself. The result is as from Stream, and replaces s: close only the result. p may be nil.
func (s *Set) WithValidation(ctx context.Context, v job.Validation, p Progress) (*Set, error) {
	return s.Divided(ctx, Options{Val: v, Progress: p})
}

// Divided is like WithValidation, but takes its settings from o.Val, o.IgnoreDuplicates,
// o.Progress and, for an imported set, the groups of o.Table and o.Layout. It chooses the splits that
// were set aside again if they divide groups or copies, or have images that After has found to be trained. It
// leaves out the examples of the set's own splits that depend on the training. With o.Whole or the first o.Rules it
// does neither for copies and detected groups. A set whose splits change loses its unlabelled examples.
func (s *Set) Divided(ctx context.Context, o Options) (*Set, error) {
	if s.Manifest.Unlabelled > 0 { // they were chosen for the present splits
		labelled := Labelled(s)
		divided, err := labelled.Divided(ctx, o)
		if err != nil || divided.Manifest.Digest() == labelled.Manifest.Digest() {
			return s, err
		}
		Tell(divided, notice.Notef("unlabelled_left_out", "the %d unlabelled images of %s were chosen for other splits, and are left out", s.Manifest.Unlabelled, s.Manifest.Name).
			Advise("name their folder with --unlabelled-data"))
		return divided, nil
	}
	m := s.Manifest
	s, err := s.withGroups(o)
	if err == nil {
		err = s.gatherEvidence(ctx, o, o.Val > 0 && o.Val != m.valShare())
	}
	if err != nil {
		return nil, fmt.Errorf("%s: %w", m.Title(), err)
	}
	switch v := o.Val; {
	case v == job.ValidationNone && m.ValAside != nil:
		return nil, fmt.Errorf("%s has a validation split that was set aside at its import: leave out the validation, or import it again", m.Title())
	case v == job.ValidationNone && m.Val > 0:
		without := *s
		without.passOver(Val)
		without.Val, without.Manifest.Val, without.Duplicates.Val = nil, 0, 0
		without.Manifest.Shards = slices.DeleteFunc(slices.Clone(m.Shards), func(s Shard) bool { return s.Split == Val })
		without.Leaks.Near.Val, without.Leaks.Trained.Val = 0, 0
		if s.copies != nil {
			without.copies = maps.Clone(s.copies)
			without.copies[Val] = nil
		}
		without.noteGroups()
		if s.hasUnseparatedLeaks(o) {
			return without.Divided(ctx, o)
		}
		return &without, nil
	case v > 0 && m.TrainAll:
		return nil, fmt.Errorf("%s: %w", m.Title(), errNothingHeldOut)
	case v > 0 && v != m.valShare() && m.Val > 0:
		return nil, fmt.Errorf("%s: %w", m.Title(), split.ErrOwnVal)
	case v > 0 && v != m.valShare():
		m.ValAside = &Aside{Of10000: int(v)}
	case !s.hasAvoidableLeaks() && !s.hasUnseparatedLeaks(o):
		return s, nil
	}
	if s.uncorrected != nil {
		return s.dividedUncorrected(ctx, o)
	}
	divided, err := s.dividedAs(ctx, m, o)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", s.Manifest.Title(), err)
	}
	divided.findGroups = s.findGroups
	return divided.open(ctx, dataset.SmallBytes())
}

// hasUnseparatedLeaks reports whether gatherEvidence has found leaks in a set that other rules or options have divided.
func (s *Set) hasUnseparatedLeaks(o Options) bool {
	return !s.separated && !o.Rules.First() && !o.Whole && !s.Manifest.Builtin()
}

// valShare returns the share of the training examples that was set aside for validation, or 0.
func (m Manifest) valShare() job.Validation {
	if m.ValAside == nil {
		return 0
	}
	return job.Validation(m.ValAside.Of10000)
}

// dividedAs reads the labels of a set, and sets examples aside as m says, like those of files. The
// test split stays unless the set has leaks.
func (s *Set) dividedAs(ctx context.Context, m Manifest, o Options) (_ sharder, err error) {
	if m.Builtin() {
		m.Name, m.Generator = DigitsWithVal, 0
	}
	d := o.divider()
	d.Regrouped, d.Groupings, d.Roles, d.LaterVal = s.Regrouped, s.groupings, maps.Clone(s.roles), int(m.valShare())
	d.Extends = s.extends
	advance := begin(o.Progress, StageLabels, m.counts().All())
	d.Files, err = s.asFiles(ctx, advance)
	if err == nil {
		d.Files.Draws, err = s.furtherDraws(ctx)
	}
	leaks := s.hasUnseparatedLeaks(o)
	d.Separated, d.Untestable = s.separated || leaks || s.Manifest.Builtin(), s.untestable
	if s.Manifest.ValAside != nil {
		d.Recall(Val)
	}
	if err == nil && leaks && m.Validation == nil {
		d.LeaveOutLeaks()
	}
	if err == nil && m.Validation != nil && (leaks || s.hasAvoidableLeaks()) {
		d.Recall(Test)
		err = d.SetTestAside(ctx, split.Aside(*m.Validation))
	}
	if err == nil && m.ValAside != nil {
		err = d.SetValAside(ctx, split.Aside(*m.ValAside))
	}
	if err != nil {
		return sharder{}, err
	}
	return newSharder(ctx, m, d, o.Progress)
}

// AsFiles returns a set as a reader of files would. Closing the result closes s, and so does a failure.
// p may be nil.
func AsFiles(ctx context.Context, s *Set, p Progress) (dataset.Set, error) {
	files, err := s.asFiles(ctx, begin(p, StageLabels, s.Manifest.counts().All()))
	if err != nil {
		err = errors.Join(err, s.Close())
	}
	return files, err
}

// asFiles returns the set as a reader of files would, but without its further draws. It counts each image with advance.
func (s *Set) asFiles(ctx context.Context, advance func(int)) (files dataset.Set, err error) {
	m := s.Manifest
	labelled, err := s.labelling(ctx)
	files = dataset.Set{
		Shape: m.shape(), Side: m.Photos.Side, Fit: m.Fitted, Values: m.Values, Exact: m.Exact, Coding: s.coding, Corrected: s.Corrected,
		Classes: labelled.Classes, ClassNames: labelled.ClassNames, Targets: labelled.Targets, TestFolder: s.testFolder, LabelsFrom: s.LabelsFrom, Warnings: s.Warnings, Close: s.Close,
		Root: s.provenance.root, LabelOrigins: s.provenance.labelOrigins, LeftOut: s.allLeftOut(), Attributes: s.columns, Ungrouped: s.ungrouped,
		Notes: s.notes.Without(noteSharedGroups, noteTogether, noteNearCopies, check.NoteCopies, check.NoteConflicts),
	}
	for k, e := range []*dataset.Examples{&files.Train, &files.Val, &files.Test} {
		if err == nil && m.Len(dataset.Splits[k]) > 0 {
			*e, err = s.examplesOf(ctx, dataset.Splits[k], advance)
		}
	}
	files.Found = split.AllFiles(files)
	return files, err
}

// examplesOf is imagesOf with the names and the copies of the examples.
func (s *Set) examplesOf(ctx context.Context, name string, advance func(int)) (e dataset.Examples, err error) {
	if e, err = s.imagesOf(ctx, name, advance); err != nil {
		return e, err
	}
	if copies := s.copies[name]; len(copies) == e.Len() { // unlabelled examples have none
		e.Copies = copies
	}
	e.Files, err = s.Files(name)
	for i := 0; i < e.Len() && e.Files == nil; i++ {
		e.Rows = append(e.Rows, s.rowOf(name, i))
	}
	return e, err
}

// imagesOf returns the images and labels of a split. It reads each image once, and counts it with advance.
func (s *Set) imagesOf(ctx context.Context, name string, advance func(int)) (e dataset.Examples, _ error) {
	split, size := s.Split(name), s.Manifest.ImageBytes()
	read := func(i int, buffer []byte) ([]byte, int) { return buffer, split.Example(i, buffer) }
	if photos, ok := split.(photoSplit); ok {
		read, e.Fitted = photos.reduced, s.fittedOf(name, photos)
	}
	buffer := make([]byte, size)
	for i := 0; i < split.Len() && ctx.Err() == nil && s.Err() == nil; i++ {
		var label int
		buffer, label = read(i, buffer)
		e.Labels = append(e.Labels, int32(label))
		if s.Manifest.HasPhotos() {
			e.Sizes = append(e.Sizes, int32(len(buffer)))
		}
		advance(1)
	}
	e.Image = func(i int, pixels []byte) error {
		read(i, pixels)
		return s.Err()
	}
	return e, errors.Join(s.Err(), ctx.Err())
}
