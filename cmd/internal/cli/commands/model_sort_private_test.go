//go:build unix

package commands

import (
	"os"
	"testing"

	"convoy/internal/test/skip"
)

func TestSortingShowsNoPrivateNamesInAnOpenFolder(t *testing.T) {
	skip.Long(t)
	t.Setenv("GOTMPDIR", "/tmp") // the parent of t.TempDir must be open to other accounts
	t.Chdir(t.TempDir())
	addPhotos(t, "open", 0, 16, 1, "red", "green")
	addPhotos(t, "private", 100, 104, 1, "red", "green")
	for _, dir := range []string{"..", ".", "open", "open/red"} {
		must(t, os.Chmod(dir, 0o755))
	}
	must(t, os.Chmod("private", 0o700))
	says(t, 0, "train --data open --epochs 1 --out run"+onColours)
	says(t, 2, "model predict run private --sort-into open", "would see their names", "chmod go= open")
	must(t, os.Chmod("open", 0o700))
	for _, folder := range []string{"open", "new", "new"} {
		says(t, 0, "model predict run private --sort-into "+folder)
	}
}
