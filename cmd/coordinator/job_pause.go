package main

import (
	"context"
	"errors"

	"github.com/spf13/cobra"

	"convoy/api"
	"convoy/client"
	"convoy/internal/cli"
)

func jobPauseCommand(r *remote) *cobra.Command {
	var o output
	c := &cobra.Command{
		Use:   "pause JOB",
		Short: "Pause a job",
		Long: `Pauses a job at its current step. The command returns once all steps are
committed and a majority of the coordinators has a checkpoint of the last one.
The next job in the queue runs meanwhile. A job that is already paused stays
paused.`,
		Example: "  coordinator job pause lenet-relu-k3v9qa",
		Args:    one(aJob),
		RunE: func(c *cobra.Command, args []string) error {
			return r.with(func(cl *client.Client) error {
				s, err := cl.Pause(c.Context(), args[0])
				if err == nil && s.GetPhase() == api.Phase_PHASE_PAUSING {
					s, err = rest(c.Context(), cl, args[0])
				}
				if errors.Is(err, context.Canceled) {
					return cli.Interruptedf("interrupted: the job may be pausing all the same; see `coordinator job status %s`", args[0])
				}
				return showPhase(c.OutOrStdout(), o, s, err)
			})
		},
	}
	o.flag(c)
	return c
}

// rest waits until a job has left the phase PAUSING, and returns its status.
func rest(ctx context.Context, cl *client.Client, job string) (*api.JobStatus, error) {
	var last *api.JobStatus
	rests := errors.New("it rests")
	err := cl.Watch(ctx, job, func(s *api.JobStatus) error {
		last = s
		if s.GetPhase() != api.Phase_PHASE_PAUSING {
			return rests
		}
		return nil
	})
	if errors.Is(err, rests) {
		err = nil
	}
	return last, err
}
