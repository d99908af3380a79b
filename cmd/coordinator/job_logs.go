package main

import (
	"io"
	"strings"

	"github.com/spf13/cobra"

	"convoy/api"
	"convoy/client"
	"convoy/internal/cli/jsonout"
	"convoy/internal/cli/layout"
	"convoy/internal/text"
)

func jobLogsCommand(r *remote) *cobra.Command {
	var following bool
	var o output
	c := &cobra.Command{
		Use:   "logs JOB",
		Short: "Print a job's events",
		Long: `Prints what happened to a job, oldest first: which workers joined and left,
which coordinator led, and why the job waited. Each coordinator stores its own
lines. If one is unreachable, a line says what is missing.`,
		Example: "  coordinator job logs lenet-relu-k3v9qa --follow",
		Args:    one(aJob),
		RunE: func(c *cobra.Command, args []string) error {
			return r.with(func(cl *client.Client) error {
				return cl.Logs(c.Context(), args[0], following, func(l *api.LogLine) error {
					return printLogLine(c.OutOrStdout(), o, l)
				})
			})
		},
	}
	c.Flags().BoolVarP(&following, "follow", "f", false, "print new lines until the job ends")
	o.flag(c)
	return c
}

type logLineJSON struct {
	Time    string `json:"time,omitempty"`
	Replica string `json:"replica"`
	Message string `json:"message"`
}

func printLogLine(w io.Writer, o output, l *api.LogLine) error {
	message := strings.TrimRight(l.GetText(), "\n")
	if o == jsonOutput {
		return jsonout.Line(w, logLineJSON{text.Instant(l.GetUnixNanos()), l.GetReplica(), message})
	}
	return layout.Printf(w, "%s  %s  %s\n", text.Local(l.GetUnixNanos()), l.GetReplica(), message)
}
