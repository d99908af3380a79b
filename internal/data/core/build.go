package core

import (
	"cmp"
	"context"
	"fmt"

	"convoy/digest"
	"convoy/internal/data/dataset"
	"convoy/internal/data/shard"
	"convoy/internal/lists"
	"convoy/internal/numeric/threads"
	"convoy/internal/system/host"
	"convoy/job"
)

// outline returns the manifest without its digests and sums.
func (s sharder) outline() (Manifest, error) {
	m := s.about
	m.Shards, m.PixelSums = nil, make([]PixelSums, m.Channels)
	if len(m.LabelSets) > 0 && m.LabelSets[0] == nil { // no class is [] in JSON, never null
		m.LabelSets = append([][]int32{{}}, m.LabelSets[1:]...)
	}
	m.NumberRows = len(m.Numbers) / max(1, m.Classes)
	if err := m.checkShape(); err != nil {
		return Manifest{}, err
	}
	err := m.divide(s.shard, s.files)
	return m, err
}

// build reads every example once, passes the shards with their indices to sink, and returns the
// manifest. It calls sink, which may be nil, from several goroutines and in any order.
func (s sharder) build(ctx context.Context, sink func(at int, b []byte, sum digest.Sum) error) (Manifest, error) {
	m, err := s.outline()
	if err != nil {
		return Manifest{}, err
	}
	sums := make([][]PixelSums, len(m.Shards))
	advance := begin(s.progress, StageShard, StoredExamples(m)+m.Len(NumbersSplit))
	err = eachShard(ctx, m, func(at int) error {
		defer advance(m.Shards[at].Count)
		made, err := s.encode(m, m.Shards[at].entry())
		if err != nil {
			return err
		}
		s.census.Add(made)
		sum := digest.Of(made.Content)
		m.Shards[at].SHA256 = sum.String()
		sums[at] = sumsOf(m, made)
		if sink == nil {
			return nil
		}
		return sink(at, made.Content, sum)
	})
	if err == nil && m.HasPhotos() {
		sums, err = s.sumsOfPhotos(ctx, m)
	}
	if err != nil {
		return Manifest{}, err
	}
	for _, shard := range sums {
		for c, s := range shard {
			m.PixelSums[c].add(s)
		}
	}
	m.measure(s.measured)
	return m, m.Check()
}

// eachShard is threads.For for the shards of m.
func eachShard(ctx context.Context, m Manifest, do func(at int) error) error {
	return threads.For(ctx, len(m.Shards), shardsAtOnce(m), do)
}

// shardsAtOnce returns how many cores have memory for a few copies of one of m's shards.
func shardsAtOnce(m Manifest) int { return int(max(1, host.Memory()/16/int64(m.Shards[0].Bytes))) }

// divide fills in the shards, without their digests. A shard has target bytes,
// or more if the manifest would otherwise exceed MaxManifestBytes. files has the
// sizes of photos.
func (m *Manifest) divide(target int, files dataset.Set) error {
	// entry is less than the size of any shard's entry in a manifest.
	const entry = len(`{"sha256":"","bytes":1,"split":"test","first":0,"count":1}`) + 64
	if err := m.checkLabelSetsFit(); err != nil {
		return err
	}
	target = cmp.Or(target, shardTarget)
	for ; ; target *= 2 {
		if n := StoredExamples(*m) / m.format().PerShard(target); n <= MaxManifestBytes/entry || m.HasPhotos() {
			m.Shards = m.cut(files, target)
			// Digests and sums of pixels are still missing.
			if len(m.Canonical())+64*len(m.Shards)+64*m.Channels <= MaxManifestBytes {
				return nil
			}
		}
		if target >= largestTarget {
			return fmt.Errorf("%d examples of %d bytes in %d classes are more than a manifest can list, which has at most %d bytes: import a part of them, smaller images, or classes with shorter names",
				StoredExamples(*m), m.ImageBytes(), m.Classes, MaxManifestBytes)
		}
	}
}

// cut returns the shards of all splits, of target bytes and without their digests.
func (m Manifest) cut(files dataset.Set, target int) (shards []Shard) {
	drawn := map[string][]shard.Entry{}
	if m.Draws > 0 {
		drawn[Train], drawn[DrawsSplit] = m.cutDraws(files, target)
	}
	for _, split := range shardSplits {
		entries := drawn[split]
		if entries == nil {
			entries = m.format().Cut(split, m.Len(split), files.Split(split).Sizes, target)
		}
		shards = append(shards, lists.Map(entries, shardOf)...)
	}
	return shards
}

// shardTarget keeps a shard below 4 MiB, gRPC's default limit for a message.
const shardTarget = 4_000_000

// largestTarget keeps a shard within MaxManifestBytes, so that one message can
// hold it.
const largestTarget = 4 * shardTarget

// encode makes one of the manifest's shards.
func (s sharder) encode(m Manifest, e shard.Entry) (*shard.Shard, error) {
	return m.format().Encode(e, s.files.Split(e.Split).Sizes, s.reader(e.Split))
}

func (s sharder) reader(split string) shard.Reader {
	if split == NumbersSplit {
		return shard.PagesOf(s.about.Numbers)
	}
	return s.read[split]
}

func readerOf(s Split) shard.Reader {
	return func(i int, pixels []byte) (int, error) { return s.Example(i, pixels), nil }
}

// Import makes a set from two splits. about holds the name, generator, classes and the images'
// shape, and for a multi-label set the Target and LabelSets. For regression it holds the Target and
// Numbers. Import reads every example once and fills in the counts, scales, shards and sums of pixels.
func Import(about Manifest, train, test Split) (*Set, error) {
	return ImportInShards(about, train, test, shardTarget)
}

// ImportInShards is like Import, with shards of at most this many bytes. A
// shard with one example may be larger.
func ImportInShards(about Manifest, train, test Split, bytes int) (*Set, error) {
	about.Photos, about.Fitted, about.ValAside, about.Draws = job.Reduction{}, "", nil, 0
	about.Train, about.Val, about.Test, about.TrainAll = train.Len(), 0, test.Len(), false
	labels := make([]int32, train.Len())
	readTrain := func(i int, pixels []byte) (int, error) {
		label := train.Example(i, pixels)
		labels[i] = int32(label)
		return label, nil
	}
	m, err := sharder{about: about, read: map[string]shard.Reader{Train: readTrain, Test: readerOf(test)}, measured: labels, shard: bytes}.build(context.Background(), nil)
	if err != nil {
		return nil, err
	}
	if err := (dataset.Targets{Table: m.table(), Names: m.NamesOfClasses()}).CheckSpread(labels); err != nil {
		return nil, fmt.Errorf("%s: %w", m.Title(), err)
	}
	return &Set{Manifest: m, Train: train, Test: test}, nil
}
