package data

import (
	"fmt"
	"slices"

	"convoy/data/internal/formats"
	"convoy/internal/numeric/rng"
	"convoy/internal/text/printable"
)

// Aside says how test or validation examples were chosen from a set that came without any.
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

// divide takes a part of every class's training examples as test examples. A set
// with one image of each class has none to spare, so it counts as one class.
func (a Aside) divide(s *formats.Set) {
	train, test := a.choose(s.Train.Labels, s.Classes, s.LabelSets, Test)
	if len(test) == 0 {
		train, test = a.choose(make([]int32, s.Train.Len()), 1, nil, Test)
		s.Notes = append(s.Notes, "one image of each class: the accuracy says nothing")
	}
	s.Train, s.Test = selected(s.Train, train), selected(s.Train, test)
}

// choose returns the indices of both splits, in order. The split gets the part of
// each class's size, rounded to the nearest integer, but at least one example
// and never all. The choice depends only on the seed and the class.
func (a Aside) choose(labels []int32, classes int, sets [][]int32, split string) (train, test []int) {
	draw := uint64(slices.Index([]string{Test, Val}, split))
	var aside []bool
	if sets == nil {
		aside = a.byClass(labels, classes, draw)
	} else {
		aside = a.stratify(newStrata(labels, classes, sets), draw)
	}
	for i, taken := range aside {
		if taken {
			test = append(test, i)
		} else {
			train = append(train, i)
		}
	}
	return train, test
}

// take returns how many of a class's n examples are set aside.
func (a Aside) take(n int) int {
	return max(0, min(max((2*n*a.Of10000+ValidationUnit)/(2*ValidationUnit), 1), n-1))
}

// byClass marks the examples to set aside, if each has one class.
func (a Aside) byClass(labels []int32, classes int, draw uint64) []bool {
	byClass := make([][]int, classes)
	for i, label := range labels {
		byClass[label] = append(byClass[label], i)
	}
	aside := make([]bool, len(labels))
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

// shuffled mixes examples, so that any few shards contain all classes.
func shuffled(e formats.Examples, seed uint64) formats.Examples {
	if e.Len() == 0 {
		return e
	}
	indices, order := make([]int, e.Len()), rng.PermutationOf(seed, rng.Mix, 0, 0, e.Len())
	for i := range indices {
		indices[i] = order.At(i)
	}
	return selected(e, indices)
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
