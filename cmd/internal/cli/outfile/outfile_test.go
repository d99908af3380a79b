//go:build long

package outfile

import (
	"errors"
	"os"
	"path/filepath"
	"runtime"
	"testing"

	"github.com/spf13/cobra"
)

func claimed(t *testing.T, path string, kind Kind) *File {
	t.Helper()
	c := &cobra.Command{}
	Flag(c)
	f, err := Claim(c, path, kind)
	if err != nil {
		t.Fatal(err)
	}
	return f
}

func put(t *testing.T, path, content string, mode os.FileMode) {
	t.Helper()
	if err := os.WriteFile(path, []byte(content), mode); err != nil {
		t.Fatal(err)
	}
}

func wantOnly(t *testing.T, path, content string) {
	t.Helper()
	entries, _ := os.ReadDir(filepath.Dir(path))
	if got, err := os.ReadFile(path); err != nil || string(got) != content || len(entries) != 1 {
		t.Errorf("the file has %q (%v), want %q; the folder has %v", got, err, content, entries)
	}
}

const public, private = 0o666, 0o600

var anything = Kind{holds: func(string) bool { return true }}

func TestAFailureLeavesTheEarlierFile(t *testing.T) {
	path, broken := filepath.Join(t.TempDir(), "out"), errors.New("broken")
	put(t, path, "earlier", public)
	err := claimed(t, path, anything).Fill(func(f *os.File) error {
		_, err := f.WriteString("half")
		return errors.Join(err, broken)
	})
	if !errors.Is(err, broken) {
		t.Errorf("got %v", err)
	}
	wantOnly(t, path, "earlier")
}

func TestAFileThatComesDuringTheWorkStays(t *testing.T) {
	path := filepath.Join(t.TempDir(), "out")
	if err := claimed(t, path, Backup).Fill(func(*os.File) error { put(t, path, "a thesis", public); return nil }); err == nil {
		t.Error("no error")
	}
	wantOnly(t, path, "a thesis")
}

func TestModes(t *testing.T) {
	if runtime.GOOS == "windows" {
		t.Skip("files have no modes")
	}
	plain := filepath.Join(t.TempDir(), "plain")
	put(t, plain, "", public)
	usual, err := os.Stat(plain)
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		kind         Kind
		content      string
		before, want os.FileMode
	}{{Backup, "", public, private}, {anything, "", private, usual.Mode()}, {anything, "earlier", private, private}} {
		path := filepath.Join(t.TempDir(), "out")
		put(t, path, c.content, c.before)
		err := claimed(t, path, c.kind).Write([]byte("new"))
		if info, _ := os.Stat(path); err != nil || info.Mode() != c.want {
			t.Errorf("%q of mode %v got %v (%v), want %v", c.content, c.before, info.Mode(), err, c.want)
		}
	}
}

func TestOnlyAnUneditedTableIsReplaced(t *testing.T) {
	const table = "file,error\na.png,\n"
	for name, set := range map[string]func(*os.File, string, string) error{
		"with attributes":    setAttribute,
		"without attributes": func(*os.File, string, string) error { return errors.ErrUnsupported },
	} {
		t.Run(name, func(t *testing.T) {
			defer func(usual func(*os.File, string, string) error) { setAttribute = usual }(setAttribute)
			setAttribute = set
			for _, edited := range []string{"file,error\nb.png,\n", table + "b.png,\n", "file,error\n"} {
				path := filepath.Join(t.TempDir(), "out.csv")
				for _, content := range []string{table + "c.png,\n", table, table} {
					if err := claimed(t, path, FileList).Write([]byte(content)); err != nil {
						t.Fatal(err)
					}
				}
				begun := claimed(t, path, FileList)
				put(t, path, edited, public)
				c := &cobra.Command{}
				Flag(c)
				if _, err := Claim(c, path, FileList); err == nil {
					t.Errorf("%q can be claimed", edited)
				}
				err := begun.Write([]byte(table))
				if got, _ := os.ReadFile(path); err == nil || string(got) != edited {
					t.Errorf("an edit during the work: the file has %q, want %q; error %v", got, edited, err)
				}
			}
		})
	}
}
