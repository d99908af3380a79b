//go:build long

package local

import (
	"context"
	"net"
	"sync"
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"convoy/api"
	"convoy/client"
	"convoy/internal/test/testenv"
)

// lateFounder stands in for a new cluster that r2 leads, and whose coordinator r1 has started late.
type lateFounder struct {
	api.UnimplementedJobsServer

	mu             sync.Mutex
	leader         string
	stages         []string // of r1 in the next statuses; the last one stays
	refusals       int      // of transfers, after r1 has begun to vote
	earlyTransfers int      // requested before r1 voted
}

func (f *lateFounder) Cluster(context.Context, *api.ClusterRequest) (*api.ClusterStatus, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if len(f.stages) > 1 {
		f.stages = f.stages[1:]
	}
	return &api.ClusterStatus{Leader: f.leader, Replicas: []*api.ReplicaStatus{{Id: "r1", Reachable: true, Nats: true, Stage: f.stages[0]}}}, nil
}

func (f *lateFounder) TransferLeader(_ context.Context, req *api.TransferLeaderRequest) (*api.ClusterStatus, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	switch {
	case f.stages[0] != "voter":
		f.earlyTransfers++
	case f.refusals > 0:
		f.refusals--
	default:
		f.leader = req.GetId()
		return &api.ClusterStatus{Leader: f.leader}, nil
	}
	return nil, status.Error(codes.FailedPrecondition, "this coordinator started without a log, and takes no part yet")
}

// withLateFounder returns a Cluster without processes, whose client talks to a lateFounder.
func withLateFounder(t *testing.T) (*Cluster, *lateFounder) {
	t.Helper()
	f := &lateFounder{leader: "r2", stages: []string{"joining", "joining", "joining", "ready", "ready", "voter"}, refusals: 2}
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	server := grpc.NewServer()
	api.RegisterJobsServer(server, f)
	go func() { _ = server.Serve(listener) }() // it ends with Stop
	t.Cleanup(server.Stop)
	cl, err := client.Dial(listener.Addr().String(), client.Options{Timeout: testenv.PatienceLimit})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := cl.Close(); err != nil {
			t.Error(err)
		}
	})
	return &Cluster{client: cl, processes: map[string]*process{"r1": {ended: make(chan struct{})}}}, f
}

func TestAClusterIsReadyOnlyWhenAllCoordinatorsVote(t *testing.T) {
	t.Parallel()
	c, f := withLateFounder(t)
	ctx, _ := testenv.PatientContext(t)
	err := c.WaitReady(ctx)
	f.mu.Lock()
	defer f.mu.Unlock()
	if err != nil || f.stages[0] != "voter" {
		t.Errorf("WaitReady returned %v at r1's stage %q, want no error and a voter", err, f.stages[0])
	}
}

func TestMakeLeaderWaitsUntilTheCoordinatorHasJoined(t *testing.T) {
	t.Parallel()
	c, f := withLateFounder(t)
	ctx, _ := testenv.PatientContext(t)
	err := c.MakeLeader(ctx, "r1")
	f.mu.Lock()
	defer f.mu.Unlock()
	if err != nil || f.leader != "r1" || f.earlyTransfers > 0 {
		t.Errorf("%s leads, and %d transfers came before r1 voted, want r1 and none: %v", f.leader, f.earlyTransfers, err)
	}
}
