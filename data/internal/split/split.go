// Package split holds examples out from training, for the test and for validation. Splits are
// stratified by class, and keep duplicates together. They depend only on the seed, the labels and
// which images are equal.
package split

import (
	"context"
	"errors"
	"slices"

	"github.com/zeebo/xxh3"

	"convoy/data/internal/formats"
	"convoy/data/internal/similar"
	"convoy/internal/numeric/rng"
	"convoy/job"
)

// Aside is data.Aside.
type Aside struct {
	Of10000 int
	Seed    uint64
}

// A Divider sets examples aside from the training examples of a set.
type Divider struct {
	Files            formats.Set
	IgnoreDuplicates bool
	// Hashes has those of the training images. If it is nil, the Divider reads the images when it
	// needs them, and calls Begin before.
	Hashes []xxh3.Uint128
	Begin  func(images int) (advance func(n int))

	Regrouped bool // keeping duplicates together has changed a split
}

// SetTestAside takes a part of every class's training examples as test examples. A set
// with one image of each class has none to spare, so it counts as one class.
func (d *Divider) SetTestAside(ctx context.Context, a Aside) (err error) {
	s, files := d.strata(), &d.Files
	aside := a.choose(s, formats.Test)
	if !slices.Contains(aside, true) {
		s = newStrata(make([]int32, files.Train.Len()), 1, nil)
		aside = a.choose(s, formats.Test)
		files.Notes = append(files.Notes, "one image of each class: the accuracy says nothing")
	}
	files.Test, err = d.take(ctx, a, s, aside, formats.Test)
	return err
}

// ErrOwnVal is the error for setting a second validation split aside.
var ErrOwnVal = errors.New("it already has a validation split: leave out the share to set aside")

// SetValAside takes a part of every class's training examples as the validation split.
func (d *Divider) SetValAside(ctx context.Context, a Aside) (err error) {
	if d.Files.Val.Len() > 0 {
		return ErrOwnVal
	}
	s := d.strata()
	aside := a.choose(s, formats.Val)
	if !slices.Contains(aside, true) {
		return errors.New("no class has two training examples, so that none can be set aside for validation: add examples, or leave out the validation")
	}
	d.Files.Val, err = d.take(ctx, a, s, aside, formats.Val)
	return err
}

func (d *Divider) strata() strata {
	return newStrata(d.Files.Train.Labels, d.Files.Classes, d.Files.LabelSets)
}

// take removes the marked examples from the training examples and returns them. It keeps
// duplicates together.
func (d *Divider) take(ctx context.Context, a Aside, s strata, aside []bool, split string) (e formats.Examples, err error) {
	if !d.IgnoreDuplicates {
		if err := d.hash(ctx); err != nil {
			return e, err
		}
		// If each class has only duplicates of one image, the choice stays, and the notes count the
		// duplicates.
		together := slices.Clone(aside)
		if a.regroup(together, s, similar.FirstEqual(d.Hashes), drawOf(split)) && slices.Contains(together, true) {
			aside, d.Regrouped = together, true
		}
	}
	var kept, taken []int
	for i := range aside {
		if aside[i] {
			taken = append(taken, i)
		} else {
			kept = append(kept, i)
		}
	}
	e = selected(d.Files.Train, taken)
	d.keep(kept)
	return e, nil
}

// keep leaves the training examples at indices, in that order.
func (d *Divider) keep(indices []int) {
	d.Files.Train, d.Hashes = selected(d.Files.Train, indices), pick(d.Hashes, indices)
}

func (d *Divider) hash(ctx context.Context) error {
	if d.Hashes != nil {
		return nil
	}
	e := d.Files.Train
	d.Hashes = make([]xxh3.Uint128, e.Len())
	return e.Each(ctx, d.Files.Bytes(), d.Begin(e.Len()), func(i int, stored []byte) error {
		d.Hashes[i] = xxh3.Hash128(stored)
		return nil
	})
}

// Shuffle mixes the training examples, so that any few shards contain all classes.
func (d *Divider) Shuffle(seed uint64) {
	n := d.Files.Train.Len()
	if n == 0 {
		return
	}
	indices, order := make([]int, n), rng.PermutationOf(seed, rng.Mix, 0, 0, n)
	for i := range indices {
		indices[i] = order.At(i)
	}
	d.keep(indices)
}

// drawOf tells the random numbers of the two splits apart.
func drawOf(split string) uint64 {
	return uint64(slices.Index([]string{formats.Test, formats.Val}, split))
}

// choose marks the examples of a split. The split gets the part of
// each class's size, rounded to the nearest integer, but at least one example
// and never all.
func (a Aside) choose(s strata, split string) []bool {
	if s.multiLabel {
		return a.stratify(s, drawOf(split))
	}
	return a.byClass(s, drawOf(split))
}

// take returns how many of a class's n examples are set aside.
func (a Aside) take(n int) int {
	return max(0, min(max((2*n*a.Of10000+job.ValidationUnit)/(2*job.ValidationUnit), 1), n-1))
}

// byClass marks the examples to set aside, if each has one class. The choice depends only on the
// seed and the class.
func (a Aside) byClass(s strata, draw uint64) []bool {
	byClass := make([][]int, len(s.sizes))
	for i, label := range s.labels {
		byClass[label] = append(byClass[label], i)
	}
	aside := make([]bool, len(s.labels))
	for class, members := range byClass {
		if len(members) < 2 {
			continue
		}
		order := rng.PermutationOf(a.Seed, rng.Validation, uint64(class), draw, len(members))
		for k := range a.take(len(members)) {
			aside[members[order.At(k)]] = true
		}
	}
	return aside
}

// selected returns the examples at indices, in that order.
func selected(e formats.Examples, indices []int) formats.Examples {
	return formats.Examples{
		Labels: pick(e.Labels, indices), Sizes: pick(e.Sizes, indices), Files: pick(e.Files, indices),
		Image: func(i int, pixels []byte) error { return e.Image(indices[i], pixels) },
	}
}

// pick returns the elements at indices, or nil if all is nil.
func pick[T any](all []T, indices []int) []T {
	if all == nil {
		return nil
	}
	picked := make([]T, len(indices))
	for i, at := range indices {
		picked[i] = all[at]
	}
	return picked
}
