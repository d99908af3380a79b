package core

import (
	"context"
	"encoding/binary"
	"slices"
	"strings"

	"github.com/zeebo/xxh3"

	"convoy/digest"
	"convoy/internal/data/dataset"
	"convoy/internal/data/shard"
	"convoy/internal/data/store"
	"convoy/internal/numeric/threads"
)

// One new image changes nearly all shards: each has the index of its first example, and examples are
// held out by position. So an imported set keeps its images in packs, in the order of their files' names
// and whatever their split. The images' digests decide where a pack ends (content-defined chunking, as in
// LBFS: Muthitacharoen, Chen and Mazières, 2001). A new image then changes one pack, or a few.
const (
	// A pack has at least leastPack bytes, and on average about twice as many.
	leastPack = 128 << 10
	// leastPacked is the mean size from which images are packed. Their index then takes less than 1 %.
	leastPacked = 8 << 10
)

// packs reports whether an import keeps the images of s in packs. m is its outline. Packs are
// ordered by the images' files, which further draws lack.
func (s sharder) packs(m Manifest) bool {
	return s.files.Train.Files != nil && m.Draws == 0 && m.Bytes() >= leastPacked*int64(m.counts().All())
}

// toPack is an image on its way into a pack.
type toPack struct {
	*store.PackedExample
	file, split string
	i           int
	hash        uint64 // by which a file that changes meanwhile is noticed
}

// writePacks is build with a sink that writes packs and indexes. m is the plan of s.
func (s sharder) writePacks(ctx context.Context, m Manifest, to Destination) (Manifest, error) {
	indexes, images := make([]store.PackIndex, len(m.Shards)), make([]toPack, m.counts().All()+m.Len(NumbersSplit))
	pages := make([]string, m.Len(NumbersSplit)) // they have no names
	built, err := s.build(ctx, func(at int, b []byte, _ digest.Sum) error {
		all, err := shard.Examples(b)
		if err != nil {
			return err
		}
		sh, last := m.Shards[at], all[len(all)-1]
		x := store.PackIndex{Head: slices.Clone(b[:all[0].Offset]), Tail: slices.Clone(b[last.Offset+last.Size:]), Examples: make([]store.PackedExample, len(all))}
		files, first := pages, m.counts().All()
		if sh.Split != NumbersSplit {
			files, first = s.files.Split(sh.Split).Files, m.counts().Start(sh.Split)
		}
		for k, e := range all {
			i := sh.First + k
			x.Examples[k] = store.PackedExample{Size: uint32(e.Size), Label: uint32(e.Label), Sum: e.Sum}
			images[first+i] = toPack{&x.Examples[k], files[i], sh.Split, i, xxh3.Hash(b[e.Offset:][:e.Size])}
		}
		indexes[at] = x
		return nil
	})
	if err != nil {
		return Manifest{}, err
	}
	cut, advance := cutPacks(images), begin(s.progress, stagePack, len(images))
	err = threads.For(ctx, len(cut), len(cut), func(k int) error {
		defer advance(len(cut[k]))
		return s.writePack(cut[k], to)
	})
	if err == nil {
		err = threads.For(ctx, len(indexes), len(indexes), func(at int) error {
			return to.Put(storedName(store.Indexes, built.Shards[at].Digest()), indexes[at].Bytes())
		})
	}
	return built, err
}

// cutPacks sorts images by their files' names, and divides them into packs.
func cutPacks(images []toPack) (cut [][]toPack) {
	slices.SortStableFunc(images, func(a, b toPack) int { return strings.Compare(a.file, b.file) })
	first, bytes := 0, 0
	for i, e := range images {
		bytes += int(e.Size)
		chosen := binary.LittleEndian.Uint32(e.Sum[:])%leastPack < e.Size // as likely as the image is large
		if bytes >= leastPack && chosen || bytes >= shardTarget || i == len(images)-1 {
			cut, first, bytes = append(cut, images[first:i+1]), i+1, 0
		}
	}
	return cut
}

// writePack writes one pack, and completes the records of its images.
func (s sharder) writePack(images []toPack, to Destination) error {
	size := uint32(0)
	for _, e := range images {
		e.Offset, size = size, size+e.Size
	}
	pack := make([]byte, size)
	for _, e := range images {
		image := pack[e.Offset:][:e.Size]
		if _, err := s.reader(e.split)(e.i, image); err != nil {
			return err
		}
		if xxh3.Hash(image) != e.hash {
			return dataset.ErrChanged
		}
	}
	sum := digest.Of(pack)
	for _, e := range images {
		e.Pack = sum
	}
	return to.Put(storedName(store.Packs, sum), pack)
}
