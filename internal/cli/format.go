package cli

import (
	"errors"
	"slices"

	"github.com/spf13/cobra"

	"convoy/internal/text/layout"
)

// The formats of a command's result.
const (
	Text = "text"
	Wide = "wide" // text without a limit to its width
	JSON = "json"
)

// Formats lists the values of --output.
func Formats() []string { return []string{Text, Wide, JSON} }

// Output is the -o flag of commands whose output programs can read.
type Output string

// Flag gives c the flag --output. Its letter is -o, unless another flag has that.
func (o *Output) Flag(c *cobra.Command) {
	letter := "o"
	if c.Flags().ShorthandLookup(letter) != nil {
		letter = ""
	}
	*o = Text
	c.Flags().VarP(value{"format", func() string { return string(*o) }, func(s string) error {
		if !slices.Contains(Formats(), s) {
			return errors.New("want text, wide or json")
		}
		*o = Output(s)
		return nil
	}}, "output", letter, "text, wide or json")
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
