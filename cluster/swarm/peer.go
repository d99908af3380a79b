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

// Between workers, a request has the number of a piece (4 bytes), the length of a swarm's name (1 byte),
// and the name. The answer has the length of the piece (4 bytes), and the piece. Numbers are
// little-endian. A length of 0 means that the source does not have the piece.

const (
	// maxCallers limits the connections that a worker answers. One more closes the one whose last request
	// is the oldest.
	maxCallers = 8
	// silence ends a connection, and limits a dial. pieceLimit ends a transfer that only trickles.
	silence    = 2 * time.Second
	pieceLimit = time.Minute
)

// A Reader appends a piece to a buffer. It appends nothing if it does not have the piece.
type Reader func(buffer []byte, piece int) []byte

// A Peer is a worker's side of all its swarms. Set its fields before the first call. It is safe for
// concurrent use.
type Peer struct {
	// Dial connects to a source, whose Peer gets the connection in Answer.
	Dial func(context.Context, Source) (net.Conn, error)
	// Other, if not nil, reads the pieces that no Loan has.
	Other func(buffer []byte, name string, piece int) []byte
	// Sent gets the size of each piece that another worker was sent.
	Sent func(bytes int)
	// Wrong gets each source whose piece had another digest.
	Wrong func(Source)

	lock    sync.Mutex
	loans   []*Loan
	callers []net.Conn // by the time of their last request
}

// A Loan lets other workers read the pieces that a worker has received.
type Loan struct {
	peer *Peer
	name string

	lock sync.RWMutex
	has  set
	read Reader // nil after End
}

func (p *Peer) lend(name string, read Reader) *Loan {
	l := &Loan{peer: p, name: name, read: read}
	p.lock.Lock()
	defer p.lock.Unlock()
	p.loans = append(p.loans, l)
	return l
}

// End returns once the content is not read any more. It never waits for the network. l may be nil.
func (l *Loan) End() {
	if l == nil {
		return
	}
	l.lock.Lock()
	l.read = nil
	l.lock.Unlock()
	l.peer.lock.Lock()
	defer l.peer.lock.Unlock()
	l.peer.loans = slices.DeleteFunc(l.peer.loans, func(other *Loan) bool { return other == l })
}

func (l *Loan) append(buffer []byte, name string, piece int) []byte {
	l.lock.RLock()
	defer l.lock.RUnlock()
	if l.name != name || l.read == nil || !l.has.has(piece) {
		return buffer
	}
	return l.read(buffer, piece)
}

// append appends a piece to a buffer, if the worker has it.
func (p *Peer) append(buffer []byte, name string, piece int) []byte {
	p.lock.Lock()
	loans := slices.Clone(p.loans)
	p.lock.Unlock()
	for _, l := range loans {
		if longer := l.append(buffer, name, piece); len(longer) > len(buffer) {
			return longer
		}
	}
	if p.Other == nil {
		return buffer
	}
	return p.Other(buffer, name, piece)
}

// Answer serves another worker's connection until it ends or is idle. The caller closes it.
func (p *Peer) Answer(conn net.Conn) {
	defer p.note(conn, false)
	var buffer []byte
	for {
		p.note(conn, true)
		var request [5]byte
		if _, err := io.ReadFull(patient{conn}, request[:]); err != nil {
			return
		}
		name := make([]byte, request[4])
		if _, err := io.ReadFull(patient{conn}, name); err != nil {
			return
		}
		p.note(conn, true)
		piece := int(binary.LittleEndian.Uint32(request[:]) & math.MaxInt32)
		buffer = p.append(append(buffer[:0], 0, 0, 0, 0), string(name), piece)
		binary.LittleEndian.PutUint32(buffer, uint32(len(buffer)-4))
		if conn.SetWriteDeadline(time.Now().Add(pieceLimit)) != nil {
			return
		}
		if _, err := conn.Write(buffer); err != nil {
			return
		}
		p.Sent(len(buffer) - 4)
	}
}

// note makes a connection the newest of the callers, or removes it from them.
func (p *Peer) note(conn net.Conn, open bool) {
	var oldest net.Conn
	p.lock.Lock()
	p.callers = slices.DeleteFunc(p.callers, func(c net.Conn) bool { return c == conn })
	if open {
		p.callers = append(p.callers, conn)
	}
	if len(p.callers) > maxCallers {
		oldest, p.callers = p.callers[0], p.callers[1:]
	}
	p.lock.Unlock()
	if oldest != nil {
		_ = oldest.Close() // its caller sees the end
	}
}

// patient reads a connection until it is silent.
type patient struct{ conn net.Conn }

func (r patient) Read(b []byte) (int, error) {
	if err := r.conn.SetReadDeadline(time.Now().Add(silence)); err != nil {
		return 0, err
	}
	return r.conn.Read(b)
}

var errGone = errors.New("the source does not have the piece")

// ask reads a piece from a source, into buffer if that has room. It closes conn if ctx ends.
func ask(ctx context.Context, conn net.Conn, name string, piece uint32, buffer []byte) ([]byte, error) {
	defer context.AfterFunc(ctx, func() { _ = conn.Close() })() // which fails the read
	request := append(binary.LittleEndian.AppendUint32(nil, piece), byte(len(name)))
	if _, err := conn.Write(append(request, name...)); err != nil {
		return nil, err
	}
	var length [4]byte
	if _, err := io.ReadFull(patient{conn}, length[:]); err != nil {
		return nil, err
	}
	n := binary.LittleEndian.Uint32(length[:])
	switch {
	case n == 0:
		return nil, errGone
	case n > MaxPiece:
		return nil, fmt.Errorf("a piece of %d bytes", n)
	}
	buffer = slices.Grow(buffer[:0], int(n))[:n]
	_, err := io.ReadFull(patient{conn}, buffer)
	return buffer, err
}
