package main

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"convoy/internal/cli"
	"convoy/internal/cli/jsonout"
	"convoy/internal/cli/layout"
	"convoy/internal/text"
)

// output is the -o flag of commands whose output programs can read.
type output string

func (o *output) flag(c *cobra.Command) { cli.FormatFlag(c, (*string)(o)) }

const jsonOutput output = cli.JSON

// print prints a result as JSON, or else a line of text about it.
func (o output) print(c *cobra.Command, result any, format string, args ...any) error {
	if o == jsonOutput {
		return writeJSON(c.OutOrStdout(), result)
	}
	return layout.Printf(c.OutOrStdout(), format+"\n", args...)
}

// destination is the -o flag of commands that write a file or a folder. It takes a path, a
// format, or both if it is given twice.
type destination struct {
	output
	path string
}

func (d *destination) flag(c *cobra.Command, what string) {
	c.Flags().VarP(d, "out", "o", what+"; also takes a format, as in -o PATH -o json")
	d.output.flag(c)
}

func (d *destination) String() string { return d.path }
func (d *destination) Type() string   { return "path" }

func (d *destination) Set(s string) error {
	switch {
	case s == "":
		return errors.New("want a path, or json")
	case slices.Contains(cli.Formats(), s):
		d.output = output(s)
	default:
		d.path = s
	}
	return nil
}

// fileJSON names the file that a command has written.
type fileJSON struct {
	File string `json:"file"`
}

// writeJSON prints a value as indented JSON.
func writeJSON(w io.Writer, v any) error { return jsonout.Write(w, v) }

// table prints rows below the first one, which has the headings. The named columns may wrap.
func table(w io.Writer, rows [][]string, wrapped ...string) error {
	return (&layout.Table{Wrapped: wrapped}).Print(w, rows)
}

// sideBySide prints a table with a column for each run. If their names do not fit one line, the
// columns get numbers, and a list above has the names.
func sideBySide(w io.Writer, rows [][]string) error {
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
	return table(w, rows, names...)
}

// pathCell returns a path as a value for layout.Pairs.
func pathCell(path string) string { return layout.Whole(path) }

// timeCell returns a time for a table. It has seconds only with -o wide.
func timeCell(w io.Writer, unixNanos int64) string {
	cell := text.Local(unixNanos)
	if cell == "" || layout.Room(w) == layout.Unlimited {
		return cell
	}
	return cell[:len(cell)-len(":05")]
}

// cellRoom returns the width to which long names and settings are shortened.
func cellRoom(w io.Writer) int { return layout.Room(w) / 5 * 2 }

// note prints a note on stderr and ignores errors: a note is never worth a failure.
func note(c *cobra.Command, text string) { _ = layout.Printf(c.ErrOrStderr(), "note: %s\n", text) }
