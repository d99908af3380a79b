package client

import (
	"context"
	"slices"

	"convoy/api"
)

// Usage returns a page of the jobs, or of the data sets and blobs, largest first, and the
// coordinators' free space.
func (c *Client) Usage(ctx context.Context, request *api.UsageRequest) (*api.UsageResponse, error) {
	return call(ctx, c, c.timeout, replica.Usage, request)
}

// jobsInCall is the limit of Storage.DeleteJobs and Controls.CancelJobs.
const jobsInCall = 1000

// PlanJobDeletion returns what deleting jobs would remove; Delete carries it out. A job is given
// by its whole ID, or a unique name. One that cannot be deleted is an error. With skipProtected
// it is left out instead, and so are jobs with the tag "keep".
func (c *Client) PlanJobDeletion(ctx context.Context, jobs []string, skipProtected bool) (*api.Deletion, error) {
	plan, seen := &api.Deletion{}, map[string]bool{}
	for batch := range slices.Chunk(jobs, jobsInCall) {
		part, err := call(ctx, c, c.timeout, replica.DeleteJobs, &api.DeleteJobsRequest{Jobs: batch, DryRun: true, SkipProtected: skipProtected})
		if err != nil {
			return nil, err
		}
		for _, j := range part.GetJobs() {
			if !seen[j.Job] {
				plan.Jobs, plan.Bytes, seen[j.Job] = append(plan.Jobs, j), plan.Bytes+j.Bytes, true
			}
		}
	}
	return plan, nil
}

// PlanDataDeletion is PlanJobDeletion for data sets and blobs. Each is given by at least 8 digits
// of its manifest's digest, or a data set by a unique name.
func (c *Client) PlanDataDeletion(ctx context.Context, sets []string) (*api.Deletion, error) {
	plan := &api.Deletion{}
	for _, name := range sets {
		part, err := call(ctx, c, c.timeout, replica.DeleteData, &api.DeleteDataRequest{Set: name, DryRun: true})
		if err != nil {
			return nil, err
		}
		for _, set := range part.GetSets() {
			if !slices.ContainsFunc(plan.Sets, func(s *api.SetUsage) bool { return s.Manifest == set.Manifest }) {
				plan.Sets, plan.Bytes = append(plan.Sets, set), plan.Bytes+set.OwnBytes
			}
		}
	}
	return plan, nil
}

// Delete permanently deletes the jobs and data sets of a plan. After an error, some may be
// deleted, and calling it again deletes the rest.
func (c *Client) Delete(ctx context.Context, plan *api.Deletion) error {
	for batch := range slices.Chunk(plan.GetJobs(), jobsInCall) {
		request := &api.DeleteJobsRequest{}
		for _, j := range batch {
			request.Jobs = append(request.Jobs, j.Job)
		}
		if _, err := call(ctx, c, c.timeout, replica.DeleteJobs, request); err != nil {
			return err
		}
	}
	for _, set := range plan.GetSets() {
		if _, err := call(ctx, c, c.timeout, replica.DeleteData, &api.DeleteDataRequest{Set: set.Manifest, Deletions: set.Deletions}); err != nil {
			return err
		}
	}
	return nil
}

// Retain shows or sets the retention policy, and returns what it deletes next.
func (c *Client) Retain(ctx context.Context, request *api.RetainRequest) (*api.RetainResponse, error) {
	return call(ctx, c, c.timeout, replica.Retain, request)
}
