package core

import (
	"context"
	"sync"

	"convoy/digest"
	"convoy/internal/data/shard"
	"convoy/internal/lists"
	"convoy/internal/system/failure"
)

// Lazy is a set that loads a shard when one of its examples is needed. It keeps
// the most recently used shards in memory, up to a limit in bytes. Shards that
// are being loaded, or still read after their removal, need memory beyond the
// limit.
//
// If its source is an ExampleSource, it loads each shard only once, to check its
// digest and to note a checksum of each example. After that it reads single
// examples of the shards that are not in memory, and compares their checksums.
// So any order of the examples is cheap, and damage is found before it is used.
type Lazy struct {
	ctx      context.Context // context of all loads
	manifest *Manifest
	shards   *shard.Cache

	lock        sync.Mutex
	prefetching sync.WaitGroup
	asking      bool // a Prefetch is running
}

// Source provides the shards of a lazy set. Its methods must be safe for
// concurrent use.
type Source interface {
	// Get returns a shard's bytes. The caller owns them.
	Get(ctx context.Context, sha digest.Sum) ([]byte, error)
	// Trouble receives the error of a failed load. The load is then retried.
	Trouble(error)
}

// ExampleSource is a Source that can read one example for much less than a
// shard.
type ExampleSource interface {
	Source
	// ReadExample fills pixels with example i of a shard, counted from the
	// shard's first. It need not check them. If it fails or the pixels are
	// wrong, Get is called. They are len(pixels) bytes at s.Offset(i), which
	// for photos are the stored ones.
	ReadExample(ctx context.Context, s Shard, i int, pixels []byte) error
}

// Lazily returns a set whose shards come from source. Reading an example waits
// for its shard until ctx ends. After that, examples are invalid, so callers
// must check ctx after reading.
//
// limit is in bytes. Examples are read singly only if Manifest.IndexBytes fit
// into it.
func Lazily(ctx context.Context, m Manifest, limit int64, source Source) (*Lazy, error) {
	if err := m.Check(); err != nil {
		return nil, err
	}
	from := shard.Source{
		Get:     func(ctx context.Context, e shard.Entry) ([]byte, error) { return source.Get(ctx, shardOf(e).Digest()) },
		Trouble: source.Trouble,
	}
	if singly, can := source.(ExampleSource); can && m.IndexBytes() <= limit {
		from.ReadAt = func(ctx context.Context, e shard.Entry, i, offset int, image []byte) error {
			s := shardOf(e)
			s.asked = offset
			return singly.ReadExample(ctx, s, i, image)
		}
	}
	return newLazy(ctx, m, limit, from), nil
}

func newLazy(ctx context.Context, m Manifest, limit int64, from shard.Source) *Lazy {
	if from.ReadAt != nil {
		limit -= m.IndexBytes()
	}
	return &Lazy{ctx: ctx, manifest: &m, shards: shard.NewCache(m.format(), lists.Map(m.Shards, Shard.entry), limit, from)}
}

// openLarge returns a set that holds at most about memory bytes, and reads its examples from this
// machine's files when they are needed. from.Get must check its shard. The set ends at its first
// error, because the files are not restored while this process runs.
func openLarge(m Manifest, memory int64, from shard.Source) *Set {
	ctx, fail := context.WithCancelCause(context.Background())
	from.Trouble = fail
	lazy := newLazy(ctx, m, max(memory, m.IndexBytes()), from)
	set := lazy.Set()
	set.cache, set.stored = lazy.shards, func(s Shard) ([]byte, error) { return from.Get(ctx, s.entry()) }
	return set
}

// Set returns the set. Its examples are valid until ctx ends.
func (l *Lazy) Set() *Set {
	set := setOf(*l.manifest, func(split string) *shard.Split { return l.shards.Split(l.ctx, split) })
	set.life = l.ctx
	return set
}

// Prefetch starts to load the missing shards, one after the other, and returns
// immediately. If an earlier Prefetch is still running, or the set's context has
// ended, it does nothing and returns false.
func (l *Lazy) Prefetch(shards []int) bool {
	l.lock.Lock()
	defer l.lock.Unlock()
	if l.asking || l.ctx.Err() != nil {
		return false
	}
	l.asking = true
	l.prefetching.Go(func() {
		_ = failure.CatchPanic(func() { // the goroutine that needs the shard meets it again
			for _, at := range shards {
				if _, err := l.shards.Load(l.ctx, at); err != nil {
					break
				}
			}
		})
		l.lock.Lock()
		l.asking = false
		l.lock.Unlock()
	})
	return true
}

// Wait waits for a running Prefetch. ctx must have ended, so that no other can
// start.
func (l *Lazy) Wait() { l.prefetching.Wait() }

// Needs returns how many bytes of shards a worker must hold to follow an order
// with this window without reading single examples: two windows and what is
// loaded ahead.
func (m Manifest) Needs(window int) int64 {
	largest := 0
	for _, s := range m.Shards {
		largest = max(largest, s.Bytes)
	}
	return int64(3*window) * int64(largest)
}

// IndexBytes returns the memory that a lazy set needs to read single examples.
func (m Manifest) IndexBytes() int64 { return m.format().IndexBytes(StoredExamples(m)) }
