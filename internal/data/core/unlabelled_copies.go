package core

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/zeebo/xxh3"

	"convoy/internal/data/dataset"
	"convoy/internal/data/photo"
	"convoy/internal/data/resize"
	"convoy/internal/data/similar"
	"convoy/internal/notice"
	"convoy/internal/numeric/threads"
	"convoy/internal/text"
)

// admit returns those of the unlabelled examples that may join the training examples, and a note that
// counts the others, which it adds to files.LeftOut. Near-duplicates of training images stay: they do no harm. With o.Recorded, so do the
// images of held-out groups.
func (s *Set) admit(ctx context.Context, files *dataset.Set, o Options) (added dataset.Examples, l UnlabelledLeaks, note notice.Notice, err error) {
	m, found := s.Manifest, files.Train
	groups, err := s.membershipsOf(*files)
	if err != nil {
		return added, l, note, err
	}
	advance := begin(o.Progress, StageCopies, m.counts().All()+found.Len())
	hashes, leaks := make([]xxh3.Uint128, m.Train+found.Len()), make([]bool, found.Len())
	watched, err := s.heldOutWatchlist(ctx, advance)
	if err == nil {
		err = s.hashTraining(ctx, hashes, advance)
	}
	if err != nil {
		return added, l, note, err
	}
	err = found.Each(ctx, m.ImageBytes(), advance, func(i int, stored []byte) (err error) {
		hashes[m.Train+i] = xxh3.Hash128(stored)
		image := m.shape().Planes(stored)
		if m.HasPhotos() {
			w := photoWorks.Get().(*photoWork)
			defer photoWorks.Put(w)
			err = photo.Decode(&w.whole, stored, m.Channels)
			image = w.whole
		}
		if err == nil {
			leaks[i], err = watched.Has(image)
		}
		return err
	})
	var kept []int
	var out keptOut
	for i, first := range similar.FirstEqual(hashes)[m.Train:] {
		switch {
		case int(first) < m.Train:
			out.labelled = append(out.labelled, found.Files[i])
		case leaks[i]:
			out.heldOut = append(out.heldOut, found.Files[i])
		case int(first) < m.Train+i:
			out.repeated = append(out.repeated, found.Files[i])
		case !o.Recorded && groups.heldOut(i):
			out.grouped = append(out.grouped, found.Files[i])
		default:
			kept = append(kept, i)
		}
	}
	l = groups.leaks(m, kept)
	l.KeptOut = len(out.grouped)
	files.LeftOut = slices.Concat(files.LeftOut,
		dataset.LeftOutFiles(dataset.LikeHeldOut, slices.Concat(out.heldOut, out.grouped)), dataset.LeftOutFiles(dataset.Duplicate, slices.Concat(out.labelled, out.repeated)))
	return subset(found, kept), l, out.note(len(kept), m.Val > 0), err
}

// heldOutWatchlist returns the watchlist of the validation and test images.
func (s *Set) heldOutWatchlist(ctx context.Context, advance func(int)) (*similar.Watchlist, error) {
	m := s.Manifest
	held := dataset.Counts{Val: m.Val, Test: m.Test}
	prints := make([]similar.Print, held.All())
	for _, name := range []string{Val, Test} {
		own := prints[held.Start(name):]
		err := s.eachImage(ctx, name, held.Len(name), advance, func(i int, image resize.Planes, _ int) error {
			own[i] = similar.PrintOf(image)
			return nil
		})
		if err != nil {
			return nil, err
		}
	}
	return similar.NewWatchlist(prints, func(at int) (resize.Planes, error) {
		var p Photo
		name, i := held.Locate(at)
		ReadImage(s, s.Split(name), i, &p)
		return p.planes(m.Channels), s.Err()
	}), nil
}

// hashTraining hashes the training examples as they are stored.
func (s *Set) hashTraining(ctx context.Context, hashes []xxh3.Uint128, advance func(int)) error {
	const run = 128 // images that a goroutine reads in order
	return threads.ForRanges(ctx, s.Manifest.Train, run, shardsAtOnce(s.Manifest), func(first, end int) error {
		var stored []byte
		for i := first; i < end; i++ {
			stored = s.record(s.Train, i, stored)
			hashes[i] = xxh3.Hash128(stored)
		}
		advance(end - first)
		return s.Err()
	})
}

// subset returns the examples with these indices, which have the label 0.
func subset(all dataset.Examples, indices []int) dataset.Examples {
	e := dataset.Examples{Labels: make([]int32, len(indices)), Image: func(i int, pixels []byte) error { return all.Image(indices[i], pixels) }}
	for _, i := range indices {
		e.Files = append(e.Files, all.Files[i])
		if all.Sizes != nil {
			e.Sizes = append(e.Sizes, all.Sizes[i])
		}
	}
	return e
}

// keptOut names the unlabelled images that are not added, by the reason.
type keptOut struct{ heldOut, grouped, labelled, repeated []string }

func (k keptOut) note(added int, hasVal bool) notice.Notice {
	var reasons []string
	count := func(files []string, one, several string) {
		if n := len(files); n > 0 {
			reasons = append(reasons, fmt.Sprint(n, " ", dataset.Plural(n, one, several)))
		}
	}
	held := text.If(hasVal, "validation or ") + "test image"
	count(k.heldOut, held+" or a copy of one", held+"s or their copies")
	count(k.grouped, "image of the same group, such as a patient, as a "+held, "images of the same groups, such as patients, as "+held+"s")
	count(k.labelled, "labelled training image", "labelled training images")
	count(k.repeated, "duplicate", "duplicates")
	kept := cmp.Or(strings.Join(reasons, ", "), "none")
	if added == 0 {
		return notice.Cautionf("no_unlabelled_added", "0 unlabelled images are added; kept out: %s", kept).Advise("name a folder with other images than the data set's")
	}
	return notice.Notef("unlabelled_added", "%s %s added; kept out: %s", text.NumberOf(added, "unlabelled image"), dataset.Plural(added, "is", "are"), kept)
}
