package core

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"convoy/digest"
	"convoy/internal/data/dataset"
	"convoy/internal/data/imagefile"
	"convoy/internal/data/resize"
	"convoy/internal/data/shard"
	"convoy/internal/lists"
	"convoy/internal/notice"
	"convoy/internal/target"
	"convoy/job"
)

// DigitsWithUnlabelled is the name of the built-in set once unlabelled images are added. It is then
// stored and sent like any other set.
const DigitsWithUnlabelled = job.BuiltinDataSet + "-unlabelled"

// withoutUnlabelled returns the manifest that the set had before its unlabelled examples were added,
// but for the name and the generator of the built-in set.
func (m Manifest) withoutUnlabelled() Manifest {
	m.Train, m.Unlabelled = m.Labelled(), 0
	m.Shards = slices.DeleteFunc(slices.Clone(m.Shards), func(s Shard) bool { return s.Split == Train && s.First >= m.Train })
	return m
}

// labelledDigest is job.Data.LabelledManifest.
func (m Manifest) labelledDigest() string {
	if m.Unlabelled == 0 {
		return ""
	}
	return m.withoutUnlabelled().Digest().String()
}

// Labelled returns a set without its unlabelled examples, which is s itself if it has none. Both read
// the same shards: close only one.
func Labelled(s *Set) *Set {
	if s.Manifest.Unlabelled == 0 {
		return s
	}
	view, n := *s, s.Manifest.Labelled()
	view.Manifest, view.Place = s.Manifest.withoutUnlabelled(), ""
	view.Train = setOf(view.Manifest, func(split string) *shard.Split { return storedOf(s.Train).Range(0, n) }).Train
	view.labels = nil // those of s have the unlabelled examples
	view.names = s.namesWith(func(train []string) []string { return train[:n] })
	return &view
}

// namesWith returns Set.names with other training files. A set without names gets none.
func (s *Set) namesWith(change func(train []string) []string) func() (fileNames, error) {
	if s.names == nil {
		return nil
	}
	return func() (fileNames, error) {
		names, err := s.names()
		if names = maps.Clone(names); names[Train] != nil {
			names[Train] = change(names[Train])
		}
		return names, err
	}
}

// WithUnlabelled is data.WithUnlabelled for the training examples that read returns.
func WithUnlabelled(ctx context.Context, s *Set, o Options, read func(dataset.Shape, dataset.Options) (dataset.Set, error)) (_ *Set, unreadable []string, err error) {
	s = Labelled(s)
	m := s.Manifest
	if err := m.Kind().Refuse(target.Probabilities, "--unlabelled-data"); err != nil {
		return nil, nil, err
	}
	if m.Draws > 0 {
		return nil, nil, fmt.Errorf("%s has stored draws of a Dataset's random code, which unlabelled images lack: leave out those images, or the random code", m.Title())
	}
	if m.Channels != 1 && m.Channels != 3 {
		return nil, nil, fmt.Errorf("the examples of %s have %d channels, and image files have 1 or 3: train without unlabelled images", m.Name, m.Channels)
	}
	form := o.forReader()
	form.Values, form.Subjects = m.Values, s.hasPatients()
	form.Side, form.Background = m.Photos.Side, cmp.Or(imagefile.Background(m.Photos.Background), o.Background, imagefile.White)
	files, err := read(m.shape(), form)
	if err != nil {
		return nil, nil, err
	}
	var set *Set
	added, leaks, note, err := s.admit(ctx, &files, o)
	if err == nil {
		set, err = s.followedBy(ctx, added, o.Progress)
	}
	if err == nil {
		err = set.accountForUnlabelled(files, added.Files)
	}
	if err != nil {
		return nil, nil, errors.Join(err, files.Close())
	}
	set.Leaks.Unlabelled = leaks
	Tell(set, slices.Concat(s.notes, files.Notes, notice.List{note})...)
	set.close = func() error { return errors.Join(s.Close(), files.Close()) }
	return set, files.Skipped, nil
}

// followedBy returns a copy of s with these unlabelled examples. It reads the others from s when they are needed.
func (s *Set) followedBy(ctx context.Context, added dataset.Examples, p Progress) (*Set, error) {
	set, m, labelled := *s, s.Manifest, s.Manifest.Train
	if added.Len() == 0 {
		return &set, nil
	}
	if m.Builtin() {
		m.Name, m.Generator = DigitsWithUnlabelled, 0
	}
	m.Train, m.Unlabelled = labelled+added.Len(), added.Len()
	sizes := append(make([]int32, labelled), added.Sizes...)
	encode := func(e shard.Entry) ([]byte, error) {
		made, err := m.format().Encode(e, sizes, func(i int, image []byte) (int, error) { return added.Read(i-labelled, image) })
		if err != nil {
			return nil, err
		}
		return made.Content, nil
	}
	shards := lists.Map(m.format().Cut(Train, added.Len(), added.Sizes, shardTarget), shardOf)
	advance := begin(p, StageShard, added.Len())
	err := eachShard(ctx, Manifest{Shards: shards}, func(at int) error {
		defer advance(shards[at].Count)
		shards[at].First += labelled
		content, err := encode(shards[at].entry())
		shards[at].SHA256 = digest.Of(content).String()
		return err
	})
	m.Shards = slices.Insert(slices.Clone(m.Shards), trainShards(m), shards...)
	if err = cmp.Or(err, m.Check()); err != nil {
		return nil, err
	}
	if len(m.Canonical()) > MaxManifestBytes {
		return nil, fmt.Errorf("%d unlabelled images are more than a manifest can list, which has at most %d bytes: use a part of them", added.Len(), MaxManifestBytes)
	}
	isAdded := func(e shard.Entry) bool { return e.Split == Train && e.First >= labelled }
	whole := openLarge(m, dataset.SmallBytes(), shard.Source{
		Get: func(_ context.Context, e shard.Entry) ([]byte, error) {
			if isAdded(e) {
				return encode(e)
			}
			content, err := s.Shard(shardOf(e))
			return content, cmp.Or(s.Err(), err)
		},
		ReadAt: func(_ context.Context, e shard.Entry, i, _ int, image []byte) error {
			if isAdded(e) {
				return added.Image(e.First+i-labelled, image)
			}
			copy(image, s.record(s.Split(e.Split), e.First+i, image))
			return s.Err()
		},
	})
	set.Manifest, set.Train, set.Val, set.Test, set.Place = m, whole.Train, whole.Val, whole.Test, ""
	set.life, set.cache, set.stored, set.labels = whole.life, whole.cache, whole.stored, nil
	set.names = s.namesWith(func(train []string) []string { return slices.Concat(train, added.Files) })
	return &set, nil
}

// trainShards counts the shards of the training split, which come first.
func trainShards(m Manifest) (n int) {
	for n < len(m.Shards) && m.Shards[n].Split == Train {
		n++
	}
	return n
}

// record returns an example as it is stored, in the memory of buffer if that is large enough.
func (s *Set) record(from Split, i int, buffer []byte) []byte {
	if photos, ok := from.(photoSplit); ok {
		buffer, _ = photos.stored.Record(i, buffer)
		return buffer
	}
	buffer = resize.Sized(buffer, s.Manifest.ImageBytes())
	from.Example(i, buffer)
	return buffer
}
