package cluster

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"testing"

	"convoy/internal/cluster/place"
	"convoy/internal/cluster/shardstore"
	"convoy/internal/data/core"
)

type ramps int

func (r ramps) Len() int { return int(r) }

func (ramps) Example(i int, pixels []byte) int {
	for k := range pixels {
		pixels[k] = byte(i + k)
	}
	return i % 3
}

// TestShardIndexDamage changes each byte of an index in turn, and then the shard.
func TestShardIndexDamage(t *testing.T) {
	set, err := core.Import(core.Manifest{Name: "ramps", Classes: 3, Channels: 1, Height: 2, Width: 3}, ramps(3), ramps(1))
	must(t, err)
	dir, shard := t.TempDir(), set.Manifest.Shards[0]
	store, err := shardstore.OpenAllowingRecordedLocations(dir)
	must(t, err)
	content, err := set.Shard(shard)
	must(t, errors.Join(err, store.Put(shard.Digest(), content)))
	x := shardstore.NewIndex(filepath.Join(dir, "indexes"), store)
	imageOf := func(e core.StoredExample) ([]byte, error) {
		return store.ReadImage(t.Context(), place.ImageRef{ShardDigest: shard.Digest(), Offset: e.Offset, Size: e.Size, ImageDigest: e.Sum})
	}
	check := func() (last core.StoredExample) {
		all, err := x.AllExamples(t.Context(), shard)
		must(t, err)
		for i, e := range all {
			want := make([]byte, 6)
			label := set.Train.Example(i, want)
			if image, err := imageOf(e); err != nil || e.Label != label || !bytes.Equal(image, want) {
				t.Fatalf("example %d is %v with label %d (%v)", i, image, e.Label, err)
			}
		}
		return all[2]
	}
	last := check()
	path := filepath.Join(dir, "indexes", shard.SHA256)
	index, err := os.ReadFile(path)
	must(t, err)
	for at := range index {
		damaged := bytes.Clone(index)
		damaged[at] ^= 1
		must(t, os.WriteFile(path, damaged, 0o600))
		check()
	}
	if _, err := x.LookupExamples(t.Context(), shard.Digest(), []int{3}); !errors.Is(err, shardstore.ErrExampleOutOfRange) {
		t.Errorf("an example beyond the shard: %v", err)
	}
	content[last.Offset]++
	must(t, os.WriteFile(filepath.Join(dir, "shards", shard.SHA256), content, 0o600))
	if _, err := imageOf(last); !errors.Is(err, core.ErrMissing) || store.Has(shard.Digest()) {
		t.Errorf("a damaged image: %v", err)
	}
	must(t, x.RemoveOrphanedFiles())
	if _, err := os.Stat(path); err == nil {
		t.Error("the index outlives its shard")
	}
}

func TestShardIndexForeignContent(t *testing.T) {
	x := shardstore.NewIndex(t.TempDir(), nil)
	for _, magic := range []string{"convoyS1", "convoyS2", "convoyS3", `{"name":`} {
		for _, fill := range []byte{0, 1, 0xff} {
			if _, err := x.WriteIndexFile([32]byte{}, append([]byte(magic), bytes.Repeat([]byte{fill}, 100)...)); err == nil {
				t.Errorf("%s with bytes of %d is a shard", magic, fill)
			}
		}
	}
}
