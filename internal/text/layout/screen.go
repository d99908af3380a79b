// Package layout fits tables and sentences into the width of a terminal. It never cuts an ID,
// a number, a path or a command in backquotes: a line with a longer one is too wide instead.
// It prints names as package printable does.
package layout

import (
	"io"
	"os"
	"strconv"
	"strings"

	"golang.org/x/term"

	"convoy/internal/text/printable"
)

// Widths in columns.
const (
	Standard  = 80 // if the width is not known
	Unlimited = 1 << 30
	narrowest = 40
)

// A Screen is a stream that wraps long lines, and lets nothing through that acts on a terminal.
type Screen struct {
	Stream io.Writer
	Width  int
	Notes  io.Writer // learns which columns a table leaves out
}

// Write wraps whole lines, but not prompts. It cannot tell a line break in a name from a real
// one: print names with Printf, a Table or Pairs.
func (s Screen) Write(p []byte) (int, error) {
	text := printable.Lines(string(p))
	if strings.HasSuffix(text, "\n") {
		text = Lines(text, s.Width)
	}
	if _, err := io.WriteString(s.Stream, text); err != nil {
		return 0, err
	}
	return len(p), nil
}

// Printf is fmt.Fprintf for arguments that may be names. Each stays within its line.
func Printf(w io.Writer, format string, args ...any) error {
	_, err := io.WriteString(w, printable.Sprintf(format, args...))
	return err
}

// Raw returns the stream of a Screen, for output that programs read, users copy or that moves the
// cursor. The caller escapes the names in it.
func Raw(w io.Writer) io.Writer {
	if s, ok := w.(Screen); ok {
		return s.Stream
	}
	return w
}

// IsTerminal reports whether a stream is a terminal.
func IsTerminal(stream any) bool {
	if w, ok := stream.(io.Writer); ok {
		stream = Raw(w)
	}
	f, ok := stream.(*os.File)
	return ok && term.IsTerminal(int(f.Fd()))
}

// Room returns the width of a Screen, or else COLUMNS or the terminal's width. In a file or a pipe
// it is Unlimited, so that scripts get all columns, and one line for each row.
func Room(w io.Writer) int { return measure(w, Unlimited) }

// Page is Room for text that only people read. In a file or a pipe it is Standard.
func Page(w io.Writer) int { return measure(w, Standard) }

// Fitted returns w as a Screen of its Room.
func Fitted(w io.Writer) Screen { return Screen{Raw(w), Room(w), io.Discard} }

func measure(w io.Writer, unknown int) int {
	if s, ok := w.(Screen); ok {
		return s.Width
	}
	n, _ := strconv.Atoi(os.Getenv("COLUMNS")) // like ls, ignore a wrong value
	if f, ok := w.(*os.File); ok && n < 1 {
		n, _, _ = term.GetSize(int(f.Fd())) // fails for files and pipes
	}
	if n < 1 {
		return unknown
	}
	return min(max(n, narrowest), Unlimited)
}
