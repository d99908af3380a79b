package core

import (
	"cmp"
	"context"

	"convoy/internal/data/resize"
	"convoy/internal/numeric/threads"
)

// Leaks counts the validation and test examples that are not independent of the training, besides
// exact duplicates.
type Leaks struct {
	Near    Duplicates // near-duplicates of training examples; see Set.CountNearDuplicates
	Grouped Duplicates // in one group with training examples
	Trained Duplicates // have trained the weights that a job starts from, or their group has; see Set.After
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

// eachImage calls see for the first n images of a split, on all cores.
func (s *Set) eachImage(ctx context.Context, split string, n int, advance func(int), see func(k int, image resize.Planes, label int) error) error {
	const run = 128 // images that a goroutine reads in order
	from, cores := s.Split(split), n
	if s.cache != nil { // each may load a shard
		cores = shardsAtOnce(s.Manifest)
	}
	return threads.ForRanges(ctx, n, run, cores, func(first, end int) (err error) {
		var p Photo
		for k := first; k < end && err == nil; k++ {
			label := ReadImage(s, from, k, &p)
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
