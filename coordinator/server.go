package coordinator

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"runtime"
	"runtime/debug"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/grpc-ecosystem/go-grpc-middleware/v2/interceptors/logging"
	"github.com/grpc-ecosystem/go-grpc-middleware/v2/interceptors/recovery"
	"go.uber.org/zap"
	"golang.org/x/sync/errgroup"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/health"
	"google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/keepalive"
	"google.golang.org/grpc/reflection"
	"google.golang.org/grpc/status"

	"convoy/api"
	"convoy/data"
	"convoy/digest"
	"convoy/internal/cluster/bus"
	"convoy/internal/cluster/bus/embedded"
	"convoy/internal/cluster/port"
	"convoy/internal/runs/rundir"
	"convoy/internal/system/disk"
	"convoy/internal/system/logs"
	"convoy/internal/system/platform"
	"convoy/kernels"
	"convoy/ps"
)

// stopLimit is how long calls under way may take when the server stops.
const stopLimit = 3 * time.Second

// Server is a coordinator: a replica with everything around it.
type Server struct {
	cfg      Config
	log      *zap.Logger
	seldom   *zap.Logger      // writes each message once in ten seconds, for what strangers can cause
	listener net.Listener     // of gRPC
	port     *port.Port       // nil without keys
	nats     *embedded.Server // nil unless embedded
	store    *data.Store
	shards   *shardService
	sizes    jobSizes
	conns    *connections
	replica  replica
	grpc     *grpc.Server
	health   *health.Server
	digits   digest.Sum                 // of the built-in data set's manifest
	recheck  chan struct{}              // something is to be fetched: see recheckShards
	stopping chan struct{}              // closed when Run begins to stop
	looked   atomic.Pointer[shardsLook] // nil until completeShards has looked
	release  []func() error             // called in reverse order, once everything has stopped
}

// Open locks the run folder, opens the listeners, connects to NATS and opens the replica.
// After Open succeeds, call Run. Run releases everything that Open acquired.
func Open(cfg Config) (_ *Server, err error) {
	cfg, err = cfg.checked()
	if err != nil {
		return nil, err
	}
	cfg.Log = cfg.Log.With(zap.String("replica", cfg.ID))
	s := &Server{cfg: cfg, log: cfg.Log, stopping: make(chan struct{}), recheck: make(chan struct{}, 1), digits: data.Digits().Manifest.Digest()}
	s.seldom = logs.Seldom(s.log, 10*time.Second)
	defer func() {
		if err != nil {
			err = errors.Join(err, s.releaseAll())
		}
	}()
	s.sizes.bytes = map[uint64]int64{}
	if cfg.Reserve && disk.Release(cfg.reservePath()) {
		s.log.Warn("the disk is full, so its reserve is released", zap.String("advice", disk.Advice))
	}
	unlock, err := lockFolder(cfg.Dir)
	if err != nil {
		return nil, err
	}
	s.release = append(s.release, unlock)
	if err := cfg.closeFolder(); err != nil {
		return nil, err
	}
	if err := s.openKeys(); err != nil {
		return nil, err
	}
	if err := s.openStore(); err != nil {
		return nil, err
	}
	raft, err := s.openListeners()
	if err != nil {
		return nil, err
	}
	s.conns = &connections{dial: s.cfg.dial, keys: s.cfg.Keys}
	s.release = append(s.release, s.conns.close)
	if s.cfg.seed, err = s.cfg.openRestored(); err != nil {
		return nil, err
	}
	if err := s.prepareFolder(raft); err != nil {
		return nil, err
	}
	if err := s.openCarrier(); err != nil {
		return nil, err
	}
	s.cfg.lacks = s.lackingShards
	open := s.cfg.open
	if open == nil {
		// Only a real replica gets a pool. Its threads poll the clock, so a test's fake clock would stop.
		pool := kernels.NewPool(runtime.GOMAXPROCS(0))
		s.release = append(s.release, func() error { pool.Close(); return nil })
		s.cfg.pool = pool
		open = openReplica
	}
	if s.replica, err = open(s.cfg, raft, s.conns); err != nil {
		return nil, fmt.Errorf("coordinator %s: %w", s.cfg.ID, err)
	}
	s.newGRPC()
	cfg.Metrics.Disk(cfg.space)
	if cfg.Keys != nil {
		cfg.Metrics.Key(cfg.Keys.SavedExpires)
	}
	return s, nil
}

func (s *Server) openStore() (err error) {
	dir := filepath.Join(s.cfg.Dir, rundir.Data)
	if s.store, err = data.OpenStore(dir); err != nil {
		return err
	}
	s.shards = &shardService{id: s.cfg.ID, store: s.store, missed: s.recheckShards, space: s.cfg.space, committed: s.committedSets, deleted: s.deletedSet, share: s.shareNames}
	return s.store.Sweep() // safe because this process has locked the folder
}

func (s *Server) openListeners() (raft net.Listener, err error) {
	if s.listener, raft, err = s.cfg.openListeners(); err != nil {
		return nil, err
	}
	socket := s.listener
	s.release = append(s.release, func() error { return closeListener(socket) })
	if s.cfg.Keys != nil {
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

func (s *Server) openCarrier() error {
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

func (s *Server) startNATS(o embedded.Options) (err error) {
	o.Keys, o.Log = s.cfg.Keys, cmp.Or(o.Log, s.log)
	if s.cfg.OnePort && !s.cfg.InProcess {
		o.Name, o.ClusterName, o.Advertise, o.Routes = s.cfg.ID, s.cfg.Cluster, s.cfg.Advertise, s.cfg.routes()
	}
	if s.nats, err = embedded.Start(o); err == nil {
		s.release = append(s.release, func() error { s.nats.Shutdown(); return nil })
	}
	return err
}

func (s *Server) newGRPC() {
	f := &forwarder{id: s.cfg.ID, replica: s.replica, conn: s.conns.to, wait: s.cfg.LeaderWait, stopping: s.stopping}
	calls := logging.LoggerFunc(s.logCall)
	finished := []logging.Option{logging.WithLogOnEvents(logging.FinishCall), logging.WithLevels(callLevel)}
	panics := recovery.WithRecoveryHandlerContext(s.recovered)
	s.grpc = grpc.NewServer(
		grpc.MaxRecvMsgSize(maxMessage), grpc.MaxSendMsgSize(maxMessage),
		grpc.KeepaliveParams(keepalive.ServerParameters{Time: 10 * time.Second, Timeout: 5 * time.Second}),
		grpc.KeepaliveEnforcementPolicy(keepalive.EnforcementPolicy{MinTime: 5 * time.Second, PermitWithoutStream: true}),
		grpc.Creds(s.cfg.Keys.Credentials(s.refusedKey)), grpc.ConnectionTimeout(10*time.Second), grpc.InTapHandle(s.admit),
		grpc.StatsHandler(refusals{s.cfg.Metrics}),
		grpc.ChainUnaryInterceptor(
			logging.UnaryServerInterceptor(calls, finished...), recovery.UnaryServerInterceptor(panics), f.unary, s.guardUnary),
		grpc.ChainStreamInterceptor(
			logging.StreamServerInterceptor(calls, finished...), recovery.StreamServerInterceptor(panics), f.stream, s.guardStream),
	)
	jobs := &jobService{Server: s}
	api.RegisterJobsServer(s.grpc, jobs)
	api.RegisterExperimentsServer(s.grpc, jobs)
	api.RegisterOperationsServer(s.grpc, jobs)
	api.RegisterDisksServer(s.grpc, s.shards)
	api.RegisterReplicasServer(s.grpc, s.replica)
	api.RegisterStorageServer(s.grpc, &storageService{Server: s})
	api.RegisterKeysServer(s.grpc, &keyService{Server: s})
	api.RegisterTokensServer(s.grpc, &tokenService{Server: s})
	api.RegisterShardsServer(s.grpc, s.shards)
	api.RegisterFileNamesServer(s.grpc, s.shards)
	s.health = health.NewServer()
	s.health.SetServingStatus("", grpc_health_v1.HealthCheckResponse_NOT_SERVING)
	grpc_health_v1.RegisterHealthServer(s.grpc, s.health)
	reflection.Register(s.grpc)
}

// recovered answers a call whose handler panicked.
func (s *Server) recovered(_ context.Context, p any) error {
	s.log.Error("a call panicked", zap.String("error", fmt.Sprint(p)), zap.ByteString("stack", debug.Stack()))
	return status.Errorf(codes.Internal, "coordinator %s failed inside a call (%v): its log has the stack; please report it", s.cfg.ID, p)
}

// Run serves until ctx ends or a part fails. Call it once. It returns after all its
// goroutines have ended, and releases the run folder. If the context's cause is
// ps.ErrKilled, it stops as a crash would: it hands nothing over and waits for no call.
func (s *Server) Run(ctx context.Context) error {
	if s.port != nil { // it outlasts the replica, which needs Raft and NATS to hand over
		open, shut := context.WithCancel(context.Background())
		var serving sync.WaitGroup
		serving.Go(func() { s.port.Serve(open) })
		s.release = append(s.release, func() error { shut(); serving.Wait(); return nil })
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	group, ctx := errgroup.WithContext(ctx)
	group.Go(func() error {
		defer cancel()
		if err := s.replica.Run(ctx); err != nil && ctx.Err() == nil {
			return err
		}
		return nil
	})
	group.Go(func() error {
		if err := s.grpc.Serve(s.listener); err != nil && ctx.Err() == nil {
			return fmt.Errorf("coordinator %s: serve gRPC: %w", s.cfg.ID, err)
		}
		return nil
	})
	group.Go(func() error { return s.completeShards(ctx) })
	group.Go(func() error { s.watchHealth(ctx); return nil })
	if s.cfg.Keys != nil {
		group.Go(func() error { return s.tendKeys(ctx) })
	}
	if s.cfg.seed != nil {
		group.Go(func() error { return s.confirmRestored(ctx) })
	}
	if !s.cfg.InProcess {
		group.Go(func() error { s.watchVoters(ctx); return nil })
		group.Go(func() error { s.watchSpace(ctx); return nil })
		group.Go(func() error { s.completeNames(ctx); return nil })
		group.Go(func() error { s.cleanUp(ctx); return nil })
		group.Go(func() error { s.reportEnds(ctx); return nil })
	}
	group.Go(func() error {
		<-ctx.Done()
		s.stop(!errors.Is(context.Cause(ctx), ps.ErrKilled))
		return nil
	})
	s.log.Info("serving", zap.String("address", s.Addr()), zap.String("path", s.cfg.Dir))
	err := group.Wait()
	if _, absent := os.Stat(s.cfg.reservePath()); platform.Full(err) && absent == nil {
		err = fmt.Errorf("%w; it has a reserve and can start on the full disk; then %s", err, disk.Advice)
	}
	return errors.Join(err, s.releaseAll())
}

// watchHealth reports the coordinator as serving while its replica is ready. Calls about jobs
// need only a leader.
func (s *Server) watchHealth(ctx context.Context) {
	for range changes(ctx, s.replica.Changed) {
		leader, _, _ := s.replica.Leader()
		s.health.SetServingStatus("", serving(s.replica.Unready() == ""))
		s.health.SetServingStatus(api.Jobs_ServiceDesc.ServiceName, serving(leader != ""))
	}
}

func serving(is bool) grpc_health_v1.HealthCheckResponse_ServingStatus {
	if is {
		return grpc_health_v1.HealthCheckResponse_SERVING
	}
	return grpc_health_v1.HealthCheckResponse_NOT_SERVING
}

// stop ends the gRPC server. If it ends gracefully, waiting calls continue at another
// coordinator, and the others may take until stopLimit.
func (s *Server) stop(gracefully bool) {
	s.health.Shutdown()
	close(s.stopping)
	if !gracefully {
		s.grpc.Stop()
		return
	}
	late := time.AfterFunc(stopLimit, s.grpc.Stop)
	defer late.Stop()
	s.grpc.GracefulStop()
}

func (s *Server) releaseAll() error {
	var errs []error
	for _, release := range slices.Backward(s.release) {
		errs = append(errs, release())
	}
	s.release = nil
	return errors.Join(errs...)
}

// Addr is the address that the gRPC API listens on.
func (s *Server) Addr() string {
	if s.cfg.InProcess {
		return inProcessAddress
	}
	return s.listener.Addr().String()
}

// Advertised is the address at which others reach the gRPC API.
func (s *Server) Advertised() string { return s.cfg.Advertise }

// Dial connects to the gRPC API at an address. A Server without a socket connects to
// itself, whatever the address.
func (s *Server) Dial(ctx context.Context, address string) (net.Conn, error) {
	return s.cfg.dial(ctx, address)
}

// Carrier carries the replica's messages. Workers in the same process use it too.
func (s *Server) Carrier() bus.Carrier { return s.cfg.carrier }

// builtin reports whether every process generates the data of a manifest.
func (s *Server) builtin(sum digest.Sum) bool { return sum == s.digits }
