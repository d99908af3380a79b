package main

import (
	"context"
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"convoy/api"
	"convoy/client"
	"convoy/internal/cli"
	"convoy/internal/cli/progress"
)

func jobWatchCommand(r *remote) *cobra.Command {
	var o output
	var x outlets
	c := &cobra.Command{
		Use:   "watch JOB",
		Short: "Follow a job until it ends",
		Long: `Shows a job's progress on stderr until it ends, then its status on stdout. It
reconnects if a coordinator stops. Exit code 0 means that the job finished, 1
that it failed, was cancelled, or is suspect because its machines disagree.`,
		Example: "  coordinator job watch lenet-relu-k3v9qa",
		Args:    one(aJob),
		RunE: func(c *cobra.Command, args []string) error {
			return r.with(func(cl *client.Client) error {
				return watch(c, cl, args[0], o, &x, "")
			})
		},
	}
	o.flag(c)
	x.attach(c)
	return c
}

// watch shows a job's progress until it ends, and then its status. testSource says where its
// test examples come from, which the cluster does not know.
func watch(c *cobra.Command, cl *client.Client, job string, o output, x *outlets, testSource string) error {
	finish := x.followJob(c.Context(), cl, job)
	last, err := follow(c.Context(), cl, job, progress.New(c.ErrOrStderr()))
	defer finish(last)
	if errors.Is(err, context.Canceled) {
		return cli.Interruptedf("interrupted: the job continues; see `coordinator job watch %s`", job)
	}
	if err != nil {
		return err
	}
	about := dataOf([]byte(last.GetRecipe()))
	about.TestSource = testSource
	return errors.Join(showStatus(c, cl, o, last, about), ending(last))
}

// follow passes a job's statuses to p until the job ends, and returns the last one.
func follow(ctx context.Context, cl *client.Client, job string, p progress.Progress) (*api.JobStatus, error) {
	var last *api.JobStatus
	err := cl.Watch(ctx, job, func(s *api.JobStatus) error {
		last = s
		return p.Show(s)
	})
	return last, errors.Join(err, p.Close())
}

// ending returns an error if the job ended in any way but finished.
func ending(s *api.JobStatus) error {
	switch s.GetPhase() {
	case api.Phase_PHASE_FAILED:
		return fmt.Errorf("job %s failed: %s", s.GetJob(), s.GetReason())
	case api.Phase_PHASE_SUSPECT:
		return fmt.Errorf("job %s: %s", s.GetJob(), s.GetReason())
	case api.Phase_PHASE_CANCELLED:
		return cli.Cancelledf("job %s was cancelled at step %d of %d", s.GetJob(), s.GetStep(), s.GetSteps())
	}
	return nil
}
