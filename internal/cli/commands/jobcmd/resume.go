package jobcmd

import (
	"github.com/spf13/cobra"

	"convoy/client"
	"convoy/internal/cli"
	"convoy/internal/cli/remote"
)

func resumeCommand(r *remote.Flags) *cobra.Command {
	var o cli.Output
	c := &cobra.Command{
		Use:   "resume JOB",
		Short: "Resume a paused job",
		Long: `Resumes a paused job from the step at which it was paused. It first waits for
the running job, and for those in the queue that were submitted before it. A job
that is not paused does not change.`,
		Example: "  coordinator job resume lenet-relu-k3v9qa",
		Args:    cli.One(cli.AJob),
		RunE: func(c *cobra.Command, args []string) error {
			return changeCluster(r, args, func(cl *client.Client) error {
				s, err := cl.Resume(c.Context(), args[0])
				return showPhase(c.OutOrStdout(), o, s, err)
			})
		},
	}
	o.Flag(c)
	return c
}
