package remote

import (
	"github.com/spf13/cobra"

	"convoy/cmd/internal/cli"
	"convoy/cmd/internal/cli/progress"
	"convoy/internal/system/platform"
)

// Showing prints the client's notes above p, until done is called.
func (r *Flags) Showing(p progress.Progress) (done func()) {
	r.shown = p
	return func() { r.shown = nil }
}

// noteOf returns client.Options.Note for a command.
func (r *Flags) noteOf(c *cobra.Command) func(string) {
	return func(text string) {
		if r.shown == nil {
			cli.Note(c, text)
			return
		}
		r.shown.Interrupt(func() { cli.Note(c, text) })
	}
}

// Command returns a command line that reaches the same cluster as c, with the same key.
func Command(c *cobra.Command, words ...string) string {
	return platform.Coordinator(append(words, Given(c)...)...)
}

// Given returns the flags with which the user has named the cluster and the key.
func Given(c *cobra.Command) (flags []string) {
	for _, name := range []string{"addr", "tls"} {
		if f := c.Flag(name); f != nil && f.Changed {
			flags = append(flags, "--"+name, f.Value.String())
		}
	}
	return flags
}
