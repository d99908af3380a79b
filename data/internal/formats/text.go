package formats

import (
	"path/filepath"

	"convoy/internal/lists"
	"convoy/internal/system/platform"
	"convoy/internal/text/printable"
)

// escaped is an error whose text may contain names from outside. It makes them
// safe for a terminal.
type escaped struct{ error }

func (e escaped) Error() string { return printable.Error(e.error) }
func (e escaped) Unwrap() error { return e.error }

// importing returns the command that imports the folder root with an additional
// flag.
func importing(root, flag string) string {
	root = platform.Operand(filepath.Clean(root))
	return "`coordinator data import " + platform.Command(root, flag, "-o", root+"-imported") + "`"
}

// firstOf joins the first few elements of a list.
func firstOf(list []string) string { return lists.First(list, 5) }

// plural returns one if n is 1, and several otherwise.
func plural(n int, one, several string) string {
	if n == 1 {
		return one
	}
	return several
}
