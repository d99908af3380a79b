package jobcmd

import (
	"io"
	"strings"

	"github.com/spf13/cobra"

	"convoy/api"
	"convoy/cmd/internal/cli"
	"convoy/cmd/internal/cli/remote"
	"convoy/internal/formats/jsonout"
	"convoy/internal/runs"
	"convoy/internal/text"
	"convoy/internal/text/layout"
)

func logsCommand(r *remote.Flags) *cobra.Command {
	var following bool
	var o cli.Output
	c := &cobra.Command{
		Use:   "logs JOB|SWEEP|RUN",
		Short: "Print a job's events",
		Long: `Prints what happened to a job, oldest first: which workers joined and left,
which coordinator led, and why the job waited. Each coordinator stores its own
lines. If one is unreachable, a line says what is missing.`,
		Example: "  coordinator job logs lenet-relu-k3v9qa --follow",
		Args:    cli.One(remote.ARun),
		RunE: func(c *cobra.Command, args []string) error {
			return r.WithRun(c, args[0], func(run runs.Run) error {
				see := func(l *api.LogLine) error { return printLogLine(c.OutOrStdout(), o, l) }
				if o != cli.JSON {
					see = runs.Readable(run.Reader(), see)
				}
				err := run.Reader().Logs(c.Context(), run.ID(), following, see)
				if following {
					return result{id: run.ID()}.unfinished(c, err)
				}
				return err
			})
		},
	}
	c.Flags().BoolVarP(&following, "follow", "f", false, "print new lines until the job ends")
	o.Flag(c)
	return c
}

// LogLineJSON is what -o json prints.
type LogLineJSON struct {
	Time    string `json:"time,omitempty"`
	Replica string `json:"replica"`
	Message string `json:"message"`
}

func printLogLine(w io.Writer, o cli.Output, l *api.LogLine) error {
	message := strings.TrimRight(l.GetText(), "\n")
	if o == cli.JSON {
		return jsonout.Line(w, LogLineJSON{text.Instant(l.GetUnixNanos()), l.GetReplica(), message})
	}
	return layout.Printf(w, "%s  %s%s\n", text.Local(l.GetUnixNanos()), text.If(l.GetReplica() != "", l.GetReplica()+"  "), message)
}
