package main

import (
	"cmp"
	"slices"

	"github.com/spf13/cobra"

	"convoy/client"
	"convoy/internal/cli"
	"convoy/internal/cli/outfile"
	"convoy/internal/web"
)

func jobReportCommand(r *remote) *cobra.Command {
	var out destination
	c := &cobra.Command{
		Use:     "report JOB|RUN",
		Short:   "Write a job's page into one HTML file",
		Long:    "Writes results, curves, pictures of the network, settings, log and the end of\nthe ledger into a page that opens without a server.",
		Example: "  coordinator job report runs/lenet-relu-1 -o run.html",
		Args:    one(aJob + ", or a run's folder"),
		RunE: func(c *cobra.Command, args []string) error {
			if _, err := formatOf(c, out.path, "html"); err != nil {
				return cli.Usagef("name a file that ends in .html with -o")
			}
			file, err := outfile.Claim(c, out.path, outfile.Report)
			if err != nil {
				return err
			}
			content, err := reportPage(c, r, args[0])
			if err != nil {
				return err
			}
			if err := file.Write(content); err != nil || out.output != jsonOutput {
				return err
			}
			return writeJSON(c.OutOrStdout(), fileJSON{out.path})
		},
	}
	out.flag(c, "HTML file to write")
	outfile.Flag(c)
	return c
}

func reportPage(c *cobra.Command, r *remote, name string) (content []byte, err error) {
	if !onDisk(name) {
		err = r.with(func(cl *client.Client) error {
			content, err = web.JobReport(c.Context(), cl, name)
			return err
		})
		return content, err
	}
	runs, err := readRuns(c, name)
	if err != nil {
		return nil, err
	}
	if len(runs) != 1 {
		return nil, cli.Usagef("%s has %d runs: name the folder of one", cli.Quote(name), len(runs))
	}
	folder := cmp.Or(runs[0].folder, name)
	content, err = web.RunReport(c.Context(), folder, runs[0].status, slices.Collect(eventsIn(folder)))
	return content, cli.Usage(err)
}
