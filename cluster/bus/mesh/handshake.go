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

	"convoy/cluster/bus"
	"convoy/internal/system/lobby"
	"convoy/internal/system/sleep"
)

// The handshake has three lines. The dialer greets. The listener greets once the dialer
// is in its set. The dialer confirms, so that the listener never writes messages to a
// connection that the dialer abandoned while it waited. A probe says farewell instead.
const (
	magic        = "convoy mesh 1 "
	confirmation = "ok\n"
	farewell     = "bye\n"
)

const (
	dialTimeout      = 4 * time.Second // the system repeats a lost SYN twice within it
	handshakeTimeout = 10 * time.Second
	firstBackoff     = 10 * time.Millisecond
	maxBackoff       = 500 * time.Millisecond
	readAhead        = 2048 // bytes; also the limit for a greeting
)

func greeting(cluster, from, to string) string {
	return fmt.Sprintf("%scluster %q from %q to %q\n", magic, cluster, from, to)
}

// socket is a TCP or TLS connection with its read buffer. Long reads bypass the buffer.
type socket struct {
	tcp net.Conn
	in  *bufio.Reader
}

func (s socket) close() { _ = s.tcp.Close() } // nothing depends on the result

func (s socket) say(line string) error {
	_, err := io.WriteString(s.tcp, line)
	return err
}

func (s socket) expect(want string) error {
	line, err := s.in.ReadSlice('\n')
	if err == nil && string(line) != want {
		return fmt.Errorf("the answer is %.200q, want %q", line, want)
	}
	return err
}

// handshake runs one side's part. It closes tcp if that fails, takes too long or
// outlasts ctx.
func (m *Mesh) handshake(ctx context.Context, tcp net.Conn, side bus.Side, part func(socket) error) (socket, error) {
	ctx, cancel := context.WithTimeout(ctx, handshakeTimeout)
	defer cancel()
	s, err := m.newSocket(ctx, tcp, side)
	if err != nil {
		return socket{}, fmt.Errorf("handshake: %w", err)
	}
	stop := context.AfterFunc(ctx, s.close)
	err = part(s)
	if !stop() {
		err = ctx.Err()
	}
	if err != nil {
		s.close()
		return socket{}, fmt.Errorf("handshake: %w", err)
	}
	return s, nil
}

// dial connects to p and ends the handshake with the line last.
func (p *peer) dial(last string) (socket, error) {
	dialer := net.Dialer{Timeout: dialTimeout}
	tcp, err := dialer.DialContext(p.ctx, "tcp", p.Address)
	if err != nil {
		return socket{}, err
	}
	claimed := false
	s, err := p.mesh.handshake(p.ctx, tcp, tls.Client, func(s socket) error {
		if err := s.checkName(p.Name); err != nil {
			return err
		}
		if err := s.say(p.ours); err != nil {
			return err
		}
		if err := s.expect(p.theirs); err != nil {
			return err
		}
		if claimed = last == confirmation && p.claim(time.Time{}); last == confirmation && !claimed {
			return cmp.Or(s.say(farewell), errConnected)
		}
		return s.say(last)
	})
	if err != nil && claimed {
		p.addClaims(-1)
	}
	return s, err
}

// accept admits connections until Close.
func (m *Mesh) accept() {
	for {
		tcp, err := m.listener.Accept()
		if err != nil {
			if !sleep.For(m.ctx, maxBackoff) {
				return
			}
			m.opts.Log.Warn("cannot accept connections from peers", zap.Error(err))
			continue
		}
		lobby.Enter(tcp)
		m.running.Go(func() { m.admit(m.ctx, tcp) })
	}
}

// admit serves a connection if it comes from a peer. ctx limits only the handshake.
func (m *Mesh) admit(ctx context.Context, tcp net.Conn) {
	var p *peer
	arrived, claimed := time.Now(), false
	called := false
	s, err := m.handshake(ctx, tcp, tls.Server, func(s socket) error {
		line, err := s.in.ReadSlice('\n')
		if err != nil {
			return err
		}
		if called = string(line) == callGreeting && m.opts.Answer != nil; called {
			return s.say(callGreeting)
		}
		named, err := m.await(ctx, string(line))
		if err != nil {
			return err
		}
		if err := s.checkName(named.Name); err != nil {
			return err
		}
		p = named
		if !p.yields(ctx, arrived) {
			return errConnected
		}
		claimed = true
		if err := s.say(p.ours); err != nil {
			return err
		}
		return s.expect(confirmation)
	})
	if err != nil && claimed {
		p.addClaims(-1)
	}
	if err == nil && called {
		m.answer(tcp, s)
	} else if err == nil {
		lobby.Leave(tcp) // without keys, the greeting counts
		p.serve(s)
	} else if p == nil && m.ctx.Err() == nil {
		m.opts.Log.Info("refused a connection on the port for peers", zap.Stringer("from", tcp.RemoteAddr()), zap.Error(err))
	}
}

// await returns the peer that greets with line. It waits for Connect to add the peer,
// because two processes never learn of each other at the same moment.
func (m *Mesh) await(ctx context.Context, line string) (*peer, error) {
	if !strings.HasPrefix(line, magic) {
		return nil, errors.New("the caller is another program or another version")
	}
	ctx, cancel := context.WithTimeout(ctx, m.timing.hold)
	defer cancel()
	for {
		p, added := m.find(line)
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

func (m *Mesh) find(line string) (p *peer, added <-chan struct{}) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, p := range m.peers {
		if p.theirs == line {
			return p, nil
		}
	}
	return nil, m.added
}
