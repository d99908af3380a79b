// Package port lets all protocols of a coordinator share one TCP port.
//
// A caller names its protocol in the first message of TLS (ALPN, RFC 7301). The port only reads
// that message, and passes on the connection with the message put back. So each protocol does its
// own handshake and checks its own roles, exactly as it would on a port of its own.
// Until then, package lobby limits the number of connections.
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

// Protocol is an ALPN name.
type Protocol string

// The protocols of the port.
const (
	GRPC  Protocol = "h2" // also gets all that no other protocol takes, and explains refusals
	Raft  Protocol = "convoy-raft"
	NATS  Protocol = "convoy-nats"
	Route Protocol = "convoy-route" // between two NATS servers
	Join  Protocol = "convoy-join"
)

// Of names the protocol in a TLS configuration, and returns that.
func (p Protocol) Of(c *tls.Config) *tls.Config {
	c.NextProtos = []string{string(p)}
	return c
}

const (
	helloLimit = 10 * time.Second
	helloBytes = 32 << 10 // a ClientHello with a post-quantum key has about 2 kB
	acceptRest = 50 * time.Millisecond
)

// Port divides the connections of a listener among protocols. Register them before Serve.
type Port struct {
	listener net.Listener
	handlers map[Protocol]func(context.Context, *replayed)
}

// New returns a port that owns the listener.
func New(l net.Listener) *Port {
	return &Port{l, map[Protocol]func(context.Context, *replayed){}}
}

// Handle calls serve in a goroutine for each connection of a protocol. The connection is closed
// when serve returns, or when the port stops.
func (p *Port) Handle(protocol Protocol, serve func(context.Context, net.Conn)) {
	p.handlers[protocol] = func(ctx context.Context, conn *replayed) {
		defer hangUp(conn)
		defer context.AfterFunc(ctx, func() { hangUp(conn) })()
		serve(ctx, conn)
	}
}

// Listen returns the connections of a protocol. Closing the result leaves the port open.
func (p *Port) Listen(protocol Protocol) net.Listener {
	l := &listener{addr: p.listener.Addr(), conns: make(chan net.Conn), closed: make(chan struct{})}
	p.handlers[protocol] = l.deliver
	return l
}

// Serve accepts connections until ctx ends. Then it closes the listener and waits for the handlers.
func (p *Port) Serve(ctx context.Context) {
	var serving sync.WaitGroup
	defer serving.Wait()
	defer context.AfterFunc(ctx, func() { _ = p.listener.Close() })()
	for ctx.Err() == nil {
		switch conn, err := p.listener.Accept(); {
		case err == nil:
			lobby.Enter(conn)
			serving.Go(func() { p.dispatch(ctx, conn) })
		case errors.Is(err, net.ErrClosed):
			return
		default: // such as too many open files
			time.Sleep(acceptRest)
		}
	}
}

func (p *Port) dispatch(ctx context.Context, raw net.Conn) {
	stop := context.AfterFunc(ctx, func() { hangUp(raw) })
	_ = raw.SetReadDeadline(time.Now().Add(helloLimit)) // a closed connection fails to read too
	offered, seen := peek(raw)
	_ = raw.SetReadDeadline(time.Time{})
	serve := p.handlers[GRPC]
	if i := slices.IndexFunc(offered, func(name string) bool { return p.handlers[Protocol(name)] != nil }); i >= 0 {
		serve = p.handlers[Protocol(offered[i])]
	}
	if !stop() || len(seen) == 0 || serve == nil {
		hangUp(raw)
		return
	}
	if len(offered) > 0 {
		lobby.Spare(raw)
	}
	serve(ctx, &replayed{raw, seen})
}

var errPeeked = errors.New("the ClientHello is read")

// peek returns the protocols that a ClientHello offers, and all bytes that it has read.
func peek(conn net.Conn) (offered []string, seen []byte) {
	r := &recorded{Conn: conn}
	_ = tls.Server(r, &tls.Config{GetConfigForClient: func(hello *tls.ClientHelloInfo) (*tls.Config, error) {
		offered = hello.SupportedProtos
		return nil, errPeeked
	}}).Handshake()
	return offered, r.seen
}

// recorded keeps what is read, and drops what is written.
type recorded struct {
	net.Conn
	seen []byte
}

func (r *recorded) Read(b []byte) (int, error) {
	if len(r.seen) == helloBytes {
		return 0, io.ErrUnexpectedEOF
	}
	n, err := r.Conn.Read(b[:min(len(b), helloBytes-len(r.seen))])
	r.seen = append(r.seen, b[:n]...)
	return n, err
}

func (r *recorded) Write(b []byte) (int, error) { return len(b), nil }

// replayed is a connection whose first bytes were read before.
type replayed struct {
	net.Conn
	seen []byte
}

func (r *replayed) Read(b []byte) (int, error) {
	if len(r.seen) == 0 {
		return r.Conn.Read(b)
	}
	n := copy(b, r.seen)
	r.seen = r.seen[n:]
	return n, nil
}

type listener struct {
	addr   net.Addr
	conns  chan net.Conn
	closed chan struct{}
	once   sync.Once
}

func (l *listener) deliver(ctx context.Context, conn *replayed) {
	select {
	case l.conns <- conn:
	case <-l.closed:
		hangUp(conn)
	case <-ctx.Done():
		hangUp(conn)
	}
}

func (l *listener) Accept() (net.Conn, error) {
	select {
	case conn := <-l.conns:
		return conn, nil
	case <-l.closed:
		return nil, net.ErrClosed
	}
}

func (l *listener) Close() error {
	l.once.Do(func() { close(l.closed) })
	return nil
}

func (l *listener) Addr() net.Addr { return l.addr }

func hangUp(c net.Conn) { _ = c.Close() } // it may be closed already
