package jobcmd

import (
	"crypto/rand"
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"

	"convoy/api"
	"convoy/client"
	"convoy/internal/cli"
	"convoy/internal/cli/follow"
	"convoy/internal/cli/inputs"
	"convoy/internal/cli/progress"
	"convoy/internal/cli/remote"
	"convoy/internal/jobs/source"
	"convoy/internal/runs"
	"convoy/internal/text"
)

func jobSweepCommand(r *remote.Flags) *cobra.Command {
	var o cli.Output
	var x follow.Reporters
	var settings inputs.Settings
	var dryRun, watching bool
	c := &cobra.Command{
		Use:   "sweep FILE",
		Short: "Try many settings of a job and find the best",
		Long: `Submits a sweep and prints its id. FILE is a job file with one more section:

  sweep:
    method: halving   # or grid, or random
    trials: 27        # random draws; without it, all combinations
    parameters:
      optimizer.lr: {min: 0.001, max: 1, log: true}
      batch: [32, 64, 128]

Each trial is a job. The table and the winner depend only on the file and the
data. Without a cluster, use ` + "`coordinator train --sweep FILE`.",
		Example: `  coordinator job sweep examples/sweep.yaml --watch
  coordinator job sweep examples/sweep.yaml --set sweep.trials=9 --dry-run`,
		Args: cli.One("a sweep file such as examples/sweep.yaml"),
		RunE: func(c *cobra.Command, args []string) error {
			file, err := source.ReadSweepFile(args[0], settings.Overrides())
			if err != nil {
				return err
			}
			sweep, err := jobOpener(c, r).Sweep(c.Context(), file)
			if err != nil {
				return err
			}
			if dryRun {
				return printTrials(c.OutOrStdout(), o, sweep)
			}
			return r.WithProgress(c, func(cl *client.Client) error { return submitSweep(c, cl, sweep, o, &x, watching) })
		},
	}
	settings.Flags(c.Flags(), inputs.DataSettings...)
	progress.Flag(c)
	c.Flags().BoolVar(&dryRun, "dry-run", false, "check and print the trials, and submit nothing")
	c.Flags().BoolVar(&watching, "watch", false, "follow the sweep until it ends")
	o.Flag(c)
	x.Attach(c)
	c.AddCommand(sweepStatusCommand(r), sweepWatchCommand(r), sweepCancelCommand(r), jobSweepListCommand(r))
	return c
}

func submitSweep(c *cobra.Command, cl *client.Client, sweep source.Sweep, o cli.Output, x *follow.Reporters, watching bool) error {
	s, err := cl.SubmitSweep(c.Context(), sweep.Submission(strings.ToLower(rand.Text()), cli.UserName()))
	switch {
	case err != nil:
		return err
	case watching:
		return watchSweep(c, cl, s, o, x)
	case o == cli.JSON:
		return follow.PrintSweep(c.OutOrStdout(), o, s)
	}
	if _, err := fmt.Fprintln(c.OutOrStdout(), s.GetSweep()); err != nil {
		return err
	}
	_, err = fmt.Fprintf(c.ErrOrStderr(), "follow it with `coordinator job sweep watch %s`\n", s.GetSweep())
	return err
}

// PlannedSweepJSON is what `job sweep --dry-run -o json` prints.
type PlannedSweepJSON struct {
	Name   string             `json:"name"`
	Metric string             `json:"metric"`
	Keys   []string           `json:"keys"`
	Rungs  []*api.Rung        `json:"rungs"`
	Trials []plannedTrialJSON `json:"trials"`
}

type plannedTrialJSON struct {
	Trial    int            `json:"trial"`
	Settings map[string]any `json:"settings"`
	DryRunJSON
}

// printTrials prints what would be submitted.
func printTrials(w io.Writer, o cli.Output, s source.Sweep) error {
	var trials []plannedTrialJSON
	plan, rows := client.PlanOf(s.Sweep), follow.NewTrialTable(s.Keys, "RECIPE")
	for i, j := range s.Jobs {
		values, hash := s.Trials[i].Values, j.Recipe.Hash().String()
		trials = append(trials, plannedTrialJSON{i + 1, runs.SettingsJSON(s.Keys, values), DryRunJSON{string(j.File.YAML()), j.Recipe.Canonical(), hash, runs.AboutSet(j.Set)}})
		rows.Add(i+1, values, text.Short(hash))
	}
	if o == cli.JSON {
		return cli.WriteJSON(w, PlannedSweepJSON{plan.Name, plan.Metric, plan.Keys, plan.Rungs, trials})
	}
	if err := rows.Print(w); err != nil {
		return err
	}
	_, err := fmt.Fprintln(w, follow.PlanText(plan, len(trials)))
	return err
}
