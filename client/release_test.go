package client

import (
	"context"
	"errors"
	"strings"
	"testing"

	"google.golang.org/grpc"

	"convoy/api"
	"convoy/internal/test/testenv"
)

// tooOld is a coordinator that is older than the previous release, and ignores queries.
type tooOld struct {
	api.UnimplementedJobsServer
	api.UnimplementedReplicasServer
}

func (tooOld) Held(context.Context, *api.HeldRequest) (*api.HeldResponse, error) {
	return &api.HeldResponse{LogVersion: api.MinLogVersion - 1}, nil
}

func (tooOld) List(context.Context, *api.ListRequest) (*api.ListResponse, error) {
	return &api.ListResponse{Jobs: []*api.JobStatus{{Job: "unfiltered"}}}, nil
}

func TestACoordinatorThatIsTooOld(t *testing.T) {
	l, server := testenv.ListenReserved(t), grpc.NewServer()
	api.RegisterJobsServer(server, tooOld{})
	api.RegisterReplicasServer(server, tooOld{})
	go func() { _ = server.Serve(l) }() // until Stop
	defer server.Stop()
	c, err := Dial(l.Addr().String(), Options{Timeout: hangLimit})
	if err != nil {
		t.Fatal(err)
	}
	_, submitErr := c.Submit(t.Context(), Submission{})
	_, sweepErr := c.SubmitSweep(t.Context(), SweepSubmission{})
	_, listErr := c.List(t.Context())
	if err := errors.Join(submitErr, sweepErr, listErr); strings.Count(err.Error(), errTooOld.Text) != 3 {
		t.Errorf("want three refusals, got:\n%v", err)
	}
	if _, err := c.Tokens(t.Context()); err == nil || !strings.Contains(err.Error(), api.ReleaseTooOld) {
		t.Errorf("a call that the coordinator lacks: %v", err)
	}
	if err := c.Close(); err != nil {
		t.Error(err)
	}
}
