package cli

import (
	"io"
	"os"
	"slices"
	"strings"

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

	namedFlag, explained bool // a printed line has named a flag; explainFlags has printed its line
}

// NewBriefing returns one that has been told nothing.
func NewBriefing(c *cobra.Command) *Briefing { return &Briefing{c: c, seen: notice.Seen{}} }

// Tell takes a notice. It ignores repeats.
func (b *Briefing) Tell(n notice.Notice) {
	switch {
	case !b.seen.First(n):
	case n.Weight.IsCaution():
		b.print(n)
	default:
		b.held.Add(n)
	}
}

// Print prints the foremost notes. A line after them counts the others, and ends with where, which says
// how to see all.
func (b *Briefing) Print(where string) {
	shown := b.held.Foremost(maxNotes)
	b.print(shown...)
	if more := len(b.held) - len(shown); more > 0 && len(shown) > 0 {
		_ = layout.Printf(b.c.ErrOrStderr(), "(%s: %s)\n", text.NumberOf(more, "more note"), where)
	}
	b.held = nil
	b.explainFlags()
}

func (b *Briefing) print(notices ...notice.Notice) {
	Tell(b.c, notices...)
	b.watch(notice.List(notices).Lines())
}

func (b *Briefing) watch(printed []string) {
	b.namedFlag = b.namedFlag || slices.ContainsFunc(printed, func(line string) bool { return strings.Contains(line, "--") })
}

// explainFlags tells a user of the Python package how to follow a remedy, once one has named a flag.
func (b *Briefing) explainFlags() {
	if HasParent() && b.namedFlag && !b.explained {
		b.explained = true
		_ = layout.Printf(b.c.ErrOrStderr(), "(in Python, --label-column X is label_column=X, and --set KEY=X is set={\"KEY\": X})\n")
	}
}

// Told reports whether it has printed a caution with this name.
func (b *Briefing) Told(name string) bool {
	for n := range b.seen {
		if n.Name == name && n.Weight.IsCaution() {
			return true
		}
	}
	return false
}

// Conclude prints the cautions of a result that does not go to the user, each as one whole line.
func (b *Briefing) Conclude(lines []string) {
	for _, line := range lines {
		_ = layout.Printf(b.c.ErrOrStderr(), "%s\n", line) // the result has it too
	}
	b.watch(lines)
	b.explainFlags()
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
