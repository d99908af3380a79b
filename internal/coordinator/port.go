package coordinator

import (
	"context"
	"errors"
	"net"
	"net/url"
	"slices"
	"strings"

	"convoy/internal/cluster/admission"
	"convoy/internal/cluster/port"
	"convoy/internal/cluster/rpc"
)

// multiplexPort serves gRPC, token admission, NATS and NATS routes on the gRPC API's port. It needs TLS
// keys. It returns the listener for Raft: with Config.OnePort a listener on the same port, and
// otherwise raftListener itself.
func (e *netEndpoints) multiplexPort(raftListener net.Listener) net.Listener {
	e.portMux = port.NewMux(e.grpcListener)
	e.grpcListener = e.portMux.Listen(port.GRPC)
	e.portMux.Handle(port.JoinWithToken, (&admission.JoinServer{TLSKeys: e.cfg.Keys, DecideJoinRequest: e.forwardTokenRedemption, OnJoinFailed: e.onPeerTLSKeyRejected}).Serve)
	if e.cfg.Keys.IsLocal() {
		e.healthListener = e.portMux.Listen(port.Plaintext)
	}
	e.portMux.HandleWithProxy(port.NATS, e.dialNATS)
	e.portMux.HandleWithProxy(port.NATSRoute, e.dialNATSRoute)
	if e.cfg.OnePort && !e.cfg.isStandalone() {
		return e.portMux.Listen(port.Raft)
	}
	return raftListener
}

// dialNATS connects to this coordinator's NATS server, to relay a client's connection. The relayed
// connection begins with a TLS handshake, so the NATS server checks the client's key even over an
// in-memory pipe.
func (e *netEndpoints) dialNATS(ctx context.Context) (conn net.Conn, err error) {
	if e.embeddedNATS != nil {
		return e.embeddedNATS.DialInProcess()
	}
	err = errors.New("no NATS server")
	for _, text := range e.cfg.NATS {
		if conn, err = dialNATSURL(ctx, text); err == nil {
			break
		}
	}
	return conn, err
}

func (e *netEndpoints) dialNATSRoute(ctx context.Context) (net.Conn, error) {
	if !e.acceptsNATSRoutes {
		return nil, errors.New("no embedded NATS server that takes routes")
	}
	address := e.embeddedNATS.ClusterURL()
	if address == "" {
		return nil, errors.New("the embedded NATS server restarts")
	}
	return dialNATSURL(ctx, address)
}

func dialNATSURL(ctx context.Context, serverURL string) (net.Conn, error) {
	u, err := url.Parse(strings.TrimSpace(serverURL))
	if err != nil {
		return nil, err
	}
	if u.Port() == "" {
		u.Host += ":4222"
	}
	ctx, cancel := context.WithTimeout(ctx, joinTimeout/5)
	defer cancel()
	return rpc.DialTCP(ctx, u.Host)
}

// natsRouteURLs returns the route URLs of the other coordinators' embedded NATS servers, which share
// those coordinators' gRPC ports. Each coordinator knows all members that joined before it, so the
// routes form a full mesh.
func (c Config) natsRouteURLs() (urls []string) {
	for _, address := range c.Join {
		if route := "nats://" + address; address != c.Advertise && !slices.Contains(urls, route) {
			urls = append(urls, route)
		}
	}
	return urls
}
