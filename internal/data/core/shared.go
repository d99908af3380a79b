package core

import (
	"context"
	"maps"
	"slices"

	"convoy/digest"
	"convoy/internal/data/shard"
)

// Shared opens sets for several workers in one process, which then share one
// copy of each. It is safe for concurrent use.
type Shared struct {
	source ExampleSource
	turn   chan struct{} // has an element while a goroutine uses sets
	sets   map[digest.Sum]*sharedSet
}

// sharedSet is a set in memory, or the shards of a lazy one.
type sharedSet struct {
	set    *Set
	shards *shard.Cache
	bytes  int64
	lives  []context.Context // the contexts of the callers that opened it
}

// NewShared returns a Shared whose sets come from source.
func NewShared(source ExampleSource) *Shared {
	return &Shared{source: source, turn: make(chan struct{}, 1), sets: map[digest.Sum]*sharedSet{}}
}

// Open is like OpenShards. memory is the bytes that all sets may have together,
// but each gets its IndexBytes. A set stays in memory after life has ended,
// until another one is opened.
func (s *Shared) Open(ctx, life context.Context, m Manifest, memory int64) (*Set, *Lazy, error) {
	select {
	case s.turn <- struct{}{}:
		defer func() { <-s.turn }()
	case <-ctx.Done():
		return nil, nil, ctx.Err()
	}
	sum := m.Digest()
	if s.sets[sum] == nil {
		limit := max(s.free(memory), m.IndexBytes())
		set, lazy, err := OpenShards(ctx, life, m, 0, limit, s.source)
		if err != nil {
			return nil, nil, err
		}
		if lazy == nil {
			s.sets[sum] = &sharedSet{set: set, bytes: m.Bytes()}
		} else {
			s.sets[sum] = &sharedSet{shards: lazy.shards, bytes: limit}
		}
	}
	one := s.sets[sum]
	one.lives = append(living(one.lives), life)
	if one.set != nil {
		return one.set, nil, nil
	}
	lazy := &Lazy{ctx: life, manifest: &m, shards: one.shards}
	return lazy.Set(), lazy, nil
}

// free drops the sets that are not in use, and returns the memory for another.
func (s *Shared) free(memory int64) int64 {
	maps.DeleteFunc(s.sets, func(_ digest.Sum, one *sharedSet) bool { return len(living(one.lives)) == 0 })
	for _, one := range s.sets {
		memory -= one.bytes
	}
	return min(memory, MaxResidentBytes)
}

func living(all []context.Context) []context.Context {
	return slices.DeleteFunc(slices.Clone(all), func(life context.Context) bool { return life.Err() != nil })
}
