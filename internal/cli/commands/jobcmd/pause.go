package jobcmd

import (
	"context"
	"errors"

	"github.com/spf13/cobra"

	"convoy/api"
	"convoy/client"
	"convoy/internal/cli"
	"convoy/internal/cli/remote"
	"convoy/internal/runs"
	"convoy/internal/system/failure"
)

func pauseCommand(r *remote.Flags) *cobra.Command {
	var o cli.Output
	c := &cobra.Command{
		Use:   "pause JOB",
		Short: "Pause a job",
		Long: `Pauses a job at its current step. The command returns once all steps are
committed and a majority of the coordinators has a checkpoint of the last one.
The next job in the queue runs meanwhile. A job that is already paused stays
paused.`,
		Example: "  coordinator job pause lenet-relu-k3v9qa",
		Args:    cli.One(cli.AJob),
		RunE: func(c *cobra.Command, args []string) error {
			return changeCluster(r, args, func(cl *client.Client) error {
				s, err := cl.Pause(c.Context(), args[0])
				if err == nil && s.GetPhase() == api.Phase_PHASE_PAUSING {
					s, err = runs.AwaitPause(c.Context(), cl, args[0])
				}
				if errors.Is(err, context.Canceled) {
					return failure.Interruptedf("interrupted: the job may still pause; see `coordinator job status %s`", args[0])
				}
				return showPhase(c.OutOrStdout(), o, s, err)
			})
		},
	}
	o.Flag(c)
	return c
}
