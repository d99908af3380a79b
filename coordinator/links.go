package coordinator

import (
	"cmp"
	"context"
	"errors"
	"net"

	"convoy/cluster/bus"
	"convoy/cluster/bus/embedded"
	"convoy/cluster/port"
	"convoy/internal/system/lobby"
)

// links are a coordinator's listeners, and its connection to NATS.
type links struct {
	*node
	listener  net.Listener    // of gRPC
	port      *port.Port      // nil without keys
	nats      embedded.Server // nil unless embedded
	hasRoutes bool            // nats takes routes, except for a moment after a revocation, when it restarts
}

func (s *links) openListeners() (raft net.Listener, err error) {
	if s.listener, raft, err = s.cfg.openListeners(); err != nil {
		return nil, err
	}
	socket := s.listener
	s.release = append(s.release, func() error { return closeListener(socket) })
	if s.cfg.Keys != nil {
		if raft != nil {
			raft = lobby.Listener(raft)
		}
		raft = s.sharePort(raft)
	}
	if raft != nil {
		s.release = append(s.release, func() error { return closeListener(raft) })
	}
	return raft, nil
}

// closeListener closes a listener. gRPC or Raft may have closed it before.
func closeListener(l net.Listener) error {
	if err := l.Close(); err != nil && !errors.Is(err, net.ErrClosed) {
		return err
	}
	return nil
}

func (s *links) openCarrier() error {
	switch {
	case s.cfg.carrier != nil:
		return nil
	case s.cfg.InProcess && !s.cfg.OnePort:
		s.cfg.carrier = bus.NewLocal()
	default:
		if s.cfg.Embedded != nil {
			if err := s.startNATS(*s.cfg.Embedded); err != nil {
				return err
			}
		}
		carrier, err := bus.Dial(context.Background(), s.natsOptions("replica "+s.cfg.ID))
		if err != nil {
			return err
		}
		s.cfg.carrier = carrier
	}
	s.release = append(s.release, s.cfg.carrier.Close)
	return nil
}

func (s *links) startNATS(o embedded.Options) (err error) {
	o.Keys, o.Log = s.cfg.Keys, cmp.Or(o.Log, s.log)
	if s.cfg.OnePort && !s.cfg.alone() {
		o.Name, o.ClusterName, o.Advertise, o.Routes = s.cfg.ID, s.cfg.Cluster, s.cfg.Advertise, s.cfg.routes()
	}
	s.hasRoutes = o.ClusterName != ""
	if s.nats, err = embedded.Start(o); err == nil {
		s.release = append(s.release, func() error { s.nats.Shutdown(); return nil })
	}
	return err
}

// Addr is the address that the gRPC API listens on.
func (s *links) Addr() string {
	if s.cfg.alone() {
		return inProcessAddress
	}
	return s.listener.Addr().String()
}

// Advertised is the address at which others reach the gRPC API.
func (s *links) Advertised() string { return s.cfg.Advertise }

// Dial connects to the gRPC API at an address. A Server without a socket connects to
// itself, whatever the address.
func (s *links) Dial(ctx context.Context, address string) (net.Conn, error) {
	return s.cfg.dial(ctx, address)
}

// Carrier carries the replica's messages. Workers in the same process use it too.
func (s *links) Carrier() bus.Transport { return s.cfg.carrier }

// Host returns the IP address of this machine at which other workers can reach one in this process,
// or "" if the coordinator has no socket.
func (s *links) Host() string {
	address := port.Reachable(s.listener.Addr())
	if host, _, _ := net.SplitHostPort(s.cfg.Advertise); port.IsOwn(host) {
		return host
	}
	host, _, _ := net.SplitHostPort(address)
	return host
}

// WorkerCarrier returns the carrier for a worker in this process, and the function that releases
// it. With keys, the worker's ID must begin with this coordinator's and a hyphen.
func (s *links) WorkerCarrier(ctx context.Context, id string) (_ bus.Transport, release func() error, _ error) {
	if _, local := s.cfg.carrier.(*bus.Local); local {
		return s.cfg.carrier, func() error { return nil }, nil
	}
	carrier, err := bus.Await(ctx, s.natsOptions("worker "+id))
	if err != nil {
		return nil, nil, err
	}
	return carrier, carrier.Close, nil
}

// natsOptions says how this process reaches NATS.
func (s *links) natsOptions(who string) bus.Options {
	o := bus.Options{URLs: s.cfg.NATS, Name: s.cfg.Cluster + " " + who, Keys: s.cfg.Keys, Log: s.log}
	if s.nats != nil {
		o.URLs = []string{s.nats.ClientURL()}
		if o.Keys != nil { // TLS within a process would protect nothing
			o.Pipe = s.nats.Pipe
		}
	}
	return o
}
