//go:build long

package outfile

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestNPYWriter(t *testing.T) {
	f, err := os.Create(filepath.Join(t.TempDir(), "a.npy"))
	if err != nil {
		t.Fatal(err)
	}
	w := NewNPYWriter(f, 1)
	if w.Write([]float32{1, 2}) == nil {
		t.Error("a row that is too long was written")
	}
	if err := errors.Join(w.Write([]float32{1}), w.Write([]float32{-2}), w.Finish(), f.Close()); err != nil {
		t.Fatal(err)
	}
	want := "\x93NUMPY\x01\x00v\x00{'descr': '<f4', 'fortran_order': False, 'shape': (2, 1)}" + strings.Repeat(" ", 60) + "\n\x00\x00\x80\x3f\x00\x00\x00\xc0"
	if got, err := os.ReadFile(f.Name()); string(got) != want {
		t.Errorf("got %q, %v", got, err)
	}
	if numpys := strings.Replace(want, ")}  ", "), }", 1); !isOwnNPY(strings.NewReader(want)) || isOwnNPY(strings.NewReader(numpys)) {
		t.Error("Wrote does not tell its own file from NumPy's")
	}
}
