package coordinator

import (
	"context"
	"fmt"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"convoy/api"
	"convoy/job"
	"convoy/scoring/folds"
)

// submitFolds submits the jobs that train the folds of the job id. They enter the log before it, so a
// job that exists has all its folds. A repeated call submits only those that are missing.
func (s *jobService) submitFolds(ctx context.Context, req *api.SubmitRequest, id string, r job.Recipe) error {
	want := 0
	if folds.NeedJobs(r) {
		want = r.Data.Folds
	}
	if len(req.GetFolds()) != want {
		return status.Errorf(codes.InvalidArgument, "the job came with the jobs of %d folds, and needs %d: submit it with `coordinator job submit`", len(req.GetFolds()), want)
	}
	trials := make([]trial, want)
	for fold, given := range req.GetFolds() {
		given.RequestId, given.Owner = fmt.Sprintf("%s/%d", req.GetRequestId(), fold+1), req.GetOwner() // no other request can have this ID
		t, err := s.checkJob(ctx, given)
		if err != nil {
			return status.Errorf(status.Code(err), "fold %d: %s", fold+1, status.Convert(err).Message())
		}
		t.submit.Job, trials[fold] = job.FoldID(id, fold), t
	}
	if err := s.commitTrials(ctx, trials); err != nil {
		return err
	}
	for _, t := range trials {
		if s.submitted(t.submit.RequestId) != nil {
			continue
		}
		if err := s.propose(ctx, &api.Entry{Body: &api.Entry_JobSubmit{JobSubmit: t.submit}}); err != nil {
			return err
		}
		if s.submitted(t.submit.RequestId) == nil { // its data was deleted meanwhile
			return status.Errorf(codes.Aborted, "job %s was not accepted: submit it again", id)
		}
	}
	return nil
}
