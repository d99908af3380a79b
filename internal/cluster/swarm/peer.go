package swarm

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"math"
	"net"
	"slices"
	"sync"
	"time"
)

// Workers request pieces from each other in a simple binary protocol. A request
// has the index of a piece (4 bytes), the length of the swarm's name (1 byte),
// and the name. The response has the length of the piece (4 bytes), and the
// piece. Numbers are little-endian. A length of 0 means that the source does
// not have the piece.

const (
	// maxInboundConns limits the connections on which a worker serves pieces to
	// other workers. A further connection closes the connection whose last
	// request is the oldest.
	maxInboundConns = 8
	// connIdleTimeout is how long a connection between workers may be silent
	// before it is closed. It also limits a dial, so a dead source is noticed
	// quickly.
	connIdleTimeout = 2 * time.Second
	// pieceTransferTimeout limits the transfer of one piece between workers. It
	// ends a transfer that makes progress too slowly, which the idle timeout
	// would not notice.
	pieceTransferTimeout = time.Minute
)

// A PieceReader appends the bytes of the piece with the given index to buffer,
// and returns the result. It appends nothing if it does not have the piece.
type PieceReader func(buffer []byte, piece int) []byte

// A LocalPeer is a worker's endpoint for all its peer-to-peer downloads. It fetches
// pieces, and serves pieces to other workers. Set its exported fields before
// the first call. It is safe for concurrent use: mu guards pieceServers and
// inboundConns.
type LocalPeer struct {
	// Dial opens a connection to another worker that has pieces. That worker
	// passes the connection to its LocalPeer.ServeConn.
	Dial func(context.Context, Source) (net.Conn, error)
	// ReadPieceFallback, if not nil, supplies a piece that another worker
	// requests but that no active PieceServer has. It appends the piece of the named
	// swarm to buffer, or appends nothing.
	ReadPieceFallback func(buffer []byte, name string, piece int) []byte
	// OnPieceSent is called with the size of each piece that this worker has
	// sent to another worker.
	OnPieceSent func(bytes int)
	// OnCorruptPiece is called with the source of each downloaded piece that
	// does not match its digest.
	OnCorruptPiece func(Source)

	mu           sync.Mutex
	pieceServers []*PieceServer
	// inboundConns lists the connections on which this worker serves pieces,
	// from the least to the most recently used.
	inboundConns []net.Conn
}

// A PieceServer serves the pieces that a worker has downloaded in one swarm to other
// workers, until Stop is called. It is safe for concurrent use. Its lock keeps
// a piece from being stored while another piece is read.
type PieceServer struct {
	localPeer *LocalPeer
	swarmName string

	mu         sync.RWMutex
	heldPieces pieceSet
	// readStoredPiece reads a downloaded piece for another worker. It is nil after
	// the PieceServer has been stopped.
	readStoredPiece PieceReader
}

func (p *LocalPeer) startPieceServer(swarmName string, read PieceReader) *PieceServer {
	seed := &PieceServer{localPeer: p, swarmName: swarmName, readStoredPiece: read}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.pieceServers = append(p.pieceServers, seed)
	return seed
}

// Stop ends the serving of pieces to other workers. It returns once no read of
// the pieces is in progress, and never waits for the network. s may be nil.
func (s *PieceServer) Stop() {
	if s == nil {
		return
	}
	s.mu.Lock()
	s.readStoredPiece = nil
	s.mu.Unlock()
	s.localPeer.mu.Lock()
	defer s.localPeer.mu.Unlock()
	s.localPeer.pieceServers = slices.DeleteFunc(s.localPeer.pieceServers, func(other *PieceServer) bool { return other == s })
}

func (s *PieceServer) appendPiece(buffer []byte, swarmName string, piece int) []byte {
	s.mu.RLock()
	defer s.mu.RUnlock()
	if s.swarmName != swarmName || s.readStoredPiece == nil || !s.heldPieces.has(piece) {
		return buffer
	}
	return s.readStoredPiece(buffer, piece)
}

// appendPiece appends a piece of the named swarm to buffer, if this worker has
// that piece.
func (p *LocalPeer) appendPiece(buffer []byte, swarmName string, piece int) []byte {
	p.mu.Lock()
	seeds := slices.Clone(p.pieceServers)
	p.mu.Unlock()
	for _, seed := range seeds {
		if longer := seed.appendPiece(buffer, swarmName, piece); len(longer) > len(buffer) {
			return longer
		}
	}
	if p.ReadPieceFallback == nil {
		return buffer
	}
	return p.ReadPieceFallback(buffer, swarmName, piece)
}

// ServeConn answers another worker's requests for pieces, until the connection
// fails or stays idle. The caller must close the connection.
func (p *LocalPeer) ServeConn(conn net.Conn) {
	defer p.updateInboundConnLRU(conn, false)
	var buffer []byte
	for {
		p.updateInboundConnLRU(conn, true)
		var request [5]byte
		if _, err := io.ReadFull(idleTimeoutReader{conn}, request[:]); err != nil {
			return
		}
		name := make([]byte, request[4])
		if _, err := io.ReadFull(idleTimeoutReader{conn}, name); err != nil {
			return
		}
		p.updateInboundConnLRU(conn, true)
		piece := int(binary.LittleEndian.Uint32(request[:]) & math.MaxInt32)
		buffer = p.appendPiece(append(buffer[:0], 0, 0, 0, 0), string(name), piece)
		binary.LittleEndian.PutUint32(buffer, uint32(len(buffer)-4))
		if conn.SetWriteDeadline(time.Now().Add(pieceTransferTimeout)) != nil {
			return
		}
		if _, err := conn.Write(buffer); err != nil {
			return
		}
		p.OnPieceSent(len(buffer) - 4)
	}
}

// updateInboundConnLRU marks an inbound connection as the most recently used, or forgets
// it if isOpen is false. It closes the least recently used connection if there
// are more than maxInboundConns.
func (p *LocalPeer) updateInboundConnLRU(conn net.Conn, isOpen bool) {
	var oldest net.Conn
	p.mu.Lock()
	p.inboundConns = slices.DeleteFunc(p.inboundConns, func(c net.Conn) bool { return c == conn })
	if isOpen {
		p.inboundConns = append(p.inboundConns, conn)
	}
	if len(p.inboundConns) > maxInboundConns {
		oldest, p.inboundConns = p.inboundConns[0], p.inboundConns[1:]
	}
	p.mu.Unlock()
	if oldest != nil {
		// Closing the evicted connection makes the goroutine that serves it
		// return.
		_ = oldest.Close()
	}
}

// An idleTimeoutReader reads from a connection, and fails if no data arrives
// for connIdleTimeout.
type idleTimeoutReader struct{ conn net.Conn }

func (r idleTimeoutReader) Read(b []byte) (int, error) {
	if err := r.conn.SetReadDeadline(time.Now().Add(connIdleTimeout)); err != nil {
		return 0, err
	}
	return r.conn.Read(b)
}

var errPieceUnavailable = errors.New("the source does not have the piece")

// requestPiece downloads one piece of the named swarm from another worker, and
// reuses buffer if it is large enough. It closes conn if ctx ends.
func requestPiece(ctx context.Context, conn net.Conn, swarmName string, piece uint32, buffer []byte) ([]byte, error) {
	// If ctx ends, closing the connection interrupts the blocked read.
	defer context.AfterFunc(ctx, func() { _ = conn.Close() })()
	request := append(binary.LittleEndian.AppendUint32(nil, piece), byte(len(swarmName)))
	if _, err := conn.Write(append(request, swarmName...)); err != nil {
		return nil, err
	}
	var length [4]byte
	if _, err := io.ReadFull(idleTimeoutReader{conn}, length[:]); err != nil {
		return nil, err
	}
	n := binary.LittleEndian.Uint32(length[:])
	switch {
	case n == 0:
		return nil, errPieceUnavailable
	case n > MaxPieceBytes:
		return nil, fmt.Errorf("a piece of %d bytes", n)
	}
	buffer = slices.Grow(buffer[:0], int(n))[:n]
	_, err := io.ReadFull(idleTimeoutReader{conn}, buffer)
	return buffer, err
}
