package jobcmd

import (
	"context"
	"slices"

	"github.com/spf13/cobra"

	"convoy/api"
	"convoy/client"
	"convoy/internal/system/failure"
)

// jobFilter has the flags that choose the jobs of a command that ends or deletes many.
type jobFilter struct{ where, tags []string }

// addFlags gives c the flags --where and --tag. verb says what the command does to the jobs.
func (f *jobFilter) addFlags(c *cobra.Command, verb string) {
	c.Flags().StringArrayVar(&f.where, "where", nil, verb+" the jobs that meet this `condition`, as in job list; may be repeated")
	c.Flags().StringArrayVar(&f.tags, "tag", nil, verb+" the jobs with this `tag`; may be repeated")
}

// conditions returns the conditions of both flags, which must all hold.
func (f *jobFilter) conditions() ([]string, error) {
	where := slices.Clone(f.where)
	for _, tag := range f.tags {
		if tag == "" { // it would choose all jobs without tags
			return nil, failure.Usagef("--tag has an empty tag: name one")
		}
		where = append(where, "tag="+tag)
	}
	return where, nil
}

// jobsMeeting returns the cluster's jobs that meet all conditions. A cross-validation counts as one
// job, unless a condition names jobs.
func jobsMeeting(ctx context.Context, cl *client.Client, where []string) ([]*api.JobStatus, error) {
	jobs, _, err := cl.Search(ctx, client.Query{Where: where, WithoutFolds: !namesJobs(where)})
	return jobs, err
}
