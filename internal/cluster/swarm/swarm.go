package swarm

import (
	"context"
	"sync"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"convoy/api"
	"convoy/digest"
)

// A Swarm is the coordinator's side of one peer-to-peer download. It tells each
// worker which piece to fetch from which source, and sends the pieces that no
// worker can supply. It has no goroutines of its own. It is safe for concurrent
// use: mu guards the scheduler and all fields after it.
type Swarm struct {
	header    *api.SwarmHead
	readPiece func(piece int) ([]byte, error)
	createdAt time.Time

	mu                  sync.Mutex
	scheduler           scheduler
	pieceDigests        []digest.Sum
	sealed              bool
	sealErr             error
	orderQueuesByMember map[*member]*pieceOrderQueue
	// tickTimer runs the scheduler's periodic check for late transfers. It is
	// nil while no worker is downloading.
	tickTimer *time.Timer
}

// A pieceOrderQueue queues the orders to fetch pieces that the coordinator has yet to
// send on one worker's gRPC stream.
type pieceOrderQueue struct {
	orders []*api.PieceOrder
	wakeup chan struct{}
}

func (o *pieceOrderQueue) wake() {
	select {
	case o.wakeup <- struct{}{}:
	default:
	}
}

// New returns a swarm without pieces. The swarm calls read for the pieces that
// the coordinator sends itself. Calls of read may overlap, and the returned
// bytes must not change.
func New(head *api.SwarmHead, read func(piece int) ([]byte, error)) *Swarm {
	return &Swarm{header: head, readPiece: read, createdAt: time.Now(), orderQueuesByMember: map[*member]*pieceOrderQueue{}}
}

// runSchedulerAndQueueOrders runs f while it holds the swarm's lock, with the scheduler's
// clock up to date. It then queues an order for the receiver of each transfer
// that f has scheduled.
func (s *Swarm) runSchedulerAndQueueOrders(f func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.scheduler.now = time.Since(s.createdAt)
	f()
	for _, t := range s.scheduler.undispatchedTransfers {
		order := &api.PieceOrder{Id: t.id, Piece: uint32(t.piece), Sha256: s.pieceDigests[t.piece][:]}
		if t.from != nil {
			order.Worker, order.Address = t.from.WorkerID, t.from.Address
		}
		out := s.orderQueuesByMember[t.to]
		out.orders = append(out.orders, order)
		out.wake()
	}
	s.scheduler.undispatchedTransfers = nil
}

// AddPiece appends a piece with the given digest and size to the content that the
// swarm distributes. Workers may already have joined the swarm.
func (s *Swarm) AddPiece(pieceDigest digest.Sum, bytes int) {
	s.runSchedulerAndQueueOrders(func() {
		s.pieceDigests = append(s.pieceDigests, pieceDigest)
		s.scheduler.addPiece(bytes)
	})
}

// Seal declares that no more pieces will be added to the swarm, so that workers
// with all pieces can finish. If err is not nil, the workers' downloads fail
// with that error.
func (s *Swarm) Seal(err error) {
	s.runSchedulerAndQueueOrders(func() {
		s.sealed = true
		if s.sealErr == nil {
			s.sealErr = err
		}
		for _, out := range s.orderQueuesByMember {
			out.wake()
		}
	})
}

// AddSeeders registers workers that already have all pieces as sources, although they
// have not joined the swarm. Call it only after Seal.
func (s *Swarm) AddSeeders(sources []Source) {
	s.runSchedulerAndQueueOrders(func() { s.scheduler.addSeeders(sources) })
}

func (s *Swarm) tick() {
	s.runSchedulerAndQueueOrders(func() {
		if len(s.orderQueuesByMember) == 0 {
			s.tickTimer = nil
			return
		}
		s.scheduler.tick()
		s.tickTimer.Reset(tickInterval)
	})
}

// JoinStream is the coordinator's end of the gRPC stream Swarms.JoinSwarm, on which
// a worker receives orders to fetch pieces and reports their outcomes.
type JoinStream = grpc.BidiStreamingServer[api.SwarmRequest, api.SwarmResponse]

// Serve adds a worker to the swarm, and sends it orders to fetch pieces. The
// caller must have read the stream's first request. Serve returns once the
// worker has all pieces, or ctx has ended. It calls onPieceSent with the size
// of each piece that the coordinator sends itself.
func (s *Swarm) Serve(ctx context.Context, stream JoinStream, worker Source, onPieceSent func(bytes int)) error {
	if err := stream.Send(&api.SwarmResponse{Head: s.header}); err != nil {
		return err
	}
	var m *member
	out := &pieceOrderQueue{wakeup: make(chan struct{}, 1)}
	s.runSchedulerAndQueueOrders(func() {
		m = s.scheduler.addMember(worker)
		s.orderQueuesByMember[m] = out
		if s.tickTimer == nil {
			s.tickTimer = time.AfterFunc(tickInterval, s.tick)
		}
	})
	defer s.runSchedulerAndQueueOrders(func() {
		delete(s.orderQueuesByMember, m)
		s.scheduler.endIncomingTransfers(m)
		// A worker that has all pieces stays in the swarm as a source after its
		// stream has ended. Any other worker is removed.
		if !s.hasAllPieces(m) {
			s.scheduler.removeMember(m)
		}
	})
	ctx, end := context.WithCancelCause(ctx)
	defer end(nil)
	// This goroutine reads the worker's reports until the gRPC stream ends,
	// which happens at the latest when Serve returns.
	go func() { end(s.readReports(stream, m)) }()
	for {
		var orders []*api.PieceOrder
		var complete bool
		var err error
		s.runSchedulerAndQueueOrders(func() {
			orders, out.orders = out.orders, nil
			complete, err = s.hasAllPieces(m), s.sealErr
			if m.hasLeft {
				err = status.Errorf(codes.Aborted, "%s has joined again", worker.WorkerID)
			}
		})
		if err != nil || complete {
			return err
		}
		if err := s.sendOrders(stream, orders, onPieceSent); err != nil {
			return err
		}
		select {
		case <-out.wakeup:
		case <-ctx.Done():
			if _, known := status.FromError(context.Cause(ctx)); known {
				return context.Cause(ctx)
			}
			return status.FromContextError(ctx.Err()).Err()
		}
	}
}

func (s *Swarm) hasAllPieces(m *member) bool { return s.sealed && m.missingPieceCount == 0 }

func (s *Swarm) sendOrders(stream JoinStream, orders []*api.PieceOrder, onPieceSent func(bytes int)) (err error) {
	for _, order := range orders {
		if order.Worker == "" {
			order.Data, err = s.readPiece(int(order.Piece))
			if err != nil {
				return status.Errorf(codes.DataLoss, "piece %d: %v", order.Piece, err)
			}
			onPieceSent(len(order.Data))
		}
		if err := stream.Send(&api.SwarmResponse{Order: order}); err != nil {
			return err
		}
	}
	return nil
}

func (s *Swarm) readReports(stream JoinStream, m *member) error {
	for {
		req, err := stream.Recv()
		if err != nil {
			return err
		}
		known := false
		s.runSchedulerAndQueueOrders(func() {
			known = s.scheduler.handleTransferOutcome(m, req.Report.GetId(), req.Report.GetOutcome())
			if known && s.hasAllPieces(m) {
				s.orderQueuesByMember[m].wake()
			}
		})
		if !known {
			return status.Errorf(codes.InvalidArgument, "no order fits the report %v", req.Report)
		}
	}
}
