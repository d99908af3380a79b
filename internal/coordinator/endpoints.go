package coordinator

import (
	"cmp"
	"context"
	"errors"
	"net"

	"convoy/internal/cluster/bus"
	"convoy/internal/cluster/bus/embedded"
	"convoy/internal/cluster/port"
	"convoy/internal/system/lobby"
)

// netEndpoints holds a coordinator's listeners, its embedded NATS server and its message transport.
// Open sets the fields, and they do not change afterwards.
type netEndpoints struct {
	*serviceBase
	grpcListener net.Listener
	portMux      *port.Mux       // multiplexes several protocols on one port; nil without TLS keys
	embeddedNATS embedded.Server // nil if the coordinator uses external NATS servers or none
	// healthListener yields the connections without TLS. It is nil unless the coordinator has its
	// account's keys.
	healthListener net.Listener
	// acceptsNATSRoutes is true if the embedded NATS server is clustered with those of other
	// coordinators. It stays true while that server restarts after a key revocation.
	acceptsNATSRoutes bool
}

func (e *netEndpoints) openListeners() (raftListener net.Listener, err error) {
	if e.grpcListener, raftListener, err = e.cfg.openListeners(); err != nil {
		return nil, err
	}
	socket := e.grpcListener
	e.cleanupFuncs = append(e.cleanupFuncs, func() error { return closeListener(socket) })
	if e.cfg.Keys != nil {
		if raftListener != nil {
			raftListener = lobby.Listener(raftListener)
		}
		raftListener = e.multiplexPort(raftListener)
	}
	if raftListener != nil {
		e.cleanupFuncs = append(e.cleanupFuncs, func() error { return closeListener(raftListener) })
	}
	return raftListener, nil
}

// closeListener closes a listener. It is no error if gRPC or Raft has already closed the listener.
func closeListener(l net.Listener) error {
	if err := l.Close(); err != nil && !errors.Is(err, net.ErrClosed) {
		return err
	}
	return nil
}

func (e *netEndpoints) openBusTransport() error {
	switch {
	case e.cfg.transport != nil:
		return nil
	case e.cfg.InProcess && !e.cfg.OnePort:
		e.cfg.transport = bus.NewInProcessTransport()
	default:
		if e.cfg.Embedded != nil {
			if err := e.startEmbeddedNATS(*e.cfg.Embedded); err != nil {
				return err
			}
		}
		transport, err := bus.Dial(context.Background(), e.natsOptions("replica "+e.cfg.ID))
		if err != nil {
			return err
		}
		e.cfg.transport = transport
	}
	e.cleanupFuncs = append(e.cleanupFuncs, e.cfg.transport.Close)
	return nil
}

func (e *netEndpoints) startEmbeddedNATS(o embedded.Options) (err error) {
	o.Keys, o.Log = e.cfg.Keys, cmp.Or(o.Log, e.log)
	if e.cfg.OnePort && !e.cfg.isStandalone() {
		o.Name, o.ClusterName, o.Advertise, o.Routes = e.cfg.ID, e.cfg.Cluster, e.cfg.Advertise, e.cfg.natsRouteURLs()
	}
	e.acceptsNATSRoutes = o.ClusterName != ""
	if e.embeddedNATS, err = embedded.Start(o); err == nil {
		e.cleanupFuncs = append(e.cleanupFuncs, func() error { e.embeddedNATS.Shutdown(); return nil })
	}
	return err
}

// Addr returns the address that the gRPC API listens on.
func (e *netEndpoints) Addr() string {
	if e.cfg.isStandalone() {
		return inProcessAddress
	}
	return e.grpcListener.Addr().String()
}

// AdvertisedAddress returns the address at which other processes reach the gRPC API.
func (e *netEndpoints) AdvertisedAddress() string { return e.cfg.Advertise }

// Dial connects to the gRPC API at an address. A standalone in-process Server ignores the address, and
// connects to itself.
func (e *netEndpoints) Dial(ctx context.Context, address string) (net.Conn, error) {
	return e.cfg.dialCoordinator(ctx, address)
}

// Transport returns the transport of the replica's bus messages. Workers in the same process may share
// it.
func (e *netEndpoints) Transport() bus.Transport { return e.cfg.transport }

// WorkerListenHost returns the IP address on which a worker in this process should listen, so that remote workers
// can reach it. It returns "" if the coordinator has no socket.
func (e *netEndpoints) WorkerListenHost() string {
	address := port.AddressToAdvertise(e.grpcListener.Addr())
	if host, _, _ := net.SplitHostPort(e.cfg.Advertise); port.IsLocalIP(host) {
		return host
	}
	host, _, _ := net.SplitHostPort(address)
	return host
}

// OpenWorkerTransport returns the message transport for a worker in this process, and a function that
// releases the transport. If the cluster has TLS keys, the worker's ID must begin with this
// coordinator's ID and a hyphen.
func (e *netEndpoints) OpenWorkerTransport(ctx context.Context, id string) (_ bus.Transport, release func() error, _ error) {
	if _, local := e.cfg.transport.(*bus.InProcessTransport); local {
		return e.cfg.transport, func() error { return nil }, nil
	}
	transport, err := bus.DialWithRetry(ctx, e.natsOptions("worker "+id))
	if err != nil {
		return nil, nil, err
	}
	return transport, transport.Close, nil
}

// natsOptions returns the options with which a client in this process connects to NATS.
func (e *netEndpoints) natsOptions(clientName string) bus.Options {
	o := bus.Options{URLs: e.cfg.NATS, ClientName: e.cfg.Cluster + " " + clientName, TLSKeys: e.cfg.Keys, Log: e.log}
	if e.embeddedNATS != nil {
		o.URLs = []string{e.embeddedNATS.ClientURL()}
		if o.TLSKeys != nil { // use an in-memory pipe, because TLS within one process protects nothing
			o.DialInProcess = e.embeddedNATS.DialInProcess
		}
	}
	return o
}
