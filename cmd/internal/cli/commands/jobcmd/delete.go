package jobcmd

import (
	"slices"

	"github.com/spf13/cobra"

	"convoy/api"
	"convoy/client"
	"convoy/cmd/internal/cli"
	"convoy/cmd/internal/cli/remote"
	"convoy/internal/formats/rundir"
	"convoy/internal/system/failure"
	"convoy/internal/text"
)

func deleteCommand(r *remote.Flags) *cobra.Command {
	var d remote.Deleting
	var filter jobFilter
	c := &cobra.Command{
		Use:   "delete [JOB...]",
		Short: "Delete ended jobs with their checkpoints",
		Long: `Deletes jobs that have ended from all coordinators: models, checkpoints, ledgers
and logs, and a cross-validation's folds with their copies of the data. This
cannot be undone. Jobs that you give by their full IDs are deleted immediately.
For names and filters, the command shows the jobs and asks for confirmation.
Filters skip unfinished jobs and sweeps, jobs with the tag keep, and those that
your key may not delete.`,
		Example: `  coordinator job delete lenet-relu-k3v9qa
  coordinator job delete --where phase=failed --dry-run`,
		RunE: func(c *cobra.Command, args []string) error {
			where, err := filter.conditions()
			if err != nil {
				return err
			}
			if (len(args) == 0) == (len(where) == 0) {
				return failure.Usagef("want either jobs or a filter such as --where phase=failed; `coordinator job usage` lists the largest jobs")
			}
			return changeCluster(r, args, func(cl *client.Client) error {
				plan, err := planJobDeletion(c, cl, args, where)
				if err != nil {
					return err
				}
				unnamed := func(j *api.JobUsage) bool {
					return !slices.Contains(args, j.Job) && !slices.Contains(args, rundir.FoldOf(j.Job))
				}
				return d.CarryOut(c, cl, plan, slices.ContainsFunc(plan.Jobs, unnamed))
			})
		},
	}
	d.Flags(c)
	filter.addFlags(c, "delete")
	return c
}

func planJobDeletion(c *cobra.Command, cl *client.Client, names, where []string) (*api.Deletion, error) {
	if len(names) > 0 {
		return cl.PlanJobDeletion(c.Context(), names, false)
	}
	jobs, err := jobsMeeting(c.Context(), cl, where)
	if err != nil {
		return nil, err
	}
	for _, j := range jobs {
		names = append(names, j.GetJob())
	}
	plan, err := cl.PlanJobDeletion(c.Context(), names, true)
	skipped := map[string]bool{}
	for _, name := range names {
		skipped[name] = true
	}
	for _, j := range plan.GetJobs() { // these include the folds of the jobs
		delete(skipped, j.Job)
	}
	if n := len(skipped); err == nil && n > 0 {
		cli.Note(c, "skipping "+text.NumberOf(n, "job")+": unfinished, in an unfinished sweep, tagged keep, or another user's")
	}
	return plan, err
}
