package swarm

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"net"
	"os"
	"slices"
	"sync"

	"google.golang.org/grpc"

	"convoy/api"
	"convoy/digest"
)

// maxPieces limits the memory for the numbers of a swarm's pieces.
const maxPieces = 1 << 24

// Content is where a worker keeps the pieces of a swarm.
type Content interface {
	// Begin is called first.
	Begin(*api.SwarmHead) error
	// Put gets each piece once, after its digest was checked, and must not keep data. No other call
	// overlaps with it.
	Put(piece int, data []byte) error
	// Append is a Reader for the pieces that were put.
	Append(buffer []byte, piece int) []byte
}

// A fetch is a worker's membership in a swarm.
type fetch struct {
	peer    *Peer
	stream  grpc.BidiStreamingClient[api.SwarmRequest, api.SwarmResponse]
	into    Content
	loan    *Loan
	fail    context.CancelCauseFunc
	running sync.WaitGroup

	lock    sync.Mutex // also for the stream's Send
	pending []*pending
	idle    []*lane // at most lanes
}

// pending is an order that is being fetched from another worker.
type pending struct {
	piece  uint32
	cancel context.CancelCauseFunc
}

// A lane is a connection to a source, and the memory for its pieces.
type lane struct {
	Source
	conn   net.Conn // may be nil
	buffer []byte
}

func (l *lane) hangUp() {
	if l.conn != nil {
		_ = l.conn.Close() // nothing is on its way
		l.conn = nil
	}
}

var errOvertaken = errors.New("another source was faster")

// Fetch joins a swarm at a coordinator, and returns once into has all its pieces. Other workers may read
// them until the caller ends the Loan.
func (p *Peer) Fetch(ctx context.Context, at grpc.ClientConnInterface, wanted *api.SwarmWanted, into Content) (*Loan, error) {
	ctx, fail := context.WithCancelCause(ctx)
	defer fail(nil)
	stream, err := api.NewSwarmsClient(at).JoinSwarm(ctx)
	if err != nil {
		return nil, err
	}
	_ = stream.Send(&api.SwarmRequest{Wanted: wanted}) // Recv has the error
	first, err := stream.Recv()
	if err != nil {
		return nil, cmp.Or(context.Cause(ctx), err)
	}
	name := first.Head.GetName()
	if name == "" || len(name) > math.MaxUint8 {
		return nil, fmt.Errorf("the coordinator calls its swarm %.300q", name)
	}
	if err := into.Begin(first.Head); err != nil {
		return nil, err
	}
	f := &fetch{peer: p, stream: stream, into: into, loan: p.lend(name, into.Append), fail: fail}
	err = f.obey(ctx)
	if err != nil {
		err = cmp.Or(context.Cause(ctx), err)
	}
	fail(nil)
	f.running.Wait()
	for _, l := range f.idle {
		l.hangUp()
	}
	if err != nil {
		f.loan.End()
		return nil, err
	}
	return f.loan, nil
}

// obey carries out orders until the coordinator ends the stream.
func (f *fetch) obey(ctx context.Context) error {
	for {
		next, err := f.stream.Recv()
		if errors.Is(err, io.EOF) {
			return nil
		} else if err != nil {
			return err
		}
		switch order := next.Order; {
		case order == nil || order.Piece >= maxPieces:
			return errors.New("the coordinator's order is malformed")
		case order.Worker != "":
			f.begin(ctx, order)
		case !matches(order, order.Data):
			return fmt.Errorf("piece %d from the coordinator has another digest than it says", order.Piece)
		default:
			f.report(order, f.put(order, order.Data))
		}
	}
}

func matches(order *api.PieceOrder, data []byte) bool {
	sum := digest.Of(data)
	return bytes.Equal(sum[:], order.Sha256)
}

// begin fetches a piece from another worker in the background.
func (f *fetch) begin(ctx context.Context, order *api.PieceOrder) {
	ctx, cancel := context.WithCancelCause(ctx)
	own, l := &pending{order.Piece, cancel}, &lane{}
	from := Source{order.Worker, order.Address}
	f.lock.Lock()
	defer f.lock.Unlock()
	f.pending = append(f.pending, own)
	if len(f.idle) > 0 {
		i := max(0, slices.IndexFunc(f.idle, func(l *lane) bool { return l.Source == from }))
		l = f.idle[i]
		f.idle = slices.Delete(f.idle, i, i+1)
	}
	f.running.Go(func() {
		defer cancel(nil)
		outcome := f.get(ctx, l, from, order)
		f.lock.Lock()
		f.pending = slices.DeleteFunc(f.pending, func(p *pending) bool { return p == own })
		f.lock.Unlock()
		if outcome == api.PieceOutcome_PIECE_OUTCOME_ARRIVED {
			outcome = f.put(order, l.buffer)
		}
		if outcome != api.PieceOutcome_PIECE_OUTCOME_ARRIVED || !f.keep(l) {
			l.hangUp()
		}
		f.report(order, outcome)
	})
}

// keep keeps a lane for the next order, and reports whether there was room.
func (f *fetch) keep(l *lane) bool {
	f.lock.Lock()
	defer f.lock.Unlock()
	if len(f.idle) >= lanes {
		return false
	}
	f.idle = append(f.idle, l)
	return true
}

// get reads a piece into the lane's buffer, and checks it.
func (f *fetch) get(ctx context.Context, l *lane, from Source, order *api.PieceOrder) api.PieceOutcome {
	ctx, cancel := context.WithTimeout(ctx, pieceLimit)
	defer cancel()
	if l.Source != from {
		l.hangUp()
	}
	reused := l.conn != nil
	l.Source = from
	err := f.read(ctx, l, order.Piece)
	if reused && err != nil && !errors.Is(err, errGone) && !errors.Is(err, os.ErrDeadlineExceeded) { // the source closes idle connections
		l.hangUp()
		err = f.read(ctx, l, order.Piece)
	}
	switch {
	case err == nil && matches(order, l.buffer):
		return api.PieceOutcome_PIECE_OUTCOME_ARRIVED
	case err == nil:
		f.peer.Wrong(from)
		return api.PieceOutcome_PIECE_OUTCOME_WRONG
	case errors.Is(err, errGone):
		return api.PieceOutcome_PIECE_OUTCOME_GONE
	case errors.Is(context.Cause(ctx), errOvertaken):
		return api.PieceOutcome_PIECE_OUTCOME_OVERTAKEN
	}
	return api.PieceOutcome_PIECE_OUTCOME_FAILED
}

func (f *fetch) read(ctx context.Context, l *lane, piece uint32) (err error) {
	if l.conn == nil {
		dialing, cancel := context.WithTimeout(ctx, silence)
		defer cancel()
		if l.conn, err = f.peer.Dial(dialing, l.Source); err != nil {
			return err
		}
	}
	l.buffer, err = ask(ctx, l.conn, f.loan.name, piece, l.buffer)
	return err
}

// put stores a checked piece, and ends other transfers of it.
func (f *fetch) put(order *api.PieceOrder, data []byte) api.PieceOutcome {
	f.lock.Lock()
	for _, p := range f.pending {
		if p.piece == order.Piece {
			p.cancel(errOvertaken)
		}
	}
	f.lock.Unlock()
	l, piece := f.loan, int(order.Piece)
	l.lock.Lock()
	defer l.lock.Unlock()
	if l.has.has(piece) {
		return api.PieceOutcome_PIECE_OUTCOME_ARRIVED
	}
	if err := f.into.Put(piece, data); err != nil {
		f.fail(fmt.Errorf("piece %d: %w", piece, err))
		return api.PieceOutcome_PIECE_OUTCOME_UNSPECIFIED
	}
	l.has.add(piece)
	return api.PieceOutcome_PIECE_OUTCOME_ARRIVED
}

func (f *fetch) report(order *api.PieceOrder, outcome api.PieceOutcome) {
	f.lock.Lock()
	defer f.lock.Unlock()
	if f.stream.Context().Err() == nil { // a source is not to blame for the end of the fetch
		_ = f.stream.Send(&api.SwarmRequest{Report: &api.PieceReport{Id: order.Id, Outcome: outcome}}) // Recv has the error
	}
}
