package data

import (
	"context"
	"fmt"

	"convoy/data/internal/formats"
	"convoy/data/internal/parallel"
	"convoy/digest"
	"convoy/internal/system/host"
	"convoy/job"
)

// examples is a list of labelled images from which shards are made. Reading one
// may fail.
type examples interface {
	Len() int
	// Read writes example i into pixels and returns its label.
	Read(i int, pixels []byte) (label int, err error)
}

// plan returns the manifest without its digests and sums.
func (s source) plan() (Manifest, error) {
	m := s.about
	m.Train, m.Val, m.Test = s.splits[Train].Len(), s.files.Val.Len(), s.splits[Test].Len()
	m.Shards, m.PixelSums = nil, make([]PixelSums, m.Channels)
	if len(m.LabelSets) > 0 && m.LabelSets[0] == nil { // no class is [] in JSON, never null
		m.LabelSets = append([][]int32{{}}, m.LabelSets[1:]...)
	}
	if err := m.checkShape(); err != nil {
		return Manifest{}, err
	}
	err := m.divide(s.shard, s.files)
	return m, err
}

// build reads every example once, passes the shards to sink and returns the
// manifest. It calls sink from several goroutines and in any order. sink owns
// the bytes.
func (s source) build(ctx context.Context, sink func(at int, shard Shard, b []byte) error) (Manifest, error) {
	m, err := s.plan()
	if err != nil {
		return Manifest{}, err
	}
	sums := make([][]PixelSums, len(m.Shards))
	advance := begin(s.progress, StageShard, m.examples())
	err = eachShard(ctx, m, func(at int) (err error) {
		defer advance(m.Shards[at].Count)
		sums[at], err = s.buildShard(m, at, sink)
		return err
	})
	if err != nil {
		return Manifest{}, err
	}
	for _, shard := range sums {
		for c, s := range shard {
			m.PixelSums[c].add(s)
		}
	}
	return m, m.Check()
}

// eachShard is parallel.For for the shards of m, on as many cores as have memory for
// a few copies of one.
func eachShard(ctx context.Context, m Manifest, do func(at int) error) error {
	return parallel.For(ctx, len(m.Shards), int(max(1, host.Memory()/16/int64(m.Shards[0].Bytes))), do)
}

// buildShard builds shard at of the manifest and sets its digest. For training
// examples it also returns the sums of their pixels.
func (s source) buildShard(m Manifest, at int, sink func(int, Shard, []byte) error) (sums []PixelSums, err error) {
	shard := &m.Shards[at]
	b, err := s.encodeShard(m, *shard)
	if err != nil {
		return nil, err
	}
	p := partOf(b, m, *shard)
	if err := p.checkLabels(m, *shard); err != nil {
		return nil, err
	}
	s.census.add(m, *shard, p)
	shard.SHA256 = digest.Of(b).String()
	if shard.Split == Train {
		sums = make([]PixelSums, m.Channels)
		if !m.HasPhotos() {
			addPixels(sums, p.pixels, m.Height*m.Width)
		} else if err := addPhotos(sums, m, *shard, p); err != nil {
			return nil, err
		}
	}
	return sums, sink(at, *shard, b)
}

// divide fills in the shards, without their digests. A shard has target bytes,
// or more if the manifest would otherwise exceed MaxManifestBytes. files has the
// sizes of photos.
func (m *Manifest) divide(target int, files formats.Set) error {
	// entry is less than the size of any shard's entry in a manifest.
	const entry = len(`{"sha256":"","bytes":1,"split":"test","first":0,"count":1}`) + 64
	if err := m.checkLabelSetsFit(); err != nil {
		return err
	}
	if target == 0 {
		target = shardTarget
	}
	for ; ; target *= 2 {
		if n := m.examples() / m.perShard(target); n <= MaxManifestBytes/entry || m.HasPhotos() {
			m.Shards = nil
			for _, split := range splits {
				if m.HasPhotos() {
					m.Shards = append(m.Shards, m.cutPhotos(split, files.Split(split).Sizes, target)...)
				} else {
					m.Shards = append(m.Shards, m.cut(split, target)...)
				}
			}
			// Digests and sums of pixels are still missing.
			if len(m.Canonical())+64*len(m.Shards)+64*m.Channels <= MaxManifestBytes {
				return nil
			}
		}
		if target >= largestTarget {
			return fmt.Errorf("%d examples of %d bytes in %d classes are more than a manifest can list, which has at most %d bytes: import a part of them, smaller images, or classes with shorter names",
				m.examples(), m.ImageBytes(), m.Classes, MaxManifestBytes)
		}
	}
}

// largestTarget keeps a shard within MaxManifestBytes, so that one message can
// hold it.
const largestTarget = 4 * shardTarget

// perShard returns how many examples fit in a shard of target bytes.
func (m Manifest) perShard(target int) int {
	return max(1, (target-shardHeader)/(m.ImageBytes()+m.labelBytes()))
}

// cut divides a split into shards of target bytes.
func (m Manifest) cut(split string, target int) (shards []Shard) {
	n, per := m.Len(split), m.perShard(target)
	for first := 0; first < n; first += per {
		count := min(per, n-first)
		shards = append(shards, Shard{Split: split, First: first, Count: count, Bytes: m.shardBytes(count)})
	}
	return shards
}

// encodeShard returns the bytes of the shard that the manifest describes.
func (s source) encodeShard(m Manifest, shard Shard) ([]byte, error) {
	from, size := s.splits[shard.Split], m.ImageBytes()
	b := make([]byte, shard.Bytes)
	copy(b, shardHeaderOf(m, shard))
	p := partOf(b, m, shard)
	if m.HasPhotos() {
		p.layPhotos(m, s.files.Split(shard.Split).Sizes[shard.First:][:shard.Count])
	}
	for i := range shard.Count {
		label, err := from.Read(shard.First+i, p.image(i, size))
		if err != nil {
			return nil, err
		}
		p.setLabel(i, label)
	}
	return b, nil
}

// splitReader makes a Split usable as examples. Reading from it cannot fail.
type splitReader struct{ Split }

func (s splitReader) Read(i int, pixels []byte) (int, error) { return s.Example(i, pixels), nil }

// Import makes a set from two splits. about holds the name, generator, classes and the images'
// shape, and for a multi-label set the Target and LabelSets. Import reads every example once and
// fills in the counts, shards and sums of pixels.
func Import(about Manifest, train, test Split) (*Set, error) {
	return ImportInShards(about, train, test, shardTarget)
}

// ImportInShards is like Import, with shards of at most this many bytes. A
// shard with one example may be larger.
func ImportInShards(about Manifest, train, test Split, bytes int) (*Set, error) {
	about.Photos, about.ValAside = job.Reduction{}, nil
	m, err := source{about: about, splits: map[string]examples{Train: splitReader{train}, Test: splitReader{test}}, shard: bytes}.build(context.Background(), func(int, Shard, []byte) error { return nil })
	if err != nil {
		return nil, err
	}
	return &Set{Manifest: m, Train: train, Test: test}, nil
}
