package client

import (
	"context"
	"net"
	"slices"
	"testing"

	"google.golang.org/grpc"

	"convoy/api"
)

// earlier is a coordinator that ignores queries, with one job on a page.
type earlier struct{ api.UnimplementedJobsServer }

func (earlier) List(_ context.Context, r *api.ListRequest) (*api.ListResponse, error) {
	ids := []string{"a1", "b1", "a2", "b2"}
	i := slices.Index(ids, r.After) + 1
	return &api.ListResponse{Jobs: []*api.JobStatus{{Job: ids[i]}}, More: i+1 < len(ids)}, nil
}

func TestSearchAtAnEarlierRelease(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	server := grpc.NewServer()
	api.RegisterJobsServer(server, earlier{})
	go func() { _ = server.Serve(l) }() // until Stop
	defer server.Stop()
	c, err := Dial(l.Addr().String(), Options{})
	if err != nil {
		t.Fatal(err)
	}
	jobs, total, err := c.Search(t.Context(), Query{Where: []string{"job=a*"}, Sort: []string{"-job"}, Limit: 1})
	if err != nil || total != 2 || len(jobs) != 1 || jobs[0].Job != "a2" {
		t.Errorf("%v of %d, %v; want a2 of 2", jobs, total, err)
	}
	if err := c.Close(); err != nil {
		t.Error(err)
	}
}
