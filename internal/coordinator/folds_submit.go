package coordinator

import (
	"context"
	"fmt"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"convoy/api"
	"convoy/internal/evaluate/crossval"
	"convoy/job"
)

// submitFoldJobs submits the jobs that train the folds of the cross-validation job parentJobID. The fold jobs
// enter the Raft log before the main job, so a main job that exists has all its folds. A repeated call
// submits only the fold jobs that are missing.
func (s *jobService) submitFoldJobs(ctx context.Context, req *api.SubmitRequest, parentJobID string, r job.Recipe) error {
	want := 0
	if crossval.NeedJobs(r) {
		want = r.Data.Folds
	}
	if len(req.GetFolds()) != want {
		return status.Errorf(codes.InvalidArgument, "the job came with the jobs of %d folds, and needs %d: submit it with `coordinator job submit`", len(req.GetFolds()), want)
	}
	foldJobs := make([]validatedJob, want)
	for fold, given := range req.GetFolds() {
		// A client's request ID cannot contain a slash, so the fold's request ID is unique.
		given.RequestId, given.Owner = fmt.Sprintf("%s/%d", req.GetRequestId(), fold+1), req.GetOwner()
		t, err := s.validateJob(ctx, given)
		if err != nil {
			return status.Errorf(status.Code(err), "fold %d: %s", fold+1, status.Convert(err).Message())
		}
		t.submitEntry.Job, foldJobs[fold] = job.FoldID(parentJobID, fold), t
	}
	if err := s.commitJobInputs(ctx, foldJobs); err != nil {
		return err
	}
	for _, t := range foldJobs {
		if s.findJobByRequestID(t.submitEntry.RequestId) != nil {
			continue
		}
		if err := s.propose(ctx, &api.Entry{Body: &api.Entry_JobSubmit{JobSubmit: t.submitEntry}}); err != nil {
			return err
		}
		if s.findJobByRequestID(t.submitEntry.RequestId) == nil { // the FSM ignored the entry: the dataset was deleted meanwhile
			return status.Errorf(codes.Aborted, "job %s was not accepted: submit it again", parentJobID)
		}
	}
	return nil
}
