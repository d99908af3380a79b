//go:build long

package outfile

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/spf13/cobra"
)

func TestADownloadKeepsCorrectedLabels(t *testing.T) {
	from, to, c := filepath.Join(t.TempDir(), "labels.csv"), filepath.Join(t.TempDir(), "labels.csv"), new(cobra.Command)
	var notes strings.Builder
	c.SetErr(&notes)
	Flag(c)
	deliver := func(want string, noted bool) {
		t.Helper()
		notes.Reset()
		err := CopyLabels(c, from, to)
		got, _ := os.ReadFile(to)
		if err != nil || string(got) != want || noted != (notes.Len() > 0) {
			t.Errorf("table %q, notes %q, error %v; want %q", got, notes.String(), err, want)
		}
	}
	const given, corrected = "file,label,split\na.png,cat,train\n", "file,label,split\na.png,dog,train\n"
	deliver("", false) // a set without files has no table
	put(t, from, given, 0o666)
	deliver(given, false)
	deliver(given, false)
	put(t, to, corrected, 0o666)
	deliver(corrected, true)
	if err := c.Flags().Set("overwrite", "true"); err != nil {
		t.Fatal(err)
	}
	deliver(given, false)
}
