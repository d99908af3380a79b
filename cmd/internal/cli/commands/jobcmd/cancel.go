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
	"convoy/internal/lists"
	"convoy/internal/system/failure"
	"convoy/internal/text"
	"convoy/internal/text/layout"
	"convoy/internal/text/printable"
)

// cancelFlags has the flags of `job cancel`.
type cancelFlags struct {
	cli.Output
	filter      jobFilter
	yes, dryRun bool
}

func cancelCommand(r *remote.Flags) *cobra.Command {
	var f cancelFlags
	c := &cobra.Command{
		Use:   "cancel [JOB]",
		Short: "Cancel a job, or all jobs that match a filter",
		Long: "Ends a job at its current step. The command returns once that step is saved:\n" +
			"`coordinator job model` downloads it. A cancelled job cannot be resumed.\n\n" +
			`For a filter, the command shows the jobs and asks for confirmation. It then
cancels them together, so that no queued one starts in between. Filters skip
jobs that have ended, and those that your key may not cancel.`,
		Example: `  coordinator job cancel lenet-relu-k3v9qa
  coordinator job cancel --where owner=ada --where phase=queued`,
		RunE: func(c *cobra.Command, args []string) error {
			where, err := f.filter.conditions()
			switch {
			case err != nil:
				return err
			case len(where) > 0 && len(args) > 0:
				return failure.Usagef("want either a job or a filter such as --where phase=queued, not both")
			case len(where) > 0:
				return r.With(func(cl *client.Client) error { return f.cancelMatching(c, cl, where) })
			case f.dryRun:
				return failure.Usagef("--dry-run shows what a filter would cancel: give one, such as --where phase=queued")
			}
			return changePhase(c, r, f.Output, args[0], cancelOne)
		},
	}
	c.Args = func(c *cobra.Command, args []string) error {
		if len(f.filter.where)+len(f.filter.tags) > 0 {
			return nil
		}
		return cli.One(cli.AJob)(c, args)
	}
	f.Flag(c)
	f.filter.addFlags(c, "cancel")
	c.Flags().BoolVarP(&f.yes, "yes", "y", false, "do not ask for confirmation")
	c.Flags().BoolVar(&f.dryRun, "dry-run", false, "show what a filter would cancel, and change nothing")
	return c
}

func cancelOne(ctx context.Context, cl *client.Client, job string) (*api.JobStatus, error) {
	s, err := cl.Cancel(ctx, job)
	if errors.Is(err, context.Canceled) {
		return nil, failure.Interruptedf("interrupted: the job may still end; see `coordinator job status %s`", job)
	}
	return s, err
}

// cancelMatching cancels the jobs that meet the conditions, after the user has confirmed them.
func (f *cancelFlags) cancelMatching(c *cobra.Command, cl *client.Client, where []string) error {
	matching, err := jobsMeeting(c.Context(), cl, where)
	if err != nil {
		return err
	}
	plan, err := cl.PlanCancellation(c.Context(), matching)
	if err != nil {
		return err
	}
	if n := len(plan.Ended); n > 0 {
		cli.Note(c, "skipping "+text.NumberOf(n, "job")+": already ended")
	}
	if n := len(plan.Forbidden); n > 0 {
		cli.Note(c, "skipping "+text.NumberOf(n, "job")+": another user's")
	}
	if f.dryRun {
		return f.Show(c, cancellationOf(plan, true), func(w io.Writer) error { return printCancellation(w, "would cancel", plan.Jobs, true) })
	}
	asks := !f.yes && len(plan.Jobs) > 0
	if asks {
		if err := printCancellation(c.ErrOrStderr(), "would cancel", plan.Jobs, true); err != nil {
			return err
		}
		if err := cli.Confirm(c, "Cancel", "cancelled"); err != nil {
			return err
		}
	}
	ended, err := cl.CancelAll(c.Context(), plan)
	if errors.Is(err, context.Canceled) {
		return failure.Interruptedf("interrupted: the jobs may still end; see `coordinator job list`")
	} else if err != nil {
		return err
	}
	plan.Jobs = nil
	for _, s := range ended {
		if s.GetPhase() == api.Phase_PHASE_CANCELLED {
			plan.Jobs = append(plan.Jobs, s)
			continue
		}
		plan.Ended = append(plan.Ended, s.GetJob())
		cli.Note(c, fmt.Sprintf("job %s is %s: it ended before it could be cancelled", s.GetJob(), s.GetPhase().Name()))
	}
	return f.Show(c, cancellationOf(plan, false), func(w io.Writer) error { return printCancellation(w, "cancelled", plan.Jobs, !asks) })
}

// printCancellation prints the number of jobs after verb, and before that perhaps a table of them.
func printCancellation(w io.Writer, verb string, jobs []*api.JobStatus, withTable bool) error {
	const maxRows = 50
	out := cli.Printer{To: w}
	if len(jobs) == 0 {
		out.Printf("nothing to cancel\n")
		return out.Err
	}
	if withTable {
		rows := [][]string{{"JOB", "PHASE", "STEP", "OWNER"}}
		for _, s := range jobs[:min(len(jobs), maxRows)] {
			rows = append(rows, []string{s.GetJob(), s.GetPhase().Name(), text.Of(s.GetStep(), s.GetSteps()), printable.Text(s.GetOwner())})
		}
		out.Table(layout.Table{}, rows)
	}
	out.Printf("%s %s%s\n", verb, text.NumberOf(len(jobs), "job"), text.If(len(jobs) > maxRows, fmt.Sprintf(" (the first %d are shown)", maxRows)))
	return out.Err
}

// CancellationJSON is what -o json prints for a filter.
type CancellationJSON struct {
	Jobs          []cancelledJobJSON `json:"jobs"`
	EndedJobs     []string           `json:"ended_jobs"`     // skipped
	ForbiddenJobs []string           `json:"forbidden_jobs"` // skipped, because they are another user's
	DryRun        bool               `json:"dry_run"`
}

type cancelledJobJSON struct {
	Job   string `json:"job"`
	Phase string `json:"phase"`
	Step  uint64 `json:"step"`
	Steps uint64 `json:"steps"`
	Owner string `json:"owner,omitempty"`
}

func cancellationOf(plan client.Cancellation, dryRun bool) CancellationJSON {
	jobs := lists.Map(plan.Jobs, func(s *api.JobStatus) cancelledJobJSON {
		return cancelledJobJSON{s.GetJob(), s.GetPhase().Name(), s.GetStep(), s.GetSteps(), s.GetOwner()}
	})
	return CancellationJSON{jobs, plan.Ended, plan.Forbidden, dryRun}
}
