package coordinator

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"slices"
	"strings"
	"time"

	"go.uber.org/zap"
	"google.golang.org/grpc/test/bufconn"

	"convoy/api"
	"convoy/cluster/bus"
	"convoy/cluster/bus/embedded"
	"convoy/cluster/metrics"
	"convoy/cluster/place"
	"convoy/cluster/port"
	"convoy/cluster/rpc"
	"convoy/digest"
	"convoy/internal/system/platform"
	"convoy/keys"
	"convoy/optim"
	"convoy/ps/raftnode"
)

// Config sets up a Server.
type Config struct {
	ID      string // "" means "r1"
	Cluster string // "" means "convoy"
	Release string // this program's version, for display
	Dir     string // the run folder; no other process can use it at the same time

	// InProcess makes a cluster of one coordinator that opens no socket. gRPC and messages
	// stay in memory, and Listen, RaftListen, Members and NATS are not used. With OnePort it
	// serves Listener after all, so that workers of other machines can join.
	InProcess bool
	// Replicated lets other coordinators join one that has InProcess and OnePort. Without Join, such
	// a coordinator always begins as the only member: its folder is all that outlasts the others.
	Replicated bool
	// OnePort puts Raft and the routes of embedded NATS on the port of the API, where every
	// coordinator with Keys serves workers and newcomers. It needs Keys. With Join, a coordinator
	// with an empty folder adds itself to the cluster.
	OnePort bool

	Listen   string       // TCP address of the gRPC API; "127.0.0.1:0" takes any free port
	Listener net.Listener // already open, instead of Listen
	// Advertise is the host:port where others reach the API. "" means the address that
	// Members has for this coordinator, or else that of the listener. If that listens on all
	// interfaces, the host is the machine's name.
	Advertise string

	RaftListen   string            // TCP address of Raft; "" means that no other coordinator can join
	RaftListener net.Listener      // already open, instead of RaftListen
	Members      []raftnode.Member // that a cluster begins with, the same list for each; this coordinator may be missing
	// Join has gRPC addresses of an existing cluster. This coordinator then begins no cluster
	// with Members, but waits until an operator adds it there.
	Join []string
	// Rejoins says that the cluster at Join has this coordinator as a member. It then waits for that
	// cluster without a time limit, even with an empty folder.
	Rejoins     bool
	Election    time.Duration // how long a follower waits for a leader; 0 means the default of raftnode
	ChunkFloats int           // floats of a chunk on the wire; 0 means the default of ps

	NATS     []string          // URLs of NATS servers
	Embedded *embedded.Options // run a NATS server in this process, instead of NATS

	Keys *keys.Ring // this coordinator's key; nil disables TLS and access control

	Page *api.WebPage // that this process serves, for the cluster's status; nil means none

	LeaderWait time.Duration // how long a call waits for a leader; 0 means 5 s
	Log        *zap.Logger   // nil means no log

	Metrics *metrics.Replica // nil means none
	Webhook Webhook          // nil means none

	MinFree int64 // bytes of the disk that new jobs and data must leave free; 0 means the default of package disk
	Reserve bool  // keep a file that is released when the disk is full

	// FeatureCache is the folder for the outputs of frozen layers; "" means one in Dir. Several
	// processes may share it.
	FeatureCache string

	// Places has the folders and s3://bucket/prefix addresses below which this coordinator may read
	// data sets where they lie, instead of storing them. All coordinators should have the same.
	Places []string
	// Unreadable, if not nil, is told each time that a set cannot be read at its place, unless waiting
	// may help. Its jobs wait either way.
	Unreadable func(error)

	allowed     *place.Allowed                                                               // Places
	named       bool                                                                         // Advertise was configured
	seed        []byte                                                                       // the state from a backup, or nil
	pool        optim.Runner                                                                 // shares out the replica's arithmetic
	lacks       func() string                                                                // what the replica lacks besides ps's own files
	fetch       func(ctx context.Context, manifest digest.Sum) error                         // see ps.Config
	quarantined func(worker, incarnation string)                                             // see ps.Config
	carrier     bus.Transport                                                                // replaces the configured one
	dial        func(ctx context.Context, address string) (net.Conn, error)                  // replaces TCP
	open        func(cfg Config, raftListener net.Listener, p *connections) (replica, error) // nil opens a *ps.Replica
}

const (
	defaultID         = "r1"
	defaultCluster    = "convoy"
	defaultLeaderWait = 5 * time.Second
	inProcessAddress  = "in-process"
	inProcessBuffer   = 1 << 20 // bytes
)

// checked fills in defaults and returns an error for settings that cannot work.
func (c Config) checked() (Config, error) {
	c.ID, c.Cluster = cmp.Or(c.ID, defaultID), cmp.Or(c.Cluster, defaultCluster)
	c.LeaderWait = cmp.Or(c.LeaderWait, defaultLeaderWait)
	c.Log = cmp.Or(c.Log, zap.NewNop())
	if c.Metrics == nil {
		c.Metrics = metrics.NewReplica()
	}
	if err := bus.CheckName(c.ID); err != nil {
		return c, fmt.Errorf("coordinator's id: %w", err)
	}
	if err := bus.CheckName(c.Cluster); err != nil {
		return c, fmt.Errorf("cluster's name: %w", err)
	}
	if c.Dir == "" {
		return c, errors.New("no run folder is named: give one that this process may write to")
	}
	if c.Replicated && !(c.InProcess && c.OnePort) {
		return c, errors.New("the setting Replicated needs InProcess and OnePort")
	}
	var err error
	if c.allowed, err = place.Allow(c.Places...); err != nil {
		return c, err
	}
	if c.OnePort && c.Keys == nil {
		return c, errors.New("one port for all protocols needs a key")
	}
	if c.InProcess {
		c.Members = nil
		return c, nil
	}
	c.Members = slices.Clone(c.Members)
	single := !slices.ContainsFunc(c.Members, func(p raftnode.Member) bool { return p.ID != c.ID })
	switch {
	case c.Listener == nil && c.Listen == "":
		return c, errors.New("no address to listen on: give one such as :7070")
	case (!single || len(c.Join) > 0) && c.RaftListen == "" && c.RaftListener == nil && !c.OnePort:
		return c, errors.New("no address for Raft, which a cluster of several coordinators needs: give one such as :7071")
	case c.carrier == nil && c.Embedded == nil && len(c.NATS) == 0:
		return c, errors.New("no NATS server: give its URL, such as nats://127.0.0.1:4222, or run an embedded one")
	}
	if len(c.Join) > 0 && !single {
		return c, errors.New("start a new cluster or join one, not both")
	}
	for i, p := range c.Members {
		if err := bus.CheckName(p.ID); err != nil {
			return c, fmt.Errorf("id of a peer: %w", err)
		}
		if slices.ContainsFunc(c.Members[:i], func(q raftnode.Member) bool { return q.ID == p.ID }) {
			return c, fmt.Errorf("coordinator %s is listed twice in the peers: use a different id for each", p.ID)
		}
		if p.ID != c.ID && (p.Address == "" || p.RaftAddress == "") {
			return c, fmt.Errorf("coordinator %s lacks an address: give the host:port of its gRPC API and of its Raft", p.ID)
		}
		if p.ID == c.ID && c.Advertise == "" {
			c.Advertise = p.Address
		}
	}
	c.named = c.Advertise != ""
	return c, nil
}

// alone reports whether this coordinator has no address that its log could give to others.
func (c Config) alone() bool { return c.InProcess && !c.Replicated }

// Listen opens a listener for Config.Listener.
func Listen(address string) (net.Listener, error) { return listen("gRPC API", address) }

// listen opens a TCP listener.
func listen(what, address string) (net.Listener, error) {
	l, err := net.Listen("tcp", address)
	if platform.InUse(err) {
		_, port, _ := net.SplitHostPort(address) // it was good enough to listen on
		return nil, fmt.Errorf("%s: port %s of %s is in use: stop the process that has it or choose another port", what, port, address)
	}
	if err != nil {
		return nil, fmt.Errorf("%s: listen on %s: %w: give a host:port of this machine", what, address, err)
	}
	return l, nil
}

// openListeners opens the configured listeners, and sets the address that others use. raft
// is nil for a single coordinator.
func (c *Config) openListeners() (calls, raft net.Listener, err error) {
	if c.alone() && c.OnePort {
		own := c.Listener.Addr().String()
		c.Advertise = inProcessAddress // the run's log keeps one address, shared or not
		c.dial = func(ctx context.Context, _ string) (net.Conn, error) { return rpc.DialTCP(ctx, own) }
		return c.Listener, nil, nil
	}
	if c.alone() {
		memory := bufconn.Listen(inProcessBuffer)
		c.Advertise = inProcessAddress
		c.dial = func(ctx context.Context, _ string) (net.Conn, error) { return memory.DialContext(ctx) }
		return memory, nil, nil
	}
	if c.dial == nil {
		c.dial = rpc.DialTCP
	}
	if calls = c.Listener; calls == nil {
		if calls, err = Listen(c.Listen); err != nil {
			return nil, nil, err
		}
	}
	if raft = c.RaftListener; raft == nil && c.RaftListen != "" {
		if raft, err = listen("Raft", c.RaftListen); err != nil {
			return nil, nil, errors.Join(err, calls.Close())
		}
	}
	if c.OnePort {
		c.Advertise = cmp.Or(c.Advertise, port.Reachable(calls.Addr()))
		c.Members, c.named = []raftnode.Member{{ID: c.ID, Address: c.Advertise, RaftAddress: c.Advertise}}, true
	}
	c.Advertise = cmp.Or(c.Advertise, reachable(calls.Addr().String()))
	return calls, raft, nil
}

// reachable replaces a host that means all interfaces with the machine's name.
func reachable(address string) string {
	host, port, err := net.SplitHostPort(address)
	if err != nil {
		return address
	}
	if ip := net.ParseIP(host); host != "" && (ip == nil || !ip.IsUnspecified()) {
		return address
	}
	name, err := os.Hostname()
	if err != nil || strings.TrimSpace(name) == "" {
		name = "localhost"
	}
	return net.JoinHostPort(name, port)
}
