package core

import (
	"cmp"
	"context"
	"slices"

	"convoy/internal/data/check"
	"convoy/internal/data/resize"
	"convoy/internal/data/similar"
	"convoy/internal/notice"
	"convoy/internal/numeric/threads"
	"convoy/internal/text"
)

// Leaks counts the validation and test examples that are not independent of the training, besides
// exact duplicates.
type Leaks struct {
	Near    Duplicates // near-duplicates of training examples; see Set.CountNearDuplicates
	Grouped Duplicates // in one group with training examples
	Trained Duplicates // have trained the weights that a job starts from; see Set.After
	// Untraced means that it is not known for all examples whether they have trained those weights.
	Untraced bool
	// Taught and TeacherUntraced say the same of a job's teacher.
	Taught          Duplicates
	TeacherUntraced bool

	Folds      FoldLeaks
	Unlabelled UnlabelledLeaks
}

// setAside reports whether some of the counted examples are in a split that can be chosen again.
func (m Manifest) setAside(n Duplicates) bool {
	return n.Test > 0 && m.Validation != nil || n.Val > 0 && m.ValAside != nil
}

// These bound the search for near-duplicates. Larger splits are sampled evenly.
const (
	searchedImages = 200_000 // of the training split
	searchedBytes  = 1 << 30 // of their pixels
	soughtImages   = 500     // of each other split
)

// CountNearDuplicates sets Leaks.Near, and adds a note if that is 1 % of a split. It compares the
// images as they are stored, and its cost is bounded: the count is an estimate for more than 500
// held-out images, and too low if the training split is too large to be searched whole. p may be nil.
func (s *Set) CountNearDuplicates(ctx context.Context, p Progress) error {
	m := s.Manifest.withoutUnlabelled().withoutDraws()
	if m.distinct().Test == 0 || m.Bytes() > MaxResidentBytes { // reading any example of a shard checks all of it
		return nil
	}
	sketches := make([]similar.Sketch, min(m.Train, searchedImages, searchedBytes/m.ImageBytes()))
	advance := begin(p, StageCopies, len(sketches)+min(m.Val, soughtImages)+min(m.Test, soughtImages))
	err := Labelled(s).eachImage(ctx, Train, len(sketches), advance, func(k int, image resize.Planes, label int) error {
		sketches[k] = similar.SketchOf(image, label)
		return nil
	})
	search := similar.NewSearch(sketches, func(k int) (resize.Planes, error) {
		var p Photo
		ReadImage(s, s.Train, spread(k, len(sketches), m.Train), &p)
		return p.planes(m.Channels), s.Err()
	})
	count := func(split string) int {
		originals := make([]int, min(m.Len(split), soughtImages))
		if err != nil || len(originals) == 0 {
			return 0
		}
		err = s.eachImage(ctx, split, len(originals), advance, func(k int, image resize.Planes, label int) (err error) {
			originals[k], err = search.Original(image, label)
			return err
		})
		return spread(len(slices.DeleteFunc(originals, func(k int) bool { return k < 0 })), len(originals), m.Len(split))
	}
	n := Duplicates{count(Val), count(Test)}
	s.Leaks.Near = n
	if n.Val > 0 && 100*n.Val >= m.Val || 100*n.Test >= m.Test {
		Tell(s, notice.Detailf(NoteNearCopies, "the training images include near-duplicates of %s%s",
			text.If(max(m.Val, m.Test) > soughtImages, "about "), check.HeldOut(n.Val, n.Test, m.counts())).Advise(check.SeeCheck))
	}
	return err
}

// spread returns the place of the k-th of n examples that are spread evenly over all.
func spread(k, n, all int) int { return int(int64(k) * int64(all) / int64(n)) }

// eachImage calls see for n images that are spread evenly over a split, on all cores.
func (s *Set) eachImage(ctx context.Context, split string, n int, advance func(int), see func(k int, image resize.Planes, label int) error) error {
	const run = 128 // images that a goroutine reads in order
	from, cores := s.Split(split), n
	if s.cache != nil { // each may load a shard
		cores = shardsAtOnce(s.Manifest)
	}
	return threads.ForRanges(ctx, n, run, cores, func(first, end int) (err error) {
		var p Photo
		for k := first; k < end && err == nil; k++ {
			label := ReadImage(s, from, spread(k, n, from.Len()), &p)
			err = see(k, p.planes(s.Manifest.Channels), label)
		}
		advance(end - first)
		return cmp.Or(s.Err(), err)
	})
}

// ReadImage decodes an example of a split of s at its stored size.
func ReadImage(s *Set, from Split, i int, p *Photo) (label int) {
	if photos, ok := from.(Photos); ok {
		return photos.Photo(i, p)
	}
	m := &s.Manifest
	*p = Photo{resize.Sized(p.Pixels, m.ImageBytes()), m.Height, m.Width}
	return from.Example(i, p.Pixels)
}
