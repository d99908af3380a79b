package coordinator

import (
	"context"
	"slices"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"convoy/api"
	"convoy/internal/lists"
)

// Cancel cancels a job. For a cross-validation, the FSM normally cancels the fold jobs together with
// the main job. It does not if an older release submitted them,
// so Cancel also cancels each fold job that has not ended.
func (s *jobService) Cancel(ctx context.Context, req *api.JobRequest) (*api.JobStatus, error) {
	j, err := s.jobStatus(req.GetJob())
	if err != nil {
		return nil, err
	}
	if predatesResume(req, j.ResumedFailures) {
		return j, nil
	}
	fsm := s.replica.FSM()
	for _, id := range slices.Concat([]string{j.Job}, jobIDs(fsm.FoldJobs(j.Job))) {
		if r := fsm.Job(id); r == nil || r.Phase.Ended() {
			continue
		}
		entry := &api.Entry{Body: &api.Entry_JobCancel{JobCancel: &api.JobCancel{Job: id}}}
		if err := s.proposeCancel(ctx, entry, req.GetPatient(), id); err != nil {
			return nil, err
		}
	}
	return s.jobStatus(j.Job)
}

// predatesResume reports whether a request to cancel a job was made before the job was last resumed after
// a failure. Such a request is a delayed retry, and must not undo that decision.
func predatesResume(req *api.JobRequest, resumedFailures uint32) bool {
	return req.ResumedFailures != nil && req.GetResumedFailures() != resumedFailures
}

// CancelJobs cancels many jobs by one Raft entry, and waits while they save their final checkpoints.
func (s *jobService) CancelJobs(ctx context.Context, req *api.CancelJobsRequest) (*api.CancelJobsResponse, error) {
	if n := len(req.GetJobs()); n > maxJobsOrDatasetsPerCall {
		return nil, status.Errorf(codes.InvalidArgument, "%d jobs in one call: want at most %d", n, maxJobsOrDatasetsPerCall)
	}
	fsm, reply := s.replica.FSM(), &api.CancelJobsResponse{}
	var permitted, unfinished, folds []string
	for _, named := range req.GetJobs() {
		r := fsm.Job(named.GetJob())
		if r == nil {
			continue
		}
		if checkCallerOwns(ctx, "job "+named.Job, r.Submit.Owner) != nil {
			reply.Forbidden = append(reply.Forbidden, named.Job)
			continue
		}
		permitted = append(permitted, named.Job)
		if !r.Phase.Ended() && !predatesResume(named, r.ResumedFailures) {
			unfinished, folds = append(unfinished, named.Job), append(folds, jobIDs(fsm.FoldJobs(named.Job))...)
		}
	}
	if len(unfinished) > 0 && !req.GetDryRun() {
		entry := &api.Entry{Body: &api.Entry_JobsCancel{JobsCancel: &api.JobsCancel{Jobs: unfinished}}}
		if err := s.proposeCancel(ctx, entry, true, slices.Concat(unfinished, folds)...); err != nil {
			return nil, err
		}
	}
	for _, id := range permitted {
		if j, exists := s.replica.Job(id); exists {
			reply.Jobs = append(reply.Jobs, &api.JobStatus{Job: j.Job, Phase: j.Phase, Owner: j.Owner, Step: j.Step, Steps: j.Steps, ResumedFailures: j.ResumedFailures})
		}
	}
	return reply, nil
}

func jobIDs(jobs []*api.JobRecord) []string {
	return lists.Map(jobs, func(r *api.JobRecord) string { return r.Submit.Job })
}

func (s *jobService) CancelSweep(ctx context.Context, req *api.SweepRequest) (*api.SweepRecord, error) {
	r, err := s.findSweep(req.GetSweep())
	if err != nil || r.Ended {
		return r, err
	}
	trials := lists.Map(r.Trials, (*api.Trial).GetJob)
	entry := &api.Entry{Body: &api.Entry_SweepCancel{SweepCancel: &api.SweepCancel{Sweep: r.Sweep}}}
	if err := s.proposeCancel(ctx, entry, req.GetPatient(), trials...); err != nil {
		return nil, err
	}
	return s.findSweep(r.Sweep)
}

// proposeCancel proposes a Raft entry that cancels jobs, and waits while the jobs save their final
// checkpoints. Some jobs may still be saving near the call's deadline. If clientWillRetry is true,
// those jobs continue to save. Otherwise proposeCancel ends them without a checkpoint.
func (s *jobService) proposeCancel(ctx context.Context, e *api.Entry, clientWillRetry bool, jobIDs ...string) error {
	if err := s.propose(ctx, e); err != nil {
		return err
	}
	terminating, err := s.waitWhileJobsTerminating(ctx, jobIDs...)
	if err != nil || clientWillRetry {
		return err
	}
	for _, id := range terminating {
		if err := s.propose(ctx, &api.Entry{Body: &api.Entry_JobEnd{JobEnd: &api.JobEnd{Job: id}}}); err != nil {
			return err
		}
	}
	return nil
}

// waitWhileJobsTerminating waits until none of the jobs is terminating. It waits for at most three quarters
// of the time to the call's deadline, so that the response can still arrive. It returns the jobs that
// are still terminating then.
func (s *jobService) waitWhileJobsTerminating(ctx context.Context, jobIDs ...string) (terminating []string, err error) {
	var timeout <-chan time.Time
	if deadline, ok := ctx.Deadline(); ok {
		timeout = time.After(time.Until(deadline) * 3 / 4)
	}
	for {
		changed := s.replica.Changed()
		jobIDs = slices.DeleteFunc(jobIDs, func(id string) bool { return s.replica.FSM().Job(id).GetEnding() == nil })
		switch {
		case len(jobIDs) == 0:
			return nil, nil
		case !s.replica.IsLeader():
			return nil, errLeaderMoved
		}
		select {
		case <-changed:
		case <-timeout:
			return jobIDs, nil
		case <-ctx.Done():
			return nil, status.FromContextError(ctx.Err()).Err()
		}
	}
}
