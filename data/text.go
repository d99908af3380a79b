package data

import (
	"fmt"
	"path/filepath"
	"strconv"
	"strings"

	"convoy/internal/system/platform"
	"convoy/internal/text/printable"
)

// outsideError is an error whose text may contain names from outside.
type outsideError struct{ error }

func (e outsideError) Error() string { return printable.Text(e.error.Error()) }
func (e outsideError) Unwrap() error { return e.error }

// printed makes an error's text safe for a terminal.
func printed(err error) error {
	if err == nil {
		return nil
	}
	return outsideError{err}
}

// importing returns the command that imports the folder root with an additional
// flag.
func importing(root, flag string) string {
	root = platform.Operand(filepath.Clean(root))
	return "`coordinator data import " + platform.Command(root, flag, "-o", root+"-imported") + "`"
}

// firstOf joins the first few elements of a list.
func firstOf(list []string) string {
	const few = 5
	if len(list) <= few {
		return strings.Join(list, ", ")
	}
	return fmt.Sprintf("%s and %d more", strings.Join(list[:few], ", "), len(list)-few)
}

// amount returns a number with its noun, in the plural unless n is 1.
func amount(n int, noun string) string {
	if n == 1 {
		return "1 " + noun
	}
	return strconv.Itoa(n) + " " + noun + "s"
}

// verb returns the form of a verb that agrees with a number.
func verb(n int, one, several string) string {
	if n == 1 {
		return one
	}
	return several
}
