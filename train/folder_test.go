package train

import (
	"os"
	"sync"
	"testing"

	"convoy/internal/system/audience"
)

// Runs that start together get folders of their own.
func TestFoldersOfRunsThatStartTogether(t *testing.T) {
	t.Chdir(t.TempDir())
	var all sync.Map
	var group sync.WaitGroup
	for range 30 {
		group.Go(func() {
			dir, err := newFolder("vgg11/4", audience.Everyone)
			if _, taken := all.LoadOrStore(dir, true); taken || err != nil {
				t.Errorf("%q twice, or %v", dir, err)
			}
		})
	}
	group.Wait()
	if _, err := os.Stat("runs/vgg11-4-30"); err != nil {
		t.Error(err)
	}
}
