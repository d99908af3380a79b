package client

import (
	"context"
	"slices"

	"convoy/api"
	"convoy/internal/lists"
)

// Machines returns the drains and the live workers of machines. A name is that of a machine, or the
// ID of one of its workers. Like Drain and Undrain, it needs an admin's key if the cluster has keys.
func (c *Client) Machines(ctx context.Context, names []string) (*api.Machines, error) {
	return call(ctx, c, c.timeout, replica.FindMachines, &api.FindMachinesRequest{Names: names})
}

// Drain takes machines out of service until Undrain. It does not wait: their workers finish their
// shares of the current step, and Machines shows when they have left their jobs. A machine that is
// already drained keeps its reason if reason is empty.
func (c *Client) Drain(ctx context.Context, names []string, reason string) (*api.Machines, error) {
	return c.changeDrains(ctx, names, &api.DrainChange{Drained: true, Reason: reason})
}

// Undrain returns machines to service. It does nothing to a machine that is not drained.
func (c *Client) Undrain(ctx context.Context, names []string) (*api.Machines, error) {
	return c.changeDrains(ctx, names, &api.DrainChange{})
}

// changeDrains sends change with each machine's turn, a counter of these decisions, so that a
// repeated call cannot undo another client's.
func (c *Client) changeDrains(ctx context.Context, names []string, change *api.DrainChange) (*api.Machines, error) {
	found, err := c.Machines(ctx, names)
	if err != nil {
		return nil, err
	}
	change.Turns = map[string]uint64{}
	for _, m := range found.GetMachines() {
		change.Turns[m.GetName()] = m.GetTurn()
	}
	return call(ctx, c, c.timeout, replica.ChangeDrains, change)
}

// Update has new settings for a submitted job. A setting that is nil stays as it is.
type Update struct {
	Priority   *int32  // from -100 to 100
	WorkersMax *uint32 // 0 means no limit; it also lowers a larger workers.min
}

// Update changes how a job and its folds are scheduled, which never changes the model. It fails if
// the job has ended, unless the job has failed and so may be resumed.
func (c *Client) Update(ctx context.Context, job string, u Update) (*api.JobStatus, error) {
	s, err := c.Status(ctx, job)
	if err != nil {
		return nil, err
	}
	return call(ctx, c, c.timeout, replica.UpdateJob, &api.JobUpdate{Job: s.GetJob(), UpdateTurn: s.GetUpdateTurn(), Priority: u.Priority, WorkersMax: u.WorkersMax})
}

// A Cancellation says what CancelAll would do with a list of jobs.
type Cancellation struct {
	// Jobs are the jobs to cancel. Each has only its ID, phase, owner, steps and count of resumed failures.
	Jobs []*api.JobStatus
	// Ended and Forbidden have the IDs of the jobs that have already ended, and of other users' jobs.
	Ended, Forbidden []string
}

// PlanCancellation returns which of the jobs, such as those from Search, the caller can cancel.
func (c *Client) PlanCancellation(ctx context.Context, jobs []*api.JobStatus) (Cancellation, error) {
	reply, err := c.callCancelJobs(ctx, jobs, true)
	plan := Cancellation{Forbidden: reply.GetForbidden()}
	for _, s := range reply.GetJobs() {
		if s.GetPhase().Ended() {
			plan.Ended = append(plan.Ended, s.GetJob())
		} else {
			plan.Jobs = append(plan.Jobs, s)
		}
	}
	return plan, err
}

// CancelAll cancels the jobs of a plan, so that none of them starts on the workers that another one
// frees. It returns their brief statuses once they have saved their current steps and ended. A job
// may have finished or failed in the meantime. If ctx ends first, the jobs may end all the same.
func (c *Client) CancelAll(ctx context.Context, plan Cancellation) ([]*api.JobStatus, error) {
	// One call cancels its jobs at the same moment. If there are several calls, the jobs that have
	// workers come last.
	hasWorkers := func(s *api.JobStatus) bool { return s.GetPhase().Running() }
	open := slices.Concat(slices.DeleteFunc(slices.Clone(plan.Jobs), hasWorkers), lists.Where(plan.Jobs, hasWorkers))
	endedByID := map[string]*api.JobStatus{}
	for len(open) > 0 {
		reply, err := c.callCancelJobs(ctx, open, false)
		if err != nil {
			return nil, err
		}
		open = nil
		for _, s := range reply.GetJobs() {
			if s.GetPhase().Ended() {
				endedByID[s.GetJob()] = s
			} else {
				open = append(open, s)
			}
		}
	}
	ended := lists.Map(plan.Jobs, func(s *api.JobStatus) *api.JobStatus { return endedByID[s.GetJob()] })
	return slices.DeleteFunc(ended, func(s *api.JobStatus) bool { return s == nil }), nil // those were deleted
}

// callCancelJobs calls Controls.CancelJobs for any number of jobs, and joins the responses.
func (c *Client) callCancelJobs(ctx context.Context, jobs []*api.JobStatus, dryRun bool) (*api.CancelJobsResponse, error) {
	all := &api.CancelJobsResponse{}
	for batch := range slices.Chunk(jobs, jobsInCall) {
		part, err := call(ctx, c, c.timeout, replica.CancelJobs, &api.CancelJobsRequest{Jobs: lists.Map(batch, cancelRequest), DryRun: dryRun})
		if err != nil {
			return nil, err
		}
		all.Jobs, all.Forbidden = append(all.Jobs, part.GetJobs()...), append(all.Forbidden, part.GetForbidden()...)
	}
	return all, nil
}
