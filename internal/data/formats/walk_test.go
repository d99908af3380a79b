package formats_test

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"convoy/data"
)

func putTexts(t *testing.T, content string, paths ...string) {
	t.Helper()
	for _, path := range paths {
		if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, []byte(content), 0o600)); err != nil {
			t.Fatal(err)
		}
	}
}

// walked returns files, errors and notes in their order.
func walked(ctx context.Context, paths ...string) string {
	var all []string
	for m, err := range data.Images(ctx, paths, func(note string) { all = append(all, note) }) {
		if err != nil {
			m.Name = err.Error()
		}
		all = append(all, m.Name)
	}
	return filepath.ToSlash(strings.Join(all, "; "))
}

func TestWalkFolders(t *testing.T) {
	t.Chdir(t.TempDir())
	putTexts(t, "text", "top/b.PNG", "top/a/z.jpg", "top/a/deep/y.gif", "top/c/x.bmp", "top/Z.png", "top/notes.txt", "empty/in/notes.txt",
		"top/.a.png", "top/.git/a.png", "top/__MACOSX/a.png", "top/a/@eaDir/a.jpg")
	putTexts(t, "\xff\xd8\xff", "top/download", "top/half.jpg.part")
	want := "absent; top/Z.png; top/a/deep/y.gif; top/a/z.jpg; top/b.PNG; top/c/x.bmp; top/download; " +
		"folder empty has no images: name an image file; top/.a.png"
	if got := walked(t.Context(), "absent", "top", "empty", "top/.a.png"); got != want {
		t.Errorf("got  %s\nwant %s", got, want)
	}

	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	n := 0
	for _, err := range data.Images(ctx, []string{"top", "empty", "absent"}, nil) {
		if n++; err != nil {
			t.Error(err)
		}
		cancel()
	}
	if n != 1 {
		t.Errorf("%d files, although the first one ended the context", n)
	}
}

func TestWalkLinks(t *testing.T) {
	t.Chdir(t.TempDir())
	putTexts(t, "", "top/a/1.png", "outside/2.png")
	for link, to := range map[string]string{"top/a/up": "..", "top/b": "../outside", "top/c.png": "a/1.png", "top/d": "gone", "top/e.png": "gone"} {
		if err := os.Symlink(filepath.FromSlash(to), link); err != nil {
			t.Skip(err)
		}
	}
	want := "top/a/1.png; top/a/up leads back to a folder around it and is not followed; top/b/2.png; top/c.png; " +
		"the link top/d leads nowhere and is not used; top/e.png"
	if got := walked(t.Context(), "top"); got != want {
		t.Errorf("got  %s\nwant %s", got, want)
	}
}
