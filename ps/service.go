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
	"convoy/internal/cluster/metrics"
	"convoy/internal/cluster/state"
	"convoy/internal/lists"
	"convoy/ps/control"
	"convoy/ps/protocol"
	"convoy/ps/raftnode"
)

// replicaService implements the Replicas gRPC service, through which other
// replicas and workers query this replica's status and fetch gradients,
// training states, ledger rows and checkpoints. Its methods run on gRPC's
// goroutines, and access job and worker state only through the event loop.
type replicaService struct {
	api.UnimplementedReplicasServer

	cfg                      Config
	loop                     *eventLoop
	node                     *raftnode.Node
	control                  *control.FSM
	members                  *memberList
	leadership               *leadership
	messenger                *messenger
	registry                 *workerRegistry
	jobs                     *jobManager
	ledgers                  *ledgerStore
	checkpoints              *checkpointStore
	jobLog                   *jobEventLog
	antiEntropy              *jobFileAntiEntropy
	stateSnapshotLimiter     trainStateSnapshotLimiter
	trainStateTransferGroups trainStateTransferGroups
	bootstrapper             *bootstrapper
	peerMonitor              *peerMonitor
	readiness                *readinessProbe
}

// Held is the replica's status RPC. The response has the replica's identity,
// its view of the Raft leader and members, its problems, and the step of its
// training state for the requested job. Replicas also use the call as a ping,
// and workers use it to check that their heartbeats arrive.
func (s *replicaService) Held(ctx context.Context, req *api.HeldRequest) (*api.HeldResponse, error) {
	resp := &api.HeldResponse{
		Replica: s.cfg.ReplicaID, Cluster: s.cfg.ClusterName, Uid: s.members.clusterUID(), Nats: s.cfg.Transport.Connected(), Memory: uint64(s.cfg.MemoryLimitBytes),
		LogVersion: control.MaxLogVersion, Release: s.cfg.ReleaseVersion, Page: s.cfg.WebUI, LogState: s.node.LogCompleteness(), Unready: s.readiness.NotReadyReason(),
	}
	if req.Verify {
		resp.Verified = s.leadership.ConfirmLeadership(ctx) == nil
	}
	// Read the members only after the leadership check, so that a verified
	// response has an up-to-date member list.
	resp.Members = lists.Map(s.members.readFromRaft(), memberToProto)
	if req.Worker == "" {
		s.peerMonitor.handlePing(ctx, req, resp)
	}
	if req.Complete {
		resp.Applied, resp.Lacks = s.node.AppliedIndex(), s.antiEntropy.describeMissingData()
	}
	err := s.loop.postAndWait(ctx, func() {
		role := s.leadership.role
		resp.Leader, resp.Term, resp.LeaderAddress = role.LeaderID, role.Term, s.members.address(role.LeaderID)
		if req.Worker == "" {
			resp.Problem, resp.Steps = cmp.Or(s.bootstrapper.describeWaitReason(), s.messenger.describeRecentNameClash(), s.jobs.describeOutOfMemoryJob()), s.jobs.trainStateStepsByJob()
		} else {
			s.registry.answerWorkerStatusRequest(req, resp)
		}
		s.addJobStateToStatus(req, resp)
	})
	if err != nil {
		return nil, status.Error(codes.Unavailable, err.Error())
	}
	return resp, nil
}

// addJobStateToStatus adds the requested job's details to a status response: the
// step and hash of this replica's training state, and whether the job has
// failed here. It runs on the event loop.
func (s *replicaService) addJobStateToStatus(req *api.HeldRequest, resp *api.HeldResponse) {
	if ts := s.jobs.driverOf(req.Job).trainState(); ts != nil {
		chain := ts.ChainHash()
		resp.Ready, resp.Step, resp.Chain = true, uint64(ts.Step()), chain[:]
	}
	resp.Panicked = s.jobs.hasUnresolvedJobFailure(req.Job)
	if req.Complete && resp.Lacks == "" {
		resp.Lacks = s.jobs.describeMissingTrainState()
	}
}

// FetchGradient streams the summed gradient of the requested step to a process
// that missed it on the bus. A replica keeps only the gradient that it applied
// last. For other steps the call fails with NotFound, and the caller must fetch
// the whole training state.
func (s *replicaService) FetchGradient(req *api.FetchGradientRequest, out grpc.ServerStreamingServer[api.GradientPiece]) error {
	var g *state.Gradient
	err := s.loop.postAndWait(out.Context(), func() {
		if d := s.jobs.driverOf(req.Job); d != nil {
			g = d.stateMachine.LastAppliedGradientIfStep(int(req.Step))
		}
	})
	if err != nil {
		return status.Error(codes.Unavailable, err.Error())
	}
	if g == nil {
		return status.Errorf(codes.NotFound, "replica %s does not have gradient %d of job %s: fetch the state", s.cfg.ReplicaID, req.Step, req.Job)
	}
	defer g.Buffer.Release()
	return g.Send(out.Send)
}

// FetchState streams a consistent snapshot of a job's training state to another
// replica or a worker. Workers download large states through TrainStateSwarm
// instead.
func (s *replicaService) FetchState(req *api.FetchStateRequest, out grpc.ServerStreamingServer[api.StatePiece]) error {
	done, err := s.reserveStateSnapshotMemory(out.Context(), req)
	if errors.Is(err, errBusySendingTrainState) {
		return status.Errorf(codes.ResourceExhausted, "replica %s: %v", s.cfg.ReplicaID, err)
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
		s.cfg.Metrics.CountSentBytes(metrics.LabelTrainState, len(piece.Data))
		return out.Send(piece)
	})
}

// Acknowledge receives a follower's gradient ack over gRPC, and passes it to
// the job's state machine. Followers use this call when the bus cannot deliver
// their acks.
func (s *replicaService) Acknowledge(_ context.Context, a *api.Ack) (*api.AckResponse, error) {
	s.loop.post(func() {
		if d := s.jobs.driverOf(a.Job); d != nil {
			d.handleEvent(protocol.AckEvent(a))
		}
	})
	return &api.AckResponse{}, nil
}

// LedgerRows iterates over a job's ledger rows, one for each committed step, from
// firstStep on. It first fetches from other replicas the committed rows that
// this replica lacks.
func (s *replicaService) LedgerRows(jobID string, firstStep uint64) iter.Seq2[*api.LedgerRow, error] {
	return s.readRows(jobID, firstStep, true)
}

func (s *replicaService) readRows(jobID string, firstStep uint64, fetchMissing bool) iter.Seq2[*api.LedgerRow, error] {
	if record := s.control.Job(jobID); record != nil {
		// The job record may already count steps whose rows the FSM has not yet
		// passed to the ledgerStore. Wait for those rows.
		s.ledgers.control.WaitForOnChangeCallback()
		return s.ledgers.readRows(record, firstStep, fetchMissing)
	}
	return func(func(*api.LedgerRow, error) bool) {}
}

// FetchRows streams a job's ledger rows from this replica's disk to another
// replica. It does not fetch the rows that this replica lacks itself.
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

// FetchCheckpoint streams a job's checkpoint file for the requested step from
// this replica's disk.
func (s *replicaService) FetchCheckpoint(req *api.FetchCheckpointRequest, out grpc.ServerStreamingServer[api.Piece]) error {
	return s.checkpoints.sendFile(req, out)
}

// FetchLog streams the lines of a job's event log that this replica has
// written.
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
