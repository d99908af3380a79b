package bus

import (
	"context"
	"net"
	"sync"
	"sync/atomic"

	"convoy/keys"
)

// backlogDrainChunkBytes is the size of each write that drains a socket's backlog. Only a write of this full
// size counts as progress for the watchdog. A much larger size would make a slow link look stalled.
const backlogDrainChunkBytes = 128 << 10

// socket wraps the network connection to a NATS server. It records read and write progress for the
// watchdog, and its Write never blocks.
//
// Write must not block because nats.go holds its connection lock while it writes, and needs the same lock
// to process a pong. A slow upload would otherwise stop the download too.
type socket struct {
	net.Conn
	serverAddress string          // the NATS server's host:port
	ctx           context.Context // cancelled when the socket is closed
	cancel        context.CancelFunc
	// relayTLSKeys is set if serverAddress is a coordinator's port that relays to NATS. A liveness probe
	// needs the keys, because that port responds only after a TLS ClientHello.
	relayTLSKeys *keys.Ring

	// The watchdog reads and clears these flags at each tick.
	receivedSinceTick      atomic.Bool // bytes have arrived from the server since the last watchdog tick
	wroteSinceTick         atomic.Bool // the write backlog has made progress since the last watchdog tick
	probeAnsweredSinceTick atomic.Bool // the server has greeted a probe connection since the last tick

	// Only the watchdog goroutine uses these two counters.
	serverSilentTicks      int // consecutive watchdog ticks without a byte from the server on any connection
	ticksWithoutIOProgress int // consecutive watchdog ticks without read or write progress on this socket

	mu             sync.Mutex    // guards writeBacklog and backlogDrained
	writeBacklog   []byte        // bytes that Write has accepted but the kernel has not yet taken
	backlogDrained chan struct{} // closed when the backlog has been written; nil if there is no backlog
}

// Dial implements nats.CustomDialer, which nats.go calls for each connection attempt. It opens a new
// socket to the NATS server, and performs the TLS handshake if the cluster uses keys.
func (l *natsLink) Dial(network, address string) (net.Conn, error) {
	if l.opts.DialInProcess != nil {
		conn, err := l.opts.DialInProcess()
		if err != nil {
			return nil, err
		}
		return l.newSocket(conn, address), nil
	}
	if l.opts.RelayAddresses != nil {
		return l.dialViaRelay()
	}
	conn, err := l.dialer.Dial(network, address)
	if err != nil {
		return nil, err
	}
	s := l.newSocket(conn, conn.RemoteAddr().String())
	if l.opts.TLSKeys == nil {
		return s, nil
	}
	if conn, err = l.upgradeToTLS(s); err != nil {
		s.abort()
	}
	return conn, err
}

// newSocket wraps conn as the link's current socket, and closes the previous socket.
func (l *natsLink) newSocket(conn net.Conn, server string) *socket {
	s := &socket{Conn: conn, serverAddress: server}
	if l.opts.RelayAddresses != nil {
		s.relayTLSKeys = l.opts.TLSKeys
	}
	s.ctx, s.cancel = context.WithCancel(context.Background())
	l.socket.Swap(s).abort()
	return s
}

func (s *socket) Read(b []byte) (int, error) {
	n, err := s.Conn.Read(b)
	if n > 0 {
		s.receivedSinceTick.Store(true)
	}
	return n, err
}

// Write never blocks. It copies the bytes that the kernel does not accept immediately to a backlog, which
// a background goroutine writes. To bound the backlog, call awaitBacklogDrained before each message.
func (s *socket) Write(b []byte) (int, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.ctx.Err() != nil {
		return 0, net.ErrClosed
	}
	n := 0
	if s.backlogDrained == nil {
		if n = writeNonBlocking(s.Conn, b); n == len(b) {
			return n, nil
		}
		s.backlogDrained = make(chan struct{})
		go s.drainBacklog()
	}
	s.writeBacklog = append(s.writeBacklog, b[n:]...)
	return len(b), nil
}

func (s *socket) drainBacklog() {
	s.mu.Lock()
	defer s.mu.Unlock()
	for done := 0; done < len(s.writeBacklog); {
		piece := s.writeBacklog[done:min(len(s.writeBacklog), done+backlogDrainChunkBytes)]
		s.mu.Unlock()
		_, err := s.Conn.Write(piece)
		s.mu.Lock()
		if err != nil {
			s.abort()
			break
		}
		done += len(piece)
		if len(piece) == backlogDrainChunkBytes { // small writes prove no progress: the kernel buffers a ping even on a dead link
			s.wroteSinceTick.Store(true)
		}
	}
	close(s.backlogDrained)
	s.writeBacklog, s.backlogDrained = s.writeBacklog[:0], nil
}

// awaitBacklogDrained blocks until the socket's write backlog has been sent, or discarded after a write
// error. It does nothing if s is nil.
func (s *socket) awaitBacklogDrained() {
	if s == nil {
		return
	}
	s.mu.Lock()
	drained := s.backlogDrained
	s.mu.Unlock()
	if drained != nil {
		<-drained
	}
}

func (s *socket) Close() error {
	s.cancel()
	return s.Conn.Close()
}

// abort closes the socket, which makes nats.go reconnect. It does nothing if s is nil.
func (s *socket) abort() {
	if s != nil {
		_ = s.Close() // the socket may already be closed, so the error is ignored
	}
}
