package cli

import (
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/spf13/cobra"
)

func TestExpanded(t *testing.T) {
	dir := t.TempDir() + string(filepath.Separator)
	for _, name := range []string{"a.png", "B.PNG", "c [1].jpg", "c 1.jpg"} {
		if err := os.WriteFile(dir+name, nil, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	root := &cobra.Command{Use: "test"}
	c := &cobra.Command{Use: "show", Run: func(*cobra.Command, []string) {}}
	c.Flags().StringP("out", "o", "", "")
	c.Flags().Bool("invert", false, "")
	root.AddCommand(c)
	for _, x := range []struct{ args, want []string }{
		{[]string{dir + "*.png"}, []string{dir + "B.PNG", dir + "a.png"}},
		{[]string{dir + "c [*"}, []string{dir + "c [1].jpg"}},
		{[]string{dir + "?.png", "x"}, []string{dir + "B.PNG", dir + "a.png", "x"}},
		{[]string{dir + "*.gif", dir + "none/*"}, []string{dir + "*.gif", dir + "none/*"}},
		{[]string{"--out", dir + "*", "-o", dir + "*", "--out=" + dir + "*"}, []string{"--out", dir + "*", "-o", dir + "*", "--out=" + dir + "*"}},
		{[]string{"--invert", dir + "a*"}, []string{"--invert", dir + "a.png"}},
	} {
		got := expanded(root, append([]string{"show"}, x.args...))
		if !slices.Equal(got[1:], x.want) {
			t.Errorf("%q: %q, want %q", x.args, got[1:], x.want)
		}
	}
}
