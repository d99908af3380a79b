// Package embedded runs a NATS server inside the process, so that a cluster needs no separate message
// broker. Each coordinator starts one server. NATS routes (server-to-server connections) join these
// servers into one NATS cluster.
//
// The server is github.com/nats-io/nats-server, unmodified. This package chooses its settings: messages
// of up to 2 MB, no signal handlers, and warnings forwarded to the process's log.
//
// Begin with Start in embedded.go, which returns a Server that already accepts connections, or an error
// that names the address. auth.go authenticates clients and routes by their TLS certificates.
// queues.go keeps the queues of all connections within the process's memory budget.
package embedded

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/url"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"go.uber.org/zap"

	"convoy/internal/cluster/bus"
	"convoy/internal/system/budget"
	"convoy/internal/system/sleep"
	"convoy/keys"
)

const (
	// startTimeout is how long a new NATS server may take to accept connections before the start counts
	// as failed. It is also the delay between attempts to restart the server.
	startTimeout = 10 * time.Second
	// maxPendingBytesPerClient is how much outgoing data the NATS server buffers for a slow client before it
	// disconnects that client. It equals the client's own limit for pending bulk messages in package bus.
	maxPendingBytesPerClient = 256 << 20
	// clientWriteStallTimeout is how long a client may accept no data at all before the NATS server
	// disconnects it. With the default settings, the server would disconnect a client on a slow link
	// whenever one write of many megabytes took 10 s.
	clientWriteStallTimeout = time.Minute
	// routeWriteStallTimeout is how long another NATS server may accept no data at all before its route is
	// closed. It is shorter than the timeout for clients, because a route's queue has no limit of its own.
	routeWriteStallTimeout = 10 * time.Second
	// maxUnansweredRoutePings is the number of unanswered pings, sent 30 s apart, after which a route to
	// another NATS server is closed. A ping queues behind the route's messages, and sending
	// maxPendingBytesPerClient takes 215 s at 10 Mbit/s, so a lower limit would close slow but healthy routes.
	maxUnansweredRoutePings = 8
	// finalWriteTimeout is how long a stopping server may take to send its queued messages.
	finalWriteTimeout = time.Second
)

// Options configures the embedded NATS server that Start runs.
type Options struct {
	Host        string         // IP address or host name to listen on; "" means 127.0.0.1
	Port        int            // TCP port for NATS clients; 0 or -1 picks a free port
	Name        string         // name of this NATS server; "" lets the server generate one
	ClusterName string         // name shared by all servers of a NATS cluster; "" runs a standalone server
	ClusterPort int            // TCP port for routes from other NATS servers; 0 or -1 picks a free port
	Routes      []string       // nats://host:port of the other servers' cluster ports; may include this server
	Advertise   string         // host:port at which other servers reach ClusterPort; "" means the listening address
	Keys        *keys.Ring     // the coordinator's TLS keys; nil disables TLS and accepts every client
	Log         *zap.Logger    // receives the NATS server's warnings and errors; nil disables logging
	Budget      *budget.Budget // the memory that the queues for clients and routes draw on; nil means the process's
}

// Server is a running embedded NATS server. It is an interface in order to hide the types of the
// nats-server library. Every package that can reach those types compiles their generic code again,
// which adds a second to the build.
type Server interface {
	// ClientURL returns the nats:// URL at which clients connect to this server.
	ClientURL() string
	// ClusterURL returns the URL that other NATS servers use as a route to this server, or "" for a
	// standalone server.
	ClusterURL() string
	// DialInProcess returns an in-memory connection for a NATS client in this process. Such a client needs no
	// certificate, and has all permissions.
	DialInProcess() (net.Conn, error)
	// Shutdown disconnects all clients, and returns when the NATS server has stopped.
	Shutdown()
}

// restartableServer implements Server. It holds the current nats-server instance behind an atomic pointer,
// because restartOnInvalidRouteCert replaces that instance when a route's certificate becomes invalid.
type restartableServer struct {
	server        atomic.Pointer[server.Server]
	authenticator *tlsCertAuthenticator // checks the certificates of clients and routes; nil without TLS
	cancel        context.CancelFunc
	background    sync.WaitGroup
}

// Start starts an embedded NATS server, and returns once it accepts connections. The server runs until
// Server.Shutdown is called.
func Start(o Options) (Server, error) {
	o.Log, o.Budget = cmp.Or(o.Log, zap.NewNop()), cmp.Or(o.Budget, budget.Process())
	s := new(restartableServer)
	if err := s.start(&o); err != nil {
		return nil, err
	}
	ctx, cancel := context.WithCancel(context.Background())
	s.cancel = cancel
	s.background.Go(func() { s.chargeQueues(ctx, o) })
	if o.Keys != nil {
		s.background.Go(func() { s.restartOnInvalidRouteCert(ctx, o) })
	}
	return s, nil
}

// start starts a new nats-server instance and waits until it accepts connections. It stores the actual
// ports in o, so that a restart listens on the same ports.
func (s *restartableServer) start(o *Options) error {
	opts, err := serverOptions(*o)
	if err != nil {
		return err
	}
	// Check the ports first. If a port is in use, nats-server only logs the error and keeps running
	// without that port.
	for _, port := range []int{opts.Port, opts.Cluster.Port} {
		if err := checkPortFree(opts.Host, port); err != nil {
			return err
		}
	}
	if o.Keys != nil {
		s.authenticator = newTLSCertAuthenticator(o.Keys, opts)
	}
	next, err := server.NewServer(opts)
	if err != nil {
		return fmt.Errorf("set up embedded NATS: %w", err)
	}
	if s.authenticator != nil {
		s.authenticator.server = next
	}
	s.server.Store(next)
	next.SetLoggerV2(newServerLogger(o.Log), false, false, false)
	next.Start()
	if !next.ReadyForConnections(startTimeout) {
		s.stop()
		return fmt.Errorf("embedded NATS does not listen on %s: is the port taken? choose another one", net.JoinHostPort(opts.Host, strconv.Itoa(opts.Port)))
	}
	o.Port, o.ClusterPort = opts.Port, opts.Cluster.Port
	return nil
}

// restartOnInvalidRouteCert restarts the NATS server whenever the certificate of a connected NATS server is
// revoked or expires. A restart is necessary because nats-server has no API for closing one route.
// Clients and the remaining routes reconnect by themselves.
func (s *restartableServer) restartOnInvalidRouteCert(ctx context.Context, o Options) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-s.authenticator.routeCertInvalidated:
		}
		o.Log.Info("restarting embedded NATS, because the certificate of a route is revoked or has expired")
		s.stop()
		for err := s.start(&o); err != nil; err = s.start(&o) {
			o.Log.Error("restart embedded NATS", zap.Error(err))
			if !sleep.For(ctx, startTimeout) {
				return
			}
		}
	}
}

// serverOptions validates the Options, and converts them to the options of the nats-server library.
func serverOptions(o Options) (*server.Options, error) {
	o.Host = cmp.Or(o.Host, "127.0.0.1")
	// Port 0 is translated to RANDOM_PORT, because nats-server would take 0 to mean its default port.
	opts := &server.Options{
		ServerName:             o.Name,
		Host:                   o.Host,
		Port:                   cmp.Or(o.Port, server.RANDOM_PORT),
		MaxPayload:             bus.MaxEncodedMessageBytes,
		MaxPending:             maxPendingBytesPerClient,
		ReconnectErrorReports:  server.DEFAULT_CONNECT_ERROR_REPORTS, // log failed reconnections rarely: a removed coordinator remains a configured route
		WriteDeadline:          clientWriteStallTimeout,
		WriteTimeout:           server.WriteTimeoutPolicyRetry,
		NoSigs:                 true,
		NoLog:                  true,
		DisableShortFirstPing:  true,
		NoSystemAccount:        true,
		DisableJetStreamBanner: true,
	}
	if o.ClusterName == "" {
		if len(o.Routes) > 0 {
			return nil, errors.New("routes of embedded NATS without a cluster's name: give both or neither")
		}
		return opts, nil
	}
	opts.Cluster = server.ClusterOpts{
		Name: o.ClusterName, Host: o.Host, Port: cmp.Or(o.ClusterPort, server.RANDOM_PORT), Advertise: o.Advertise,
		WriteDeadline: routeWriteStallTimeout, WriteTimeout: server.WriteTimeoutPolicyRetry, MaxPingsOut: maxUnansweredRoutePings,
	}
	for _, route := range o.Routes {
		u, err := url.Parse(route)
		if err != nil || u.Host == "" {
			return nil, fmt.Errorf("route %q of embedded NATS: want nats://host:port", bus.RedactCredentials(route))
		}
		opts.Routes = append(opts.Routes, u)
	}
	return opts, nil
}

// checkPortFree returns an error if the process cannot listen on the TCP port. It skips 0 (no cluster
// port) and -1 (any free port).
func checkPortFree(host string, port int) error {
	if port <= 0 {
		return nil
	}
	address := net.JoinHostPort(host, strconv.Itoa(port))
	l, err := net.Listen("tcp", address)
	if err != nil {
		return fmt.Errorf("embedded NATS cannot listen on %s: %w: stop what uses the port or choose another one", address, err)
	}
	return l.Close()
}

func (s *restartableServer) ClientURL() string {
	return strings.Replace(s.server.Load().ClientURL(), "tls://", "nats://", 1) // clients turn on TLS when they have keys, not by the URL's scheme
}

func (s *restartableServer) ClusterURL() string {
	if a := s.server.Load().ClusterAddr(); a != nil {
		return "nats://" + a.String()
	}
	return ""
}

func (s *restartableServer) DialInProcess() (net.Conn, error) { return s.server.Load().InProcessConn() }

func (s *restartableServer) Shutdown() {
	s.cancel()
	s.background.Wait()
	s.stop()
}

func (s *restartableServer) stop() {
	// The library waits for its running writes, and those to a frozen peer take minutes to time out.
	queues := sendQueuesOf(s.server.Load())
	abortWrites := time.AfterFunc(finalWriteTimeout, func() {
		for _, q := range queues {
			_ = q.socket.Close() // the library may have closed it
		}
	})
	defer abortWrites.Stop()
	s.server.Load().Shutdown()
	s.server.Load().WaitForShutdown()
	if s.authenticator != nil {
		s.authenticator.cancelCertWatches()
	}
}
