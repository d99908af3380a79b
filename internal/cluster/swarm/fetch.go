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

// maxPieces limits the piece indexes that a worker accepts from a coordinator,
// which bounds the memory of the worker's bit set of pieces.
const maxPieces = 1 << 24

// A PieceStore holds the pieces that a worker downloads from a swarm, and reads
// them back for other workers.
type PieceStore interface {
	// Prepare is called once before the first piece, with the coordinator's
	// description of the download.
	Prepare(*api.SwarmHead) error
	// PutPiece stores a downloaded piece, and must not keep a reference to
	// data. It is called once for each piece, after the piece's digest has been
	// verified. No other call to the store overlaps with it.
	PutPiece(piece int, data []byte) error
	// AppendPiece appends a stored piece to buffer, so that the piece can be sent to
	// another worker.
	AppendPiece(buffer []byte, piece int) []byte
}

// A fetchSession is one worker's download from one swarm. One goroutine
// receives the coordinator's orders, and starts a goroutine for each piece that
// must be fetched from another worker.
type fetchSession struct {
	localPeer         *LocalPeer
	coordinatorStream grpc.BidiStreamingClient[api.SwarmRequest, api.SwarmResponse]
	pieceStore        PieceStore
	pieceServer       *PieceServer
	cancelWithError   context.CancelCauseFunc
	pieceFetchWG      sync.WaitGroup

	// mu guards pendingFetches and idleConns. It also serialises the sending of
	// reports on the gRPC stream.
	mu             sync.Mutex
	pendingFetches []*pendingFetch
	// idleConns holds up to maxTimelyTransfersPerWorker unused connections to other
	// workers, for reuse by later piece downloads.
	idleConns []*sourceConn
}

// A pendingFetch is a running download of one piece from another worker. It is
// cancelled if another source delivers the piece first.
type pendingFetch struct {
	piece  uint32
	cancel context.CancelCauseFunc
}

// A sourceConn is a connection to a worker that serves pieces, with a reusable
// buffer for the downloaded piece.
type sourceConn struct {
	Source
	// conn is the connection to the worker that serves pieces. It is nil before
	// the dial, and after the connection has been closed.
	conn   net.Conn
	buffer []byte
}

func (c *sourceConn) close() {
	if c.conn != nil {
		// The error of Close is ignored, because no piece is being transferred
		// on the connection.
		_ = c.conn.Close()
		c.conn = nil
	}
}

var errOtherSourceWon = errors.New("another source was faster")

// Fetch joins a swarm at a coordinator, and returns once store has all the
// swarm's pieces. Other workers can download the pieces from store until the
// caller stops the returned PieceServer.
func (p *LocalPeer) Fetch(ctx context.Context, coordinator grpc.ClientConnInterface, wanted *api.SwarmWanted, store PieceStore) (*PieceServer, error) {
	ctx, fail := context.WithCancelCause(ctx)
	defer fail(nil)
	stream, err := api.NewSwarmsClient(coordinator).JoinSwarm(ctx)
	if err != nil {
		return nil, err
	}
	// If Send fails, the next Recv on the gRPC stream returns the error.
	_ = stream.Send(&api.SwarmRequest{Wanted: wanted})
	first, err := stream.Recv()
	if err != nil {
		return nil, cmp.Or(context.Cause(ctx), err)
	}
	name := first.Head.GetName()
	if name == "" || len(name) > math.MaxUint8 {
		return nil, fmt.Errorf("the coordinator calls its swarm %.300q", name)
	}
	if err := store.Prepare(first.Head); err != nil {
		return nil, err
	}
	f := &fetchSession{localPeer: p, coordinatorStream: stream, pieceStore: store, pieceServer: p.startPieceServer(name, store.AppendPiece), cancelWithError: fail}
	err = f.executeOrders(ctx)
	if err != nil {
		err = cmp.Or(context.Cause(ctx), err)
	}
	fail(nil)
	f.pieceFetchWG.Wait()
	for _, c := range f.idleConns {
		c.close()
	}
	if err != nil {
		f.pieceServer.Stop()
		return nil, err
	}
	return f.pieceServer, nil
}

// executeOrders fetches the pieces that the coordinator's orders name, until
// the coordinator ends the stream. An order either names the worker to fetch a
// piece from, or contains the piece itself.
func (f *fetchSession) executeOrders(ctx context.Context) error {
	for {
		next, err := f.coordinatorStream.Recv()
		if errors.Is(err, io.EOF) {
			return nil
		} else if err != nil {
			return err
		}
		switch order := next.Order; {
		case order == nil || order.Piece >= maxPieces:
			return errors.New("the coordinator's order is malformed")
		case order.Worker != "":
			f.startPeerFetch(ctx, order)
		case !matchesDigest(order, order.Data):
			return fmt.Errorf("piece %d from the coordinator has another digest than it says", order.Piece)
		default:
			f.reportOutcome(order, f.storePiece(order, order.Data))
		}
	}
}

func matchesDigest(order *api.PieceOrder, data []byte) bool {
	sum := digest.Of(data)
	return bytes.Equal(sum[:], order.Sha256)
}

// startPeerFetch fetches a piece from another worker in the background.
func (f *fetchSession) startPeerFetch(ctx context.Context, order *api.PieceOrder) {
	ctx, cancel := context.WithCancelCause(ctx)
	pending, c := &pendingFetch{order.Piece, cancel}, &sourceConn{}
	from := Source{order.Worker, order.Address}
	f.mu.Lock()
	defer f.mu.Unlock()
	f.pendingFetches = append(f.pendingFetches, pending)
	if len(f.idleConns) > 0 {
		i := max(0, slices.IndexFunc(f.idleConns, func(c *sourceConn) bool { return c.Source == from }))
		c = f.idleConns[i]
		f.idleConns = slices.Delete(f.idleConns, i, i+1)
	}
	f.pieceFetchWG.Go(func() {
		defer cancel(nil)
		outcome := f.fetchAndVerify(ctx, c, from, order)
		f.mu.Lock()
		f.pendingFetches = slices.DeleteFunc(f.pendingFetches, func(p *pendingFetch) bool { return p == pending })
		f.mu.Unlock()
		if outcome == api.PieceOutcome_PIECE_OUTCOME_ARRIVED {
			outcome = f.storePiece(order, c.buffer)
		}
		if outcome != api.PieceOutcome_PIECE_OUTCOME_ARRIVED || !f.keepIdleConn(c) {
			c.close()
		}
		f.reportOutcome(order, outcome)
	})
}

// keepIdleConn keeps a connection to another worker for the next piece
// download. It returns false if enough idle connections are kept already.
func (f *fetchSession) keepIdleConn(c *sourceConn) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	if len(f.idleConns) >= maxTimelyTransfersPerWorker {
		return false
	}
	f.idleConns = append(f.idleConns, c)
	return true
}

// fetchAndVerify downloads a piece from another worker into the buffer of c,
// and verifies its digest. It returns the outcome to report to the coordinator.
func (f *fetchSession) fetchAndVerify(ctx context.Context, c *sourceConn, from Source, order *api.PieceOrder) api.PieceOutcome {
	ctx, cancel := context.WithTimeout(ctx, pieceTransferTimeout)
	defer cancel()
	if c.Source != from {
		c.close()
	}
	reused := c.conn != nil
	c.Source = from
	err := f.downloadPiece(ctx, c, order.Piece)
	connBroke := err != nil && !errors.Is(err, errPieceUnavailable) && !errors.Is(err, os.ErrDeadlineExceeded)
	// The source worker closes idle connections. So if a reused connection
	// breaks, the request is repeated once on a new connection.
	if reused && connBroke {
		c.close()
		err = f.downloadPiece(ctx, c, order.Piece)
	}
	switch {
	case err == nil && matchesDigest(order, c.buffer):
		return api.PieceOutcome_PIECE_OUTCOME_ARRIVED
	case err == nil:
		f.localPeer.OnCorruptPiece(from)
		return api.PieceOutcome_PIECE_OUTCOME_WRONG
	case errors.Is(err, errPieceUnavailable):
		return api.PieceOutcome_PIECE_OUTCOME_GONE
	case errors.Is(context.Cause(ctx), errOtherSourceWon):
		return api.PieceOutcome_PIECE_OUTCOME_OVERTAKEN
	}
	return api.PieceOutcome_PIECE_OUTCOME_FAILED
}

func (f *fetchSession) downloadPiece(ctx context.Context, c *sourceConn, piece uint32) (err error) {
	if c.conn == nil {
		dialing, cancel := context.WithTimeout(ctx, connIdleTimeout)
		defer cancel()
		c.conn, err = f.localPeer.Dial(dialing, c.Source)
		if err != nil {
			return err
		}
	}
	c.buffer, err = requestPiece(ctx, c.conn, f.pieceServer.swarmName, piece, c.buffer)
	return err
}

// storePiece stores a verified piece, and cancels the other running downloads
// of the same piece. A piece that arrives twice is stored only once.
func (f *fetchSession) storePiece(order *api.PieceOrder, data []byte) api.PieceOutcome {
	f.mu.Lock()
	for _, p := range f.pendingFetches {
		if p.piece == order.Piece {
			p.cancel(errOtherSourceWon)
		}
	}
	f.mu.Unlock()
	seed, piece := f.pieceServer, int(order.Piece)
	seed.mu.Lock()
	defer seed.mu.Unlock()
	if seed.heldPieces.has(piece) {
		return api.PieceOutcome_PIECE_OUTCOME_ARRIVED
	}
	if err := f.pieceStore.PutPiece(piece, data); err != nil {
		f.cancelWithError(fmt.Errorf("piece %d: %w", piece, err))
		return api.PieceOutcome_PIECE_OUTCOME_UNSPECIFIED
	}
	seed.heldPieces.add(piece)
	return api.PieceOutcome_PIECE_OUTCOME_ARRIVED
}

func (f *fetchSession) reportOutcome(order *api.PieceOrder, outcome api.PieceOutcome) {
	f.mu.Lock()
	defer f.mu.Unlock()
	// No outcome is reported after the whole download has ended, because
	// the coordinator would blame the source for the cancelled transfer.
	if f.coordinatorStream.Context().Err() == nil {
		// If Send fails, the next Recv on the gRPC stream returns the error.
		_ = f.coordinatorStream.Send(&api.SwarmRequest{Report: &api.PieceReport{Id: order.Id, Outcome: outcome}})
	}
}
