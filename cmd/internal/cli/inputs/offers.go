package inputs

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"convoy/cmd/internal/cli"
	"convoy/internal/job/reading"
	"convoy/internal/text/printable"
)

// WithOffers calls execute, which runs a command line and returns its command. If that stops at a
// ambiguity in a set's files and a person can be asked, the person picks an offer, and the command line
// runs again with the offer's flags. So a pick means exactly what the flags mean, in every command.
// In return, a command must read its data before it changes anything.
func WithOffers(args []string, execute func(args []string) (*cobra.Command, error)) error {
	var picked reading.Reading
	for {
		c, err := execute(withFlags(args, picked))
		ambiguity, stopped := errors.AsType[*reading.Ambiguity](err)
		if !stopped || len(ambiguity.Choices) == 0 || !mayOffer(c) || slices.ContainsFunc(args, namesPipe) {
			return err
		}
		subject, _, _ := strings.Cut(err.Error(), ambiguity.Error())
		for _, q := range append([]*reading.Ambiguity{ambiguity}, ambiguity.Also...) {
			choice, ok := pick(c, subject+q.Question, q.Choices)
			if !ok {
				return err
			}
			picked, subject = picked.With(choice.Add), ""
		}
		_, _ = fmt.Fprintf(c.ErrOrStderr(), "Next time, add:\n    %s\n\n", picked) // the work matters more
	}
}

// withFlags adds the flags of r to a command line, before a "--" that ends its flags.
func withFlags(args []string, r reading.Reading) []string {
	end := slices.Index(args, "--")
	if end < 0 {
		end = len(args)
	}
	return slices.Concat(args[:end], r.Arguments(), args[end:])
}

// mayOffer reports whether a person, and no program, waits for the result of c.
func mayOffer(c *cobra.Command) bool {
	is := func(flag string, values ...string) bool {
		return c.Flag(flag) != nil && slices.Contains(values, c.Flag(flag).Value.String())
	}
	return cli.CanAsk(c) && !is("output", cli.JSON, cli.JSONLines) && !is("distributed", "true")
}

// namesPipe reports whether an argument names a pipe, as <(…) does. A second run would find it empty.
func namesPipe(arg string) bool {
	if flag, value, found := strings.Cut(arg, "="); found && strings.HasPrefix(flag, "--") {
		arg = value
	}
	info, err := os.Stat(arg)
	return err == nil && info.Mode()&fs.ModeNamedPipe != 0
}

// pick numbers the choices, and asks until it gets a number. It returns false if the person stops.
func pick(c *cobra.Command, question string, choices []reading.Choice) (reading.Choice, bool) {
	out := cli.Printer{To: c.ErrOrStderr()}
	out.Printf("%s.\n", printable.Text(question))
	for _, line := range reading.Lines(choices, true) {
		out.Printf("%s\n", line)
	}
	numbers := "1"
	if len(choices) > 1 {
		numbers = fmt.Sprintf("a number from 1 to %d", len(choices))
	}
	for out.Err == nil {
		answer, err := cli.Ask(c.Context(), c.InOrStdin(), out.To, "Type "+numbers+", or press Enter to stop: ")
		if err != nil || answer == "" {
			break
		}
		if n, err := strconv.Atoi(answer); err == nil && n >= 1 && n <= len(choices) {
			return choices[n-1], true
		}
	}
	return reading.Choice{}, false
}
