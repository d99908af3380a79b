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
	"convoy/digest"
	"convoy/internal/cluster/bus"
	"convoy/internal/cluster/bus/embedded"
	"convoy/internal/cluster/metrics"
	"convoy/internal/cluster/place"
	"convoy/internal/cluster/port"
	"convoy/internal/cluster/rpc"
	"convoy/internal/system/platform"
	"convoy/keys"
	"convoy/optim"
	"convoy/ps/raftnode"
)

// Config holds the settings of a coordinator Server.
type Config struct {
	ID      string // the coordinator's Raft node ID; "" means "r1"
	Cluster string // the cluster's name; "" means "convoy"
	Release string // this program's version, for display
	Dir     string // the data folder, which Open locks against other processes

	// InProcess makes a single-coordinator cluster that opens no socket, for local training. gRPC calls
	// and bus messages stay in memory, and Listen, RaftListen, Members and NATS are ignored. If OnePort
	// is set too, the coordinator does serve on Listener, so that workers on other hosts can join.
	InProcess bool
	// Replicated lets other coordinators join a coordinator that has InProcess and OnePort. Unless Join
	// is set, that coordinator always starts as the only Raft member, because the data folders of the
	// other coordinators do not outlast the run.
	Replicated bool
	// HoldsEpochEnd, if not nil, reports whether a job must wait at the given step, which ends an epoch.
	// It lets local training run a caller's code between epochs, and must not block.
	HoldsEpochEnd func(step int) bool
	// OnePort multiplexes Raft and the routes between embedded NATS servers onto the gRPC API's port.
	// Every coordinator with Keys already serves workers and token applicants on that port. OnePort
	// requires Keys. If Join is set too, a coordinator with an empty data folder adds itself to the
	// cluster.
	OnePort bool

	Listen   string       // TCP address of the gRPC API; "127.0.0.1:0" takes any free port
	Listener net.Listener // an open listener for the gRPC API; it overrides Listen
	// Advertise is the host:port at which other processes reach the gRPC API. "" means this
	// coordinator's address in Members, or else the listener's address. If the listener is bound to all
	// interfaces, the host name is advertised.
	Advertise string

	RaftListen   string       // TCP address of Raft; "" means that no other coordinator can join
	RaftListener net.Listener // an open listener for Raft; it overrides RaftListen
	// Members lists the initial Raft members of a new cluster. All coordinators must get the same list,
	// except that each may omit itself.
	Members []raftnode.Member
	// Join lists gRPC addresses of an existing cluster. If it is set, this coordinator does not
	// bootstrap a new cluster from Members, but waits until an operator adds it to the existing
	// cluster.
	Join []string
	// Rejoins says that this coordinator is already a member of the cluster at Join. The coordinator
	// then waits for that cluster without a timeout, even if its data folder is empty.
	Rejoins     bool
	Election    time.Duration // Raft's election timeout; 0 means the default of raftnode
	ChunkFloats int           // floats of a gradient in one bus message; 0 means the default of ps

	NATS     []string          // URLs of NATS servers
	Embedded *embedded.Options // if set, a NATS server runs in this process, and NATS is ignored

	Keys *keys.Ring // this coordinator's TLS key; nil disables TLS and access control

	Page *api.WebPage // this process's web UI, which the cluster's status lists; nil means none

	LeaderWait time.Duration // how long a gRPC call waits for a Raft leader; 0 means 5 s
	Log        *zap.Logger   // nil disables logging

	Metrics *metrics.Replica // receives the Prometheus metrics; nil means that none are exported
	Webhook Webhook          // is called when a job ends; nil disables the notifications

	// MinFree is how many bytes of the disk must remain free after new jobs and uploads. 0 means the
	// default of package disk.
	MinFree int64
	// Reserve keeps a ballast file on the disk. If the disk is full, Open deletes the file so that the
	// coordinator can start.
	Reserve bool

	// FeatureCache is the folder that caches the outputs of frozen layers; "" means a subfolder of Dir.
	// Several processes may share the folder.
	FeatureCache string

	// Places lists the shared folders and s3://bucket/prefix locations from which this coordinator may
	// read datasets directly, instead of storing copies. All coordinators should have the same list.
	Places []string
	// Unreadable, if not nil, is called whenever reading a dataset from its shared folder or S3
	// location fails with an error that is not temporary. The jobs on that dataset wait in either case.
	Unreadable func(error)

	// allowedDatasetLocations is the parsed form of Places: the locations from which datasets may be read.
	allowedDatasetLocations *place.Allowlist
	// hasExplicitAdvertiseAddress is true if the advertised address was configured, and not derived
	// from the listener.
	hasExplicitAdvertiseAddress bool
	// restoredFSMSnapshot is the initial FSM state of a cluster that is restored from a backup, or nil.
	restoredFSMSnapshot []byte
	// threadPool runs the replica's arithmetic on parameters and gradients.
	threadPool optim.Runner
	// describeMissingShards describes the dataset shards that this coordinator still needs before its
	// replica may vote. It returns "" if nothing is missing.
	describeMissingShards func() string
	// fetchMissingShards copies the missing shards of a dataset or of stored weights from other
	// coordinators.
	fetchMissingShards func(ctx context.Context, manifest digest.Sum) error
	// onWorkerQuarantined is called when a worker is excluded for computing wrong results.
	onWorkerQuarantined func(worker, incarnation string)
	// transport carries the bus messages between this coordinator, the other replicas and the workers.
	// Open creates it, unless a test has supplied one.
	transport bus.Transport
	// dialCoordinator connects to a coordinator's gRPC address. Tests and in-process clusters use it to
	// avoid TCP.
	dialCoordinator func(ctx context.Context, address string) (net.Conn, error)
	// openReplica lets tests supply a fake replica. If it is nil, Open creates a *ps.Replica.
	openReplica func(cfg Config, raftListener net.Listener, p *connPool) (replica, error)
}

const (
	defaultCoordinatorID = "r1"
	defaultClusterName   = "convoy"
	// defaultLeaderWait is how long a gRPC call waits for a leader by default. It should outlast an
	// election. A longer wait delays the error when the cluster has no quorum.
	defaultLeaderWait = 5 * time.Second
	inProcessAddress  = "in-process"
	// inProcessConnBufferBytes is the buffer size of an in-memory gRPC connection. A smaller buffer makes
	// the sender of a shard block more often, and a larger one costs memory for each connection.
	inProcessConnBufferBytes = 1 << 20
)

// validateAndFillDefaults returns a copy of the configuration with the defaults filled in, or an error
// if the settings are invalid.
func (c Config) validateAndFillDefaults() (Config, error) {
	c.ID, c.Cluster = cmp.Or(c.ID, defaultCoordinatorID), cmp.Or(c.Cluster, defaultClusterName)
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
	if c.allowedDatasetLocations, err = place.NewAllowlist(c.Places...); err != nil {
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
	hasPeers := !single || len(c.Join) > 0
	hasRaftAddress := c.RaftListen != "" || c.RaftListener != nil || c.OnePort
	switch {
	case c.Listener == nil && c.Listen == "":
		return c, errors.New("no address to listen on: give one such as :7070")
	case hasPeers && !hasRaftAddress:
		return c, errors.New("no address for Raft, which a cluster of several coordinators needs: give one such as :7071")
	case c.transport == nil && c.Embedded == nil && len(c.NATS) == 0:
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
	c.hasExplicitAdvertiseAddress = c.Advertise != ""
	return c, nil
}

// isStandalone reports whether this is an in-process coordinator that no other coordinator can join.
// Its Raft log then records no network address for it.
func (c Config) isStandalone() bool { return c.InProcess && !c.Replicated }

// ListenGRPC opens a TCP listener for the gRPC API, which the caller can pass as Config.Listener.
func ListenGRPC(address string) (net.Listener, error) { return listenTCP("gRPC API", address) }

// listenTCP opens a TCP listener. purpose names the listener in error messages.
func listenTCP(purpose, address string) (net.Listener, error) {
	l, err := net.Listen("tcp", address)
	if platform.InUse(err) {
		_, port, _ := net.SplitHostPort(address) // the address is well formed, since only its port was in use
		return nil, fmt.Errorf("%s: port %s of %s is in use: stop the process that has it or choose another port", purpose, port, address)
	}
	if err != nil {
		return nil, fmt.Errorf("%s: listen on %s: %w: give a host:port of this machine", purpose, address, err)
	}
	return l, nil
}

// openListeners opens the listeners for gRPC and Raft, and sets the advertised address. raftListener is nil
// if no separate Raft address is configured.
func (c *Config) openListeners() (grpcListener, raftListener net.Listener, err error) {
	if c.isStandalone() && c.OnePort {
		selfAddress := c.Listener.Addr().String()
		// The Raft log of a local run records the same address whether or not remote workers may join.
		c.Advertise = inProcessAddress
		c.dialCoordinator = func(ctx context.Context, _ string) (net.Conn, error) { return rpc.DialTCP(ctx, selfAddress) }
		return c.Listener, nil, nil
	}
	if c.isStandalone() {
		memory := bufconn.Listen(inProcessConnBufferBytes)
		c.Advertise = inProcessAddress
		c.dialCoordinator = func(ctx context.Context, _ string) (net.Conn, error) { return memory.DialContext(ctx) }
		return memory, nil, nil
	}
	if c.dialCoordinator == nil {
		c.dialCoordinator = rpc.DialTCP
	}
	if grpcListener = c.Listener; grpcListener == nil {
		if grpcListener, err = ListenGRPC(c.Listen); err != nil {
			return nil, nil, err
		}
	}
	if raftListener = c.RaftListener; raftListener == nil && c.RaftListen != "" {
		if raftListener, err = listenTCP("Raft", c.RaftListen); err != nil {
			return nil, nil, errors.Join(err, grpcListener.Close())
		}
	}
	if c.OnePort {
		c.Advertise = cmp.Or(c.Advertise, port.AddressToAdvertise(grpcListener.Addr()))
		c.Members, c.hasExplicitAdvertiseAddress = []raftnode.Member{{ID: c.ID, Address: c.Advertise, RaftAddress: c.Advertise}}, true
	}
	c.Advertise = cmp.Or(c.Advertise, replaceWildcardHost(grpcListener.Addr().String()))
	return grpcListener, raftListener, nil
}

// replaceWildcardHost returns address with a wildcard host, such as 0.0.0.0 or "", replaced by the host
// name.
func replaceWildcardHost(address string) string {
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
