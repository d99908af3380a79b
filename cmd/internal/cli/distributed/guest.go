package distributed

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"

	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"
	"golang.org/x/sync/errgroup"

	"convoy/client"
	"convoy/cmd/internal/cli"
	"convoy/cmd/internal/cli/launcher"
	"convoy/internal/cluster/bus"
	"convoy/internal/cluster/bus/embedded"
	"convoy/internal/cluster/compute"
	"convoy/internal/coordinator"
	"convoy/internal/formats/rundir"
	"convoy/internal/runs"
	"convoy/internal/system/logs"
	"convoy/internal/system/platform"
	"convoy/keys"
	"convoy/ps"
	"convoy/worker"
)

// guest is what a task runs for the cluster of another one.
type guest struct {
	*process
	cache   *cache // nil until it is needed
	log     *zap.Logger
	logFile *os.File

	cluster          string // its ID
	addresses        []string
	client           *client.Client // of the workers
	workers, replica service
	requested        string // the name of the last replica that was started
	unfit            string // why a replica has failed here
}

// service is something that runs in the background. The zero value runs nothing.
type service struct {
	name   string
	cancel context.CancelCauseFunc
	done   chan struct{}
	err    error // once done is closed
}

func (s *service) start(name string, run func(context.Context) error) {
	ctx, cancel := context.WithCancelCause(context.Background())
	*s = service{name: name, cancel: cancel, done: make(chan struct{})}
	go func() {
		defer close(s.done)
		s.err = run(ctx)
	}()
}

// ended is never closed while nothing runs.
func (s *service) ended() <-chan struct{} { return s.done }

// stop hands nothing over: the owner has removed a replica from the cluster, or the cluster has ended.
func (s *service) stop() (err error) {
	if s.done != nil {
		s.cancel(ps.ErrSimulatedCrash)
		<-s.done
	}
	err, *s = s.err, service{}
	return err
}

// obey starts and stops what a notice asks for.
func (g *guest) obey(n notice, l *link, owner launcher.Task) error {
	if n.Cluster.ID != g.cluster {
		g.stop()
		g.cluster = n.Cluster.ID
	}
	if n.Address == "" {
		return nil
	}
	if err := g.open(); err != nil {
		return err
	}
	addresses := slices.Concat([]string{n.Address}, n.Cluster.Replicas)
	if reached := atHost(hostOf(l.RemoteAddr()), n.Address); owner.Node != g.Task.Node && reached != n.Address {
		addresses = append([]string{reached}, addresses...) // this node may lack the network that the others have
	}
	if n.Replica != "" && n.Replica != g.requested && g.replica.name == "" {
		g.requested = n.Replica
		g.replica.start(n.Replica, func(ctx context.Context) error { return g.replicate(ctx, n, hostOf(l.LocalAddr()), addresses) })
	}
	if g.client != nil && !slices.Equal(addresses, g.addresses) && !g.learn() {
		g.stopWorkers()
	}
	g.addresses = addresses
	if g.client != nil {
		return nil
	}
	cl, err := client.Dial(strings.Join(addresses, ","), client.Options{Keys: g.ring})
	if err == nil {
		g.client = cl
		g.workers.start("workers", func(ctx context.Context) error { return g.work(ctx, cl, n) })
	}
	return err
}

// learn reports whether the workers' client has found out that the replicas have changed.
func (g *guest) learn() bool {
	ctx, cancel := context.WithTimeout(context.Background(), writeLimit)
	defer cancel()
	_, err := g.client.Cluster(ctx)
	if err != nil {
		g.log.Warn("the known coordinators do not answer", zap.Error(err))
	}
	return err == nil
}

// open opens the cache and the log. Each task has its own log, because appending from
// several nodes loses lines on NFS.
func (g *guest) open() (err error) {
	if g.cache == nil {
		if g.cache, err = openCache(os.TempDir()); err != nil {
			return err
		}
	}
	if g.logFile == nil {
		path := filepath.Join(g.Dir, rundir.Tasks, fmt.Sprintf("task-%d.jsonl", g.Task.Number))
		if g.logFile, err = os.OpenFile(path, os.O_APPEND|os.O_CREATE|os.O_WRONLY, 0o666); err != nil {
			return fmt.Errorf("open the log in %s: %w", platform.Quote(filepath.Dir(path)), withoutPath(err))
		}
		g.log = zap.New(zapcore.NewCore(logs.JSON(), zapcore.Lock(g.logFile), zapcore.InfoLevel))
	}
	return nil
}

// work runs as many workers as the owner, if this task has the cores.
func (g *guest) work(ctx context.Context, cl *client.Client, n notice) error {
	cores := runtime.GOMAXPROCS(0)
	workers := cmp.Or(g.Workers, max(1, min(n.Workers, cores)))
	group, ctx := errgroup.WithContext(ctx)
	group.Go(func() error { cl.KeepUp(ctx); return nil })
	for range workers {
		// The run's key covers the names that begin with its own.
		id := fmt.Sprintf("%s-task%d-%s", runs.ReplicaID, g.Task.Number, strings.ToLower(rand.Text()[:4]))
		cfg := worker.Config{
			ID: id, ClusterName: runs.ClusterName, Threads: cmp.Or(g.Threads, cores/workers, 1), ColocatedWorkerCount: workers,
			Device: g.Device, DeviceNote: func(message string) { g.Say(fmt.Sprintf("note: task %d: %s", g.Task.Number, message)) },
			CacheDir: g.cache.dir, MaxCacheBytes: g.cache.limit, ShardCache: g.cache, FeatureCache: compute.NewFeatureCache(g.FeatureMemory / int64(workers)),
			AllowedDatasetLocations: n.Places, TLSKeys: g.ring, CoordinatorConns: cl.Connections, Log: g.log.With(zap.String("worker", id)),
		}
		group.Go(func() error { return runWorker(ctx, cl, cfg) })
	}
	return group.Wait()
}

func runWorker(ctx context.Context, cl *client.Client, cfg worker.Config) error {
	transport, err := bus.DialWithRetry(ctx, bus.Options{RelayAddresses: cl.Known, ClientName: cfg.ClusterName + " worker " + cfg.ID, TLSKeys: cfg.TLSKeys, WorkerID: cfg.ID, Log: cfg.Log})
	if err != nil {
		return err
	}
	cfg.Transport, cfg.ListenAddress = transport, net.JoinHostPort(transport.LocalIP(), "0")
	w, err := worker.New(cfg)
	if err == nil {
		err = w.Run(ctx)
	}
	return errors.Join(err, transport.Close())
}

// replicate runs a replica at an address of this node, until the owner removes it from the cluster.
func (g *guest) replicate(ctx context.Context, n notice, host string, join []string) (err error) {
	name := n.Replica
	dir, err := os.MkdirTemp("", replicaPrefix(g.Task))
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()
	cfg := coordinator.Config{
		ID: name, Cluster: runs.ClusterName, Release: cli.Release(), Dir: dir, OnePort: true, Listen: net.JoinHostPort(host, "0"),
		Join: join, Places: n.Places, Embedded: &embedded.Options{}, Log: g.log,
	}
	authority, err := keys.OpenAuthority(filepath.Join(g.Dir, rundir.Authority))
	if err == nil {
		err = authority.Provide(filepath.Join(dir, rundir.Key), keys.Identity{Role: keys.Coordinator, Name: name})
	}
	if err == nil {
		cfg.Keys, err = keys.Open(filepath.Join(dir, rundir.Key))
	}
	if err != nil {
		return err
	}
	server, err := coordinator.Open(cfg)
	if err != nil {
		return err
	}
	return server.Run(ctx)
}

// stopReplica notes why a replica has ended by itself.
func (g *guest) stopReplica() {
	if err := g.replica.stop(); err != nil && !errors.Is(err, ps.ErrRemovedFromCluster) {
		g.log.Error("the replica has failed", zap.Error(err))
		g.unfit = err.Error()
	}
}

func (g *guest) stopWorkers() {
	_ = g.workers.stop() // follow reports an error of workers that should run
	if g.client != nil {
		_ = g.client.Close() // it has only read
	}
	g.client = nil
}

// stop leaves the cluster.
func (g *guest) stop() {
	g.stopWorkers()
	_ = g.replica.stop() // nothing depends on it any more
	g.cluster, g.unfit = "", ""
}

func (g *guest) close() (err error) {
	g.stop()
	if g.logFile != nil {
		err = g.logFile.Close()
	}
	if g.cache != nil {
		err = errors.Join(err, g.cache.Trim(0))
	}
	removeDeadReplicas(g.Task)
	return err
}
