package jobcmd

import (
	"github.com/spf13/cobra"

	"convoy/client/runs"
	"convoy/cmd/internal/cli"
	"convoy/cmd/internal/cli/outfile"
	"convoy/cmd/internal/cli/remote"
	"convoy/cmd/internal/web"
	"convoy/internal/system/failure"
)

func reportCommand(r *remote.Flags) *cobra.Command {
	var out cli.Destination
	var best bool
	c := &cobra.Command{
		Use:   "report JOB|SWEEP|RUN",
		Short: "Write a job's report as one HTML file",
		Long: `Writes a self-contained HTML report with the results, learning curves,
misclassified examples, pictures of the network, settings, log and the end of
the ledger. It opens without a server.`,
		Example: "  coordinator job report runs/lenet-relu-1 -o run.html",
		Args:    cli.One(remote.ARun),
		RunE: func(c *cobra.Command, args []string) error {
			if _, err := outfile.FormatOf(c, out.Path, "html"); err != nil {
				return failure.Usagef("name a file that ends in .html with -o")
			}
			file, err := outfile.Claim(c, out.Path, outfile.Report)
			if err != nil {
				return err
			}
			var content []byte
			err = r.WithRun(c, args[0], func(run runs.Run) (err error) {
				content, err = web.Report(c.Context(), run.Reader(), run.ID(), best)
				return err
			})
			if err != nil {
				return err
			}
			if err := file.Write(content); err != nil || out.Output != cli.JSON {
				return err
			}
			return cli.WriteJSON(c.OutOrStdout(), cli.FileJSON{File: out.Path})
		},
	}
	out.Flag(c, "HTML file to write")
	c.Flags().BoolVar(&best, "best", false, "draw the network of the best epoch instead of the newest checkpoint")
	outfile.Flag(c)
	return c
}
