package jobcmd

import (
	"context"
	"errors"

	"github.com/spf13/cobra"

	"convoy/internal/cli"
	"convoy/internal/cli/follow"
	"convoy/internal/cli/progress"
	"convoy/internal/cli/remote"
	"convoy/internal/runs"
	"convoy/internal/system/failure"
	"convoy/internal/system/platform"
)

func watchCommand(r *remote.Flags) *cobra.Command {
	var o cli.Output
	var x follow.Reporters
	c := &cobra.Command{
		Use:   "watch JOB|SWEEP|RUN",
		Short: "Follow a job until it ends",
		Long: `Shows a job's progress on stderr until it ends, then its status on stdout. It
reconnects if a coordinator stops. Exit code 0 means that the job finished, 1
that it failed, was cancelled, or is suspect because its machines disagree. A
run that no process trains ends the command with exit code 1 too.`,
		Example: "  coordinator job watch lenet-relu-k3v9qa",
		Args:    cli.One(remote.ARun),
		RunE: func(c *cobra.Command, args []string) error {
			return r.WithRun(c, args[0], func(run runs.Run) error {
				return watch(c, run.Source(), run.ID(), o, &x, "")
			})
		},
	}
	o.Flag(c)
	x.Attach(c)
	return c
}

// watch shows a job's progress until it ends, and then its status. testSource says where its
// test examples come from, which the cluster does not know.
func watch(c *cobra.Command, from runs.Source, job string, o cli.Output, x *follow.Reporters, testSource string) error {
	finish := x.FollowJob(c.Context(), from, job)
	last, err := follow.Job(c.Context(), from, job, progress.New(c.ErrOrStderr()))
	defer finish(last)
	if errors.Is(err, context.Canceled) {
		return failure.Interruptedf("interrupted: the job continues; see `%s`", platform.Coordinator("job", "watch", platform.Operand(job)))
	}
	if err != nil && !errors.As(err, new(runs.Stopped)) {
		return err
	}
	about := runs.DataOf([]byte(last.GetRecipe()))
	about.TestSource = testSource
	return errors.Join(showStatus(c, from, o, last, about), runs.Ending(last), err)
}
