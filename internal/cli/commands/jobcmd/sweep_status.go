package jobcmd

import (
	"context"
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"convoy/api"
	"convoy/client"
	"convoy/internal/cli"
	"convoy/internal/cli/follow"
	"convoy/internal/cli/progress"
	"convoy/internal/cli/remote"
	"convoy/internal/runs"
	"convoy/internal/system/failure"
	"convoy/internal/system/platform"
	"convoy/internal/text/printable"
)

const aSweep = "a sweep's id from `coordinator job sweep list`"

// sweepReader makes c call do with the sweep that its argument means.
func sweepReader(c *cobra.Command, r *remote.Flags, do func(runs.Source, *api.SweepRecord) error) *cobra.Command {
	c.Example = fmt.Sprintf("  coordinator job sweep %s lenet-relu-k3v9qa\n  coordinator job sweep %[1]s runs/lenet-relu-1", c.Name())
	c.Args = cli.One(aSweep + ", or its folder")
	c.RunE = func(c *cobra.Command, args []string) error {
		return r.WithFinder(c, func(f *runs.Finder) error {
			from, s, err := f.Sweep(c.Context(), args[0])
			if err != nil {
				return err
			}
			return do(from, s)
		})
	}
	return c
}

func sweepStatusCommand(r *remote.Flags) *cobra.Command {
	var o cli.Output
	c := &cobra.Command{
		Use:   "status SWEEP|RUN",
		Short: "Show a sweep's table and winner",
		Long:  "Shows the settings and the result of each trial. RUN is the folder of a sweep.",
	}
	o.Flag(c)
	return sweepReader(c, r, func(_ runs.Source, s *api.SweepRecord) error { return follow.PrintSweep(c.OutOrStdout(), o, s) })
}

func sweepWatchCommand(r *remote.Flags) *cobra.Command {
	var o cli.Output
	var x follow.Reporters
	c := &cobra.Command{
		Use:   "watch SWEEP|RUN",
		Short: "Follow a sweep until it ends",
		Long:  "Shows new results on stderr, then the table. Exit code 1 means no winner. RUN is\nthe folder of a sweep.",
	}
	o.Flag(c)
	x.Attach(sweepReader(c, r, func(from runs.Source, s *api.SweepRecord) error { return watchSweep(c, from, s, o, &x) }))
	return c
}

func sweepCancelCommand(r *remote.Flags) *cobra.Command {
	var o cli.Output
	c := &cobra.Command{
		Use:     "cancel SWEEP",
		Short:   "Cancel a sweep",
		Long:    "Cancels the trials that have not ended, and shows the table. Checkpoints stay.",
		Example: "  coordinator job sweep cancel lenet-relu-k3v9qa",
		Args:    cli.One(aSweep),
		RunE: func(c *cobra.Command, args []string) error {
			return changeCluster(r, args, func(cl *client.Client) error {
				s, err := cl.CancelSweep(c.Context(), args[0])
				if err != nil {
					return err
				}
				return follow.PrintSweep(c.OutOrStdout(), o, s)
			})
		},
	}
	o.Flag(c)
	return c
}

// watchSweep shows a sweep's progress until it ends, and then its table.
func watchSweep(c *cobra.Command, from runs.Source, s *api.SweepRecord, o cli.Output, x *follow.Reporters) error {
	if _, err := fmt.Fprintln(c.ErrOrStderr(), printable.Text(follow.SweepLine(s))); err != nil {
		return err
	}
	if cl, ok := from.(*client.Client); ok && !s.GetEnded() {
		if fleet, err := cl.Cluster(c.Context()); err == nil && len(fleet.GetWorkers()) == 0 {
			cli.Note(c, "the cluster has no worker yet: the trials wait until you start one")
		}
	}
	defer x.FollowTrials(c.Context(), from, s)()
	trials := len(s.GetTrials())
	s, err := runs.WatchTrials(c.Context(), from, s, func(number int, t *api.Trial) {
		if !progress.Off(c) {
			_, _ = fmt.Fprintln(c.ErrOrStderr(), follow.TrialLine(number, trials, t)) // the table follows in any case
		}
	}, nil)
	if errors.Is(err, context.Canceled) {
		return failure.Interruptedf("interrupted: the sweep continues; see `%s`", platform.Coordinator("job", "sweep", "watch", platform.Operand(s.GetSweep())))
	}
	if err != nil {
		return err
	}
	return errors.Join(follow.PrintSweep(c.OutOrStdout(), o, s), runs.SweepEnding(s))
}
