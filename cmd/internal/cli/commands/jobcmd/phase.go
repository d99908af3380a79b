package jobcmd

import (
	"context"
	"errors"
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"convoy/api"
	"convoy/client"
	"convoy/cmd/internal/cli"
	"convoy/cmd/internal/cli/remote"
	"convoy/internal/runs"
	"convoy/internal/system/failure"
	"convoy/internal/text"
)

func pauseCommand(r *remote.Flags) *cobra.Command {
	return changingPhase(r, &cobra.Command{
		Use:   "pause JOB",
		Short: "Pause a job",
		Long: `Pauses a job at its current step. The command returns once all steps are
committed and a majority of the coordinators has a checkpoint of the last one.
The next job in the queue runs meanwhile. A job that is already paused stays
paused.`,
		Example: "  coordinator job pause lenet-relu-k3v9qa",
	}, func(ctx context.Context, cl *client.Client, job string) (*api.JobStatus, error) {
		s, err := cl.Pause(ctx, job)
		if err == nil && s.GetPhase() == api.Phase_PHASE_PAUSING {
			s, err = runs.AwaitPause(ctx, cl, job)
		}
		if errors.Is(err, context.Canceled) {
			return nil, failure.Interruptedf("interrupted: the job may still pause; see `coordinator job status %s`", job)
		}
		return s, err
	})
}

func resumeCommand(r *remote.Flags) *cobra.Command {
	return changingPhase(r, &cobra.Command{
		Use:   "resume JOB",
		Short: "Resume a paused or failed job",
		Long: `Resumes a paused job from the step at which it was paused, or a failed job from
its newest checkpoint. The job rejoins the queue, runs beside other jobs as soon
as it gets workers and memory, and ends with the same model as an undisturbed
job. A queued or running job does not change. The command refuses a failed job
that it cannot help, such as one that has diverged.`,
		Example: "  coordinator job resume lenet-relu-k3v9qa",
	}, func(ctx context.Context, cl *client.Client, job string) (*api.JobStatus, error) {
		return cl.Resume(ctx, job)
	})
}

// changingPhase makes c change the phase of the job that its argument names, and print the new one.
func changingPhase(r *remote.Flags, c *cobra.Command, change phaseChange) *cobra.Command {
	var o cli.Output
	c.Args = cli.One(cli.AJob)
	c.RunE = func(c *cobra.Command, args []string) error { return changePhase(c, r, o, args[0], change) }
	return o.With(c)
}

// A phaseChange changes the phase of a job, and returns the job's new status.
type phaseChange func(ctx context.Context, cl *client.Client, job string) (*api.JobStatus, error)

func changePhase(c *cobra.Command, r *remote.Flags, o cli.Output, job string, change phaseChange) error {
	return changeCluster(r, []string{job}, func(cl *client.Client) error {
		s, err := change(c.Context(), cl, job)
		if err != nil {
			return err
		}
		return o.Show(c, runs.StatusOf(s), func(w io.Writer) error { return printPhase(w, s) })
	})
}

func printPhase(w io.Writer, s *api.JobStatus) error {
	why := text.If(s.GetPhase() == api.Phase_PHASE_QUEUED && s.GetReason() != "", ", "+s.GetReason())
	_, err := fmt.Fprintf(w, "job %s is %s at step %d of %d%s\n", s.GetJob(), s.GetPhase().Name(), s.GetStep(), s.GetSteps(), why)
	return err
}
