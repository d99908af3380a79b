package dataset

import (
	"convoy/internal/lists"
	"convoy/internal/text/printable"
)

// escaped is an error whose text may contain names from outside. It makes them
// safe for a terminal.
type escaped struct{ error }

func (e escaped) Error() string { return printable.Error(e.error) }

func (e escaped) Unwrap() error { return e.error }

// Escape returns err with a text that is safe for a terminal.
func Escape(err error) error { return escaped{err} }

// FirstOf joins the first few elements of a list.
func FirstOf(list []string) string { return lists.First(list, 5) }

// Plural returns one if n is 1, and several otherwise.
func Plural(n int, one, several string) string {
	if n == 1 {
		return one
	}
	return several
}
