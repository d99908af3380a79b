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

// A Swarm is the coordinator's side for one sequence of pieces. It has no goroutines of its own, and is
// safe for concurrent use.
type Swarm struct {
	head  *api.SwarmHead
	read  func(piece int) ([]byte, error)
	begun time.Time

	lock     sync.Mutex
	schedule schedule
	sums     []digest.Sum
	sealed   bool
	err      error
	streams  map[*member]*outbox
	ticker   *time.Timer // nil while no member is served
}

// An outbox has what the stream of a member sends next.
type outbox struct {
	orders []*api.PieceOrder
	news   chan struct{}
}

func (o *outbox) wake() {
	select {
	case o.news <- struct{}{}:
	default:
	}
}

// New returns a swarm without pieces. Calls of read may overlap, and their results must not change.
func New(head *api.SwarmHead, read func(piece int) ([]byte, error)) *Swarm {
	return &Swarm{head: head, read: read, begun: time.Now(), streams: map[*member]*outbox{}}
}

// decide runs f on the schedule, and passes its orders to the streams.
func (s *Swarm) decide(f func()) {
	s.lock.Lock()
	defer s.lock.Unlock()
	s.schedule.now = time.Since(s.begun)
	f()
	for _, t := range s.schedule.orders {
		order := &api.PieceOrder{Id: t.id, Piece: uint32(t.piece), Sha256: s.sums[t.piece][:]}
		if t.from != nil {
			order.Worker, order.Address = t.from.Worker, t.from.Address
		}
		out := s.streams[t.to]
		out.orders = append(out.orders, order)
		out.wake()
	}
	s.schedule.orders = nil
}

// Add appends a piece. Members may have joined before.
func (s *Swarm) Add(sum digest.Sum, bytes int) {
	s.decide(func() {
		s.sums = append(s.sums, sum)
		s.schedule.add(bytes)
	})
}

// Seal says that no more pieces follow. With an error, the members' streams end with it.
func (s *Swarm) Seal(err error) {
	s.decide(func() {
		s.sealed = true
		if s.err == nil {
			s.err = err
		}
		for _, out := range s.streams {
			out.wake()
		}
	})
}

// Hold names workers that have all pieces of a sealed swarm without having joined it.
func (s *Swarm) Hold(sources []Source) { s.decide(func() { s.schedule.hold(sources) }) }

func (s *Swarm) tick() {
	s.decide(func() {
		if len(s.streams) == 0 {
			s.ticker = nil
			return
		}
		s.schedule.tick()
		s.ticker.Reset(tickEvery)
	})
}

// Stream is the coordinator's end of Swarms.JoinSwarm.
type Stream = grpc.BidiStreamingServer[api.SwarmRequest, api.SwarmResponse]

// Serve answers a stream whose first request has been read. It returns once the worker has all pieces,
// or ctx has ended. It tells sent the size of each piece that the coordinator sends itself.
func (s *Swarm) Serve(ctx context.Context, stream Stream, who Source, sent func(bytes int)) error {
	if err := stream.Send(&api.SwarmResponse{Head: s.head}); err != nil {
		return err
	}
	var m *member
	out := &outbox{news: make(chan struct{}, 1)}
	s.decide(func() {
		m = s.schedule.join(who)
		s.streams[m] = out
		if s.ticker == nil {
			s.ticker = time.AfterFunc(tickEvery, s.tick)
		}
	})
	defer s.decide(func() {
		delete(s.streams, m)
		if s.schedule.abandon(m); !s.complete(m) { // otherwise it stays a source
			s.schedule.leave(m)
		}
	})
	ctx, end := context.WithCancelCause(ctx)
	defer end(nil)
	go func() { end(s.readReports(stream, m)) }() // until the stream ends, which it does when Serve returns
	for {
		var orders []*api.PieceOrder
		var complete bool
		var err error
		s.decide(func() {
			orders, out.orders = out.orders, nil
			complete, err = s.complete(m), s.err
			if m.gone {
				err = status.Errorf(codes.Aborted, "%s has joined again", who.Worker)
			}
		})
		if err != nil || complete {
			return err
		}
		if err := s.send(stream, orders, sent); err != nil {
			return err
		}
		select {
		case <-out.news:
		case <-ctx.Done():
			if _, known := status.FromError(context.Cause(ctx)); known {
				return context.Cause(ctx)
			}
			return status.FromContextError(ctx.Err()).Err()
		}
	}
}

func (s *Swarm) complete(m *member) bool { return s.sealed && m.missing == 0 }

func (s *Swarm) send(stream Stream, orders []*api.PieceOrder, sent func(bytes int)) (err error) {
	for _, order := range orders {
		if order.Worker == "" {
			if order.Data, err = s.read(int(order.Piece)); err != nil {
				return status.Errorf(codes.DataLoss, "piece %d: %v", order.Piece, err)
			}
			sent(len(order.Data))
		}
		if err := stream.Send(&api.SwarmResponse{Order: order}); err != nil {
			return err
		}
	}
	return nil
}

func (s *Swarm) readReports(stream Stream, m *member) error {
	for {
		req, err := stream.Recv()
		if err != nil {
			return err
		}
		known := false
		s.decide(func() {
			known = s.schedule.report(m, req.Report.GetId(), req.Report.GetOutcome())
			if known && s.complete(m) {
				s.streams[m].wake()
			}
		})
		if !known {
			return status.Errorf(codes.InvalidArgument, "no order fits the report %v", req.Report)
		}
	}
}
