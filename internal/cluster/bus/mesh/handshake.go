package mesh

import (
	"bufio"
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"strings"
	"time"

	"go.uber.org/zap"

	"convoy/internal/cluster/bus"
	"convoy/internal/system/lobby"
	"convoy/internal/system/sleep"
)

// The mesh handshake consists of three text lines:
//
//  1. The dialler sends its greeting, which names the cluster and both processes.
//  2. The listener sends its greeting, once the dialler is in its set of peers.
//  3. The dialler sends handshakeConfirmLine. So the listener never writes messages to a connection that
//     the dialler abandoned while it waited. A liveness probe sends handshakeAbortLine instead.
const (
	greetingPrefix       = "convoy mesh 1 "
	handshakeConfirmLine = "ok\n"
	handshakeAbortLine   = "bye\n"
)

const (
	// dialTimeout limits a TCP connection attempt to a peer. It gives the kernel time to retransmit a
	// lost SYN twice.
	dialTimeout = 4 * time.Second
	// handshakeTimeout limits the TLS and mesh handshakes together, so that a stalled caller cannot hold
	// a connection open. It must exceed timeouts.waitForPeerToBeAdded, which is spent inside the handshake.
	handshakeTimeout = 10 * time.Second
	// minRedialBackoff is the first delay of the exponential back-off between dial attempts. It is short
	// because a training step may be waiting for the connection.
	minRedialBackoff = 10 * time.Millisecond
	// maxRedialBackoff caps the delay between dial attempts, so that a peer that comes back is
	// reconnected quickly.
	maxRedialBackoff = 500 * time.Millisecond
	// readBufferBytes is the size of a connection's read buffer, and so also the maximum length of a
	// handshake line. It is small so that large frames bypass the buffer and are not copied twice.
	readBufferBytes = 2048
)

func formatGreeting(cluster, from, to string) string {
	return fmt.Sprintf("%scluster %q from %q to %q\n", greetingPrefix, cluster, from, to)
}

// socket is a TCP or TLS connection together with its buffered reader. Reads that are larger than the
// buffer bypass it.
type socket struct {
	netConn net.Conn
	reader  *bufio.Reader
}

func (s socket) close() { _ = s.netConn.Close() } // no caller could act on a close error

func (s socket) writeLine(line string) error {
	_, err := io.WriteString(s.netConn, line)
	return err
}

func (s socket) expectLine(want string) error {
	line, err := s.reader.ReadSlice('\n')
	if err == nil && string(line) != want {
		return fmt.Errorf("the answer is %.200q, want %q", line, want)
	}
	return err
}

// handshake starts TLS on tcp if the mesh has keys, and then calls exchangeLines to run this side of the
// text handshake. It closes tcp if the handshake fails, exceeds handshakeTimeout or outlasts ctx.
func (m *Mesh) handshake(ctx context.Context, tcp net.Conn, side bus.TLSClientOrServerFunc, exchangeLines func(socket) error) (socket, error) {
	ctx, cancel := context.WithTimeout(ctx, handshakeTimeout)
	defer cancel()
	s, err := m.newSocket(ctx, tcp, side)
	if err != nil {
		return socket{}, fmt.Errorf("handshake: %w", err)
	}
	stop := context.AfterFunc(ctx, s.close)
	err = exchangeLines(s)
	if !stop() {
		err = ctx.Err()
	}
	if err != nil {
		s.close()
		return socket{}, fmt.Errorf("handshake: %w", err)
	}
	return s, nil
}

// dial connects to the peer and runs the dialler's side of the handshake. confirmOrAbortLine is
// handshakeConfirmLine for a real connection, or handshakeAbortLine for a liveness probe. For a real
// connection, a successful dial holds a handshake claim, which serveConn releases.
func (p *peer) dial(confirmOrAbortLine string) (socket, error) {
	dialer := net.Dialer{Timeout: dialTimeout}
	tcp, err := dialer.DialContext(p.ctx, "tcp", p.Address)
	if err != nil {
		return socket{}, err
	}
	claimed := false
	s, err := p.mesh.handshake(p.ctx, tcp, tls.Client, func(s socket) error {
		if err := s.checkPeerIdentity(p.Name); err != nil {
			return err
		}
		if err := s.writeLine(p.greetingToSend); err != nil {
			return err
		}
		if err := s.expectLine(p.expectedGreeting); err != nil {
			return err
		}
		if claimed = confirmOrAbortLine == handshakeConfirmLine && p.tryClaimHandshake(time.Time{}); confirmOrAbortLine == handshakeConfirmLine && !claimed {
			return cmp.Or(s.writeLine(handshakeAbortLine), errAlreadyConnected)
		}
		return s.writeLine(confirmOrAbortLine)
	})
	if err != nil && claimed {
		p.addHandshakeClaims(-1)
	}
	return s, err
}

// runAcceptLoop accepts incoming connections until the mesh is closed, and handles each connection in its
// own goroutine.
func (m *Mesh) runAcceptLoop() {
	for {
		tcp, err := m.listener.Accept()
		if err != nil {
			if !sleep.For(m.ctx, maxRedialBackoff) {
				return
			}
			m.opts.Log.Warn("cannot accept connections from peers", zap.Error(err))
			continue
		}
		lobby.Enter(tcp)
		m.goroutines.Go(func() { m.handleIncomingConn(m.ctx, tcp) })
	}
}

// handleIncomingConn runs the listener's side of the handshake. It then serves the connection, either as a
// peer's message connection or as a side channel (see Mesh.DialSideChannel). ctx limits only the handshake.
func (m *Mesh) handleIncomingConn(ctx context.Context, tcp net.Conn) {
	var p *peer
	arrived, claimed := time.Now(), false
	isSideChannel := false
	s, err := m.handshake(ctx, tcp, tls.Server, func(s socket) error {
		line, err := s.reader.ReadSlice('\n')
		if err != nil {
			return err
		}
		if isSideChannel = string(line) == sideChannelGreeting && m.opts.ServeSideChannel != nil; isSideChannel {
			return s.writeLine(sideChannelGreeting)
		}
		named, err := m.awaitPeerWithGreeting(ctx, string(line))
		if err != nil {
			return err
		}
		if err := s.checkPeerIdentity(named.Name); err != nil {
			return err
		}
		p = named
		if !p.claimHandshakeForIncoming(ctx, arrived) {
			return errAlreadyConnected
		}
		claimed = true
		if err := s.writeLine(p.greetingToSend); err != nil {
			return err
		}
		return s.expectLine(handshakeConfirmLine)
	})
	if err != nil && claimed {
		p.addHandshakeClaims(-1)
	}
	if err == nil && isSideChannel {
		m.serveSideChannel(tcp, s)
	} else if err == nil {
		lobby.Leave(tcp) // without TLS, a valid greeting is enough to count the caller as authenticated
		p.serveConn(s)
	} else if p == nil && m.ctx.Err() == nil {
		m.opts.Log.Info("refused a connection on the port for peers", zap.Stringer("from", tcp.RemoteAddr()), zap.Error(err))
	}
}

// awaitPeerWithGreeting returns the peer whose expected greeting equals line. If there is no such peer, it
// waits up to waitForPeerToBeAdded for Mesh.SetPeers to add one, because two processes never learn of each
// other at the same moment.
func (m *Mesh) awaitPeerWithGreeting(ctx context.Context, line string) (*peer, error) {
	if !strings.HasPrefix(line, greetingPrefix) {
		return nil, errors.New("the caller is another program or another version")
	}
	ctx, cancel := context.WithTimeout(ctx, m.timeouts.waitForPeerToBeAdded)
	defer cancel()
	for {
		p, added := m.findPeerByGreeting(line)
		if p != nil {
			return p, nil
		}
		select {
		case <-added:
		case <-ctx.Done():
			return nil, fmt.Errorf("no peer matches %.300q", line)
		}
	}
}

func (m *Mesh) findPeerByGreeting(line string) (p *peer, added <-chan struct{}) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, p := range m.peers {
		if p.expectedGreeting == line {
			return p, nil
		}
	}
	return nil, m.peerAdded
}
