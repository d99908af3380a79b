// Package clustertest runs whole clusters in a test: replicas that talk Raft
// and gRPC over TCP, a NATS server, and workers, all on loopback and on
// reserved ports. What it starts is stopped at the end of the test.
//
// Killing is done as a crash does it: nothing is handed over and nobody is
// told. Waiting is on what the cluster says, never on the clock.
package clustertest

import (
	"context"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"go.uber.org/zap"
	"go.uber.org/zap/zaptest"

	"convoy/api"
	"convoy/client"
	"convoy/internal/cluster/bus"
	"convoy/internal/cluster/bus/embedded"
	"convoy/internal/cluster/metrics"
	"convoy/internal/coordinator"
	"convoy/internal/lists"
	"convoy/internal/system/link"
	"convoy/internal/test/testenv"
	"convoy/keys"
	"convoy/ps"
	"convoy/ps/raftnode"
	"convoy/test/testkeys"
	"convoy/worker"
)

// Config says what to start.
type Config struct {
	Replicas    int // 0 means 1; with 1 everything is in one process and opens no socket
	Workers     int
	Beside      *Cluster // shares its name and its NATS server with this one, nothing else
	Links       bool     // replicas reach NATS over links that CutNATS cuts
	Keys        bool     // all processes have keys of Cluster.Authority under their names
	Steady      bool     // a busy machine causes no election, but the first one takes seconds
	Threads     int      // of each worker; 0 means 1
	ChunkFloats int      // of a chunk on the wire; 0 means the default
	DataMemory  int64    // bytes of shards that a worker holds, and keeps on disk; 0 means the default
	Places      []string // that all processes may read
	// Wrap puts something between a worker and its transport; nil: nothing.
	Wrap func(worker string, c bus.Transport) bus.Transport
}

// Name is the name of every cluster.
const Name = "test"

// Cluster is a running cluster.
type Cluster struct {
	T        testing.TB
	Dir      string // has a folder for each process, under its name
	Client   *client.Client
	Members  []raftnode.Member // that the cluster began with
	Replicas map[string]*Process
	Workers  map[string]*Process
	NATS     embedded.Server
	// Authority is nil without Config.Keys. Client has its key Admin.
	Authority *testkeys.Authority

	cfg      Config
	log      *zap.Logger
	pace     pace
	natsPort int
	natsKey  *keys.Ring
	clients  []*client.Client
	keepers  []*Process                 // see keep
	links    map[string]*link.Proxy     // of replicas to NATS, where Config.Links is set
	joined   map[string]raftnode.Member // replicas added to the running cluster
	started  int                        // workers, for their names
}

// Start brings a cluster up and waits until it has a leader and nothing is missing.
func Start(t testing.TB, cfg Config) *Cluster {
	t.Helper()
	cfg.Replicas, cfg.Threads = max(cfg.Replicas, 1), max(cfg.Threads, 1)
	c := &Cluster{
		T: t, cfg: cfg, Dir: t.TempDir(), log: zap.NewNop(), joined: map[string]raftnode.Member{}, links: map[string]*link.Proxy{},
		Replicas: map[string]*Process{}, Workers: map[string]*Process{}, pace: pace{awaited: map[string]int{}},
	}
	if os.Getenv("CLUSTERTEST_LOG") != "" {
		c.log = zaptest.NewLogger(t)
	}
	if cfg.Keys {
		c.Authority = testkeys.New(t)
	}
	t.Cleanup(c.stop)
	if cfg.Replicas == 1 {
		c.startAlone()
	} else {
		c.startReplicas()
	}
	c.Client = c.Dial(c.Authority.Key(keys.Admin, Admin))
	for range cfg.Workers {
		c.AddWorker()
	}
	c.waitWhole()
	return c
}

func (c *Cluster) startAlone() {
	server, err := coordinator.Open(coordinator.Config{
		InProcess: true, ID: "r1", Cluster: Name, Dir: filepath.Join(c.Dir, "r1"), Log: c.log, ChunkFloats: c.cfg.ChunkFloats,
		Keys: c.Authority.Key(keys.Coordinator, "r1"), Places: c.cfg.Places,
	})
	c.Must(err, "open the coordinator")
	c.Replicas["r1"] = run(server.Run)
	c.Replicas["r1"].server = server
}

func (c *Cluster) startReplicas() {
	c.natsKey, c.natsPort = c.Authority.Key(keys.Coordinator, "nats"), testenv.ReservePort(c.T)
	c.startNATS()
	listeners := map[string][2]net.Listener{}
	for i := range c.cfg.Replicas {
		id := fmt.Sprintf("r%d", i+1)
		apiListener, raftListener := testenv.ListenReserved(c.T), testenv.ListenReserved(c.T)
		listeners[id] = [2]net.Listener{apiListener, raftListener}
		c.Members = append(c.Members, raftnode.Member{
			ID: id, Address: apiListener.Addr().String(), RaftAddress: raftListener.Addr().String(),
		})
	}
	for _, p := range c.Members {
		c.StartReplica(coordinator.Config{ID: p.ID, Members: c.Members}, listeners[p.ID][0], listeners[p.ID][1])
	}
	if c.cfg.Keys {
		c.keep(c.natsKey)
	}
}

// StartReplica starts a replica on its listeners, in the folder of its name.
func (c *Cluster) StartReplica(cfg coordinator.Config, apiListener, raftListener net.Listener) {
	c.T.Helper()
	cfg.Cluster, cfg.Dir = Name, filepath.Join(c.Dir, cfg.ID)
	cfg.Listener, cfg.RaftListener, cfg.Places = apiListener, raftListener, c.cfg.Places
	cfg.NATS, cfg.Log, cfg.ChunkFloats = []string{c.natsFor(cfg.ID)}, c.log, c.cfg.ChunkFloats
	cfg.Metrics, cfg.Keys = metrics.NewReplica(), c.Authority.Key(keys.Coordinator, cfg.ID)
	if c.cfg.Steady {
		cfg.Election = 3 * time.Second
	}
	server, err := coordinator.Open(cfg)
	c.Must(err, "open replica %s", cfg.ID)
	c.Replicas[cfg.ID] = run(server.Run)
	c.Replicas[cfg.ID].server, c.Replicas[cfg.ID].Metrics = server, &cfg.Metrics.Process
}

func (c *Cluster) startNATS() {
	if c.cfg.Beside != nil {
		c.NATS = c.cfg.Beside.NATS
		return
	}
	var err error
	c.NATS, err = embedded.Start(embedded.Options{Port: c.natsPort, Keys: c.natsKey})
	c.Must(err, "start NATS")
}

// Addresses are those that clients find the replicas at, with commas between. A
// cluster of one replica has none.
func (c *Cluster) Addresses() string {
	return strings.Join(lists.Map(c.Members, func(p raftnode.Member) string { return p.Address }), ",")
}

// AddWorker starts one more worker and returns its name.
func (c *Cluster) AddWorker() string {
	c.T.Helper()
	return c.AddWorkerWith(func(*worker.Config) {})
}

// AddWorkerWith starts a worker whose settings change may change, its name too. Where it
// has the name of another one, both are stopped at the end.
func (c *Cluster) AddWorkerWith(change func(*worker.Config)) string {
	c.T.Helper()
	c.started++
	id := fmt.Sprintf("w%d", c.started)
	cfg := worker.Config{
		ID: id, ClusterName: Name, Threads: c.cfg.Threads, Log: c.log, ChunkFloats: c.cfg.ChunkFloats,
		CacheDir: filepath.Join(c.Dir, id), MaxDatasetMemoryBytes: c.cfg.DataMemory, MaxCacheBytes: c.cfg.DataMemory, CoordinatorConns: c.Client.Connections,
		Metrics: metrics.NewWorker(), AllowedDatasetLocations: c.cfg.Places,
	}
	if c.cfg.Keys {
		cfg.TLSKeys = c.Authority.Key(keys.Worker, id)
		cfg.CoordinatorConns = c.keep(cfg.TLSKeys).Connections
	}
	var own bus.Transport
	if c.cfg.Replicas == 1 {
		cfg.Transport = c.Replicas["r1"].server.Transport()
	} else {
		nats, err := bus.Dial(context.Background(), bus.Options{URLs: []string{c.NATS.ClientURL()}, ClientName: id, TLSKeys: cfg.TLSKeys, WorkerID: id, Log: c.log})
		c.Must(err, "dial NATS")
		own, cfg.Transport, cfg.ListenAddress = nats, &paced{NATS: nats, pace: &c.pace}, "127.0.0.1:0"
	}
	if c.cfg.Wrap != nil {
		cfg.Transport = c.cfg.Wrap(id, cfg.Transport)
	}
	change(&cfg)
	w, err := worker.New(cfg)
	c.Must(err, "worker %s", id)
	c.Workers[id] = run(w.Run)
	c.Workers[id].transport, c.Workers[id].Metrics = own, &cfg.Metrics.Process
	return id
}

// StopReplica ends a replica as SIGTERM does: it hands over what it leads.
func (c *Cluster) StopReplica(id string) {
	c.T.Helper()
	p := c.Replicas[id]
	p.stop(nil)
	c.Must(p.Err, "stop replica %s", id)
	delete(c.Replicas, id)
}

// StopWorker ends a worker as SIGTERM does: it hands its blocks back.
func (c *Cluster) StopWorker(id string) {
	c.T.Helper()
	c.Workers[id].stop(nil)
	c.Must(c.Workers[id].Err, "stop worker %s", id)
	delete(c.Workers, id)
}

// KillWorker ends a worker as a crash would.
func (c *Cluster) KillWorker(id string) {
	c.T.Helper()
	c.Workers[id].stop(worker.ErrKilled)
	c.Must(c.Workers[id].Err, "worker %s", id)
	delete(c.Workers, id)
}

// Kill ends a replica as a crash would.
func (c *Cluster) Kill(id string) {
	c.T.Helper()
	c.Replicas[id].stop(ps.ErrSimulatedCrash)
	delete(c.Replicas, id)
}

// Restart starts a replica again, on its old addresses and disk.
func (c *Cluster) Restart(id string) {
	c.T.Helper()
	for _, p := range c.Members {
		if p.ID == id {
			c.StartReplica(coordinator.Config{ID: id, Members: c.Members}, c.Listen(p.Address), c.Listen(p.RaftAddress))
		}
	}
	if p, ok := c.joined[id]; ok {
		c.StartReplica(c.joining(p), c.Listen(p.Address), c.Listen(p.RaftAddress))
	}
}

// RestartNATS ends the NATS server and starts it again on its old port.
func (c *Cluster) RestartNATS() {
	c.NATS.Shutdown()
	c.startNATS()
}

// Leader waits for a leader and returns its id.
func (c *Cluster) Leader() string {
	c.T.Helper()
	return c.led().Leader
}

// led waits for a running leader and returns the cluster's status.
func (c *Cluster) led() (s *api.ClusterStatus) {
	c.T.Helper()
	c.Eventually("a leader", func(ctx context.Context) bool {
		var err error
		s, err = c.Client.Cluster(ctx)
		return err == nil && c.Replicas[s.Leader] != nil
	})
	return s
}

// Follower waits for a leader and returns the id of another replica.
func (c *Cluster) Follower() string {
	c.T.Helper()
	leader := c.Leader()
	for id := range c.Replicas {
		if id != leader {
			return id
		}
	}
	c.T.Fatal("no follower is running")
	return ""
}

// Eventually waits until f returns true, for as long as the cluster moves.
func (c *Cluster) Eventually(what string, f func(context.Context) bool) {
	c.T.Helper()
	ctx, moved := testenv.PatientContext(c.T)
	position := ""
	ticks := time.Tick(20 * time.Millisecond)
	for n := 1; !f(ctx); n++ {
		if n%50 == 0 {
			if now := c.position(ctx); now != position {
				position = now
				moved()
			}
		}
		if ctx.Err() != nil {
			c.T.Fatalf("no %s: %v", what, context.Cause(ctx))
		}
		<-ticks
	}
}

// position is how far the cluster's replicas are.
func (c *Cluster) position(ctx context.Context) string {
	s, err := c.Client.Cluster(ctx)
	if err != nil {
		return ""
	}
	text := fmt.Sprint(s.Leader, s.Term)
	for _, r := range s.Replicas {
		text += fmt.Sprint(" ", r.Id, r.Stage, r.Job, r.Step)
	}
	return text
}

// Listen opens a port that the replica at an address is to have.
func (c *Cluster) Listen(address string) net.Listener {
	c.T.Helper()
	l, err := net.Listen("tcp", address)
	c.Must(err, "listen on %s", address)
	return l
}

// Must ends the test if err is not nil, and says what was tried.
func (c *Cluster) Must(err error, what string, args ...any) {
	c.T.Helper()
	if err != nil {
		c.T.Fatalf("%s: %v", fmt.Sprintf(what, args...), err)
	}
}

// stop ends everything: workers first, then replicas together.
func (c *Cluster) stop() {
	for _, p := range c.Workers {
		p.stop(nil)
	}
	for _, p := range c.keepers {
		p.stop(nil)
	}
	var all sync.WaitGroup
	for _, p := range c.Replicas {
		all.Go(func() { p.stop(ps.ErrSimulatedCrash) })
	}
	all.Wait()
	for _, cl := range c.clients {
		if err := cl.Close(); err != nil {
			c.T.Errorf("close the client: %v", err)
		}
	}
	for _, l := range c.links {
		c.Must(l.Close(), "close a link")
	}
	if c.NATS != nil && c.cfg.Beside == nil {
		c.NATS.Shutdown()
	}
}
