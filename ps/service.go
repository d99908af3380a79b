package ps

import (
	"cmp"
	"context"
	"errors"
	"iter"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"convoy/api"
	"convoy/cluster/metrics"
	"convoy/cluster/state"
	"convoy/internal/lists"
	"convoy/ps/control"
	"convoy/ps/protocol"
	"convoy/ps/raftnode"
)

// replicaService answers other replicas, and workers that NATS does not reach.
type replicaService struct {
	api.UnimplementedReplicasServer

	cfg             Config
	loop            *eventLoop
	node            *raftnode.Node
	control         *control.FSM
	members         *memberList
	leadership      *leadership
	messenger       *messenger
	registry        *workerRegistry
	jobs            *jobManager
	ledgers         *ledgerStore
	checkpoints     *checkpointStore
	jobLog          *jobEventLog
	antiEntropy     *antiEntropy
	snapshotLimiter snapshotLimiter
	transferGroups  transferGroups
	bootstrapper    *bootstrapper
	peerMonitor     *peerMonitor
	readiness       *readinessProbe
}

// Held tells how far this replica is with a job.
func (s *replicaService) Held(ctx context.Context, req *api.HeldRequest) (*api.HeldResponse, error) {
	resp := &api.HeldResponse{
		Replica: s.cfg.ID, Cluster: s.cfg.Cluster, Uid: s.members.clusterUID(), Nats: s.cfg.Transport.Connected(), Memory: uint64(s.cfg.Memory),
		LogVersion: control.Version, Release: s.cfg.Release, Page: s.cfg.Page, LogState: s.node.LogState(), Unready: s.readiness.Unready(),
	}
	if req.Verify {
		resp.Verified = s.leadership.Fresh(ctx) == nil
	}
	resp.Members = lists.Map(s.members.readFromRaft(), memberToProto) // after the leader has been confirmed
	if req.Worker == "" {
		s.peerMonitor.handlePing(ctx, req, resp)
	}
	if req.Complete {
		resp.Applied, resp.Lacks = s.node.Applied(), s.antiEntropy.describeMissingData()
	}
	err := s.loop.call(ctx, func() {
		role := s.leadership.role
		resp.Leader, resp.Term, resp.LeaderAddress = role.Leader, role.Term, s.members.address(role.Leader)
		if req.Worker == "" {
			resp.Problem, resp.Steps = cmp.Or(s.bootstrapper.describeWaitReason(), s.messenger.describeRecentNameClash(), s.jobs.describeOutOfMemoryJob()), s.jobs.trainStateStepsByJob()
		} else {
			s.registry.fillWorkerResponse(req, resp)
		}
		s.fillJobResponse(req, resp)
	})
	if err != nil {
		return nil, status.Error(codes.Unavailable, err.Error())
	}
	return resp, nil
}

// fillJobResponse says which state this replica has of the job that is asked for.
func (s *replicaService) fillJobResponse(req *api.HeldRequest, resp *api.HeldResponse) {
	if ts := s.jobs.driverOf(req.Job).trainState(); ts != nil {
		chain := ts.Chain()
		resp.Ready, resp.Step, resp.Chain = true, uint64(ts.Step()), chain[:]
	}
	resp.Panicked = s.jobs.hasRecurringFailure(req.Job)
	if req.Complete && resp.Lacks == "" {
		resp.Lacks = s.jobs.describeMissingTrainState()
	}
}

// FetchGradient sends the gradient that was applied last, if it is the one asked for.
func (s *replicaService) FetchGradient(req *api.FetchGradientRequest, out grpc.ServerStreamingServer[api.GradientPiece]) error {
	var g *state.Gradient
	err := s.loop.call(out.Context(), func() {
		if d := s.jobs.driverOf(req.Job); d != nil {
			g = d.machine.Gradient(int(req.Step))
		}
	})
	if err != nil {
		return status.Error(codes.Unavailable, err.Error())
	}
	if g == nil {
		return status.Errorf(codes.NotFound, "replica %s does not have gradient %d of job %s: fetch the state", s.cfg.ID, req.Step, req.Job)
	}
	defer g.Buffer.Release()
	return g.Send(out.Send)
}

// FetchState sends a consistent copy of the state. Workers get a large one from StateSwarm, unless they
// are of an earlier release.
func (s *replicaService) FetchState(req *api.FetchStateRequest, out grpc.ServerStreamingServer[api.StatePiece]) error {
	done, err := s.reserveSnapshotMemory(out.Context(), req)
	if errors.Is(err, errBusySendingSnapshot) {
		return status.Errorf(codes.ResourceExhausted, "replica %s: %v", s.cfg.ID, err)
	}
	if err != nil {
		return status.Error(codes.Unavailable, err.Error())
	}
	defer done()
	var snapshot func() *state.Snapshot
	if err := s.withTrainState(out.Context(), req.Job, func(ts *state.TrainState) { snapshot = ts.DeferredSnapshot() }); err != nil {
		return err
	}
	return snapshot().Send(func(piece *api.StatePiece) error {
		s.cfg.Metrics.Sent(metrics.State, len(piece.Data))
		return out.Send(piece)
	})
}

// Acknowledge takes a receipt that the bus could not carry.
func (s *replicaService) Acknowledge(_ context.Context, a *api.Ack) (*api.AckResponse, error) {
	s.loop.post(func() {
		if d := s.jobs.driverOf(a.Job); d != nil {
			d.handleEvent(protocol.AckEvent(a))
		}
	})
	return &api.AckResponse{}, nil
}

// Rows returns the rows of a job's ledger from a step on. It first fetches committed rows
// that are missing here from other replicas.
func (s *replicaService) Rows(jobID string, firstStep uint64) iter.Seq2[*api.LedgerRow, error] {
	return s.readRows(jobID, firstStep, true)
}

func (s *replicaService) readRows(jobID string, firstStep uint64, fetchMissing bool) iter.Seq2[*api.LedgerRow, error] {
	if record := s.control.Job(jobID); record != nil {
		s.ledgers.control.AwaitOnChange() // the record's last rows may not have reached the ledger yet
		return s.ledgers.readRows(record, firstStep, fetchMissing)
	}
	return func(func(*api.LedgerRow, error) bool) {}
}

// FetchRows sends the rows of a ledger that are on this replica's disk.
func (s *replicaService) FetchRows(req *api.RowsRequest, out grpc.ServerStreamingServer[api.LedgerRow]) error {
	for row, err := range s.readRows(req.Job, req.From, false) {
		if err != nil {
			return status.Errorf(codes.DataLoss, "ledger of job %s: %v", req.Job, err)
		}
		if err := out.Send(row); err != nil {
			return err
		}
	}
	return nil
}

// FetchCheckpoint sends a checkpoint's file.
func (s *replicaService) FetchCheckpoint(req *api.FetchCheckpointRequest, out grpc.ServerStreamingServer[api.Piece]) error {
	return s.checkpoints.sendFile(req, out)
}

// FetchLog sends the events of a job that this replica has written down.
func (s *replicaService) FetchLog(req *api.JobRequest, out grpc.ServerStreamingServer[api.LogLine]) error {
	lines, err := s.jobLog.read(req.Job)
	if err != nil {
		return status.Errorf(codes.Internal, "log of job %s: %v", req.Job, err)
	}
	for _, l := range lines {
		if err := out.Send(l); err != nil {
			return err
		}
	}
	return nil
}
