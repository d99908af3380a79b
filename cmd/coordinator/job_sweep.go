package main

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"

	"convoy/api"
	"convoy/client"
	"convoy/internal/cli"
	"convoy/internal/text"
)

func jobSweepCommand(r *remote) *cobra.Command {
	var o output
	var x outlets
	var sets []string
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
		Args: one("a sweep file such as examples/sweep.yaml"),
		RunE: func(c *cobra.Command, args []string) error {
			file, err := readSweepFile(args[0], sets)
			if err != nil {
				return err
			}
			sweep, err := r.openSweep(c, file)
			if err != nil {
				return err
			}
			if dryRun {
				return printTrials(c.OutOrStdout(), o, sweep)
			}
			return r.with(func(cl *client.Client) error { return submitSweep(c, cl, sweep, o, &x, watching) })
		},
	}
	c.Flags().StringArrayVar(&sets, "set", nil, "override a key of the file, KEY=VALUE; may be given several times")
	c.Flags().BoolVar(&dryRun, "dry-run", false, "check and print the trials, and submit nothing")
	c.Flags().BoolVar(&watching, "watch", false, "follow the sweep until it ends")
	o.flag(c)
	x.attach(c)
	c.AddCommand(append(sweepCommands(r), jobSweepListCommand(r))...)
	return c
}

func submitSweep(c *cobra.Command, cl *client.Client, sweep resolvedSweep, o output, x *outlets, watching bool) error {
	s, err := cl.SubmitSweep(c.Context(), sweep.submission(strings.ToLower(rand.Text()), userName()))
	switch {
	case err != nil:
		return err
	case watching:
		return watchSweep(c, cl, s, o, x)
	case o == jsonOutput:
		return printSweep(c.OutOrStdout(), o, s)
	}
	if _, err := fmt.Fprintln(c.OutOrStdout(), s.GetSweep()); err != nil {
		return err
	}
	_, err = fmt.Fprintf(c.ErrOrStderr(), "follow it with `coordinator job sweep watch %s`\n", s.GetSweep())
	return err
}

// watchSweep shows a sweep's progress until it ends, and then its table.
func watchSweep(c *cobra.Command, cl *client.Client, s *api.SweepRecord, o output, x *outlets) error {
	if err := announceSweep(c.ErrOrStderr(), s); err != nil {
		return err
	}
	if fleet, err := cl.Cluster(c.Context()); err == nil && len(fleet.GetWorkers()) == 0 && !s.GetEnded() {
		note(c, "the cluster has no worker yet: the trials wait until you start one")
	}
	defer x.followTrials(c.Context(), cl, s)()
	s, err := followSweep(c.Context(), cl, s, c.ErrOrStderr())
	if errors.Is(err, context.Canceled) {
		return cli.Interruptedf("interrupted: the sweep continues; see `coordinator job sweep watch %s`", s.GetSweep())
	}
	if err != nil {
		return err
	}
	return errors.Join(printSweep(c.OutOrStdout(), o, s), sweepEnding(s))
}

// plannedSweepJSON is what `job sweep --dry-run -o json` prints.
type plannedSweepJSON struct {
	Name   string             `json:"name"`
	Metric string             `json:"metric"`
	Keys   []string           `json:"keys"`
	Rungs  []*api.Rung        `json:"rungs"`
	Trials []plannedTrialJSON `json:"trials"`
}

type plannedTrialJSON struct {
	Trial    int            `json:"trial"`
	Settings map[string]any `json:"settings"`
	dryRunJSON
}

// printTrials prints what would be submitted.
func printTrials(w io.Writer, o output, s resolvedSweep) error {
	var trials []plannedTrialJSON
	plan, rows := client.PlanOf(s.Sweep), newTrialTable(s.Keys, "RECIPE")
	for i, j := range s.jobs {
		values, hash := s.Trials[i].Values, j.recipe.Hash().String()
		trials = append(trials, plannedTrialJSON{i + 1, settingsJSON(s.Keys, values), dryRunJSON{string(j.file.YAML()), j.recipe.Canonical(), hash, aboutSet(j.set)}})
		rows.add(i+1, values, text.Short(hash))
	}
	if o == jsonOutput {
		return writeJSON(w, plannedSweepJSON{plan.Name, plan.Metric, plan.Keys, plan.Rungs, trials})
	}
	if err := rows.print(w); err != nil {
		return err
	}
	_, err := fmt.Fprintln(w, planText(plan, len(trials)))
	return err
}

// sweepCommands returns the commands about one sweep.
func sweepCommands(r *remote) []*cobra.Command {
	command := func(name, short, long string, ask func(*client.Client, context.Context, string) (*api.SweepRecord, error), watching bool) *cobra.Command {
		var o output
		var x outlets
		c := &cobra.Command{
			Use: name + " SWEEP", Short: short, Long: long,
			Example: "  coordinator job sweep " + name + " lenet-relu-k3v9qa",
			Args:    one("a sweep's id from `coordinator job sweep list`"),
			RunE: func(c *cobra.Command, args []string) error {
				return r.with(func(cl *client.Client) error {
					s, err := ask(cl, c.Context(), args[0])
					if err != nil {
						return err
					}
					if watching {
						return watchSweep(c, cl, s, o, &x)
					}
					return printSweep(c.OutOrStdout(), o, s)
				})
			},
		}
		o.flag(c)
		if watching {
			x.attach(c)
		}
		return c
	}
	return []*cobra.Command{
		command("status", "Show a sweep's table and winner", "Shows the settings and the result of each trial.", (*client.Client).Sweep, false),
		command("watch", "Follow a sweep until it ends", "Shows new results on stderr, then the table. Exit code 1 means no winner.", (*client.Client).Sweep, true),
		command("cancel", "Cancel a sweep", "Cancels the trials that have not ended, and shows the table. Checkpoints stay.", (*client.Client).CancelSweep, false),
	}
}
