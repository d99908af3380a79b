package cli

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"convoy/internal/formats/jsonout"
	"convoy/internal/text"
	"convoy/internal/text/layout"
)

// Print prints a result as JSON, or else a line of text about it.
func (o Output) Print(c *cobra.Command, result any, format string, args ...any) error {
	if o == JSON {
		return WriteJSON(c.OutOrStdout(), result)
	}
	return layout.Printf(c.OutOrStdout(), format+"\n", args...)
}

// Destination is the -o flag of commands that write a file or a folder. It takes a path, a
// format, or both if it is given twice.
type Destination struct {
	Output
	Path string
}

func (d *Destination) Flag(c *cobra.Command, what string) {
	c.Flags().VarP(d, "out", "o", what+"; also takes a format, as in -o PATH -o json")
	d.Output.Flag(c)
}

func (d *Destination) String() string { return d.Path }
func (d *Destination) Type() string   { return "path" }

func (d *Destination) Set(s string) error {
	switch {
	case s == "":
		return errors.New("want a path, or json")
	case slices.Contains(Formats(), s):
		d.Output = Output(s)
	default:
		d.Path = s
	}
	return nil
}

// FileJSON names the file that a command has written.
type FileJSON struct {
	File string `json:"file"`
}

// WriteJSON prints a value as indented JSON.
func WriteJSON(w io.Writer, v any) error { return jsonout.Write(w, v) }

// Table prints rows below the first one, which has the headings. The named columns may wrap.
func Table(w io.Writer, rows [][]string, wrapped ...string) error {
	return (&layout.Table{Wrapped: wrapped}).Print(w, rows)
}

// SideBySide prints a table with a column for each run. If their names do not fit one line, the
// columns get numbers, and a list above has the names.
func SideBySide(w io.Writer, rows [][]string) error {
	names, left := rows[0][1:], 0
	for _, row := range rows {
		left = max(left, layout.Width(row[0]))
	}
	if left+layout.Width("  "+strings.Join(names, "  ")) > layout.Room(w) {
		for i, name := range names {
			names[i] = fmt.Sprintf("(%d)", i+1)
			if err := layout.Printf(layout.Raw(w), "%s %s\n", names[i], name); err != nil {
				return err
			}
		}
	}
	return Table(w, rows, names...)
}

// PathCell returns a path as a value for layout.Pairs.
func PathCell(path string) string { return layout.Whole(path) }

// TimeCell returns a time for a table. It has seconds only with -o wide.
func TimeCell(w io.Writer, unixNanos int64) string {
	cell := text.Local(unixNanos)
	if cell == "" || layout.Room(w) == layout.Unlimited {
		return cell
	}
	return cell[:len(cell)-len(":05")]
}

// CellRoom returns the width to which long names and settings are shortened.
func CellRoom(w io.Writer) int { return layout.Room(w) / 5 * 2 }

// Note prints a note on stderr and ignores errors: a note is never worth a failure.
func Note(c *cobra.Command, text string) {
	_ = layout.Printf(c.ErrOrStderr(), "note: %s%s\n", text, placed(c, text, nil))
}

// PrintNotes prints the decisions that were made while the set's files were read.
func PrintNotes(w io.Writer, notes []string) error {
	for _, note := range notes {
		if err := layout.Printf(w, "note: %s\n", note); err != nil {
			return err
		}
	}
	return nil
}

// NumberOf returns n with a noun in the singular or the plural.
func NumberOf(n int, noun string) string {
	if n != 1 {
		noun += "s"
	}
	return fmt.Sprint(n, " ", noun)
}
