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

// service answers other replicas, and workers that NATS does not reach.
type service struct {
	api.UnimplementedReplicasServer

	cfg          Config
	loop         *loop
	node         *raftnode.Node
	control      *control.FSM
	members      *members
	leadership   *leadership
	messenger    *messenger
	fleet        *fleet
	jobs         *jobs
	ledgers      *ledgers
	checkpoints  *checkpoints
	journal      *journal
	completeness *completeness
	sending      sending
	waves        waves
	arrival      *arrival
	neighbours   *neighbours
	readiness    *readiness
}

// Held tells how far this replica is with a job.
func (s *service) Held(ctx context.Context, req *api.HeldRequest) (*api.HeldResponse, error) {
	answer := &api.HeldResponse{
		Replica: s.cfg.ID, Cluster: s.cfg.Cluster, Uid: s.members.uid(), Nats: s.cfg.Transport.Connected(), Memory: uint64(s.cfg.Memory),
		LogVersion: control.Version, Release: s.cfg.Release, Page: s.cfg.Page, LogState: s.node.LogState(), Unready: s.readiness.Unready(),
	}
	if req.Verify {
		answer.Verified = s.leadership.Fresh(ctx) == nil
	}
	answer.Members = lists.Map(s.members.read(), memberRecord) // after the leader has been confirmed
	if req.Worker == "" {
		s.neighbours.answer(ctx, req, answer)
	}
	if req.Complete {
		answer.Applied, answer.Lacks = s.node.Applied(), s.completeness.lacks()
	}
	err := s.loop.call(ctx, func() {
		role := s.leadership.role
		answer.Leader, answer.Term, answer.LeaderAddress = role.Leader, role.Term, s.members.address(role.Leader)
		if req.Worker == "" {
			answer.Problem, answer.Steps = cmp.Or(s.arrival.problem(), s.messenger.problem(), s.jobs.problem()), s.jobs.held()
		} else {
			s.fleet.answer(req, answer)
		}
		s.holds(req, answer)
	})
	if err != nil {
		return nil, status.Error(codes.Unavailable, err.Error())
	}
	return answer, nil
}

// holds says which state this replica has of the job that is asked for.
func (s *service) holds(req *api.HeldRequest, answer *api.HeldResponse) {
	if k := s.jobs.find(req.Job).keeper(); k != nil {
		chain := k.Chain()
		answer.Ready, answer.Step, answer.Chain = true, uint64(k.Step()), chain[:]
	}
	answer.Panicked = s.jobs.panicked(req.Job)
	if req.Complete && answer.Lacks == "" {
		answer.Lacks = s.jobs.lacks()
	}
}

// FetchGradient sends the gradient that was applied last, if it is the one asked for.
func (s *service) FetchGradient(req *api.FetchGradientRequest, out grpc.ServerStreamingServer[api.GradientPiece]) error {
	var g *state.Gradient
	err := s.loop.call(out.Context(), func() {
		if shell := s.jobs.find(req.Job); shell != nil {
			g = shell.machine.Gradient(int(req.Step))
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
func (s *service) FetchState(req *api.FetchStateRequest, out grpc.ServerStreamingServer[api.StatePiece]) error {
	done, err := s.roomForState(out.Context(), req)
	if errors.Is(err, errBusy) {
		return status.Errorf(codes.ResourceExhausted, "replica %s: %v", s.cfg.ID, err)
	}
	if err != nil {
		return status.Error(codes.Unavailable, err.Error())
	}
	defer done()
	var snapshot func() *state.Snapshot
	if err := s.withKeeper(out.Context(), req.Job, func(k *state.TrainState) { snapshot = k.DeferredSnapshot() }); err != nil {
		return err
	}
	return snapshot().Send(func(piece *api.StatePiece) error {
		s.cfg.Metrics.Sent(metrics.State, len(piece.Data))
		return out.Send(piece)
	})
}

// Acknowledge takes a receipt that the bus could not carry.
func (s *service) Acknowledge(_ context.Context, a *api.Ack) (*api.AckResponse, error) {
	s.loop.post(func() {
		if shell := s.jobs.find(a.Job); shell != nil {
			shell.step(protocol.AckEvent(a))
		}
	})
	return &api.AckResponse{}, nil
}

// Rows returns the rows of a job's ledger from a step on. It first fetches committed rows
// that are missing here from other replicas.
func (s *service) Rows(job string, from uint64) iter.Seq2[*api.LedgerRow, error] {
	return s.rows(job, from, true)
}

func (s *service) rows(job string, from uint64, whole bool) iter.Seq2[*api.LedgerRow, error] {
	if record := s.control.Job(job); record != nil {
		s.ledgers.control.AwaitWatch() // the record's last rows may not have reached the ledger yet
		return s.ledgers.rows(record, from, whole)
	}
	return func(func(*api.LedgerRow, error) bool) {}
}

// FetchRows sends the rows of a ledger that are on this replica's disk.
func (s *service) FetchRows(req *api.RowsRequest, out grpc.ServerStreamingServer[api.LedgerRow]) error {
	for row, err := range s.rows(req.Job, req.From, false) {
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
func (s *service) FetchCheckpoint(req *api.FetchCheckpointRequest, out grpc.ServerStreamingServer[api.Piece]) error {
	return s.checkpoints.send(req, out)
}

// FetchLog sends the events of a job that this replica has written down.
func (s *service) FetchLog(req *api.JobRequest, out grpc.ServerStreamingServer[api.LogLine]) error {
	lines, err := s.journal.read(req.Job)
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
