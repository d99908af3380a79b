// Package split holds examples out from training, for the test and for validation. Splits are
// stratified by class or by quantile, and keep duplicates and groups together. They depend only on the seed, the
// labels, the groups, which images are equal, and which have trained the job's weights.
//
// suspects.go and paths.go find the columns and paths that look like groups.
package split

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/zeebo/xxh3"

	"convoy/internal/data/dataset"
	"convoy/internal/data/similar"
	"convoy/internal/lists"
	"convoy/internal/notice"
	"convoy/internal/numeric/rng"
	"convoy/internal/text"
	"convoy/internal/text/printable"
	"convoy/job"
)

// Aside is data.Aside.
type Aside struct {
	Of10000 int
	Seed    uint64
}

// A Divider sets examples aside from the training examples of a set.
type Divider struct {
	Files            dataset.Set
	IgnoreDuplicates bool
	// Hashes has those of the training images. If it is nil, the Divider reads the images when it
	// needs them, and calls Begin before.
	Hashes []xxh3.Uint128
	Begin  func(images int) (advance func(n int))

	Groupings []Grouping
	// Roles has those of each split's examples, or is nil. Trained images are set aside only if there
	// are no others. The test split leaves enough of the others for a validation split of LaterVal
	// in 10,000.
	Roles    map[string][]Role
	LaterVal int
	// Extends keeps the images that Roles has in each split, and lets most new ones train: see extend.go.
	// Otherwise each split is filled to its usual size.
	Extends bool
	heldNew int

	Regrouped bool // keeping duplicates together may have changed a split
}

// SetTestAside takes a part of every class's training examples as test examples. A set
// with one image of each class has none to spare, so it counts as one class.
func (d *Divider) SetTestAside(ctx context.Context, a Aside) (err error) {
	s, files := d.strata(a, d.Files.Train.Len()), &d.Files
	aside := a.choose(s, dataset.Test)
	if !slices.Contains(aside, true) {
		s = exclusive(make([]int32, files.Train.Len()), 1)
		aside = a.choose(s, dataset.Test)
		files.Notes.Add(notice.Notef("one_image_per_class", "one image of each class: the accuracy says nothing"))
	}
	files.Test, err = d.take(ctx, a, s, aside, dataset.Test)
	return err
}

// ErrOwnVal is the error for setting a second validation split aside.
var ErrOwnVal = errors.New("it already has a validation split: leave out the share to set aside")

// SetValAside takes a part of every class's training examples as the validation split.
func (d *Divider) SetValAside(ctx context.Context, a Aside) (err error) {
	if d.Files.Val.Len() > 0 {
		return ErrOwnVal
	}
	s := d.strata(a, d.Files.Train.Len())
	aside := a.choose(s, dataset.Val)
	if !slices.Contains(aside, true) {
		return errors.New("no class has two training examples, so that none can be set aside for validation: add examples, or leave out the validation")
	}
	d.Files.Val, err = d.take(ctx, a, s, aside, dataset.Val)
	return err
}

// strata takes the number of independent units among the training examples.
func (d *Divider) strata(a Aside, units int) strata { return strataOf(d.Files, a.take(units)) }

// take removes the marked examples from the training examples and returns them. It chooses others
// if those would leak.
func (d *Divider) take(ctx context.Context, a Aside, s strata, aside []bool, split string) (e dataset.Examples, err error) {
	first, err := d.duplicates(ctx)
	if err != nil {
		return e, err
	}
	if aside, err = d.separate(a, s, aside, first, split); err != nil {
		return e, err
	}
	var kept, taken []int
	for i := range aside {
		if aside[i] {
			taken = append(taken, i)
		} else {
			kept = append(kept, i)
		}
	}
	e = Selected(d.Files.Train, taken)
	if d.Roles != nil {
		d.Roles[split] = pick(d.Roles[dataset.Train], taken)
	}
	d.keep(kept)
	return e, nil
}

// duplicates maps each training example to the first one that must stay with it as a duplicate.
func (d *Divider) duplicates(ctx context.Context) ([]int32, error) {
	if !d.IgnoreDuplicates {
		err := d.hash(ctx)
		return similar.FirstEqual(d.Hashes), err
	}
	first := make([]int32, d.Files.Train.Len())
	for i := range first {
		first[i] = int32(i)
	}
	return first, nil
}

// separate returns a choice of examples that does not leak. first is the result of duplicates.
func (d *Divider) separate(a Aside, s strata, aside []bool, first []int32, split string) ([]bool, error) {
	images, later, grouped := distinct(first), 0, false
	var flags []string
	for _, g := range d.Groupings {
		if g.Given {
			groups := g.First(d.Files.Train.Files)
			Connect(first, groups)
			flags, grouped = append(flags, g.Flag()), grouped || distinct(groups) < len(groups)
		}
	}
	if split == dataset.Test {
		later = d.LaterVal
	}
	if grouped && d.Files.Classes == 0 { // few groups cannot fill many quantiles
		s = d.strata(a, distinct(first))
	}
	var dealt []bool
	why := text.If(d.Files.Classes > 0, ", and each has all images of a class")
	if d.Extends && d.Roles != nil {
		dealt = d.extend(a, s, aside, first, split, later)
	} else if d.Roles != nil {
		dealt = a.deal(s, a.units(s, first, d.Roles[dataset.Train], split), later)
	}
	if grouped && !slices.Contains(dealt, true) {
		dealt = a.deal(s, a.units(s, first, nil, split), 0)
	}
	switch {
	case slices.Contains(dealt, true):
		d.Regrouped = d.Regrouped || images < len(first)
		d.noteMissing(s, aside, dealt, split)
		return dealt, nil
	case grouped && d.Groupings[0].Column == dataset.Patients:
		return nil, fmt.Errorf("the DICOM files are of %s%s, so none can be set aside for the %s split: add images of other patients, or divide patients with --group-column none",
			text.NumberOf(distinct(first), "patient"), why, split)
	case grouped:
		return nil, fmt.Errorf("%s leaves %s%s, so none can be set aside for the %s split: name smaller groups, or add images of other groups",
			strings.Join(flags, " "), text.NumberOf(distinct(first), "group"), why, split)
	}
	// If each class has only duplicates of one image, the choice stays, and the notes count the
	// duplicates.
	if together := slices.Clone(aside); a.regroup(together, s, first, drawOf(split)) && slices.Contains(together, true) {
		aside, d.Regrouped = together, true
	}
	return aside, nil
}

// noteMissing names the classes that have examples in the usual choice, but not in the dealt one.
func (d *Divider) noteMissing(s strata, usual, dealt []bool, split string) {
	had, has := make([]bool, len(s.sizes)), make([]bool, len(s.sizes))
	for i := range usual {
		for _, c := range s.of(i) {
			had[c], has[c] = had[c] || usual[i], has[c] || dealt[i]
		}
	}
	var missing []string
	for c := range min(d.Files.Classes, len(s.sizes)-1) {
		if had[c] && !has[c] && c < len(d.Files.ClassNames) {
			missing = append(missing, printable.Text(d.Files.ClassNames[c]))
		} else if had[c] && !has[c] {
			missing = append(missing, fmt.Sprint("class ", c))
		}
	}
	if missing != nil {
		d.Files.Notes.Add(notice.Detailf("untested_classes", "the %s split has no image of %s, because none is independent of the training", split, lists.First(missing, 5)).Advise("add some"))
	}
}

// Recall returns the validation or test examples to the training examples, to be set aside again. The set
// must have no further draws, because those of the recalled examples are gone.
func (d *Divider) Recall(split string) {
	a, b := d.Files.Train, d.Files.Split(split)
	d.Hashes, d.Files.Train = nil, dataset.Examples{
		Labels: slices.Concat(a.Labels, b.Labels), Sizes: slices.Concat(a.Sizes, b.Sizes), Files: slices.Concat(a.Files, b.Files), Rows: slices.Concat(a.Rows, b.Rows),
		Image: func(i int, pixels []byte) error {
			if i < a.Len() {
				return a.Image(i, pixels)
			}
			return b.Image(i-a.Len(), pixels)
		},
		Fitted: func(i int) ([]byte, error) {
			if i < a.Len() {
				return a.Fitted(i)
			}
			return b.Fitted(i - a.Len())
		},
	}
	if split == dataset.Val {
		d.Files.Val = dataset.Examples{}
	} else {
		d.Files.Test = dataset.Examples{}
	}
	if d.Roles != nil {
		d.Roles[dataset.Train], d.Roles[split] = slices.Concat(d.Roles[dataset.Train], d.Roles[split]), nil
	}
}

// keep leaves the training examples at indices, in that order, and only their further draws.
func (d *Divider) keep(indices []int) {
	var drawn []int
	for first := 0; first < d.Files.Draws.Len(); first += d.Files.Train.Len() {
		drawn = append(drawn, lists.Map(indices, func(i int) int { return first + i })...)
	}
	d.Files.Draws = Selected(d.Files.Draws, drawn)
	d.Files.Train, d.Hashes = Selected(d.Files.Train, indices), pick(d.Hashes, indices)
	if d.Roles != nil {
		d.Roles[dataset.Train] = pick(d.Roles[dataset.Train], indices)
	}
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
	return uint64(slices.Index([]string{dataset.Test, dataset.Val}, split))
}

// choose marks the examples of a split. The split gets the part of
// each class's size, rounded to the nearest integer, but at least one example
// and never all.
func (a Aside) choose(s strata, split string) []bool {
	return s.choose(a, s, drawOf(split))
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

// Selected returns the examples at indices, in that order.
func Selected(e dataset.Examples, indices []int) dataset.Examples {
	return dataset.Examples{
		Labels: pick(e.Labels, indices), Sizes: pick(e.Sizes, indices), Files: pick(e.Files, indices), Rows: pick(e.Rows, indices),
		Image:  func(i int, pixels []byte) error { return e.Image(indices[i], pixels) },
		Fitted: func(i int) ([]byte, error) { return e.Fitted(indices[i]) },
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
