//go:build long

package layouts

import (
	"maps"
	"slices"
	"testing"

	"convoy/internal/test/testenv"
)

// A layout must mean the same on a file system that ignores the case and composition of names.
func TestLayoutsSuitEveryFileSystem(t *testing.T) {
	for seed := range 300 {
		for _, words := range []Words{Real, Nonsense} {
			l := Generate(seed, words)
			if pairs := testenv.NameCollisions(slices.Collect(maps.Keys(l.files))); !l.zipped && pairs != nil {
				t.Errorf("seed %d: macOS cannot tell these names apart: %+q", seed, pairs)
			}
		}
	}
}
