package data

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/zeebo/xxh3"

	"convoy/data/internal/formats"
	"convoy/data/internal/similar"
	"convoy/internal/numeric/rng"
	"convoy/internal/text/printable"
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
func (m Manifest) ValFrom() string { return testFrom(Manifest{Validation: m.ValAside}, "") }

func testFrom(m Manifest, folder string) string {
	switch v := m.Validation; {
	case v != nil:
		return fmt.Sprintf("set aside: %v of each class, seed %d", float64(v.Of10000)/ValidationUnit, v.Seed)
	case folder != "":
		return "the folder " + printable.Text(folder)
	}
	return "the set's own"
}

// A divider sets examples aside from the training examples of files.
type divider struct {
	about Manifest
	files formats.Set
	o     Options // for IgnoreCopies and Progress
	// hashes has those of the training images, once they are known.
	hashes    []xxh3.Uint128
	regrouped bool // keeping duplicates together has changed a split
}

// source returns the set as it is divided.
func (d *divider) source() source {
	s := newSource(d.about, d.files, d.o.Progress)
	s.regrouped = d.regrouped
	return s
}

// setTestAside takes a part of every class's training examples as test examples. A set
// with one image of each class has none to spare, so it counts as one class.
func (d *divider) setTestAside(ctx context.Context, a Aside) (err error) {
	s, files := d.strata(), &d.files
	aside := a.choose(s, Test)
	if !slices.Contains(aside, true) {
		s = newStrata(make([]int32, files.Train.Len()), 1, nil)
		aside = a.choose(s, Test)
		files.Notes = append(files.Notes, "one image of each class: the accuracy says nothing")
	}
	d.about.Validation = &a
	files.Test, err = d.take(ctx, a, s, aside, Test)
	return err
}

var errOwnVal = errors.New("it already has a validation split: leave out the share to set aside")

// setValAside takes a part of every class's training examples as the validation split.
func (d *divider) setValAside(ctx context.Context, a Aside) (err error) {
	if d.files.Val.Len() > 0 {
		return errOwnVal
	}
	s := d.strata()
	aside := a.choose(s, Val)
	if !slices.Contains(aside, true) {
		return errors.New("no class has two training examples, so that none can be set aside for validation: add examples, or leave out the validation")
	}
	d.about.ValAside = &a
	d.files.Val, err = d.take(ctx, a, s, aside, Val)
	return err
}

func (d *divider) strata() strata {
	return newStrata(d.files.Train.Labels, d.files.Classes, d.files.LabelSets)
}

// take removes the marked examples from the training examples and returns them. It keeps
// duplicates together.
func (d *divider) take(ctx context.Context, a Aside, s strata, aside []bool, split string) (e formats.Examples, err error) {
	if !d.o.IgnoreCopies {
		if err := d.hash(ctx); err != nil {
			return e, err
		}
		// If each class has only duplicates of one image, the choice stays, and the notes count the
		// duplicates.
		if together := slices.Clone(aside); a.regroup(together, s, similar.FirstEqual(d.hashes), drawOf(split)) && slices.Contains(together, true) {
			aside, d.regrouped = together, true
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
	e = selected(d.files.Train, taken)
	d.keep(kept)
	return e, nil
}

// keep leaves the training examples at indices, in that order.
func (d *divider) keep(indices []int) {
	d.files.Train, d.hashes = selected(d.files.Train, indices), pick(d.hashes, indices)
}

func (d *divider) hash(ctx context.Context) error {
	if d.hashes != nil {
		return nil
	}
	e := d.files.Train
	d.hashes = make([]xxh3.Uint128, e.Len())
	return eachImage(ctx, e, d.about.ImageBytes(), begin(d.o.Progress, StageCopies, e.Len()), func(i int, stored []byte) error {
		d.hashes[i] = xxh3.Hash128(stored)
		return nil
	})
}

// shuffle mixes the training examples, so that any few shards contain all classes.
func (d *divider) shuffle(seed uint64) {
	n := d.files.Train.Len()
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
func drawOf(split string) uint64 { return uint64(slices.Index([]string{Test, Val}, split)) }

// choose marks the examples of a split. The split gets the part of
// each class's size, rounded to the nearest integer, but at least one example
// and never all.
func (a Aside) choose(s strata, split string) []bool {
	if s.several {
		return a.stratify(s, drawOf(split))
	}
	return a.byClass(s, drawOf(split))
}

// take returns how many of a class's n examples are set aside.
func (a Aside) take(n int) int {
	return max(0, min(max((2*n*a.Of10000+ValidationUnit)/(2*ValidationUnit), 1), n-1))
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
