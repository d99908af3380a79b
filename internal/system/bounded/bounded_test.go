package bounded

import (
	"crypto/rand"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/fstest"
)

func TestFileAtItsLimit(t *testing.T) {
	path := filepath.Join(t.TempDir(), "token")
	if err := os.WriteFile(path, []byte("12345"), 0o600); err != nil {
		t.Fatal(err)
	}
	if content, err := ReadFile(path, 5); string(content) != "12345" || err != nil {
		t.Errorf("got %q, %v", content, err)
	}
	want := "read " + path + ": it has 5 B, and the limit is 4 B"
	if content, err := ReadFile(path, 4); content != nil || err == nil || err.Error() != want {
		t.Errorf("got %q, %v, want %s", content, err, want)
	}
	if _, err := ReadFile(path+"s", 4); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("a missing file: %v", err)
	}
}

func TestStreamWithoutAnEnd(t *testing.T) {
	_, err := ReadAll(rand.Reader, 2<<10)
	if want := "it has more than the limit of 2 KiB"; err == nil || err.Error() != want {
		t.Errorf("got %v, want %s", err, want)
	}
	if content, err := ReadAll(strings.NewReader("abc"), 3); string(content) != "abc" || err != nil {
		t.Errorf("got %q, %v", content, err)
	}
}

func TestPipeHasNoSize(t *testing.T) {
	files := fstest.MapFS{"pipe": {Data: []byte("12345"), Mode: fs.ModeNamedPipe}}
	_, err := ReadFS(files, "pipe", 4)
	if want := "read pipe: it has more than the limit of 4 B"; err == nil || err.Error() != want {
		t.Errorf("got %v, want %s", err, want)
	}
}
