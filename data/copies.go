package data

import (
	"context"
	"fmt"
	"slices"

	"github.com/zeebo/xxh3"

	"convoy/data/internal/formats"
	"convoy/data/internal/parallel"
	"convoy/data/internal/resize"
	"convoy/data/internal/similar"
	"convoy/internal/text/printable"
)

// Copies counts duplicates that leak across splits: validation and test
// examples whose stored image equals a training example's.
type Copies struct{ Val, Test int }

// A census finds the duplicates in a set while its shards are read.
type census struct {
	hashes []xxh3.Uint128
	labels []int32
}

func newCensus(n int) *census {
	return &census{make([]xxh3.Uint128, n), make([]int32, n)}
}

// add counts a shard. Several goroutines may add different shards. A nil census counts nothing.
func (c *census) add(m Manifest, s Shard, p part) {
	if c == nil {
		return
	}
	first, size := m.start(s.Split)+s.First, m.ImageBytes()
	for i := range s.Count {
		c.hashes[first+i], c.labels[first+i] = xxh3.Hash128(p.image(i, size)), int32(p.label(i))
	}
}

// start returns where a split begins among all examples.
func (m Manifest) start(split string) (n int) {
	for _, before := range splits[:slices.Index(splits, split)] {
		n += m.Len(before)
	}
	return n
}

// place returns the split of one of all examples, and its index there.
func (m Manifest) place(at int) (split string, i int) {
	for _, split = range splits {
		if at < m.Len(split) {
			break
		}
		at -= m.Len(split)
	}
	return split, at
}

// splitNouns name the splits in a sentence.
var splitNouns = map[string]string{Train: "training", Val: "validation", Test: "test"}

const seeCheck = ": see `coordinator data check`"

// report returns the counts, and notes about them. It calls names only for a note.
func (c *census) report(m Manifest, names func() (fileNames, error)) (_ Copies, notes []string) {
	leaks, conflicts := map[string][][2]int{}, map[int32]bool{}
	var conflict [2]int
	for at, first := range similar.FirstEqual(c.hashes) {
		if at >= m.Train && int(first) < m.Train {
			split, _ := m.place(at)
			leaks[split] = append(leaks[split], [2]int{at, int(first)})
		}
		if c.labels[at] != c.labels[first] {
			if len(conflicts) == 0 {
				conflict = [2]int{int(first), at}
			}
			conflicts[first] = true
		}
	}
	name := func(at int) string {
		split, i := m.place(at)
		if files, err := names(); err == nil && files[split] != nil { // a damaged list is reported where it is needed
			return printable.Text(files[split][i])
		}
		return fmt.Sprintf("%s image %d", splitNouns[split], i)
	}
	note := func(fact string, pair [2]int) {
		notes = append(notes, fmt.Sprintf("%s (%s = %s)%s", fact, name(pair[0]), name(pair[1]), seeCheck))
	}
	for _, split := range []string{Test, Val} {
		if n := len(leaks[split]); n == 1 {
			note(fmt.Sprintf("1 of %d %s images is a copy of a training image", m.Len(split), splitNouns[split]), leaks[split][0])
		} else if n > 1 {
			note(fmt.Sprintf("%d of %d %s images are copies of training images", n, m.Len(split), splitNouns[split]), leaks[split][0])
		}
	}
	if n := len(conflicts); n > 0 {
		note(counting(n, "image occurs", "images occur")+" with different labels", conflict)
	}
	return Copies{len(leaks[Val]), len(leaks[Test])}, notes
}

// noteCopies tells the set what the census has found.
func (s *Set) noteCopies(c *census) {
	s.Copies, s.copyNotes = c.report(s.Manifest, s.names)
	if s.Regrouped {
		s.copyNotes = append(s.copyNotes, "some images are copies of each other, and each stays in one split with its copies"+seeCheck)
	}
	s.Notes = append(s.Notes, s.copyNotes...)
}

// eachImage calls see with the stored bytes of every image, on all cores. size is that of an
// image that is not a photo.
func eachImage(ctx context.Context, e formats.Examples, size int, advance func(int), see func(i int, stored []byte) error) error {
	const run = 256 // images that a goroutine reads in order
	runs := (e.Len() + run - 1) / run
	return parallel.For(ctx, runs, runs, func(r int) error {
		stored, end := make([]byte, size), min((r+1)*run, e.Len())
		defer advance(end - r*run)
		for i := r * run; i < end; i++ {
			if e.Sizes != nil {
				stored = resize.Sized(stored, int(e.Sizes[i]))
			}
			if err := e.Image(i, stored); err != nil {
				return err
			}
			if err := see(i, stored); err != nil {
				return err
			}
		}
		return nil
	})
}
