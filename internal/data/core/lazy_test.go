package core

import (
	"bytes"
	"context"
	"errors"
	"os"
	"reflect"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"convoy/internal/data/digits"
	"convoy/internal/data/store"

	"convoy/internal/test/datafiles"

	"convoy/digest"
)

// shelf is a source that counts, and fails as often as it is told to.
type shelf struct {
	shards   map[digest.Sum][]byte
	gets     atomic.Int64
	failures atomic.Int64
	told     atomic.Int64
}

func (s *shelf) Get(_ context.Context, sha digest.Sum) ([]byte, error) {
	s.gets.Add(1)
	if s.failures.Add(-1) >= 0 {
		return nil, errors.New("away")
	}
	return bytes.Clone(s.shards[sha]), nil
}

func (s *shelf) Trouble(error) { s.told.Add(1) }

// lazyImages is bigImages with its shards on a shelf.
func lazyImages(t *testing.T, ctx context.Context, limit int64) (*Set, *Lazy, *shelf) {
	t.Helper()
	set := bigImages(t)
	source := &shelf{shards: map[digest.Sum][]byte{}}
	for shard, b := range shardsOfSet(t, set) {
		source.shards[shard.Digest()] = b
	}
	l, err := Lazily(ctx, set.Manifest, limit, source)
	if err != nil {
		t.Fatal(err)
	}
	return set, l, source
}

// heldBytes returns the size of the shards in a lazy set's cache.
func heldBytes(l *Lazy) int64 { return reflect.ValueOf(l.shards).Elem().FieldByName("bytes").Int() }

func TestLazy(t *testing.T) {
	for limit, wantGets := range map[int64]int64{
		1 << 30: 3,  // each shard once
		1:       12, // one at a time, by a reader that changes between them
	} {
		set, l, source := lazyImages(t, context.Background(), limit)
		lazy := l.Set()
		datafiles.SameExamples(t, set.Train, lazy.Train, set.Manifest.ImageBytes())
		datafiles.SameExamples(t, set.Test, lazy.Test, set.Manifest.ImageBytes())
		if n := source.gets.Load(); n != 3 {
			t.Errorf("limit %d: %d shards were loaded in order, want 3", limit, n)
		}
		pixels := make([]byte, set.Manifest.ImageBytes())
		for i := range 9 {
			lazy.Train.Example(i%2*6, pixels)
		}
		if n := source.gets.Load(); n != wantGets {
			t.Errorf("limit %d: %d shards were loaded, want %d", limit, n, wantGets)
		}
		if heldBytes(l) > max(limit, int64(set.Manifest.Shards[0].Bytes)) {
			t.Errorf("limit %d: %d bytes are held", limit, heldBytes(l))
		}
	}
}

// TestLazyConcurrently reads everything from several goroutines, with room for
// one shard.
func TestLazyConcurrently(t *testing.T) {
	set, l, _ := lazyImages(t, context.Background(), 1)
	lazy := l.Set()
	var all sync.WaitGroup
	for range 4 {
		all.Go(func() { datafiles.SameExamples(t, set.Train, lazy.Train, set.Manifest.ImageBytes()) })
		l.Prefetch([]int{2, 0})
	}
	all.Wait()
	l.Wait()
}

func TestLazyPrefetch(t *testing.T) {
	set, l, source := lazyImages(t, context.Background(), 1<<30)
	l.Prefetch([]int{1, 2})
	l.Wait()
	if n := source.gets.Load(); n != 2 {
		t.Errorf("%d shards were loaded ahead, want 2", n)
	}
	datafiles.SameExamples(t, set.Test, l.Set().Test, set.Manifest.ImageBytes())
	if n := source.gets.Load(); n != 2 {
		t.Errorf("%d shards were loaded, want 2: the test shard was loaded ahead", n)
	}
}

// TestLazyTrouble: a shard that cannot be had, or is damaged, is tried again
// until it is there, or until the context ends.
func TestLazyTrouble(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithCancel(context.Background())
		set, l, source := lazyImages(t, ctx, 1<<30)
		source.failures.Store(3)
		datafiles.SameExamples(t, set.Train, l.Set().Train, set.Manifest.ImageBytes())
		if n := source.told.Load(); n != 3 {
			t.Errorf("%d troubles were told, want 3", n)
		}
		source.shards[set.Manifest.Shards[2].Digest()][5000] ^= 1
		var done atomic.Bool
		go func() {
			l.Set().Test.Example(0, make([]byte, set.Manifest.ImageBytes()))
			done.Store(true)
		}()
		synctest.Wait()
		if done.Load() || source.told.Load() != 4 {
			t.Errorf("a damaged shard was taken, or not told: %d troubles", source.told.Load())
		}
		cancel()
		synctest.Wait()
		if !done.Load() {
			t.Error("still waiting for a shard after the context has ended")
		}
		l.Prefetch([]int{0})
		l.Wait()
	})
}

// files is a shelf that also gives single examples, from a store on disk. It
// repairs the store when a whole shard is asked for.
type files struct {
	*shelf
	store *Store
	reads atomic.Int64
}

func (f *files) Get(ctx context.Context, sha digest.Sum) ([]byte, error) {
	b, err := f.shelf.Get(ctx, sha)
	if err != nil {
		return nil, err
	}
	return b, f.store.Put(sha, b)
}

func (f *files) ReadExample(_ context.Context, s Shard, i int, pixels []byte) error {
	f.reads.Add(1)
	return f.store.ReadAt(s.Digest(), pixels, s.Offset(i))
}

// smallShards returns 60 and 10 digits in shards of five, and their files.
func smallShards(t *testing.T, name string) (*Set, *files) {
	t.Helper()
	about := Manifest{Name: name, Classes: 10, Channels: 1, Height: 28, Width: 28}
	set, err := ImportInShards(about, beginning{Digits().Train, 60}, beginning{Digits().Test, 10}, 4<<10)
	if err != nil {
		t.Fatal(err)
	}
	source := &files{shelf: &shelf{shards: map[digest.Sum][]byte{}}}
	if source.store, err = OpenStore(t.TempDir()); err != nil {
		t.Fatal(err)
	}
	for shard, b := range shardsOfSet(t, set) {
		source.shards[shard.Digest()] = b
	}
	return set, source
}

// sameShuffled compares the training examples in the order of an epoch.
func sameShuffled(t *testing.T, want, got *Set, epoch int) {
	t.Helper()
	order := NewOrder(want.Manifest, 0, 1, epoch)
	a, b := make([]byte, digits.Size), make([]byte, digits.Size)
	for k := range want.Train.Len() {
		if i := order.At(k); want.Train.Example(i, a) != got.Train.Example(i, b) || !bytes.Equal(a, b) {
			t.Errorf("epoch %d: example %d differs", epoch, i)
		}
	}
}

// TestLazySingleExamples: with room for two of twelve shards, shuffled epochs
// load each shard once. Damaged, cut and missing files are loaded again.
func TestLazySingleExamples(t *testing.T) {
	set, source := smallShards(t, "some")
	got, lazy, err := OpenShards(t.Context(), t.Context(), set.Manifest, 0, 9<<10, source)
	if err != nil {
		t.Fatal(err)
	}
	sameShuffled(t, set, got, 0)
	sameShuffled(t, set, got, 1)
	if gets, held := source.gets.Load(), heldBytes(lazy); gets != 12 || source.reads.Load() == 0 || held > 9<<10 {
		t.Errorf("%d shards loaded, %d examples read, %d bytes held: want 12, some, and at most 9 kB", gets, source.reads.Load(), held)
	}
	for at, s := range set.Manifest.Shards {
		path, b := source.store.dir.Path(store.Shards, s.Digest()), bytes.Clone(source.shards[s.Digest()])
		b[s.Offset(at%5)+300] ^= 1
		b[len(b)-2] ^= 1 // a label
		switch at % 3 {
		case 0:
			err = os.WriteFile(path, b, 0o644)
		case 1:
			err = os.WriteFile(path, b[:1000], 0o644)
		default:
			err = os.RemoveAll(path)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	sameShuffled(t, set, got, 2)
	datafiles.SameExamples(t, set.Test, got.Test, digits.Size)
}

// TestShared: workers share a set that fits and one that does not, each for its
// own life, and an unused set makes room for the next.
func TestShared(t *testing.T) {
	set, source := smallShards(t, "some")
	other := set.Manifest
	other.Name = "other"
	shared := NewShared(source)
	open := func(life context.Context, m Manifest, wantLazy bool) *Set {
		got, lazy, err := shared.Open(t.Context(), life, m, set.Manifest.Bytes()+9<<10)
		if err != nil || (lazy != nil) != wantLazy {
			t.Fatalf("%s: lazy %t, %v", m.Name, lazy != nil, err)
		}
		return got
	}
	first, end := context.WithCancel(t.Context())
	if one, other := open(first, set.Manifest, false), open(first, set.Manifest, false); one != other || source.gets.Load() != 14 {
		t.Errorf("two workers loaded %d shards, want one copy of 14", source.gets.Load())
	}
	second, endSecond := context.WithCancel(t.Context())
	a, b := open(first, other, true), open(second, other, true)
	sameShuffled(t, set, a, 0)
	end()
	sameShuffled(t, set, b, 1)
	if n := source.gets.Load(); n != 14+12 {
		t.Errorf("two workers loaded %d shards of a lazy set, want 12", n-14)
	}
	endSecond()
	other.Name = "third"
	open(t.Context(), other, false)
}
