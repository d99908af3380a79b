package coordinator

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"go.uber.org/zap"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"convoy/api"
	"convoy/job"
	"convoy/keys"
	"convoy/ps/control"
)

// UpdateJob changes the priority or the maximum of workers of a job and its folds. It proposes a Raft
// entry even if the values stay the same, so that a delayed earlier request cannot apply afterwards.
func (s *jobService) UpdateJob(ctx context.Context, req *api.JobUpdate) (*api.JobStatus, error) {
	if err := checkUpdatedValues(req); err != nil {
		return nil, invalidArgument(err)
	}
	j, err := s.jobStatus(req.GetJob())
	if err != nil {
		return nil, err
	}
	fsm := s.replica.FSM()
	if r := fsm.Job(j.Job); control.AcceptsUpdates(r) && r.UpdateTurn == req.UpdateTurn {
		if err := checkUpdateAllowed(ctx, req, append(fsm.FoldJobs(j.Job), r)); err != nil {
			return nil, err
		}
		if err := s.propose(ctx, &api.Entry{Body: &api.Entry_JobUpdate{JobUpdate: req}}); err != nil {
			return nil, err
		}
	}
	if j, err = s.jobStatus(j.Job); err != nil {
		return nil, err
	}
	hasPriority := req.Priority == nil || j.Priority == req.GetPriority()
	hasWorkersMax := req.WorkersMax == nil || j.WorkersMax == req.GetWorkersMax()
	switch {
	case j.UpdateTurn > req.UpdateTurn && hasPriority && hasWorkersMax:
		s.log.Info("job updated", zap.String("job", j.Job), zap.Int("priority", int(j.Priority)), zap.Uint32("workers_max", j.WorkersMax))
		return j, nil
	case !control.AcceptsUpdates(fsm.Job(j.Job)):
		return nil, status.Errorf(codes.FailedPrecondition, "job %s has ended and cannot be updated: submit it again with the new settings", j.Job)
	}
	return nil, status.Errorf(codes.FailedPrecondition, "another command has updated job %s in the meantime: see `coordinator job status %[1]s`, and repeat yours if you still want it", j.Job)
}

// checkUpdatedValues returns an error unless an update has a value, and a job file could have its values.
func checkUpdatedValues(req *api.JobUpdate) error {
	if req.Priority == nil && req.WorkersMax == nil {
		return errors.New("the update sets nothing: give priority or workers.max")
	}
	file := job.Default()
	return cmp.Or(file.Set(fmt.Sprint("priority=", req.GetPriority())), file.Set(fmt.Sprint("workers.max=", req.GetWorkersMax())))
}

// checkUpdateAllowed returns an error if the caller may not apply an update to the jobs, or if the update
// would keep them from running. A user may lower a priority that an admin has granted, even to a value
// that the user could not have submitted.
func checkUpdateAllowed(ctx context.Context, req *api.JobUpdate, jobs []*api.JobRecord) error {
	raises := slices.ContainsFunc(jobs, func(r *api.JobRecord) bool { return req.GetPriority() > max(r.Submit.Priority, 0) })
	if raises && callerIdentity(ctx).Role == keys.User {
		return status.Errorf(codes.PermissionDenied, "priority %d would take workers from other users: give 0 or less, or ask an admin to update the job", req.GetPriority())
	}
	auditsEverything := slices.ContainsFunc(jobs, func(r *api.JobRecord) bool { return r.Submit.Audit >= 1 })
	if auditsEverything && req.GetWorkersMax() == 1 {
		return status.Errorf(codes.InvalidArgument, "workers.max 1 would stop job %s, because its audits need a second worker: give 2 or more, or pause the job", req.Job)
	}
	return nil
}
