package data

import "convoy/internal/text/printable"

// Printable makes text from outside, such as the name of a class or a file,
// safe for a terminal. It writes line breaks, escape sequences and invisible
// characters as in a Go string.
//
// Deprecated: it is not about data sets. Use [strconv.Quote].
func Printable(text string) string { return printable.Text(text) }

// Copies is the earlier name of Duplicates.
//
// Deprecated: use Duplicates.
type Copies = Duplicates
