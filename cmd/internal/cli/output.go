package cli

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"convoy/cmd/internal/cli/help"
	"convoy/internal/formats/jsonout"
	"convoy/internal/lists"
	"convoy/internal/text"
	"convoy/internal/text/layout"
)

// The formats of a command's result.
const (
	Text = "text"
	Wide = "wide" // text without a limit to its width
	JSON = "json"

	JSONLines = "jsonl" // only for long lists
	CSV       = "csv"   // likewise
)

// Formats lists the values of --output, with more that a command has.
func Formats(more ...string) []string { return append([]string{Text, Wide, JSON}, more...) }

// Output is the -o flag of commands whose output programs can read.
type Output string

// Flag gives c the flag --output. Its letter is -o, unless another flag has that.
func (o *Output) Flag(c *cobra.Command, more ...string) {
	letter := "o"
	if c.Flags().ShorthandLookup(letter) != nil {
		letter = ""
	}
	*o = Text
	formats := Formats(more...)
	choice := lists.Or(formats)
	c.Flags().VarP(value{"format", func() string { return string(*o) }, func(s string) error {
		if !slices.Contains(formats, s) {
			return errors.New("want " + choice)
		}
		*o = Output(s)
		return nil
	}}, "output", letter, "output format: "+choice)
	help.Output.Add(c.Flags(), "output")
}

// With returns c with the flag --output.
func (o *Output) With(c *cobra.Command) *cobra.Command {
	o.Flag(c)
	return c
}

// fit makes the streams of a command with --output wrap long lines. Servers and the scripts for
// completion have no such flag: only their stderr becomes a Screen.
func fit(c *cobra.Command) {
	f := c.Flags().Lookup("output")
	if f == nil {
		c.SetErr(layout.Screen{Stream: c.ErrOrStderr(), Width: layout.Unlimited})
		return
	}
	width, notes := layout.Room(c.OutOrStdout()), layout.Fitted(c.ErrOrStderr())
	if f.Value.String() == Wide {
		width, notes.Width = layout.Unlimited, layout.Unlimited
	}
	c.SetOut(layout.Screen{Stream: c.OutOrStdout(), Width: width, Notes: notes})
	c.SetErr(notes)
}

// asksForJSON reports whether a command line has -o json, even if its other flags are wrong.
func asksForJSON(args []string) bool {
	for i, arg := range args {
		if arg == JSON && i > 0 {
			arg = args[i-1] + "=" + arg
		}
		if slices.Contains([]string{"-ojson", "-o=json", "--output=json"}, arg) {
			return true
		}
	}
	return false
}

// jsonError is the error of a command line with -o json.
type jsonError struct{ error }

func (e jsonError) Unwrap() error { return e.error }

// Failure is the last line on stderr of a command with -o json that fails. It is not on stdout,
// where scripts would take it for a result.
type Failure struct {
	Error    string `json:"error"`
	Message  string `json:"message"`
	ExitCode int    `json:"exit_code"`
}

var errorNames = map[int]string{
	failed: "failed", badInput: "bad_input", unreachable: "unreachable", cancelled: "cancelled", interrupted: "interrupted",
}

// Print prints a result as JSON, or else a line of text about it.
func (o Output) Print(c *cobra.Command, result any, format string, args ...any) error {
	if o == JSON {
		return WriteJSON(c.OutOrStdout(), result)
	}
	return layout.Printf(c.OutOrStdout(), format+"\n", args...)
}

// Show prints a result as JSON, or else calls asText.
func (o Output) Show(c *cobra.Command, result any, asText func(io.Writer) error) error {
	if o == JSON {
		return WriteJSON(c.OutOrStdout(), result)
	}
	return asText(c.OutOrStdout())
}

// Destination is the -o flag of commands that write a file or a folder. It takes a path, a
// format, or both if it is given twice.
type Destination struct {
	Output
	Path    string
	formats []string
}

func (d *Destination) Flag(c *cobra.Command, what string, more ...string) {
	d.formats = Formats(more...)
	c.Flags().VarP(d, "out", "o", what+"; also takes a format, as in -o PATH -o json")
	d.Output.Flag(c, more...)
}

func (d *Destination) String() string { return d.Path }
func (d *Destination) Type() string   { return "path" }

func (d *Destination) Set(s string) error {
	switch {
	case s == "":
		return errors.New("want a path, or json")
	case slices.Contains(d.formats, s):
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

// A JSONList prints what WriteJSON would for a slice, one element at a time. Without an element it
// prints nothing.
type JSONList struct {
	To    io.Writer
	begun bool
}

// Add prints an element.
func (l *JSONList) Add(v any) error {
	var element strings.Builder
	if err := WriteJSON(&element, v); err != nil {
		return err
	}
	return l.Copy(element.String())
}

// Copy prints an element that WriteJSON has written.
func (l *JSONList) Copy(element string) error {
	before := ","
	if !l.begun {
		before, l.begun = "[", true
	}
	_, err := io.WriteString(l.To, strings.ReplaceAll(before+"\n"+strings.TrimSuffix(element, "\n"), "\n", "\n  "))
	return err
}

// End closes the list.
func (l *JSONList) End() error {
	_, err := io.WriteString(l.To, text.If(l.begun, "\n]\n"))
	return err
}

// Table prints rows below the first one, which has the headings. The named columns may wrap.
func Table(w io.Writer, rows [][]string, wrapped ...string) error {
	return (&layout.Table{Wrapped: wrapped}).Print(w, rows)
}

// A Printer prints the parts of a text until one fails.
type Printer struct {
	To  io.Writer
	Err error // of that part
}

// Printf prints as fmt.Fprintf does.
func (p *Printer) Printf(format string, args ...any) {
	if p.Err == nil {
		_, p.Err = fmt.Fprintf(p.To, format, args...)
	}
}

// Table prints rows below the first one, which has the headings.
func (p *Printer) Table(t layout.Table, rows [][]string) {
	if p.Err == nil {
		p.Err = t.Print(p.To, rows)
	}
}

// Pairs prints rows of a label and a value.
func (p *Printer) Pairs(rows [][]string) {
	if p.Err == nil {
		p.Err = layout.Pairs(p.To, rows)
	}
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
