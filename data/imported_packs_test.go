package data

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"testing"

	"convoy/internal/data/core"
	"convoy/internal/data/store"
	"convoy/internal/test/datafiles"
	"convoy/internal/test/skip"
)

func packsIn(t *testing.T, dir string) map[string]int64 {
	t.Helper()
	entries, err := os.ReadDir(filepath.Join(dir, store.Packs))
	sizes := map[string]int64{}
	for _, e := range entries {
		info, failed := e.Info()
		if err = errors.Join(err, failed); failed == nil {
			sizes[e.Name()] = info.Size()
		}
	}
	if err != nil {
		t.Fatal(err)
	}
	return sizes
}

func TestNewImagesChangeFewPacks(t *testing.T) {
	skip.Long(t)
	before := packsIn(t, mustImport(t, datafiles.Write(t, datafiles.NoisyPhotos(1000)), Options{}))
	after := packsIn(t, mustImport(t, datafiles.Write(t, datafiles.NoisyPhotos(1002)), Options{Shuffle: true, Seed: 1}))
	changed := 0
	for name := range after {
		if before[name] == 0 {
			changed++
		}
	}
	if changed == 0 || changed > 4 || len(after) < 20 {
		t.Errorf("2 new images change %d of %d packs", changed, len(after))
	}
}

func TestPackedShardsAreTheSame(t *testing.T) {
	from := datafiles.Write(t, datafiles.NoisyPhotos(60))
	for name, o := range map[string]Options{"pixels": {Shuffle: true}, "photos": {KeepAspect: true, Height: 55, Width: 55}} {
		t.Run(name, func(t *testing.T) {
			want, dir := mustStream(t, from, o), mustImport(t, from, o)
			if err := os.Remove(filepath.Join(dir, store.Shards)); err != nil { // it is empty, and a copy may lack it
				t.Fatal(err)
			}
			for _, memory := range []int64{1, 1 << 30} {
				got, err := openImported(t.Context(), "album", dir, memory, Options{})
				if err != nil || !IsImported(dir) || got.Manifest.Digest() != want.Manifest.Digest() {
					t.Fatalf("another set, or %v", err)
				}
				datafiles.SameExamples(t, want.Train, got.Train, want.Manifest.ImageBytes())
			}
			stored, err := core.OpenStore(dir)
			if err != nil || len(stored.Lacking(want.Manifest)) > 0 {
				t.Fatalf("shards are missing, or %v", err)
			}
			for _, s := range want.Manifest.Shards {
				whole, err := stored.Get(s.Digest())
				if err != nil {
					t.Fatal(err)
				}
				for _, r := range [][2]int{{0, 5}, {7, 30_000}, {s.Bytes - 20_000, s.Bytes - 1}, {s.Bytes - 1, s.Bytes}} {
					part := make([]byte, r[1]-r[0])
					if err := stored.ReadAt(s.Digest(), part, int64(r[0])); err != nil || !bytes.Equal(part, whole[r[0]:r[1]]) {
						t.Errorf("bytes %v differ, or %v", r, err)
					}
				}
				if stored.ReadAt(s.Digest(), make([]byte, 2), int64(s.Bytes-1)) == nil {
					t.Error("a read passes the shard's end")
				}
			}
		})
	}
}

func TestDamagedPacks(t *testing.T) {
	from := datafiles.Write(t, datafiles.NoisyPhotos(10))
	harms := map[string]func(path string, b []byte) error{
		"removed": func(path string, _ []byte) error { return os.Remove(path) },
		"cut":     func(path string, b []byte) error { return os.WriteFile(path, b[:len(b)/2], 0o644) },
		"flipped": func(path string, b []byte) error { b[60] ^= 1; return os.WriteFile(path, b, 0o644) },
	}
	for _, kind := range []string{store.Packs, store.Indexes} {
		for name, harm := range harms {
			dir := mustImport(t, from, Options{})
			files, err := filepath.Glob(filepath.Join(dir, kind, "*"))
			if err != nil || len(files) == 0 {
				t.Fatal(kind, err)
			}
			b, err := os.ReadFile(files[0])
			if err = errors.Join(err, harm(files[0], b)); err != nil {
				t.Fatal(err)
			}
			var bad []Shard
			if _, err := Verify(t.Context(), dir, nil, func(_ int, s Shard, _ error) { bad = append(bad, s) }); err != nil || len(bad) == 0 {
				t.Fatalf("%s %s: no damage is found, or %v", kind, name, err)
			}
			if _, err := storeIn(t, dir).Get(bad[0].Digest()); !errors.Is(err, core.ErrMissing) {
				t.Errorf("%s %s: %v, want a missing shard", kind, name, err)
			}
			_, err = Open("album", dir)
			datafiles.CheckError(t, err, []string{"coordinator data verify"})
		}
	}
}
