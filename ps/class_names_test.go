package ps

import (
	"maps"
	"os"
	"testing"

	"convoy/internal/data/core"
)

// twoClasses has one pixel for each example.
type twoClasses struct{}

func (twoClasses) Len() int                    { return 2 }
func (twoClasses) Example(i int, _ []byte) int { return i }

func TestClassNamesAreReadOnce(t *testing.T) {
	about := core.Manifest{Name: "pets", Classes: 2, ClassNames: []string{"cat", "dog"}, Channels: 1, Height: 1, Width: 1}
	set, err := core.Import(about, twoClasses{}, twoClasses{})
	if err != nil {
		t.Fatal(err)
	}
	names := &classNameCache{dataStoreDir: t.TempDir()}
	want := func(when string, want map[uint32]string) {
		t.Helper()
		if got := names.lookup(set.Manifest.ForRecipe(), []uint32{1}); !maps.Equal(got, want) {
			t.Errorf("%s: %v, want %v", when, got, want)
		}
	}
	want("before the manifest is here", nil)
	store, err := core.OpenStore(names.dataStoreDir)
	if err == nil {
		err = store.PutManifest(set.Manifest)
	}
	if err != nil {
		t.Fatal(err)
	}
	want("with the manifest", map[uint32]string{1: "dog"})
	if err := os.RemoveAll(names.dataStoreDir); err != nil {
		t.Fatal(err)
	}
	want("without the file", map[uint32]string{1: "dog"})
}
