package cli

import (
	"io"
	"os"

	"github.com/spf13/cobra"

	"convoy/internal/notice"
	"convoy/internal/text"
	"convoy/internal/text/layout"
	"convoy/internal/text/printable"
)

// Note prints a note on stderr and ignores errors: a note is never worth a failure.
func Note(c *cobra.Command, text string) {
	_ = layout.Printf(c.ErrOrStderr(), "note: %s%s\n", text, placed(c, text, nil))
}

// Warn prints warnings on stderr, and ignores errors like Note.
func Warn(c *cobra.Command, warnings ...string) {
	for _, text := range warnings {
		_ = layout.Printf(c.ErrOrStderr(), "warning: %s\n", text)
	}
}

// PrintNotes prints the decisions that were made while the set's files were read.
func PrintNotes(w io.Writer, notes []string) error {
	out := Printer{To: w}
	for _, note := range notes {
		out.Printf("note: %s\n", printable.Text(note))
	}
	return out.Err
}

// Tell prints notices on stderr: cautions as warnings, and the others as notes. It skips those without a text.
func Tell(c *cobra.Command, notices ...notice.Notice) {
	for _, n := range notices {
		if n.Weight.IsCaution() {
			Warn(c, n.String())
		} else if n.Text != "" {
			Note(c, n.String())
		}
	}
}

// maxNotes is the number of notes that a command prints before it trains.
const maxNotes = 3

// A Briefing shows the notices of a command that trains. It prints cautions at once, and holds the others back
// until it knows which of them matter most.
type Briefing struct {
	c    *cobra.Command
	seen notice.Seen
	held notice.List
}

// NewBriefing returns one that has been told nothing.
func NewBriefing(c *cobra.Command) *Briefing { return &Briefing{c: c, seen: notice.Seen{}} }

// Tell takes a notice. It ignores repeats.
func (b *Briefing) Tell(n notice.Notice) {
	switch {
	case !b.seen.First(n):
	case n.Weight.IsCaution():
		Tell(b.c, n)
	default:
		b.held.Add(n)
	}
}

// Print prints the foremost notes. A line after them counts the others, and ends with where, which says
// how to see all.
func (b *Briefing) Print(where string) {
	shown := b.held.Foremost(maxNotes)
	Tell(b.c, shown...)
	if more := len(b.held) - len(shown); more > 0 && len(shown) > 0 {
		_ = layout.Printf(b.c.ErrOrStderr(), "(%s: %s)\n", text.NumberOf(more, "more note"), where)
	}
	b.held = nil
}

// Close prints all notes that are still held back. The command has then failed before it began, and they may say why.
func (b *Briefing) Close() {
	Tell(b.c, b.held.OfWeight(notice.Note)...)
	b.held = nil
}

// OneStream reports whether stdout and stderr are the same terminal, pipe or file.
func OneStream(c *cobra.Command) bool {
	describe := func(w io.Writer) os.FileInfo {
		f, _ := layout.Raw(w).(*os.File)
		info, _ := f.Stat() // nil for other streams
		return info
	}
	return os.SameFile(describe(c.OutOrStdout()), describe(c.ErrOrStderr()))
}
