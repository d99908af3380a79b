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
	"errors"
	"fmt"
	"net"
	"net/url"
	"strconv"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"go.uber.org/zap"

	"convoy/internal/bus"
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
	Log         *zap.Logger // nil means no log
}

// Server is a running nats-server.
type Server struct{ server *server.Server }

// Start starts a server, which runs until Shutdown.
func Start(o Options) (*Server, error) {
	opts, err := o.server()
	if err != nil {
		return nil, err
	}
	// If a port is taken, the server would only log it and continue without the
	// port.
	for _, port := range []int{opts.Port, opts.Cluster.Port} {
		if err := free(opts.Host, port); err != nil {
			return nil, err
		}
	}
	s, err := server.NewServer(opts)
	if err != nil {
		return nil, fmt.Errorf("set up embedded NATS: %w", err)
	}
	log := o.Log
	if log == nil {
		log = zap.NewNop()
	}
	s.SetLoggerV2(&logger{log.Named("nats").WithOptions(zap.AddCallerSkip(1)).Sugar()}, false, false, false)
	s.Start()
	if !s.ReadyForConnections(startTimeout) {
		s.Shutdown()
		s.WaitForShutdown()
		return nil, fmt.Errorf("embedded NATS does not listen on %s: is the port taken? choose another one", net.JoinHostPort(opts.Host, strconv.Itoa(opts.Port)))
	}
	return &Server{server: s}, nil
}

// server checks o and converts it to the options of nats-server.
func (o Options) server() (*server.Options, error) {
	if o.Host == "" {
		o.Host = "127.0.0.1"
	}
	opts := &server.Options{
		ServerName:             o.Name,
		Host:                   o.Host,
		Port:                   anyPort(o.Port),
		MaxPayload:             bus.MaxPayload,
		MaxPending:             maxPending,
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
		Name: o.ClusterName, Host: o.Host, Port: anyPort(o.ClusterPort),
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

// anyPort converts 0 to any free port. nats-server would use its default port
// for 0.
func anyPort(port int) int {
	if port == 0 {
		return server.RANDOM_PORT
	}
	return port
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

// ClientURL returns the URL for clients that can reach Host.
func (s *Server) ClientURL() string { return s.server.ClientURL() }

// ClusterURL returns the URL that other servers use as a route, or "" without a
// cluster.
func (s *Server) ClusterURL() string {
	if a := s.server.ClusterAddr(); a != nil {
		return "nats://" + a.String()
	}
	return ""
}

// Routes returns the number of connections to other servers. Two servers have
// several.
func (s *Server) Routes() int { return s.server.NumRoutes() }

// Shutdown disconnects all clients and returns after the server has ended.
func (s *Server) Shutdown() {
	s.server.Shutdown()
	s.server.WaitForShutdown()
}

// logger forwards the server's warnings and errors to zap.
type logger struct{ log *zap.SugaredLogger }

func (l *logger) Noticef(string, ...any)        {}
func (l *logger) Debugf(string, ...any)         {}
func (l *logger) Tracef(string, ...any)         {}
func (l *logger) Warnf(format string, v ...any) { l.log.Warn(bus.Redact(fmt.Sprintf(format, v...))) }

func (l *logger) Errorf(format string, v ...any) { l.log.Error(bus.Redact(fmt.Sprintf(format, v...))) }
func (l *logger) Fatalf(format string, v ...any) { l.Errorf(format, v...) } // do not end the process
