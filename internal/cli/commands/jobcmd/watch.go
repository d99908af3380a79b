package jobcmd

import (
	"context"
	"errors"

	"github.com/spf13/cobra"

	"convoy/client"
	"convoy/internal/cli"
	"convoy/internal/cli/follow"
	"convoy/internal/cli/progress"
	"convoy/internal/cli/remote"
	"convoy/internal/runs"
	"convoy/internal/system/failure"
)

func jobWatchCommand(r *remote.Flags) *cobra.Command {
	var o cli.Output
	var x follow.Reporters
	c := &cobra.Command{
		Use:   "watch JOB",
		Short: "Follow a job until it ends",
		Long: `Shows a job's progress on stderr until it ends, then its status on stdout. It
reconnects if a coordinator stops. Exit code 0 means that the job finished, 1
that it failed, was cancelled, or is suspect because its machines disagree.`,
		Example: "  coordinator job watch lenet-relu-k3v9qa",
		Args:    cli.One(cli.AJob),
		RunE: func(c *cobra.Command, args []string) error {
			return r.With(func(cl *client.Client) error {
				return watch(c, cl, args[0], o, &x, "")
			})
		},
	}
	o.Flag(c)
	x.Attach(c)
	return c
}

// watch shows a job's progress until it ends, and then its status. testSource says where its
// test examples come from, which the cluster does not know.
func watch(c *cobra.Command, cl *client.Client, job string, o cli.Output, x *follow.Reporters, testSource string) error {
	finish := x.FollowJob(c.Context(), cl, job)
	last, err := follow.Job(c.Context(), cl, job, progress.New(c.ErrOrStderr()))
	defer finish(last)
	if errors.Is(err, context.Canceled) {
		return failure.Interruptedf("interrupted: the job continues; see `coordinator job watch %s`", job)
	}
	if err != nil {
		return err
	}
	about := runs.DataOf([]byte(last.GetRecipe()))
	about.TestSource = testSource
	return errors.Join(showStatus(c, cl, o, last, about), runs.Ending(last))
}
