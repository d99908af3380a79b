package data

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"convoy/data/internal/formats"
	"convoy/job"
)

// DigitsWithVal is the name of the built-in set once a validation split is set aside. It is then
// stored and sent like any other set.
const DigitsWithVal = builtin + "-val"

// WithValidation returns the set with the validation split that v asks for, which may be s
// itself. The result is as from Stream, and replaces s: close only the result. p may be nil.
func (s *Set) WithValidation(ctx context.Context, v job.Validation, p Progress) (*Set, error) {
	switch m := s.Manifest; {
	case v == job.ValidationNone && m.ValAside != nil:
		return nil, fmt.Errorf("%s has a validation split that was set aside at its import: leave out the validation, or import it again", m.Title())
	case v == job.ValidationNone && m.Val > 0:
		without := *s
		without.Val, without.Manifest.Val = nil, 0
		without.Manifest.Shards = slices.DeleteFunc(slices.Clone(m.Shards), func(s Shard) bool { return s.Split == Val })
		return &without, nil
	case v <= 0 || v == m.valShare():
		return s, nil
	}
	files, err := s.asFiles(ctx, p)
	about := s.Manifest
	if err == nil {
		err = setValAside(&about, &files, Aside{Of10000: int(v)})
	}
	if err != nil {
		return nil, fmt.Errorf("%s: %w", about.Title(), err)
	}
	if about.Builtin() {
		about.Name, about.Generator = DigitsWithVal, 0
	}
	return newSource(about, files, p).open(ctx, formats.SmallBytes())
}

// valShare returns the share of the training examples that was set aside for validation, or 0.
func (m Manifest) valShare() job.Validation {
	if m.ValAside == nil {
		return 0
	}
	return job.Validation(m.ValAside.Of10000)
}

var errOwnVal = errors.New("it already has a validation split: leave out the share to set aside")

// setValAside takes a part of every class's training examples as the validation split.
func setValAside(about *Manifest, s *formats.Set, a Aside) error {
	if s.Val.Len() > 0 {
		return errOwnVal
	}
	train, val := a.choose(s.Train.Labels, s.Classes, s.LabelSets, Val)
	if len(val) == 0 {
		return errors.New("no class has two training examples, so that none can be set aside for validation: add examples, or leave out the validation")
	}
	about.ValAside, s.Train, s.Val = &a, selected(s.Train, train), selected(s.Train, val)
	return nil
}

// asFiles reads the labels of a set without a validation split, so that its examples can be
// divided like those of files.
func (s *Set) asFiles(ctx context.Context, p Progress) (files formats.Set, err error) {
	m := s.Manifest
	if m.Val > 0 {
		return files, errOwnVal
	}
	files = formats.Set{Classes: m.Classes, LabelSets: m.LabelSets, TestFolder: s.testFolder, Notes: s.Notes, Close: s.Close}
	advance := begin(p, StageLabels, m.Train+m.Test)
	if files.Train, err = s.examplesOf(ctx, Train, advance); err == nil {
		files.Test, err = s.examplesOf(ctx, Test, advance)
	}
	return files, err
}

func (s *Set) examplesOf(ctx context.Context, name string, advance func(int)) (e formats.Examples, err error) {
	split, size := s.Split(name), s.Manifest.ImageBytes()
	read := func(i int, buffer []byte) ([]byte, int) { return buffer, split.Example(i, buffer) }
	if photos, ok := split.(photoSplit); ok {
		read = photos.record
	}
	buffer := make([]byte, size)
	for i := 0; i < split.Len() && ctx.Err() == nil && s.Err() == nil; i++ {
		var label int
		buffer, label = read(i, buffer)
		if e.Labels = append(e.Labels, int32(label)); s.Manifest.HasPhotos() {
			e.Sizes = append(e.Sizes, int32(len(buffer)))
		}
		advance(1)
	}
	e.Image = func(i int, pixels []byte) error {
		read(i, pixels)
		return s.Err()
	}
	e.Files, err = s.Files(name)
	return e, errors.Join(err, s.Err(), ctx.Err())
}
