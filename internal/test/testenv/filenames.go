package testenv

import (
	"os"
	"path"
	"path/filepath"
	"slices"
	"testing"

	"golang.org/x/text/cases"
	"golang.org/x/text/unicode/norm"
)

// This file finds paths that are different files on Linux, but one file elsewhere. By default
// macOS and Windows ignore the case of names, and macOS also ignores their Unicode composition.

// NameCollisions returns the pairs of files or folders whose paths differ only in case or composition.
// The paths are separated by slashes.
func NameCollisions(paths []string) (pairs [][2]string) {
	fold := cases.Fold()
	first := map[string]string{} // by folded path
	seen := map[string]bool{}
	for _, name := range slices.Sorted(slices.Values(paths)) {
		for name = path.Clean(name); !seen[name]; name = path.Dir(name) {
			seen[name] = true
			folded := fold.String(norm.NFD.String(name))
			if other, collides := first[folded]; collides {
				pairs = append(pairs, [2]string{other, name})
			} else {
				first[folded] = name
			}
		}
	}
	return pairs
}

// SkipIfNamesMerge skips a test that is about to create these paths, if the file system of its temporary
// folders takes two of them for one.
func SkipIfNamesMerge(t testing.TB, paths []string) {
	t.Helper()
	for _, pair := range NameCollisions(paths) {
		if merges(t, pair[0], pair[1]) {
			t.Skipf("this file system cannot tell %+q from %+q", pair[0], pair[1])
		}
	}
}

// merges reports whether creating path a also creates path b.
func merges(t testing.TB, a, b string) bool {
	t.Helper()
	dir := t.TempDir()
	if err := os.MkdirAll(filepath.Join(dir, a), 0o700); err != nil {
		t.Fatal(err)
	}
	_, err := os.Stat(filepath.Join(dir, b))
	return err == nil
}
