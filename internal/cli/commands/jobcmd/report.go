package jobcmd

import (
	"github.com/spf13/cobra"

	"convoy/api"
	"convoy/client"
	"convoy/internal/cli"
	"convoy/internal/cli/outfile"
	"convoy/internal/cli/remote"
	"convoy/internal/runs"
	"convoy/internal/system/failure"
	"convoy/internal/web"
)

func jobReportCommand(r *remote.Flags) *cobra.Command {
	var out cli.Destination
	c := &cobra.Command{
		Use:     "report JOB|RUN",
		Short:   "Write a job's page into one HTML file",
		Long:    "Writes results, curves, pictures of the network, settings, log and the end of\nthe ledger into a page that opens without a server.",
		Example: "  coordinator job report runs/lenet-relu-1 -o run.html",
		Args:    cli.One(cli.AJob + ", or a run's folder"),
		RunE: func(c *cobra.Command, args []string) error {
			if _, err := outfile.FormatOf(c, out.Path, "html"); err != nil {
				return failure.Usagef("name a file that ends in .html with -o")
			}
			file, err := outfile.Claim(c, out.Path, outfile.Report)
			if err != nil {
				return err
			}
			content, err := reportPage(c, r, args[0])
			if err != nil {
				return err
			}
			if err := file.Write(content); err != nil || out.Output != cli.JsonOutput {
				return err
			}
			return cli.WriteJSON(c.OutOrStdout(), cli.FileJSON{File: out.Path})
		},
	}
	out.Flag(c, "HTML file to write")
	outfile.Flag(c)
	return c
}

func reportPage(c *cobra.Command, r *remote.Flags, name string) (content []byte, err error) {
	if !cli.OnDisk(name) {
		err = r.With(func(cl *client.Client) error {
			content, err = web.JobReport(c.Context(), cl, name)
			return err
		})
		return content, err
	}
	err = r.WithRun(c, name, func(run runs.Run) error {
		s, err := run.Status(c.Context())
		if err != nil {
			return err
		}
		var events []*api.LogLine
		_ = run.Source().Logs(c.Context(), run.ID(), false, func(l *api.LogLine) error { events = append(events, l); return nil })
		content, err = web.RunReport(c.Context(), run.ID(), s, events)
		return failure.Usage(err)
	})
	return content, err
}
