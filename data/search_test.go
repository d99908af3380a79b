package data_test

import (
	"archive/zip"
	"bytes"
	"errors"
	"os"
	"strings"
	"testing"
	"testing/fstest"

	"convoy/data"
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
