// Package split holds examples out from training, for the test, for validation and in folds. All three are drawn
// from the same units (units.go): the images that groups, such as patients, and copies (copies.go) connect. They are
// stratified by class or by quantile as far as the units allow. They depend only on the seed, the labels, the units,
// and on which images have trained the job's weights.
//
// suspects.go and paths.go find the columns and paths that look like groups. own.go handles a set's own splits.
package split

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"convoy/internal/data/dataset"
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
	Rules            job.DataRules
	// Begin is called before the Divider reads the images, which only the first rules need.
	Begin func(images int) (advance func(n int))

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
	// Separated means that the current rules have drawn or checked all splits, so no leak is left to avoid.
	Separated bool
	// Untestable says why no held-out example can be independent of the training, or is nil. The splits then leak.
	// Such a set can be read and stored, but a job must not score it.
	Untestable error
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
	if d.Rules.First() {
		aside, err = d.separateByFirstRules(ctx, a, s, aside, split)
	} else {
		aside, err = d.separateUnits(a, s, aside, split)
	}
	if err != nil {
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

// separateUnits returns a choice of whole units in place of the usual choice. If there is none, that is an error
// for named groups, and otherwise sets d.Untestable.
func (d *Divider) separateUnits(a Aside, s strata, usual []bool, split string) (aside []bool, err error) {
	set := d.Files
	if d.IgnoreDuplicates {
		set.Train.Copies = nil
	}
	duplicated := distinct(FirstCopies(set.Train.Copies)) < len(set.Train.Copies)
	u := Draw(set, d.Groupings, func(first []int32) bool {
		aside = d.separate(a, s, usual, first, duplicated, split)
		return slices.Contains(aside, true)
	})
	if !slices.Contains(aside, true) {
		err := d.indivisible(u.First, split)
		if d.grouped() && slices.ContainsFunc(d.Groupings, Grouping.Named) {
			return nil, err
		}
		d.Untestable = cmp.Or(d.Untestable, err)
		return usual, nil
	}
	if len(d.Files.Notes.Named(NoteLongChains)) == 0 { // the test split may have told of them
		d.Files.Notes = slices.Concat(d.Files.Notes, u.Notes())
	}
	return aside, nil
}

// grouped reports whether some training examples share a given group.
func (d *Divider) grouped() bool {
	files := d.Files.Train.Files
	return slices.ContainsFunc(d.Groupings, func(g Grouping) bool { return g.Given && distinct(g.First(files)) < len(files) })
}

// separate returns a choice of examples that divides none of the units in first. It marks none if no unit can be
// spared. duplicated says that the set has copies.
func (d *Divider) separate(a Aside, s strata, usual []bool, first []int32, duplicated bool, split string) (dealt []bool) {
	later, grouped := 0, d.grouped()
	if split == dataset.Test {
		later = d.LaterVal
	}
	if grouped && d.Files.Classes == 0 { // few groups cannot fill many quantiles
		s = d.strata(a, distinct(first))
	}
	if d.Extends && d.Roles != nil {
		dealt = d.extend(a, s, usual, first, split, later)
	} else if d.Roles != nil {
		dealt = a.deal(s, a.units(s, first, d.Roles[dataset.Train], split), later)
	}
	if grouped && !slices.Contains(dealt, true) {
		dealt = a.deal(s, a.units(s, first, nil, split), 0)
	}
	if slices.Contains(dealt, true) {
		d.Regrouped = d.Regrouped || duplicated
		d.noteMissing(s, usual, dealt, split)
	} else if !grouped {
		dealt = slices.Clone(usual)
		changed := a.regroup(dealt, s, first, drawOf(split))
		d.Regrouped = d.Regrouped || changed && slices.Contains(dealt, true)
	}
	return dealt
}

// indivisible returns the error for units of which none can be spared.
func (d *Divider) indivisible(first []int32, split string) error {
	units, why := distinct(first), text.If(d.Files.Classes > 0, ", and each has all images of a class")
	given := lists.Where(d.Groupings, func(g Grouping) bool { return g.Given })
	switch {
	case !d.grouped():
		return fmt.Errorf("the %d images are copies of %s%s, so none can be set aside for the %s split: add other images, or treat copies as independent with `%s`",
			len(first), text.NumberOf(units, "picture"), why, split, IgnoreCopies)
	case given[0].Column == dataset.Patients:
		return fmt.Errorf("the DICOM files are of %s%s, so none can be set aside for the %s split: add images of other patients, or divide patients with --group-column none",
			text.NumberOf(units, "patient"), why, split)
	case given[0].Detected:
		return fmt.Errorf("by %s, the images are of %s%s, so none can be set aside for the %s split: add images of other groups; %s",
			strings.Join(lists.Map(given, Grouping.Source), " and "), text.NumberOf(units, "group"), why, split, noGroups)
	}
	return fmt.Errorf("%s leaves %s%s, so none can be set aside for the %s split: name smaller groups, or add images of other groups",
		strings.Join(lists.Map(given, Grouping.Flag), " "), text.NumberOf(units, "group"), why, split)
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
	d.Files.Train = dataset.Examples{
		Labels: slices.Concat(a.Labels, b.Labels), Sizes: slices.Concat(a.Sizes, b.Sizes), Files: slices.Concat(a.Files, b.Files), Rows: slices.Concat(a.Rows, b.Rows),
		Copies: slices.Concat(a.Copies, b.Copies),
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
	d.Files.Train = Selected(d.Files.Train, indices)
	if d.Roles != nil {
		d.Roles[dataset.Train] = pick(d.Roles[dataset.Train], indices)
	}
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
		Copies: pick(e.Copies, indices),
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
