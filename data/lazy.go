package data

import (
	"cmp"
	"context"
	"slices"
	"sort"
	"sync"
	"time"

	"convoy/digest"
	"convoy/internal/system/panics"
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
	ctx    context.Context // context of all loads
	shards *shardCache

	lock   sync.Mutex
	ahead  sync.WaitGroup
	asking bool // a Prefetch is running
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
	return &Lazy{ctx: ctx, shards: newShardCache(m, limit, source)}, nil
}

// Set returns the set. Its examples are valid until ctx ends.
func (l *Lazy) Set() *Set {
	m := l.shards.manifest
	of := func(split string) *lazySplit {
		from := func(rank int) int {
			return sort.Search(len(m.Shards), func(i int) bool { return slices.Index(splits, m.Shards[i].Split) >= rank })
		}
		low, high := from(slices.Index(splits, split)), from(slices.Index(splits, split)+1)
		return &lazySplit{l, low, m.Shards[low:high], m.Len(split)}
	}
	set := setOf(m, func(split string) records { return of(split) })
	set.life = l.ctx
	if m.HasPhotos() {
		set.stored = func(s Shard) ([]byte, error) {
			split := of(s.Split)
			p, err := l.shards.whole(l.ctx, split.base+split.holder(s.First))
			return slices.Clone(p.pixels), cmp.Or(set.Err(), err)
		}
	}
	return set
}

// lazySplit is a split of a lazy set. base is the index of its first shard.
type lazySplit struct {
	lazy   *Lazy
	base   int
	shards []Shard
	n      int
}

func (s *lazySplit) Len() int { return s.n }

func (s *lazySplit) Example(i int, pixels []byte) int {
	_, label := s.record(i, pixels[:s.lazy.shards.manifest.ImageBytes()])
	return label
}

func (s *lazySplit) record(i int, buffer []byte) ([]byte, int) {
	k := s.holder(i)
	return s.lazy.shards.record(s.lazy.ctx, s.base+k, i-s.shards[k].First, buffer)
}

func (s *lazySplit) labels(ctx context.Context) ([]int32, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(s.lazy.ctx, cancel)()
	labels := make([]int32, 0, s.n)
	for k := range s.shards {
		var err error
		if labels, err = s.lazy.shards.appendLabels(ctx, labels, s.base+k); err != nil {
			return nil, err
		}
	}
	return labels, nil
}

// holder returns which of the split's shards has example i.
func (s *lazySplit) holder(i int) int {
	return sort.Search(len(s.shards), func(k int) bool { return s.shards[k].First > i }) - 1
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
	l.ahead.Go(func() {
		_ = panics.Catch(func() { // the goroutine that needs the shard meets it again
			for _, at := range shards {
				if _, err := l.shards.whole(l.ctx, at); err != nil {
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
func (l *Lazy) Wait() { l.ahead.Wait() }

// retryPause is the pause between two attempts to load a shard.
const retryPause = time.Second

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
func (m Manifest) IndexBytes() int64 {
	if m.HasPhotos() {
		return int64(m.examples()) * (markBytes + offsetBytes)
	}
	return int64(m.examples()) * markBytes
}
