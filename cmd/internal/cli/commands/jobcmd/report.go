package jobcmd

import (
	"context"
	"path/filepath"

	"github.com/spf13/cobra"

	"convoy/cmd/internal/cli"
	"convoy/cmd/internal/cli/outfile"
	"convoy/cmd/internal/cli/progress"
	"convoy/cmd/internal/cli/remote"
	"convoy/internal/evaluate/scoring"
	"convoy/internal/formats/rundir"
	"convoy/internal/runs"
	"convoy/internal/system/failure"
	"convoy/internal/system/platform"
	"convoy/internal/web"
)

func reportCommand(r *remote.Flags) *cobra.Command {
	var out cli.Destination
	var best bool
	c := &cobra.Command{
		Use:   "report JOB|SWEEP|RUN",
		Short: "Write a job's report as one HTML file",
		Long: `Writes a self-contained HTML report with the results, learning curves,
misclassified examples, pictures of the network, settings, log and the end of
the ledger. It opens without a server.

If the model has a decision threshold, the report begins with the sensitivity
and the specificity at that threshold.`,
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
			name, calibrated := args[0], calibratedInRun(args[0])
			if calibrated != nil {
				name = filepath.Dir(name) + string(filepath.Separator) // a path never means a cluster's job
			}
			err = r.WithRun(c, name, func(run runs.Run) (err error) {
				if calibrated != nil {
					if err := checkCalibrated(c.Context(), run, calibrated, best); err != nil {
						return err
					}
				}
				file.DerivedFrom(runs.Sources(run)...)
				content, err = web.Report(c.Context(), run.Reader(), run.ID(), best, calibrated)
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
	progress.Flag(c)
	outfile.Flag(c)
	return c
}

// calibratedInRun opens a file of `model calibrate` in the folder of a run or a sweep. It returns nil for any other
// name, whose faults the search for the run reports.
func calibratedInRun(name string) *scoring.Network {
	if base := filepath.Base(name); filepath.Ext(base) != ".safetensors" || base == rundir.Model || base == rundir.Best || !runs.Resumable(filepath.Dir(name)) {
		return nil
	}
	if t, err := scoring.Open(name); err == nil && (t.Adjusted() || filepath.Base(name) == rundir.Calibrated) {
		return t
	}
	return nil
}

// checkCalibrated returns an error unless the run has trained the weights of a calibrated file.
func checkCalibrated(ctx context.Context, run runs.Run, t *scoring.Network, best bool) error {
	s, err := run.Status(ctx)
	switch {
	case err != nil:
		return err
	case best:
		return failure.Usagef("%s is a single checkpoint: leave out --best, or name the folder of its run", platform.Quote(t.File))
	case !runs.HasTrained(s, t):
		return failure.Usagef("%s was not trained by the run %s: move it into the folder of its own run", platform.Quote(t.File), platform.Quote(run.ID()))
	}
	return nil
}
