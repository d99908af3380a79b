package core

import (
	"bytes"
	"errors"
	"iter"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"convoy/digest"
	"convoy/internal/data/dataset"
	"convoy/internal/data/store"
	"convoy/internal/system/platform"
	"convoy/internal/test/datafiles"
)

// counted is a split whose example i is all bytes i, of label i modulo 7.
type counted struct{ n, size int }

func (c counted) Len() int { return c.n }

func (c counted) Example(i int, pixels []byte) int {
	copy(pixels, bytes.Repeat([]byte{byte(i)}, c.size))
	return i % 7
}

// bigImages is a set of two training shards and one test shard.
func bigImages(t testing.TB) *Set {
	t.Helper()
	const size = 3 * 500 * 500
	about := Manifest{Name: "big", Classes: 7, ClassNames: strings.Split("abcdefg", ""), Channels: 3, Height: 500, Width: 500}
	set, err := Import(about, counted{7, size}, counted{2, size})
	if err != nil {
		t.Fatal(err)
	}
	return set
}

func TestShards(t *testing.T) {
	set := bigImages(t)
	if n := len(set.Manifest.Shards); n != 3 {
		t.Fatalf("%d shards, want 3", n)
	}
	stored := openStore(t)
	if lacking := stored.Lacking(set.Manifest); len(lacking) != 3 {
		t.Errorf("an empty store lacks %d of 3 shards", len(lacking))
	}
	for shard, b := range shardsOfSet(t, set) {
		if len(b) != shard.Bytes || len(b) > 4<<20 {
			t.Errorf("shard of %d bytes, manifest says %d", len(b), shard.Bytes)
		}
		if err := stored.Put(shard.Digest(), b); err != nil {
			t.Fatal(err)
		}
	}
	if lacking := stored.Lacking(set.Manifest); len(lacking) != 0 {
		t.Errorf("a full store lacks %d shards", len(lacking))
	}
	again, err := FromShards(set.Manifest, stored.Get)
	if err != nil {
		t.Fatal(err)
	}
	datafiles.SameExamples(t, set.Train, again.Train, set.Manifest.ImageBytes())
	datafiles.SameExamples(t, set.Test, again.Test, set.Manifest.ImageBytes())
	second, err := Import(Manifest{
		Name: "big", Classes: 7, ClassNames: set.Manifest.ClassNames, Channels: 3, Height: 500, Width: 500,
	}, again.Train, again.Test)
	if err != nil || second.Manifest.Digest() != set.Manifest.Digest() {
		t.Errorf("imported from shards: %v, digest %v, want %v", err, second.Manifest.Digest(), set.Manifest.Digest())
	}
}

// shardsOfSet yields the shards of a set.
func shardsOfSet(t testing.TB, set *Set) iter.Seq2[Shard, []byte] {
	return func(yield func(Shard, []byte) bool) {
		for _, shard := range set.Manifest.Shards {
			b, err := set.Shard(shard)
			if err != nil {
				t.Fatal(err)
			}
			if !yield(shard, b) {
				return
			}
		}
	}
}

func TestImportChecksLabels(t *testing.T) {
	for _, classes := range []int{1, 6} {
		_, err := Import(Manifest{Name: "c", Classes: classes, Channels: 1, Height: 1, Width: 1}, counted{9, 1}, counted{9, 1})
		datafiles.CheckError(t, err, []string{"train example", "label"})
	}
	_, err := Import(Manifest{Name: "c", Classes: 7, Channels: 1, Height: 1, Width: 1}, counted{0, 1}, counted{9, 1})
	datafiles.CheckError(t, err, []string{"train is 0"})
}

func TestFromShardsErrors(t *testing.T) {
	set := bigImages(t)
	first, err := set.Shard(set.Manifest.Shards[0])
	if err != nil {
		t.Fatal(err)
	}
	missing := errors.New("gone")
	for name, c := range map[string]struct {
		get  func() ([]byte, error)
		want string
	}{
		"missing":   {func() ([]byte, error) { return nil, missing }, "gone"},
		"short":     {func() ([]byte, error) { return first[:100], nil }, "has 100 bytes"},
		"damaged":   {func() ([]byte, error) { b := bytes.Clone(first); b[5000] ^= 1; return b, nil }, "was damaged"},
		"no header": {func() ([]byte, error) { return make([]byte, len(first)), nil }, "not what its manifest says"},
		"bad label": {func() ([]byte, error) { b := bytes.Clone(first); b[len(b)-2] = 7; return b, nil }, "has label 7"},
	} {
		t.Run(name, func(t *testing.T) {
			m := set.Manifest
			m.Shards = append([]Shard(nil), m.Shards...)
			if b, err := c.get(); err == nil && name != "damaged" {
				m.Shards[0].SHA256 = digest.Of(b).String() // wrong in itself, not on the way
			}
			_, err := FromShards(m, func(digest.Sum) ([]byte, error) { return c.get() })
			datafiles.CheckError(t, err, []string{c.want})
		})
	}
}

func openStore(t testing.TB) *Store {
	t.Helper()
	stored, err := OpenStore(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	return stored
}

func TestStore(t *testing.T) {
	stored := openStore(t)
	content := []byte("some content")
	sum := digest.Of(content)
	if _, err := stored.Get(sum); !errors.Is(err, ErrMissing) || stored.Has(sum) {
		t.Errorf("get from an empty store: %v", err)
	}
	datafiles.CheckError(t, stored.Put(sum, []byte("other")), []string{"has digest", "send it again"})
	for range 2 {
		if err := stored.Put(sum, content); err != nil {
			t.Fatal(err)
		}
	}
	if b, err := stored.Get(sum); err != nil || !bytes.Equal(b, content) || !stored.Has(sum) {
		t.Errorf("got %q, %v", b, err)
	}

	path := stored.dir.Path(store.Shards, sum)
	for name, damaged := range map[string][]byte{"bit": []byte("some_content"), "short": content[:3], "long": make([]byte, MaxShardBytes+1)} {
		if err := os.WriteFile(path, damaged, 0o644); err != nil {
			t.Fatal(err)
		}
		_, err := stored.Get(sum)
		datafiles.CheckError(t, err, []string{path, "damaged", "fetch it again"})
		if !errors.Is(err, ErrMissing) || stored.Has(sum) {
			t.Errorf("%s: a damaged file still counts: %v", name, err)
		}
	}
	if err := os.WriteFile(path, content[:3], 0o644); err != nil {
		t.Fatal(err)
	}
	if err := stored.Put(sum, content); err != nil {
		t.Fatal(err)
	}
	if b, err := stored.Get(sum); err != nil || !bytes.Equal(b, content) {
		t.Errorf("put over a damaged file: got %q, %v", b, err)
	}
	if files, err := filepath.Glob(filepath.Join(string(stored.dir), "*", platform.TempPrefix+"*")); err != nil || len(files) != 0 {
		t.Errorf("temporary files are left: %v %v", files, err)
	}
}

func TestStoreManifest(t *testing.T) {
	stored, m := openStore(t), bigImages(t).Manifest
	if _, err := stored.Manifest(m.Digest()); !errors.Is(err, ErrMissing) {
		t.Errorf("manifest of an empty store: %v", err)
	}
	if err := stored.PutManifest(m); err != nil {
		t.Fatal(err)
	}
	if got, err := stored.Manifest(m.Digest()); err != nil || got.Digest() != m.Digest() {
		t.Errorf("got %v, %v", got, err)
	}
	m.Train++
	datafiles.CheckError(t, stored.PutManifest(m), []string{"shards hold 7 training"})
}

func TestStoreSweep(t *testing.T) {
	stored := openStore(t)
	stale := filepath.Join(string(stored.dir), store.Shards, platform.TempPrefix+"123")
	if err := os.WriteFile(stale, []byte("half"), 0o644); err != nil {
		t.Fatal(err)
	}
	if err := stored.Put(digest.Of(nil), nil); err != nil {
		t.Fatal(err)
	}
	if err := stored.Sweep(); err != nil {
		t.Fatal(err)
	}
	if _, err := os.Stat(stale); !errors.Is(err, os.ErrNotExist) || !stored.Has(digest.Of(nil)) {
		t.Errorf("after a sweep: %v, shard %v", err, stored.Has(digest.Of(nil)))
	}
}

func TestStoreTrim(t *testing.T) {
	stored := openStore(t)
	var sums []digest.Sum
	for i := range 4 {
		content := bytes.Repeat([]byte{byte(i)}, 100)
		sums = append(sums, digest.Of(content))
		if err := stored.Put(sums[i], content); err != nil {
			t.Fatal(err)
		}
		put := time.Unix(int64(1000+i), 0) // file systems may be coarse
		if err := os.Chtimes(stored.dir.Path(store.Shards, sums[i]), put, put); err != nil {
			t.Fatal(err)
		}
	}
	for _, c := range []struct {
		limit int64
		left  [4]bool
	}{{400, [4]bool{true, true, true, true}}, {399, [4]bool{false, true, true, true}}, {100, [4]bool{false, false, false, true}}, {0, [4]bool{}}} {
		if err := stored.Trim(c.limit); err != nil {
			t.Fatal(err)
		}
		for i, sum := range sums {
			if stored.Has(sum) != c.left[i] {
				t.Errorf("trimmed to %d bytes: shard %d is there: %v", c.limit, i, stored.Has(sum))
			}
		}
	}
}

func TestStoreConcurrently(t *testing.T) {
	stored := openStore(t)
	content := bytes.Repeat([]byte("x"), 100_000)
	var wg sync.WaitGroup
	for range 8 {
		wg.Go(func() {
			if err := stored.Put(digest.Of(content), content); err != nil {
				t.Error(err)
			}
			if _, err := stored.Get(digest.Of(content)); err != nil {
				t.Error(err)
			}
		})
	}
	wg.Wait()
}

// TestDivide: a set whose manifest would be too long takes larger shards, or is
// refused, without listing them first.
func TestDivide(t *testing.T) {
	for name, c := range map[string]struct {
		train, side int
		shard       int // bytes at most, 0 for a refusal
	}{
		"usual":        {60_000, 28, shardTarget},
		"photographs":  {800_000, 512, 2 * shardTarget},
		"larger still": {maxExamples, 1000, 0},
	} {
		m := Manifest{Name: "x", Classes: 2, Channels: 3, Height: c.side, Width: c.side, Train: c.train, Test: 1}
		err := m.divide(0, dataset.Set{})
		if c.shard == 0 {
			datafiles.CheckError(t, err, []string{"more than a manifest can list"})
			continue
		}
		if err != nil || m.Shards[0].Bytes > c.shard || m.Shards[0].Bytes < c.shard/2 {
			t.Errorf("%s: first shard %+v, %v, want about %d bytes", name, m.Shards[0], err, c.shard)
		}
	}
}
