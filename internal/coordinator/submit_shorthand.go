package coordinator

import (
	"cmp"
	"context"
	"crypto/rand"
	"fmt"
	"strings"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"convoy/api"
	"convoy/digest"
	"convoy/job"
	"convoy/ps/control"
)

// This file completes the short requests of programs that do not use package client. They may have no request ID,
// and cannot prepare data sets or weights.

// assignRequestID gives a submission without a request ID a random one. The coordinator that the client has called
// does that before it forwards the call, because it may forward the call twice.
func assignRequestID(req any) {
	switch req := req.(type) {
	case *api.SubmitRequest:
		req.RequestId = cmp.Or(req.RequestId, strings.ToLower(rand.Text()))
	case *api.SubmitSweepRequest:
		req.RequestId = cmp.Or(req.RequestId, strings.ToLower(rand.Text()))
	}
}

// checkLeaderKnowsShorthand refuses to forward a submission with set or base_job while the leader may have the
// previous release. That leader would ignore both fields, and train another job.
func checkLeaderKnowsShorthand(req any, fsm *control.FSM) error {
	submission, _ := req.(*api.SubmitRequest)
	usesShorthand := len(submission.GetSet()) > 0 || submission.GetBaseJob() != ""
	if usesShorthand && !fsm.LogVersionAtLeast(control.ShortSubmissionsLogVersion) {
		return status.Error(codes.FailedPrecondition, "the cluster cannot do this yet: upgrade all coordinators before you use set or base_job")
	}
	return nil
}

// copyBaseJob fills in a request from the job that its field base_job names, if there is one.
func (s *jobService) copyBaseJob(ctx context.Context, req *api.SubmitRequest) error {
	if req.BaseJob == "" {
		return nil
	}
	if len(req.JobFile) > 0 || len(req.Manifest) > 0 {
		return status.Error(codes.InvalidArgument, "base_job gives the job file and the manifest: leave those out, and put changes into set")
	}
	base, err := s.jobStatus(req.BaseJob)
	if err != nil {
		return err
	}
	if err := checkCallerOwns(ctx, "job "+base.Job, base.Owner); err != nil {
		return err
	}
	if err := checkKeepsData([]byte(base.JobFile), req.Set); err != nil {
		return invalidArgument(err)
	}
	sum, err := digest.Parse(s.replica.FSM().Job(base.Job).GetDataSet())
	if err != nil {
		return status.Errorf(codes.NotFound, "job %s was deleted", base.Job)
	}
	set, err := s.shards.FetchManifest(ctx, &api.FetchManifestRequest{Digest: sum[:]})
	if err != nil {
		return err
	}
	req.JobFile, req.Manifest = []byte(base.JobFile), set.Manifest
	req.Copies, req.AspectRatios, req.DataWarnings = base.Copies, base.AspectRatios, base.DataWarnings
	return nil
}

// checkKeepsData returns an error if overrides change how a job file reads or splits its data set. Only a client
// that has the images can follow such a change.
func checkKeepsData(jobFile []byte, overrides []string) error {
	before, errBefore := job.Parse(jobFile, "job file")
	after, errAfter := job.Parse(jobFile, "job file", overrides...)
	if err := cmp.Or(errBefore, errAfter); err != nil {
		return err
	}
	for _, d := range job.FileDifferences(before, after) {
		if d.Key == "data" || strings.HasPrefix(d.Key, "data.") {
			return fmt.Errorf("set changes %s, and base_job gives the data set as it is: submit that job with `coordinator job submit`", d.Key)
		}
	}
	return nil
}
