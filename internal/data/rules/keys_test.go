package rules

import (
	"strings"
	"testing"
)

func TestKeysAreWholeWords(t *testing.T) {
	x := &imageIndex{folders: map[string]bool{"scans": true}}
	for _, c := range []struct {
		cell, path string
		at         place
		want       bool
	}{
		{"17", "p017_left.png", place{-1, 1}, true},
		{"17.0", "p017_left.png", place{-1, 1}, true},
		{"17", "p117_left.png", place{-1, 1}, false},
		{"P-17", "scans/p17/1.png", place{-2, 0}, true},
		{"p1", "scans/p17/1.png", place{-2, 0}, false},
		{"2", "scans/p17/2.png", place{-2, 1}, false},
		{`D:\old\scans\p17\`, "scans/p17/1.png", place{0, 0}, true},
		{"1", "1a9f3e.png", place{-1, 0}, false},
	} {
		if got := x.keysOf([]string{c.cell}).at(indexed{key: c.path}.spell(), c.at) != ""; got != c.want {
			t.Errorf("%q at %v of %s: %t", c.cell, c.at, c.path, got)
		}
	}
}

// FuzzKeys: a path has only the cell's own key, at any place.
func FuzzKeys(f *testing.F) {
	f.Add("p17", "a/P017_x/1.png")
	f.Add("../-", "_/.png")
	f.Fuzz(func(t *testing.T, cell, path string) {
		x, p := &imageIndex{}, indexed{key: strings.ToLower(tidy(path))}.spell()
		for _, at := range places(4) {
			if key := x.keysOf([]string{cell}).at(p, at); key != "" && (key != x.keyOf(cell) || !strings.Contains(" "+p.text, " "+key+" ")) {
				t.Errorf("%q has the key %q of %q", path, key, cell)
			}
		}
	})
}
