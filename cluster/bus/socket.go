package bus

import (
	"context"
	"net"
	"sync"
	"sync/atomic"

	"convoy/keys"
)

// backlogPiece is the number of written bytes that count as progress.
const backlogPiece = 128 << 10

// socket is a connection to a server. It records progress for the watchdog, and its
// Write never blocks. nats.go holds its lock while it writes, and needs that
// lock to read a pong. So a slow upload would otherwise stop the download too.
type socket struct {
	net.Conn
	server string          // host:port
	ctx    context.Context // ends with Close
	cancel context.CancelFunc
	knock  *keys.Ring // set if server is a coordinator's port, which waits for TLS

	heard         atomic.Bool // bytes have arrived since the watchdog's last tick
	wrote         atomic.Bool // a piece of the backlog was written since then
	answered      atomic.Bool // the server has answered a probe since then
	silent, stuck int         // ticks; only the watchdog uses them

	mu      sync.Mutex
	backlog []byte
	drained chan struct{} // closed when the backlog is written; nil without one
}

// Dial opens the link's next socket. nats.go calls it for each attempt to connect.
func (l *link) Dial(network, address string) (net.Conn, error) {
	if l.opts.Pipe != nil {
		conn, err := l.opts.Pipe()
		if err != nil {
			return nil, err
		}
		return l.newSocket(conn, address), nil
	}
	if l.opts.Through != nil {
		return l.dialThrough()
	}
	conn, err := l.dialer.Dial(network, address)
	if err != nil {
		return nil, err
	}
	s := l.newSocket(conn, conn.RemoteAddr().String())
	if l.opts.Keys == nil {
		return s, nil
	}
	if conn, err = l.upgrade(s); err != nil {
		s.abort()
	}
	return conn, err
}

func (l *link) newSocket(conn net.Conn, server string) *socket {
	s := &socket{Conn: conn, server: server}
	if l.opts.Through != nil {
		s.knock = l.opts.Keys
	}
	s.ctx, s.cancel = context.WithCancel(context.Background())
	l.socket.Swap(s).abort()
	return s
}

func (s *socket) Read(b []byte) (int, error) {
	n, err := s.Conn.Read(b)
	if n > 0 {
		s.heard.Store(true)
	}
	return n, err
}

// Write copies the bytes that the system does not take immediately to the backlog. To
// bound that, call awaitBacklog before each message.
func (s *socket) Write(b []byte) (int, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.ctx.Err() != nil {
		return 0, net.ErrClosed
	}
	n := 0
	if s.drained == nil {
		if n = writeNow(s.Conn, b); n == len(b) {
			return n, nil
		}
		s.drained = make(chan struct{})
		go s.writeBacklog()
	}
	s.backlog = append(s.backlog, b[n:]...)
	return len(b), nil
}

func (s *socket) writeBacklog() {
	s.mu.Lock()
	defer s.mu.Unlock()
	for done := 0; done < len(s.backlog); {
		piece := s.backlog[done:min(len(s.backlog), done+backlogPiece)]
		s.mu.Unlock()
		_, err := s.Conn.Write(piece)
		s.mu.Lock()
		if err != nil {
			s.abort()
			break
		}
		done += len(piece)
		if len(piece) == backlogPiece { // the system takes a ping even if nothing moves
			s.wrote.Store(true)
		}
	}
	close(s.drained)
	s.backlog, s.drained = s.backlog[:0], nil
}

// awaitBacklog waits until the backlog is written or lost. s may be nil.
func (s *socket) awaitBacklog() {
	if s == nil {
		return
	}
	s.mu.Lock()
	drained := s.drained
	s.mu.Unlock()
	if drained != nil {
		<-drained
	}
}

func (s *socket) Close() error {
	s.cancel()
	return s.Conn.Close()
}

// abort makes nats.go reconnect. s may be nil.
func (s *socket) abort() {
	if s != nil {
		_ = s.Close() // it may be closed already
	}
}
