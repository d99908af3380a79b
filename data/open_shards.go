package data

import (
	"context"
	"fmt"

	"convoy/digest"
	"convoy/internal/system/host"
)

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
	if err := m.tooLargeInShards(window, limit); err != nil && lazy.shards.singly == nil {
		return nil, nil, err
	}
	return lazy.Set(), lazy, nil
}
