package platform

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"testing"
)

func TestReadJSON(t *testing.T) {
	path := filepath.Join(t.TempDir(), "file.json")
	if err := ReadJSON(path, new(int)); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("a missing file: %v", err)
	}
	for text, want := range map[string]int{"7": 7, "\ufeff7\r\n": 7, "": 0, "7 8": 0} {
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		var got int
		if err := ReadJSON(path, &got); got != want || (err == nil) != (want != 0) {
			t.Errorf("%q gives %d and %v, want %d", text, got, err, want)
		}
	}
}
