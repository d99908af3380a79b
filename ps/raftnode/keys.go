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

	"convoy/cluster/port"
	"convoy/keys"
)

// dialNode connects to another node, with TLS unless ring is nil.
func dialNode(ctx context.Context, ring *keys.Ring, address string, timeout time.Duration) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	raw, err := new(net.Dialer).DialContext(ctx, "tcp", address)
	if err != nil || ring == nil {
		return raw, err
	}
	conn, err := ring.Handshake(ctx, tls.Client(raw, port.Raft.Of(ring.Config(keys.Coordinator))))
	if errors.Is(err, io.EOF) {
		return nil, fmt.Errorf("%s has hung up: check that it runs, and with --tls", address)
	} else if err != nil {
		return nil, fmt.Errorf("check %s: %w", address, err)
	}
	return conn, nil
}

// tlsListener is a listener that admits only coordinators. The handshake is part of a connection's
// first use, so a silent caller does not delay others.
type tlsListener struct {
	net.Listener
	ring *keys.Ring
	log  *hclogAdapter
}

func (l tlsListener) Accept() (net.Conn, error) {
	raw, err := l.Listener.Accept()
	if err != nil || l.ring == nil {
		return raw, err
	}
	return &lazyTLSConn{raw, sync.OnceValues(func() (*keys.Conn, error) {
		conn, err := l.ring.Handshake(context.Background(), tls.Server(raw, l.ring.Config(keys.Coordinator)))
		if err != nil && !errors.Is(err, io.EOF) && !errors.Is(err, net.ErrClosed) { // probes only connect
			l.log.rateLimited.Warn("connection refused", zap.Stringer("from", raw.RemoteAddr()), zap.Error(err))
		}
		return conn, err
	})}, nil
}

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
	err := c.Conn.Close() // ends a handshake too
	if conn, failed := c.handshakeOnce(); failed == nil {
		_ = conn.Close() // releases the watch over its key
	}
	return err
}

// reconnectDeadline returns when to replace a connection so that the expiry of its certificates does not
// end it. Without keys it is the zero time.
func reconnectDeadline(conn net.Conn, ring *keys.Ring) time.Time {
	secure, is := conn.(*keys.Conn)
	if !is {
		return time.Time{}
	}
	validFor := min(time.Until(ring.Expires()), time.Until(secure.ConnectionState().PeerCertificates[0].NotAfter))
	return time.Now().Add(max(validFor/2, time.Second))
}
