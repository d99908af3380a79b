package data

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"convoy/internal/data/store"
	"convoy/internal/test/datafiles"
)

func TestImportFiles(t *testing.T) {
	from, to := datafiles.Write(t, datafiles.TinyCIFAR10()), filepath.Join(t.TempDir(), "sets", "cifar")
	done, err := ImportFiles(context.Background(), "cifar10", from, to, Options{})
	if err != nil {
		t.Fatal(err)
	}
	source, err := Open("cifar10", from)
	if err != nil {
		t.Fatal(err)
	}
	set, err := Open("cifar10", to)
	if err != nil {
		t.Fatal(err)
	}
	if want := source.Manifest.Digest(); done.Manifest.Digest() != want || set.Manifest.Digest() != want {
		t.Errorf("digests %s imported, %s opened, %s of the files", done.Manifest.Digest(), set.Manifest.Digest(), want)
	}
	datafiles.SameExamples(t, source.Train, set.Train, datafiles.CIFARImage)
	datafiles.SameExamples(t, source.Test, set.Test, datafiles.CIFARImage)

	_, err = Open("cifar", to)
	datafiles.CheckError(t, err, []string{`holds data set "cifar10", not "cifar"`})
	_, err = ImportFiles(context.Background(), "cifar10", from, to, Options{})
	datafiles.CheckError(t, err, []string{to, "is not empty"})
}

// TestOpenLarge opens a set as one is that does not fit into memory.
func TestOpenLarge(t *testing.T) {
	from, to := datafiles.Write(t, datafiles.TinyCIFAR10()), filepath.Join(t.TempDir(), "set")
	done, err := ImportFiles(context.Background(), "cifar10", from, to, Options{})
	if err != nil {
		t.Fatal(err)
	}
	want, err := Open("cifar10", from)
	if err != nil {
		t.Fatal(err)
	}
	unread, err := openImported(t.Context(), "cifar10", to, 1, Options{})
	if err != nil {
		t.Fatal(err)
	}
	set, err := openImported(t.Context(), "cifar10", to, 1, Options{})
	if err != nil {
		t.Fatal(err)
	}
	datafiles.SameExamples(t, want.Train, set.Train, datafiles.CIFARImage)
	datafiles.SameExamples(t, want.Test, set.Test, datafiles.CIFARImage)
	path := filepath.Join(to, store.Shards, done.Manifest.Shards[1].SHA256)
	b, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	if got, err := set.Shard(done.Manifest.Shards[1]); err != nil || !bytes.Equal(got, b) {
		t.Errorf("shard 1 differs from its file, or %v", err)
	}
	b[2000] ^= 1
	if err := os.WriteFile(path, b, 0o644); err != nil {
		t.Fatal(err)
	}
	_, err = set.Shard(done.Manifest.Shards[1])
	datafiles.CheckError(t, err, []string{"was damaged"})
	if err := os.Remove(path); err != nil {
		t.Fatal(err)
	}
	unread.Test.Example(0, make([]byte, datafiles.CIFARImage))
	datafiles.CheckError(t, unread.Err(), []string{to, "data verify"})
	_, err = openImported(t.Context(), "cifar10", to, 1, Options{})
	datafiles.CheckError(t, err, []string{to, "data verify"})
}

// TestImportLeavesNothing checks that an import that fails, at the first file or
// in the middle, or that is interrupted, leaves neither a set nor a part of one.
func TestImportLeavesNothing(t *testing.T) {
	interrupted, cancel := context.WithCancel(context.Background())
	cancel()
	whole := datafiles.Write(t, datafiles.TinyCIFAR10())
	for name, c := range map[string]struct {
		ctx  context.Context
		from string
	}{
		"no files":    {context.Background(), t.TempDir()},
		"interrupted": {interrupted, whole},
	} {
		parent := t.TempDir()
		if _, err := ImportFiles(c.ctx, "x", c.from, filepath.Join(parent, "set"), Options{}); err == nil {
			t.Errorf("%s: no error", name)
		}
		if left, err := os.ReadDir(parent); err != nil || len(left) != 0 {
			t.Errorf("%s: left %v, %v", name, left, err)
		}
	}
}

func TestVerify(t *testing.T) {
	to := filepath.Join(t.TempDir(), "set")
	done, err := ImportFiles(context.Background(), "cifar10", datafiles.Write(t, datafiles.TinyCIFAR10()), to, Options{})
	if err != nil {
		t.Fatal(err)
	}
	verify := func() (bad []string) {
		t.Helper()
		_, err := Verify(context.Background(), to, nil, func(at int, s Shard, err error) { bad = append(bad, fmt.Sprint(at, s.Split)) })
		if err != nil {
			t.Fatal(err)
		}
		return bad
	}
	if bad := verify(); len(bad) != 0 {
		t.Errorf("a whole set is damaged at %v", bad)
	}
	path := func(at int) string { return filepath.Join(to, store.Shards, done.Manifest.Shards[at].SHA256) }
	b, err := os.ReadFile(path(0))
	if err != nil {
		t.Fatal(err)
	}
	b[2000] ^= 1
	if err := os.WriteFile(path(0), b, 0o644); err != nil {
		t.Fatal(err)
	}
	if err := os.Remove(path(1)); err != nil {
		t.Fatal(err)
	}
	for range 2 { // looking changes nothing
		if bad := verify(); !slices.Equal(bad, []string{"0train", "1test"}) {
			t.Errorf("damaged at %v, want both shards", bad)
		}
	}
	_, err = Open("cifar10", to)
	datafiles.CheckError(t, err, []string{"was damaged", "coordinator data verify " + to})

	manifest := filepath.Join(to, store.Manifests, done.Manifest.Digest().String())
	if err := os.WriteFile(manifest, []byte("{}"), 0o644); err != nil {
		t.Fatal(err)
	}
	_, err = Verify(context.Background(), to, nil, nil)
	datafiles.CheckError(t, err, []string{manifest, "is damaged"})
	if err := os.Remove(manifest); err != nil {
		t.Fatal(err)
	}
	_, err = Open("cifar10", to)
	datafiles.CheckError(t, err, []string{"0 manifests, want 1"})
	_, err = Verify(context.Background(), t.TempDir(), nil, nil)
	datafiles.CheckError(t, err, []string{"no imported set"})
	if errors.Is(err, os.ErrNotExist) {
		t.Error("the error should say what is wanted instead of which file is missing")
	}
}

// TestStageLeavesNothing: folders that were made for an import that fails go too.
func TestStageLeavesNothing(t *testing.T) {
	parent := t.TempDir()
	if _, err := ImportFiles(t.Context(), "x", t.TempDir(), filepath.Join(parent, "a", "b", "set"), Options{}); err == nil {
		t.Fatal("an empty folder is imported")
	}
	if left, err := os.ReadDir(parent); err != nil || len(left) > 0 {
		t.Errorf("left %v, %v", left, err)
	}
}
