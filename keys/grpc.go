package keys

import (
	"context"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"time"

	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/peer"
)

// CallerHeader is the gRPC metadata with the Identity in whose name a call is made: the caller of a
// forwarded call, or a user of the web UI. It is trusted only from coordinators.
const CallerHeader = "convoy-caller"

// Credentials secures gRPC between a coordinator and any role. If r is nil, there is no TLS. A
// server tells refused, which may be nil, why a handshake failed.
func (r *Ring) Credentials(refused func(from net.Addr, err error)) credentials.TransportCredentials {
	if r == nil {
		return insecure.NewCredentials()
	}
	return transport{credentials.NewTLS(nil), r, refused}
}

type transport struct {
	credentials.TransportCredentials // for the methods that describe it
	ring                             *Ring
	refused                          func(net.Addr, error)
}

func (t transport) Clone() credentials.TransportCredentials { return t }

func (t transport) ClientHandshake(ctx context.Context, _ string, raw net.Conn) (net.Conn, credentials.AuthInfo, error) {
	return t.shake(ctx, tls.Client(raw, t.config(Coordinator)))
}

func (t transport) ServerHandshake(raw net.Conn) (net.Conn, credentials.AuthInfo, error) {
	c := tls.Server(raw, t.config(Roles()...))
	if err := c.Handshake(); err != nil { // gRPC has set a deadline
		if errors.As(err, new(tls.RecordHeaderError)) { // so the client can tell this from a restart
			_, _ = io.WriteString(raw, "This port needs TLS and a key of the cluster.\n")
		}
		// A close with unread bytes is a reset, which could overtake the alert that says why.
		_ = raw.SetReadDeadline(time.Now().Add(100 * time.Millisecond))
		_, _ = io.CopyN(io.Discard, raw, 64<<10)
	}
	conn, info, err := t.shake(context.Background(), c)
	if err != nil && !errors.Is(err, io.EOF) && t.refused != nil { // probes only connect
		t.refused(raw.RemoteAddr(), err)
	}
	return conn, info, err
}

func (t transport) config(roles ...Role) *tls.Config {
	c := t.ring.Config(roles...)
	c.NextProtos = []string{"h2"}
	return c
}

func (t transport) shake(ctx context.Context, c *tls.Conn) (net.Conn, credentials.AuthInfo, error) {
	conn, err := t.ring.Handshake(ctx, c)
	if err != nil {
		return nil, nil, err
	}
	return conn, Peer{conn.Peer, credentials.TLSInfo{
		State: c.ConnectionState(), CommonAuthInfo: credentials.CommonAuthInfo{SecurityLevel: credentials.PrivacyAndIntegrity},
	}}, nil
}

// Peer is the other side of a gRPC connection.
type Peer struct {
	Identity
	credentials.TLSInfo
}

// PeerOf returns who makes a call. Without Credentials of a Ring it has no role.
func PeerOf(ctx context.Context) (who Peer) {
	if p, ok := peer.FromContext(ctx); ok {
		who, _ = p.AuthInfo.(Peer)
	}
	return who
}
