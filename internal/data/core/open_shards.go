package core

import (
	"context"
	"fmt"

	"convoy/digest"
	"convoy/internal/data/check"
	"convoy/internal/data/shard"
	"convoy/internal/numeric/threads"
	"convoy/internal/system/host"
)

// MaxResidentBytes is the maximum size of a set that FromShards holds in
// memory.
const MaxResidentBytes = 8 << 30

// FromShards makes a set from shards. get returns a shard by its digest, from a
// Store or a cluster. FromShards calls it once for each shard, in the
// manifest's order. It checks all shards and holds them in memory, so reading
// an example cannot fail. The set owns the bytes that get returns.
func FromShards(m Manifest, get func(sha digest.Sum) ([]byte, error)) (*Set, error) {
	return fromShards(m, nil, func(at int) ([]byte, error) { return get(m.Shards[at].Digest()) })
}

// fromShards also adds the shards to c. get takes a shard's index.
func fromShards(m Manifest, c *check.Census, get func(at int) ([]byte, error)) (*Set, error) {
	if err := m.Check(); err != nil {
		return nil, err
	}
	if n := m.Bytes(); n > MaxResidentBytes {
		return nil, fmt.Errorf("data set %q has %d bytes: at most %d are held in memory, use a smaller set", m.Name, n, int64(MaxResidentBytes))
	}
	if err := host.Afford(fmt.Sprintf("data set %q", m.Name), m.Bytes(), ""); err != nil {
		return nil, err
	}
	held, contents := make([]*shard.Shard, len(m.Shards)), make([][]byte, len(m.Shards))
	for first := 0; first < len(held); { // a shard for each core at a time, so that damage ends the reading early
		end, unread := first, error(nil)
		for ; end < min(first+threads.Cores(), len(held)) && unread == nil; end++ {
			contents[end], unread = get(end)
		}
		err := threads.For(context.Background(), end-first, end-first, func(k int) (err error) {
			at := first + k
			if at == end-1 && unread != nil { // the damage of an earlier shard comes first
				return fmt.Errorf("shard %.8s of %q: %w", m.Shards[at].SHA256, m.Name, unread)
			}
			if held[at], err = m.format().Decode(m.Shards[at].entry(), contents[at]); err == nil {
				c.Add(held[at])
			}
			return err
		})
		if err != nil {
			return nil, err
		}
		first = end
	}
	return setOf(m, func(split string) *shard.Split { return shard.Held(held, split) }), nil
}

// OpenBuiltin returns the built-in set. want is the manifest's digest in the
// recipe; a different digest is an error.
func OpenBuiltin(want digest.Sum) (*Set, error) {
	set := Digits()
	if have := set.Manifest.Digest(); have != want {
		return nil, fmt.Errorf("this process makes it with digest %s, the job wants %s: run the same release everywhere", have, want)
	}
	return set, nil
}

// TooLarge returns an error, with a remedy, if a process that may hold limit
// bytes of data cannot work on a job with a window of this many shards, even
// with an ExampleSource.
func (m Manifest) TooLarge(window int, limit int64) error {
	if m.IndexBytes() <= limit {
		return nil
	}
	return m.tooLargeInShards(window, limit)
}

// tooLargeInShards is TooLarge for a process that reads only whole shards.
func (m Manifest) tooLargeInShards(window int, limit int64) error {
	more := ""
	if limit < MaxResidentBytes {
		more = ", or let it hold more (--data-memory)"
	}
	switch needs := m.Needs(window); {
	case m.Bytes() <= limit:
		return nil
	case window == 0:
		return fmt.Errorf("it has %d bytes, and a worker holds %d: set data.window in the job file%s", m.Bytes(), limit, more)
	case needs > limit:
		return fmt.Errorf("a window of %d shards needs %d bytes, and a worker holds %d: lower data.window in the job file%s", window, needs, limit, more)
	}
	return nil
}

// OpenShards makes a set from shards that source provides. A set of up to limit
// bytes is held in memory, and lazy is nil. A larger set is loaded lazily,
// which needs an ExampleSource, or a job that shuffles examples within windows
// of this many shards. The lazy set is valid until life ends. A limit of 0
// means a quarter of the process's memory. The maximum is MaxResidentBytes.
func OpenShards(ctx, life context.Context, m Manifest, window int, limit int64, source Source) (set *Set, lazy *Lazy, err error) {
	if limit == 0 {
		limit = min(MaxResidentBytes, host.Memory()/4)
	}
	if m.Bytes() <= limit {
		set, err := FromShards(m, func(sha digest.Sum) ([]byte, error) { return source.Get(ctx, sha) })
		return set, nil, err
	}
	if lazy, err = Lazily(life, m, limit, source); err != nil {
		return nil, nil, err
	}
	if err := m.tooLargeInShards(window, limit); err != nil && lazy.shards.ReadAt == nil {
		return nil, nil, err
	}
	return lazy.Set(), lazy, nil
}
