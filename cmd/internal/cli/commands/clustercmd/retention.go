package clustercmd

import (
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"convoy/api"
	"convoy/client"
	"convoy/cmd/internal/cli"
	"convoy/cmd/internal/cli/remote"
	"convoy/internal/system/platform"
	"convoy/internal/text/layout"
)

func retentionCommand(r *remote.Flags) *cobra.Command {
	var d remote.Deleting
	given := &api.Retention{}
	c := &cobra.Command{
		Use:   "retention",
		Short: "Show or set when old jobs and data sets are deleted",
		Long: `Shows or changes the retention policy: the limits beyond which the cluster
deletes ended jobs and unused data sets, oldest first. There are no limits by
default. A limit that you leave out stays as it is, and 0 removes it. Unfinished
jobs and sweeps stay, and so do jobs with the tag keep. If the new limits would
delete anything, the command lists it and asks for confirmation. Without a
terminal it cannot ask, and needs --yes.

A restored cluster has no limits. The command then prints those of the backup as
flags, with which you confirm them.`,
		Example: `  coordinator cluster retention --max-age 30d --max-size 200GB --dry-run
  coordinator cluster retention --max-jobs 500 --yes  # in a script`,
		Args: cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			return r.With(func(cl *client.Client) error {
				answer, err := retain(c, &d, cl, given)
				if err != nil {
					return err
				}
				noteSuspended(c, answer.Suspended)
				return printRetention(c, &d, answer)
			})
		},
	}
	d.Flags(c)
	c.Flags().Var(cli.AgeFlag(&given.MaxAgeSeconds), "max-age", "delete jobs this long after they end, and data sets this long after their last use, such as 30d or 12h")
	c.Flags().Int64Var(&given.MaxJobs, "max-jobs", 0, "maximum number of ended jobs to keep, not counting protected ones")
	c.Flags().Var(cli.SizeFlag(&given.MaxBytes), "max-size", "maximum disk space for all jobs and data sets on a coordinator, such as 200GB")
	return c
}

// retain changes the limits whose flags are given.
func retain(c *cobra.Command, d *remote.Deleting, cl *client.Client, given *api.Retention) (*api.RetainResponse, error) {
	answer, err := cl.Retain(c.Context(), &api.RetainRequest{})
	if err != nil {
		return nil, err
	}
	changed := false
	limit := func(flag string, given, current int64) int64 {
		if !c.Flags().Changed(flag) {
			return current
		}
		changed = true
		return given
	}
	policy := &api.Retention{
		MaxAgeSeconds: limit("max-age", given.MaxAgeSeconds, answer.Policy.GetMaxAgeSeconds()),
		MaxJobs:       limit("max-jobs", given.MaxJobs, answer.Policy.GetMaxJobs()),
		MaxBytes:      limit("max-size", given.MaxBytes, answer.Policy.GetMaxBytes()),
	}
	if !changed {
		return answer, nil
	}
	if answer, err = cl.Retain(c.Context(), &api.RetainRequest{Policy: policy, DryRun: true}); err != nil || d.DryRun {
		return answer, err
	}
	if err := d.Confirm(c, answer.Due); err != nil {
		return nil, err
	}
	return cl.Retain(c.Context(), &api.RetainRequest{Policy: policy})
}

// noteSuspended says how to confirm the policy of a restored backup. p may be nil.
func noteSuspended(c *cobra.Command, p *api.Retention) {
	if p == nil {
		return
	}
	command := []string{"cluster", "retention"}
	if p.MaxAgeSeconds > 0 {
		command = append(command, "--max-age", cli.AgeFlag(&p.MaxAgeSeconds).String())
	}
	if p.MaxJobs > 0 {
		command = append(command, "--max-jobs", fmt.Sprint(p.MaxJobs))
	}
	if p.MaxBytes > 0 {
		command = append(command, "--max-size", cli.SizeFlag(&p.MaxBytes).String())
	}
	cli.Note(c, "the retention policy of the backup is suspended, so the restored cluster deletes nothing: `"+
		platform.Coordinator(command...)+"` lists what the policy would delete, and asks you to confirm it")
}

// RetentionJSON is what `cluster retention` prints.
type RetentionJSON struct {
	MaxAge   int64 `json:"max_age_seconds"`
	MaxJobs  int64 `json:"max_jobs"`
	MaxBytes int64 `json:"max_bytes"`
	remote.DeletionJSON
}

func printRetention(c *cobra.Command, d *remote.Deleting, answer *api.RetainResponse) error {
	w, p := c.OutOrStdout(), answer.Policy
	if d.Output == cli.JSON {
		return cli.WriteJSON(w, RetentionJSON{p.MaxAgeSeconds, p.MaxJobs, p.MaxBytes, d.DeletionOf(answer.Due)})
	}
	rows := [][]string{{"max age", cli.AgeFlag(&p.MaxAgeSeconds).String()}, {"max jobs", fmt.Sprint(p.MaxJobs)}, {"max size", cli.SizeFlag(&p.MaxBytes).String()}}
	for _, row := range rows {
		if row[1] == "0" {
			row[1] = "no limit"
		}
	}
	verb := "about to delete"
	if d.DryRun {
		verb = "would delete"
	}
	if err := layout.Pairs(w, rows); err != nil {
		return err
	}
	_, err := fmt.Fprintln(w)
	return errors.Join(err, d.PrintDeletion(w, verb, answer.Due))
}
