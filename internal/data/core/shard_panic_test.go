package core

import (
	"context"
	"testing"

	"convoy/digest"
	"convoy/internal/data/digits"
	"convoy/internal/system/failure"
)

// buggy is the source of a set's first shard. It panics while bug is set.
type buggy struct {
	set *Set
	bug bool
}

func (s *buggy) Get(context.Context, digest.Sum) ([]byte, error) {
	if s.bug {
		panic("a bug")
	}
	return s.set.Shard(s.set.Manifest.Shards[0])
}

func (*buggy) Trouble(error) {}

// A panic while a shard is loaded reaches a reader, not the goroutine that loads ahead, and leaves
// nothing in the cache.
func TestAPanicWhileAShardLoads(t *testing.T) {
	about := Digits().Manifest
	about.Name, about.Generator = "few", 0
	set, err := ImportInShards(about, newDrawn(0, 3), newDrawn(1, 1), 1<<20)
	if err != nil {
		t.Fatal(err)
	}
	source := &buggy{set, true}
	lazy, err := Lazily(t.Context(), set.Manifest, 1<<20, source)
	if err != nil {
		t.Fatal(err)
	}
	lazy.Prefetch([]int{0})
	lazy.Wait()
	pixels := make([]byte, digits.Size)
	if caught := failure.CatchPanic(func() { lazy.Set().Train.Example(1, pixels) }); caught == nil || caught.Value != "a bug" {
		t.Errorf("the reader meets %v", caught)
	}
	source.bug = false
	if got, want := lazy.Set().Train.Example(1, pixels), set.Train.Example(1, pixels); got != want {
		t.Errorf("label %d afterwards, want %d", got, want)
	}
}
