package raftnode

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"sync"
	"time"

	"go.uber.org/zap"

	"convoy/internal/cluster/port"
	"convoy/keys"
)

// dialNode connects to the Raft port of another node. It uses TLS unless ring
// is nil.
func dialNode(ctx context.Context, ring *keys.Ring, address string, timeout time.Duration) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	raw, err := new(net.Dialer).DialContext(ctx, "tcp", address)
	if err != nil || ring == nil {
		return raw, err
	}
	conn, err := ring.Handshake(ctx, tls.Client(raw, port.Raft.SetALPN(ring.Config(keys.Coordinator))))
	if errors.Is(err, io.EOF) {
		return nil, fmt.Errorf("%s has hung up: check that it runs, and with --tls", address)
	} else if err != nil {
		return nil, fmt.Errorf("check %s: %w", address, err)
	}
	return conn, nil
}

// A tlsListener accepts Raft connections only from peers with a coordinator's
// TLS certificate, or plain connections if keyRing is nil. The handshake runs on a
// connection's first read or write, so a silent client does not block Accept.
type tlsListener struct {
	net.Listener
	keyRing *keys.Ring
	log     *hclogAdapter
}

func (l tlsListener) Accept() (net.Conn, error) {
	raw, err := l.Listener.Accept()
	if err != nil || l.keyRing == nil {
		return raw, err
	}
	return &lazyTLSConn{raw, sync.OnceValues(func() (*keys.Conn, error) {
		conn, err := l.keyRing.Handshake(context.Background(), tls.Server(raw, l.keyRing.Config(keys.Coordinator)))
		// Do not log peers that disconnect without a TLS handshake, as TCP
		// health checks do.
		if err != nil && !errors.Is(err, io.EOF) && !errors.Is(err, net.ErrClosed) {
			l.log.rateLimited.Warn("connection refused", zap.Stringer("from", raw.RemoteAddr()), zap.Error(err))
		}
		return conn, err
	})}, nil
}

// A lazyTLSConn is an accepted connection that performs its TLS handshake on
// first use.
type lazyTLSConn struct {
	net.Conn
	handshakeOnce func() (*keys.Conn, error)
}

func (c *lazyTLSConn) Read(b []byte) (int, error) {
	conn, err := c.handshakeOnce()
	if err != nil {
		return 0, err
	}
	return conn.Read(b)
}

func (c *lazyTLSConn) Write(b []byte) (int, error) {
	conn, err := c.handshakeOnce()
	if err != nil {
		return 0, err
	}
	return conn.Write(b)
}

func (c *lazyTLSConn) Close() error {
	// Closing the TCP connection also aborts a TLS handshake that is in
	// progress.
	err := c.Conn.Close()
	if conn, failed := c.handshakeOnce(); failed == nil {
		// Closing the TLS connection stops the key ring from monitoring the
		// peer's certificate.
		_ = conn.Close()
	}
	return err
}

// reconnectDeadline returns the time at which to replace a TLS connection, so
// that it is not closed because a certificate expires. That time is halfway to
// the earlier expiry of the two sides' certificates. For a connection without
// TLS, the result is the zero time.
func reconnectDeadline(conn net.Conn, ring *keys.Ring) time.Time {
	secure, ok := conn.(*keys.Conn)
	if !ok {
		return time.Time{}
	}
	validFor := min(time.Until(ring.Expires()), time.Until(secure.ConnectionState().PeerCertificates[0].NotAfter))
	return time.Now().Add(max(validFor/2, time.Second))
}
