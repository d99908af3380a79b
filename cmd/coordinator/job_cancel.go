package main

import (
	"github.com/spf13/cobra"

	"convoy/client"
)

func jobCancelCommand(r *remote) *cobra.Command {
	var o output
	c := &cobra.Command{
		Use:     "cancel JOB",
		Short:   "Cancel a job",
		Long:    "Cancels a job. Its checkpoints stay: see `coordinator job model`.",
		Example: "  coordinator job cancel lenet-relu-k3v9qa",
		Args:    one(aJob),
		RunE: func(c *cobra.Command, args []string) error {
			return r.with(func(cl *client.Client) error {
				s, err := cl.Cancel(c.Context(), args[0])
				return showPhase(c.OutOrStdout(), o, s, err)
			})
		},
	}
	o.flag(c)
	return c
}
