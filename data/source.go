package data

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"

	"convoy/data/internal/formats"
	"convoy/digest"
	"convoy/job"
)

// source is a data set from which shards are made. about holds its name,
// generator, classes and the shape of its images.
type source struct {
	about     Manifest
	splits    map[string]examples
	shard     int         // maximum bytes of a shard, unless one example has more; 0 means shardTarget
	progress  Progress    // of build; may be nil
	files     formats.Set // empty unless the set comes from files
	census    *census     // that build fills; may be nil
	regrouped bool        // see Set
}

// openSource finds the set called name in dir. After it succeeds, close the
// source's files.
func openSource(ctx context.Context, name, dir string, o Options) (source, error) {
	err := o.check()
	if err == nil && !validName(name) {
		err = errors.New("want a name of 1 to 64 characters of a to z, 0 to 9 and -")
	}
	var files formats.Set
	if err == nil {
		files, err = formats.Read(ctx, name, dir, o.forReader())
	}
	if err != nil {
		return source{}, fmt.Errorf("data set %q: %w", name, err)
	}
	about := describe(files)
	about.Name = name
	if files.Transparent && about.HasPhotos() {
		about.Photos.Background = string(o.background())
	}
	d := divider{about: about, files: files, o: o}
	if err := d.divide(ctx); err != nil {
		return source{}, errors.Join(fmt.Errorf("data set %q: %w", name, err), files.Close())
	}
	return d.source(), nil
}

// divide makes the splits that the options ask for.
func (d *divider) divide(ctx context.Context) error {
	o, files := d.o, &d.files
	if o.Whole && files.Test.Len() == 0 {
		files.Train, files.Test = formats.Examples{}, files.Train
	}
	if d.about.whole = o.Whole && files.Train.Len() == 0; d.about.whole {
		return nil
	}
	val := max(int(o.Val), 0)
	if files.Test.Len() > 0 {
		val = cmp.Or(val, o.Validation)
	} else if err := d.setTestAside(ctx, Aside{Of10000: cmp.Or(o.Validation, defaultValidation), Seed: o.Seed}); err != nil {
		return err
	}
	if o.Shuffle {
		d.shuffle(o.Seed)
	}
	if val == 0 {
		return nil
	}
	return d.setValAside(ctx, Aside{Of10000: val, Seed: o.Seed})
}

func newSource(about Manifest, files formats.Set, p Progress) source {
	return source{
		about: about, splits: map[string]examples{Train: files.Train, Val: files.Val, Test: files.Test}, progress: p, files: files,
		census: newCensus(files.Train.Len() + files.Val.Len() + files.Test.Len()),
	}
}

// open returns the set, in memory if it has at most memory bytes. It closes the source's
// files unless the set needs them.
func (s source) open(ctx context.Context, memory int64) (set *Set, err error) {
	m, err := s.plan()
	switch {
	case err != nil:
	case m.Bytes() <= memory:
		set, err = s.resident(ctx)
	default:
		set, err = s.large(ctx, memory)
	}
	if err != nil || set.close == nil {
		err = errors.Join(err, s.files.Close())
	}
	if err != nil {
		return nil, err
	}
	s.explain(set)
	return set, nil
}

// explain gives a set that was built from s all that its manifest does not say.
func (s source) explain(set *Set) {
	set.Notes, set.testFolder, set.names, set.Regrouped = slices.Clip(s.files.Notes), s.files.TestFolder, s.names(), s.regrouped
	set.noteCopies(s.census)
}

// names returns a function that gives the names of the files, and holds nothing else of them.
func (s source) names() func() (fileNames, error) {
	names := fileNames{Train: s.files.Train.Files, Val: s.files.Val.Files, Test: s.files.Test.Files}
	return func() (fileNames, error) { return names, nil }
}

// describe returns the part of a manifest that is known before the examples are
// read.
func describe(s formats.Set) Manifest {
	m := Manifest{Classes: s.Classes, ClassNames: s.ClassNames, Channels: s.Channels, Height: s.Height, Width: s.Width, Photos: job.Reduction{Side: s.Side}}
	if s.LabelSets != nil {
		m.Target, m.LabelSets = job.TargetSeveral, s.LabelSets
	}
	return m
}

// resident reads the whole set into memory.
func (s source) resident(ctx context.Context) (*Set, error) {
	var lock sync.Mutex
	parts := map[string][]byte{}
	m, err := s.build(ctx, func(_ int, shard Shard, b []byte) error {
		lock.Lock()
		defer lock.Unlock()
		parts[shard.SHA256] = b
		return nil
	})
	if err != nil {
		return nil, err
	}
	return FromShards(m, func(sha digest.Sum) ([]byte, error) { return parts[sha.String()], nil })
}

// large reads the whole set once for its manifest, and again when examples are
// needed.
func (s source) large(ctx context.Context, memory int64) (*Set, error) {
	m, err := s.build(ctx, func(int, Shard, []byte) error { return nil })
	if err != nil {
		return nil, err
	}
	s.census = nil // the set need not hold it
	set, err := openLarge(m, memory, ownFiles{s, m})
	if err == nil {
		set.close = s.files.Close
		set.labels = map[string][]int32{Train: s.files.Train.Labels, Val: s.files.Val.Labels, Test: s.files.Test.Labels}
	}
	return set, err
}

// shardReader reads the shards of a set from this machine's disk.
type shardReader interface {
	// shard returns a shard's bytes after checking them.
	shard(Shard) ([]byte, error)
	// example is ExampleSource.ReadExample.
	example(s Shard, i int, pixels []byte) error
}

// openLarge returns a set that holds at most about memory bytes, and reads its
// examples from files when they are needed.
func openLarge(m Manifest, memory int64, from shardReader) (*Set, error) {
	ctx, fail := context.WithCancelCause(context.Background())
	source := &fileSource{shardReader: from, shards: map[digest.Sum]Shard{}, fail: fail}
	lazy, err := Lazily(ctx, m, max(memory, m.IndexBytes()), source)
	if err != nil {
		return nil, err
	}
	for _, s := range m.Shards {
		source.shards[s.Digest()] = s
	}
	set := lazy.Set()
	set.stored, set.source = from.shard, source
	return set, nil
}

// fileSource ends a lazy set at its first error: the files are not restored while
// this process runs.
type fileSource struct {
	shardReader
	shards map[digest.Sum]Shard
	fail   func(error)
}

func (f *fileSource) Get(_ context.Context, sha digest.Sum) ([]byte, error) {
	return f.shard(f.shards[sha])
}

func (f *fileSource) ReadExample(_ context.Context, s Shard, i int, pixels []byte) error {
	return f.example(s, i, pixels)
}

func (f *fileSource) Trouble(err error) { f.fail(err) }

// ownFiles makes shards from the files of a set in its own format.
type ownFiles struct {
	source
	manifest Manifest
}

func (f ownFiles) shard(s Shard) ([]byte, error) {
	b, err := f.encodeShard(f.manifest, s)
	if err == nil && digest.Of(b) != s.Digest() {
		err = formats.ErrChanged
	}
	if err != nil {
		return nil, fmt.Errorf("data set %q: %w", f.manifest.Name, err)
	}
	return b, nil
}

func (f ownFiles) example(s Shard, i int, pixels []byte) error {
	_, err := f.splits[s.Split].Read(s.First+i, pixels)
	return err
}
