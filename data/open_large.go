package data

import (
	"context"
	"fmt"

	"convoy/data/internal/formats"

	"convoy/digest"
)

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

// fileSource ends a lazy set at its first error: nobody restores the files while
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
	b, err := encodeShard(f.manifest, s, f.split(s.Split))
	if err == nil && digest.Of(b) != s.Digest() {
		err = formats.ErrChanged
	}
	if err != nil {
		return nil, fmt.Errorf("data set %q: %w", f.manifest.Name, err)
	}
	return b, nil
}

func (f ownFiles) example(s Shard, i int, pixels []byte) error {
	_, err := f.split(s.Split).Read(s.First+i, pixels)
	return err
}
