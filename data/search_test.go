package data_test

import (
	"archive/zip"
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/fstest"

	"convoy/data"
	"convoy/internal/data/search"
)

func TestFilesThatVanishDuringAWalk(t *testing.T) {
	var archive bytes.Buffer
	photo, packer := &fstest.MapFile{Data: []byte("pixels")}, zip.NewWriter(&archive)
	if err := errors.Join(packer.AddFS(fstest.MapFS{"1.png": photo}), packer.Close()); err != nil {
		t.Fatal(err)
	}
	files := fstest.MapFS{
		"set/1.png": photo, "set/2.png": photo, "set/notes.txt": photo, "set/sub/3.png": photo, "set/sub/4.png": photo, "named.png": photo,
		"packs/a.zip": {Data: archive.Bytes()}, "packs/b.zip": {Data: archive.Bytes()}, "packs/torn.zip": {Data: archive.Bytes()[:40]},
	}
	for removed, want := range map[string]string{
		"set/1.png set/notes.txt":     "", // the first has been yielded
		"set/2.png":                   "1 file, the first in set,",
		"set/sub":                     "2 files",
		"set/sub/3.png set/sub/4.png": "2 files",
		"named.png":                   "1 file",
		"packs/b.zip":                 "1 file, the first in packs,",
	} {
		t.Run(removed, func(t *testing.T) {
			t.Chdir(t.TempDir())
			in, err := data.Search{}.Open(t.Context(), []string{"set", "named.png", "packs", "mistyped.png"})
			if err = errors.Join(err, os.CopyFS(".", files)); err != nil {
				t.Fatal(err)
			}
			in.List(t.Context())
			for m := range in.Images(t.Context(), func(string) {}) {
				for path := range strings.FieldsSeq(removed) {
					if err := os.RemoveAll(path); err != nil {
						t.Fatal(err)
					}
				}
				if _, err := os.ReadFile(m.Path); err != nil && (m.Vanished(err) != nil) != (m.Key() == "1.png") {
					t.Errorf("reading %s gives %v", m.Name, m.Vanished(err))
				}
			}
			got := ""
			if err := in.Err(); err != nil {
				got = err.Error()
			}
			if !strings.HasPrefix(got, want) || (got == "") != (want == "") {
				t.Errorf("got %q, want %q", got, want)
			}
		})
	}
}

// importGreys imports a set of plain images, and opens it for a walk.
func importGreys(t *testing.T, first byte) (in *search.Inputs, shard string) {
	t.Helper()
	files := fstest.MapFS{}
	for i := range byte(20) {
		files[fmt.Sprintf("%d/%d.pgm", i%2, i)] = &fstest.MapFile{Data: append([]byte("P5 8 8 255\n"), bytes.Repeat([]byte{first + 9*i}, 64)...)}
	}
	from, set := t.TempDir(), filepath.Join(t.TempDir(), "set")
	errCopy := os.CopyFS(from, files)
	_, errImport := data.ImportFiles(t.Context(), "greys", from, set, data.Options{})
	shards, errGlob := filepath.Glob(filepath.Join(set, "shards", "*"))
	in, err := data.Search{}.Open(t.Context(), []string{set})
	if err := errors.Join(errCopy, errImport, errGlob, err); err != nil {
		t.Fatal(err)
	}
	return in, shards[0]
}

func TestCopiesOfAnImportedSet(t *testing.T) {
	fingerprint := func(in *search.Inputs) search.Fingerprint {
		f, _, err := in.Fingerprint(t.Context(), func() {})
		if err != nil {
			t.Fatal(err)
		}
		return f
	}
	original, _ := importGreys(t, 0)
	want := fingerprint(original)
	if other, _ := importGreys(t, 1); fingerprint(other) == want {
		t.Error("a set with other pixels has the same fingerprint")
	}
	copied, shard := importGreys(t, 0)
	if fingerprint(copied) != want {
		t.Error("a copy has another fingerprint")
	}
	if err := os.Truncate(shard, 10); err != nil {
		t.Fatal(err)
	}
	if fingerprint(copied) == want {
		t.Error("a truncated copy has the same fingerprint")
	}
	for range copied.Images(t.Context(), func(string) {}) {
	}
	if copied.Err() == nil {
		t.Error("the walk accepts a set that has shrunk since it was listed")
	}
}
