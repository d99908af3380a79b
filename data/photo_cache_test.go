package data

import (
	"fmt"
	"image"
	"image/color"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"convoy/internal/data/imagefile"
	"convoy/internal/test/datafiles"
)

func cacheEntries(t *testing.T, dir string) []string {
	t.Helper()
	entries, err := filepath.Glob(filepath.Join(dir, "*", "*"))
	if err != nil {
		t.Fatal(err)
	}
	return entries
}

// Whatever the cache holds, a set has the manifest and the notes that it has without one.
func TestPhotoCacheChangesNothing(t *testing.T) {
	files := map[string][]byte{"a/grey.png": datafiles.Grey(t, 140, 150, 9), "b/tiny.png": datafiles.Colour(t, color.NRGBA{A: 255})}
	for i := range 6 {
		files[fmt.Sprintf("%c/%d.png", 'a'+i%2, i)] = ramp(t, 130+i, 200, byte(i))
	}
	files["b/clear.png"] = datafiles.PNG(t, image.NewNRGBA(image.Rect(0, 0, 130, 130)))
	dir, cache := datafiles.Write(t, files), t.TempDir()
	compare := func(what string, o Options, cache string, entries int) {
		t.Helper()
		want := mustStream(t, dir, o)
		o.PhotoCache = cache
		for range 2 {
			if got := mustStream(t, dir, o); got.Manifest.Digest() != want.Manifest.Digest() || !slices.Equal(got.Notes, want.Notes) {
				t.Errorf("%s: the cache gives %+v %q, want %+v %q", what, got.Manifest, got.Notes, want.Manifest, want.Notes)
			}
		}
		if got := len(cacheEntries(t, cache)); got != entries {
			t.Errorf("%s: %d entries, want %d", what, got, entries)
		}
	}
	for i, o := range []Options{
		albumOptions,
		{KeepAspect: true, FitHeight: 20, FitWidth: 20},
		{KeepAspect: true, FitHeight: 14, FitWidth: 14, CropPct: 0.5},
		{KeepAspect: true, FitHeight: 14, FitWidth: 14, Background: imagefile.Black},
		{Height: 14, Width: 14, Transparent: true},
		{Height: 14, Width: 14, Transparent: true, RGB: true},
	} {
		compare(fmt.Sprint("settings ", i), o, cache, 8*(i+1))
	}

	changed := filepath.Join(dir, "a", "0.png")
	before, err := os.Stat(changed)
	if err == nil {
		err = os.WriteFile(changed, ramp(t, 130, 200, 77), 0o644)
	}
	if err == nil {
		err = os.Chtimes(changed, before.ModTime(), before.ModTime())
	}
	if err == nil {
		err = os.Rename(filepath.Join(dir, "a", "2.png"), filepath.Join(dir, "b", "moved.png"))
	}
	if err != nil {
		t.Fatal(err)
	}
	compare("a changed and a moved file", albumOptions, cache, 49)

	for _, entry := range cacheEntries(t, cache) {
		if err := os.Truncate(entry, 40); err != nil {
			t.Fatal(err)
		}
	}
	compare("damage", albumOptions, cache, 49)
	compare("a cache that cannot be written", albumOptions, filepath.Join(changed, "cache"), 0)
}
