// Package embedded runs a nats-server inside the process, so that a cluster
// needs no separate one. Each replica starts a server, and routes connect them
// to one NATS cluster.
//
// The package chooses the server's settings: messages of up to 2 MB, no signal
// handlers, and warnings in the process's log. Start returns a server that
// accepts connections, or an error that names the address. The server is
// github.com/nats-io/nats-server, unchanged.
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

	"convoy/cluster/bus"
	"convoy/internal/system/sleep"
	"convoy/keys"
)

const (
	startTimeout = 10 * time.Second
	// maxPending is the number of bytes that the server keeps for a slow client
	// before it disconnects the client. The client itself keeps the same
	// number.
	maxPending = 256 << 20
	// clientStall is how long a client may take no byte before the server disconnects
	// it. By default the server would do so whenever one write of many megabytes
	// takes 10 s.
	clientStall = time.Minute
	routeStall  = 10 * time.Second // the same for another server
	// routePings is the number of unanswered pings, 30 s apart, that end a route. A
	// ping waits behind the route's messages, and maxPending takes 215 s at 10 Mbit/s.
	routePings = 8
)

// Options are the settings of Start.
type Options struct {
	Host        string      // address to listen on; "" means 127.0.0.1
	Port        int         // port for clients; 0 or -1 means any free port
	Name        string      // name of this server; "" lets the server choose
	ClusterName string      // the same on all servers of a NATS cluster; "" means no cluster
	ClusterPort int         // port for other servers; 0 or -1 means any free port
	Routes      []string    // nats://host:port of the other servers' cluster ports; may include this server's own
	Advertise   string      // host:port at which other servers reach the cluster port; "" means the port itself
	Keys        *keys.Ring  // a coordinator's; nil admits every client, without TLS
	Log         *zap.Logger // nil means no log
}

// Server is a running nats-server. It is an interface to hide the library's types: every package
// that can reach them compiles their generic code again, which takes a second.
type Server interface {
	// ClientURL returns the URL for clients that can reach Host.
	ClientURL() string
	// ClusterURL returns the URL that other servers use as a route, or "" without a cluster.
	ClusterURL() string
	// Pipe connects a client in this process. It needs no key, and may do everything.
	Pipe() (net.Conn, error)
	// Shutdown disconnects all clients and returns after the server has ended.
	Shutdown()
}

// instance implements Server. A restart replaces its nats-server.
type instance struct {
	server   atomic.Pointer[server.Server]
	guard    *guard // nil without keys
	cancel   context.CancelFunc
	watching sync.WaitGroup
}

// Start starts a server, which runs until Shutdown.
func Start(o Options) (Server, error) {
	o.Log = cmp.Or(o.Log, zap.NewNop())
	s := new(instance)
	if err := s.start(&o); err != nil {
		return nil, err
	}
	ctx, cancel := context.WithCancel(context.Background())
	s.cancel = cancel
	if o.Keys != nil {
		s.watching.Go(func() { s.endStaleRoutes(ctx, o) })
	}
	return s, nil
}

// start starts a nats-server, and writes its ports into o.
func (s *instance) start(o *Options) error {
	opts, err := serverOptions(*o)
	if err != nil {
		return err
	}
	// If a port is taken, the server would only log it and continue without the
	// port.
	for _, port := range []int{opts.Port, opts.Cluster.Port} {
		if err := free(opts.Host, port); err != nil {
			return err
		}
	}
	if o.Keys != nil {
		s.guard = newGuard(o.Keys, opts)
	}
	next, err := server.NewServer(opts)
	if err != nil {
		return fmt.Errorf("set up embedded NATS: %w", err)
	}
	if s.guard != nil {
		s.guard.server = next
	}
	s.server.Store(next)
	next.SetLoggerV2(newLogger(o.Log), false, false, false)
	next.Start()
	if !next.ReadyForConnections(startTimeout) {
		s.stop()
		return fmt.Errorf("embedded NATS does not listen on %s: is the port taken? choose another one", net.JoinHostPort(opts.Host, strconv.Itoa(opts.Port)))
	}
	o.Port, o.ClusterPort = opts.Port, opts.Cluster.Port
	return nil
}

// endStaleRoutes restarts the server when the certificate of a route is revoked or expires,
// because nats-server has no call that closes a route. Clients and the other routes reconnect.
func (s *instance) endStaleRoutes(ctx context.Context, o Options) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-s.guard.stale:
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

// serverOptions checks o and converts it to the options of nats-server.
func serverOptions(o Options) (*server.Options, error) {
	o.Host = cmp.Or(o.Host, "127.0.0.1")
	// For port 0, nats-server would use its default port.
	opts := &server.Options{
		ServerName:             o.Name,
		Host:                   o.Host,
		Port:                   cmp.Or(o.Port, server.RANDOM_PORT),
		MaxPayload:             bus.MaxPayload,
		MaxPending:             maxPending,
		ReconnectErrorReports:  server.DEFAULT_CONNECT_ERROR_REPORTS, // a removed coordinator stays a route
		WriteDeadline:          clientStall,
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
		WriteDeadline: routeStall, WriteTimeout: server.WriteTimeoutPolicyRetry, MaxPingsOut: routePings,
	}
	for _, route := range o.Routes {
		u, err := url.Parse(route)
		if err != nil || u.Host == "" {
			return nil, fmt.Errorf("route %q of embedded NATS: want nats://host:port", bus.Redact(route))
		}
		opts.Routes = append(opts.Routes, u)
	}
	return opts, nil
}

// free returns an error if the port is taken. 0 (no cluster) and -1 are always
// free.
func free(host string, port int) error {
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

func (s *instance) ClientURL() string {
	return strings.Replace(s.server.Load().ClientURL(), "tls://", "nats://", 1) // a key turns TLS on, not the URL
}

func (s *instance) ClusterURL() string {
	if a := s.server.Load().ClusterAddr(); a != nil {
		return "nats://" + a.String()
	}
	return ""
}

func (s *instance) Pipe() (net.Conn, error) { return s.server.Load().InProcessConn() }

func (s *instance) Shutdown() {
	s.cancel()
	s.watching.Wait()
	s.stop()
}

func (s *instance) stop() {
	s.server.Load().Shutdown()
	s.server.Load().WaitForShutdown()
	if s.guard != nil {
		s.guard.release()
	}
}
