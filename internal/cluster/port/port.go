// Package port multiplexes all protocols of a coordinator (gRPC, Raft, NATS and joining) on one TCP port.
//
// A client names its protocol in the TLS ClientHello (ALPN, RFC 7301). The port only reads the
// ClientHello, and then passes the connection to the protocol's handler with those bytes put back. So each
// protocol performs its own TLS handshake and checks its own roles, exactly as it would on a dedicated
// port. Package lobby limits the number of connections that have not yet authenticated.
//
// Begin with Mux in port.go. relay.go forwards connections to the NATS server, and host.go finds this
// host's IP address.
package port

import (
	"context"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"slices"
	"sync"
	"time"

	"convoy/internal/system/lobby"
)

// Protocol is the ALPN name with which a TLS client selects a protocol on a coordinator's shared port.
type Protocol string

// These are the protocols that share a coordinator's port.
const (
	GRPC          Protocol = "h2" // the default for clients that name no known protocol; gRPC tells them why they are rejected
	Raft          Protocol = "convoy-raft"
	NATS          Protocol = "convoy-nats"
	NATSRoute     Protocol = "convoy-route" // a route: a connection between two NATS servers
	JoinWithToken Protocol = "convoy-join"  // the exchange of a join token for a certificate (package admission)
	Plaintext     Protocol = ""             // a connection without TLS; GRPC gets it unless this is registered
)

// SetALPN sets p as the only ALPN protocol of the TLS configuration c, and returns c.
func (p Protocol) SetALPN(c *tls.Config) *tls.Config {
	c.NextProtos = []string{string(p)}
	return c
}

const (
	// clientHelloTimeout is how long a new connection may take to send its TLS ClientHello. It must allow
	// for slow links, but keeps idle connections from holding file descriptors.
	clientHelloTimeout = 10 * time.Second
	// maxClientHelloBytes limits the bytes that are buffered for an unauthenticated connection. It is
	// ample: a ClientHello with a post-quantum key share has about 2 kB.
	maxClientHelloBytes = 32 << 10
	// acceptRetryDelay is the pause after a failed Accept, which keeps the accept loop from spinning while
	// the error lasts.
	acceptRetryDelay = 50 * time.Millisecond
	// tlsHandshakeRecord is the first byte of every TLS connection.
	tlsHandshakeRecord = 0x16
)

// Mux dispatches the connections of one TCP listener to protocol handlers, by the ALPN name in each TLS
// ClientHello. Register all protocols before calling Serve, because no lock guards the handlers.
type Mux struct {
	listener net.Listener
	handlers map[Protocol]func(context.Context, *replayConn)
}

// NewMux returns a port multiplexer without protocols. The multiplexer takes ownership of l, and closes it
// when Serve's context ends.
func NewMux(l net.Listener) *Mux {
	return &Mux{l, map[Protocol]func(context.Context, *replayConn){}}
}

// Handle registers serve as the handler of a protocol. serve runs in its own goroutine for each
// connection. The connection is closed when serve returns, or when the port stops.
func (p *Mux) Handle(protocol Protocol, serve func(context.Context, net.Conn)) {
	p.handlers[protocol] = func(ctx context.Context, conn *replayConn) {
		defer closeQuietly(conn)
		defer context.AfterFunc(ctx, func() { closeQuietly(conn) })()
		serve(ctx, conn)
	}
}

// Listen registers a protocol, and returns a net.Listener that yields the connections of that protocol.
// Closing this listener leaves the shared port open.
func (p *Mux) Listen(protocol Protocol) net.Listener {
	l := &protocolListener{addr: p.listener.Addr(), pendingConns: make(chan net.Conn), closed: make(chan struct{})}
	p.handlers[protocol] = l.deliverConn
	return l
}

// Serve accepts and dispatches connections until ctx ends. It then closes the TCP listener, and waits for
// the running handlers.
func (p *Mux) Serve(ctx context.Context) {
	var serving sync.WaitGroup
	defer serving.Wait()
	defer context.AfterFunc(ctx, func() { _ = p.listener.Close() })()
	for ctx.Err() == nil {
		switch conn, err := p.listener.Accept(); {
		case err == nil:
			lobby.Enter(conn)
			serving.Go(func() { p.dispatchConn(ctx, conn) })
		case errors.Is(err, net.ErrClosed):
			return
		default: // a temporary error, such as too many open files
			time.Sleep(acceptRetryDelay)
		}
	}
}

// dispatchConn reads a connection's TLS ClientHello, and runs the handler of the first offered protocol
// that is registered. If there is no such protocol, it runs the gRPC handler.
func (p *Mux) dispatchConn(ctx context.Context, raw net.Conn) {
	stop := context.AfterFunc(ctx, func() { closeQuietly(raw) })
	_ = raw.SetReadDeadline(time.Now().Add(clientHelloTimeout)) // this fails only on a closed connection, which the next read detects
	offered, seen := peekClientHello(raw)
	_ = raw.SetReadDeadline(time.Time{})
	serve := p.handlers[GRPC]
	if i := slices.IndexFunc(offered, func(name string) bool { return p.handlers[Protocol(name)] != nil }); i >= 0 {
		serve = p.handlers[Protocol(offered[i])]
	}
	if plain := p.handlers[Plaintext]; plain != nil && len(seen) > 0 && seen[0] != tlsHandshakeRecord {
		serve = plain
	}
	if !stop() || len(seen) == 0 || serve == nil {
		closeQuietly(raw)
		return
	}
	if len(offered) > 0 {
		lobby.Spare(raw)
	}
	serve(ctx, &replayConn{raw, seen})
}

var errAbortAfterClientHello = errors.New("the ClientHello is read")

// peekClientHello reads a TLS ClientHello from conn without responding. It returns the offered ALPN
// protocols, and all bytes that it consumed, so that the caller can replay them.
func peekClientHello(conn net.Conn) (offered []string, seen []byte) {
	r := &readOnlyRecordingConn{Conn: conn}
	_ = tls.Server(r, &tls.Config{GetConfigForClient: func(hello *tls.ClientHelloInfo) (*tls.Config, error) {
		offered = hello.SupportedProtos
		return nil, errAbortAfterClientHello
	}}).Handshake()
	return offered, r.bytesRead
}

// readOnlyRecordingConn records the bytes that are read from a connection, and discards all writes. So
// crypto/tls can parse a ClientHello without sending anything to the client.
type readOnlyRecordingConn struct {
	net.Conn
	bytesRead []byte
}

func (r *readOnlyRecordingConn) Read(b []byte) (int, error) {
	if len(r.bytesRead) == maxClientHelloBytes {
		return 0, io.ErrUnexpectedEOF
	}
	n, err := r.Conn.Read(b[:min(len(b), maxClientHelloBytes-len(r.bytesRead))])
	r.bytesRead = append(r.bytesRead, b[:n]...)
	return n, err
}

func (r *readOnlyRecordingConn) Write(b []byte) (int, error) { return len(b), nil }

// replayConn is a connection whose first bytes were already consumed to find its protocol. Read returns
// those bytes again before it reads from the network.
type replayConn struct {
	net.Conn
	bytesToReplay []byte
}

// NetConn returns the underlying connection, as tls.Conn's method does.
func (r *replayConn) NetConn() net.Conn { return r.Conn }

func (r *replayConn) Read(b []byte) (int, error) {
	if len(r.bytesToReplay) == 0 {
		return r.Conn.Read(b)
	}
	n := copy(b, r.bytesToReplay)
	r.bytesToReplay = r.bytesToReplay[n:]
	return n, nil
}

// protocolListener is the net.Listener that Mux.Listen returns. Its Accept yields the connections that
// the shared port has dispatched to one protocol.
type protocolListener struct {
	addr         net.Addr
	pendingConns chan net.Conn
	closed       chan struct{}
	closeOnce    sync.Once
}

func (l *protocolListener) deliverConn(ctx context.Context, conn *replayConn) {
	select {
	case l.pendingConns <- conn:
	case <-l.closed:
		closeQuietly(conn)
	case <-ctx.Done():
		closeQuietly(conn)
	}
}

func (l *protocolListener) Accept() (net.Conn, error) {
	select {
	case conn := <-l.pendingConns:
		return conn, nil
	case <-l.closed:
		return nil, net.ErrClosed
	}
}

func (l *protocolListener) Close() error {
	l.closeOnce.Do(func() { close(l.closed) })
	return nil
}

func (l *protocolListener) Addr() net.Addr { return l.addr }

func closeQuietly(c net.Conn) { _ = c.Close() } // the connection may already be closed
