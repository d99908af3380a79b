package data

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/zeebo/xxh3"

	"convoy/data/builtin"
	"convoy/data/internal/formats"
	"convoy/job"
)

// DigitsWithVal is the name of the built-in set once a validation split is set aside. It is then
// stored and sent like any other set.
const DigitsWithVal = builtin.Name + "-val"

// WithValidation returns the set with the validation split that v asks for, which may be s
// itself. The result is as from Stream, and replaces s: close only the result. p may be nil.
func (s *Set) WithValidation(ctx context.Context, v job.Validation, p Progress) (*Set, error) {
	return s.Divided(ctx, Options{Val: v, Progress: p})
}

// Divided is like WithValidation, but takes its settings from o.Val,
// o.IgnoreCopies and o.Progress.
func (s *Set) Divided(ctx context.Context, o Options) (*Set, error) {
	switch m, v := s.Manifest, o.Val; {
	case v == job.ValidationNone && m.ValAside != nil:
		return nil, fmt.Errorf("%s has a validation split that was set aside at its import: leave out the validation, or import it again", m.Title())
	case v == job.ValidationNone && m.Val > 0:
		without := *s
		without.Val, without.Manifest.Val, without.Copies.Val = nil, 0, 0
		without.Manifest.Shards = slices.DeleteFunc(slices.Clone(m.Shards), func(s Shard) bool { return s.Split == Val })
		return &without, nil
	case v <= 0 || v == m.valShare():
		return s, nil
	}
	d, err := s.divider(ctx, o)
	if err == nil {
		err = d.setValAside(ctx, Aside{Of10000: int(o.Val)})
	}
	if err != nil {
		return nil, fmt.Errorf("%s: %w", s.Manifest.Title(), err)
	}
	if d.about.Builtin() {
		d.about.Name, d.about.Generator = DigitsWithVal, 0
	}
	return d.source().open(ctx, formats.SmallBytes())
}

// valShare returns the share of the training examples that was set aside for validation, or 0.
func (m Manifest) valShare() job.Validation {
	if m.ValAside == nil {
		return 0
	}
	return job.Validation(m.ValAside.Of10000)
}

// divider reads the labels of a set without a validation split, so that its examples can be
// divided like those of files.
func (s *Set) divider(ctx context.Context, o Options) (d divider, err error) {
	m := s.Manifest
	if m.Val > 0 {
		return d, errOwnVal
	}
	d = divider{about: m, o: o, regrouped: s.Regrouped}
	advance := begin(o.Progress, StageLabels, m.examples())
	d.files, err = s.asFiles(ctx, func(split string, stored []byte) {
		if advance(1); split == Train {
			d.hashes = append(d.hashes, xxh3.Hash128(stored))
		}
	})
	return d, err
}

// asFiles returns the set as a reader of files would. It passes each stored image to see.
func (s *Set) asFiles(ctx context.Context, see func(split string, stored []byte)) (files formats.Set, err error) {
	m := s.Manifest
	files = formats.Set{
		Shape: formats.Shape{Channels: m.Channels, Height: m.Height, Width: m.Width}, Side: m.Photos.Side,
		Classes: m.Classes, ClassNames: m.ClassNames, LabelSets: m.LabelSets, TestFolder: s.testFolder, Close: s.Close,
		Notes: slices.DeleteFunc(slices.Clone(s.Notes), func(note string) bool { return slices.Contains(s.copyNotes, note) }),
	}
	for k, e := range []*formats.Examples{&files.Train, &files.Val, &files.Test} {
		if err == nil && m.Len(splits[k]) > 0 {
			*e, err = s.examplesOf(ctx, splits[k], see)
		}
	}
	return files, err
}

func (s *Set) examplesOf(ctx context.Context, name string, see func(split string, stored []byte)) (e formats.Examples, err error) {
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
		see(name, buffer)
	}
	e.Image = func(i int, pixels []byte) error {
		read(i, pixels)
		return s.Err()
	}
	e.Files, err = s.Files(name)
	return e, errors.Join(err, s.Err(), ctx.Err())
}
