package coordinator

import (
	"context"
	"errors"
	"net"
	"net/url"
	"slices"
	"strings"

	"convoy/cluster/admission"
	"convoy/cluster/port"
	"convoy/cluster/rpc"
)

// sharePort lets a coordinator with keys serve all protocols at the address of its API. It returns
// the listener for Raft.
func (s *links) sharePort(raft net.Listener) net.Listener {
	s.port = port.New(s.listener)
	s.listener = s.port.Listen(port.GRPC)
	s.port.Handle(port.Join, (&admission.Server{Keys: s.cfg.Keys, Admit: s.askLeaderToAdmit, Refused: s.refusedKey}).Serve)
	s.port.Relay(port.NATS, s.dialNATS)
	s.port.Relay(port.Route, s.dialRoute)
	if s.cfg.OnePort && !s.cfg.alone() {
		return s.port.Listen(port.Raft)
	}
	return raft
}

// dialNATS connects to this coordinator's NATS server. A relayed connection begins with TLS, so the
// server checks its key even in a pipe.
func (s *links) dialNATS(ctx context.Context) (conn net.Conn, err error) {
	if s.nats != nil {
		return s.nats.Pipe()
	}
	err = errors.New("no NATS server")
	for _, text := range s.cfg.NATS {
		if conn, err = dialURL(ctx, text); err == nil {
			break
		}
	}
	return conn, err
}

func (s *links) dialRoute(ctx context.Context) (net.Conn, error) {
	if !s.hasRoutes {
		return nil, errors.New("no embedded NATS server that takes routes")
	}
	address := s.nats.ClusterURL()
	if address == "" {
		return nil, errors.New("the embedded NATS server restarts")
	}
	return dialURL(ctx, address)
}

func dialURL(ctx context.Context, text string) (net.Conn, error) {
	u, err := url.Parse(strings.TrimSpace(text))
	if err != nil {
		return nil, err
	}
	if u.Port() == "" {
		u.Host += ":4222"
	}
	ctx, cancel := context.WithTimeout(ctx, joinLimit/5)
	defer cancel()
	return rpc.DialTCP(ctx, u.Host)
}

// routes returns the URLs of the other coordinators' NATS servers, behind their ports. Each
// coordinator knows all that joined before it, so each pair has a route.
func (c Config) routes() (urls []string) {
	for _, address := range c.Join {
		if route := "nats://" + address; address != c.Advertise && !slices.Contains(urls, route) {
			urls = append(urls, route)
		}
	}
	return urls
}
