package jobcmd

import (
	"context"
	"errors"

	"github.com/spf13/cobra"

	"convoy/client"
	"convoy/internal/cli"
	"convoy/internal/cli/remote"
	"convoy/internal/system/failure"
)

func cancelCommand(r *remote.Flags) *cobra.Command {
	var o cli.Output
	c := &cobra.Command{
		Use:   "cancel JOB",
		Short: "Cancel a job",
		Long: "Ends a job at its current step. The command returns once that step is saved:\n" +
			"`coordinator job model` downloads it. A cancelled job cannot be resumed.",
		Example: "  coordinator job cancel lenet-relu-k3v9qa",
		Args:    cli.One(cli.AJob),
		RunE: func(c *cobra.Command, args []string) error {
			return changeCluster(r, args, func(cl *client.Client) error {
				s, err := cl.Cancel(c.Context(), args[0])
				if errors.Is(err, context.Canceled) {
					return failure.Interruptedf("interrupted: the job may still end; see `coordinator job status %s`", args[0])
				}
				return showPhase(c.OutOrStdout(), o, s, err)
			})
		},
	}
	o.Flag(c)
	return c
}
