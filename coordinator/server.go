package coordinator

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"sync"
	"time"

	"github.com/grpc-ecosystem/go-grpc-middleware/v2/interceptors/logging"
	"github.com/grpc-ecosystem/go-grpc-middleware/v2/interceptors/recovery"
	"go.uber.org/zap"
	"golang.org/x/sync/errgroup"
	"google.golang.org/grpc"
	"google.golang.org/grpc/health"
	"google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/keepalive"
	"google.golang.org/grpc/reflection"

	"convoy/api"
	"convoy/internal/formats/rundir"
	"convoy/internal/numeric/threads"
	"convoy/internal/system/disk"
	"convoy/internal/system/logs"
	"convoy/internal/system/platform"
	"convoy/kernels"
	"convoy/ps"
)

// stopLimit is how long calls under way may take when the server stops.
const stopLimit = 3 * time.Second

// Server is a coordinator: a replica with its services. It opens, runs and stops them.
type Server struct {
	*node
	*links
	shards   *shardService
	features *featureService
	folds    *foldService
	storage  *storageService
	jobs     *jobService
	keys     *keyService
	joiner   *joiner
	grpc     *grpc.Server
	health   *health.Server
}

// Open locks the run folder, opens the listeners, connects to NATS and opens the replica.
// After Open succeeds, call Run. Run releases everything that Open acquired.
func Open(cfg Config) (_ *Server, err error) {
	cfg, err = cfg.checked()
	if err != nil {
		return nil, err
	}
	cfg.Log = cfg.Log.With(zap.String("replica", cfg.ID))
	n := &node{cfg: cfg, log: cfg.Log, seldom: logs.Seldom(cfg.Log, 10*time.Second), space: cfg.space, stopping: make(chan struct{})}
	s := &Server{node: n, links: &links{node: n}}
	s.keys = &keyService{node: n, tokens: &tokenService{node: n, links: s.links}}
	defer func() {
		if err != nil {
			err = errors.Join(err, s.releaseAll())
		}
	}()
	if cfg.Reserve && disk.Release(cfg.reservePath()) {
		s.log.Warn("the disk is full, so its reserve is released", zap.String("advice", disk.Advice))
	}
	unlock, err := rundir.LockFolder(cfg.Dir)
	if err != nil {
		return nil, err
	}
	s.release = append(s.release, unlock)
	if err := cfg.closeFolder(); err != nil {
		return nil, err
	}
	if err := cfg.forgetTasks(); err != nil {
		return nil, err
	}
	if err := s.keys.openKeys(); err != nil {
		return nil, err
	}
	if s.shards, err = openShards(n); err != nil {
		return nil, err
	}
	s.features = openFeatures(s.shards)
	s.storage = &storageService{node: n, shards: s.shards, sizes: jobSizes{bytes: map[uint64]int64{}}}
	s.jobs = &jobService{node: n, shards: s.shards, storage: s.storage}
	s.folds = newFoldService(s.jobs, s.features)
	raft, err := s.openListeners()
	if err != nil {
		return nil, err
	}
	s.conns = &connections{dial: s.cfg.dial, keys: s.cfg.Keys, uid: s.uid}
	s.release = append(s.release, s.conns.close)
	if s.cfg.seed, err = s.cfg.openRestored(); err != nil {
		return nil, err
	}
	s.joiner = &joiner{n, s.listener}
	if err := s.joiner.prepareFolder(raft); err != nil {
		return nil, err
	}
	if err := s.openCarrier(); err != nil {
		return nil, err
	}
	s.cfg.lacks, s.cfg.fetch, s.cfg.quarantined = s.shards.lackingShards, s.shards.completeSet, s.features.quarantined
	open := s.cfg.open
	if open == nil {
		// Only a real replica gets a pool. Its threads poll the clock, so a test's fake clock would stop.
		pool := kernels.NewPool(threads.Cores())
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

func (s *Server) newGRPC() {
	f := &forwarder{id: s.cfg.ID, replica: s.replica, conn: s.conns.to, wait: s.cfg.LeaderWait, stopping: s.stopping}
	g := &guard{s.node}
	calls := logging.LoggerFunc(g.logCall)
	finished := []logging.Option{logging.WithLogOnEvents(logging.FinishCall), logging.WithLevels(callLevel)}
	panics := recovery.WithRecoveryHandlerContext(g.recovered)
	data := newDownloads(maxDownloads)
	s.grpc = grpc.NewServer(
		grpc.MaxRecvMsgSize(maxMessage), grpc.MaxSendMsgSize(maxMessage),
		grpc.KeepaliveParams(keepalive.ServerParameters{Time: 10 * time.Second, Timeout: 5 * time.Second}),
		grpc.KeepaliveEnforcementPolicy(keepalive.EnforcementPolicy{MinTime: 5 * time.Second, PermitWithoutStream: true}),
		grpc.Creds(s.cfg.Keys.Credentials(s.refusedKey)), grpc.ConnectionTimeout(10*time.Second), grpc.InTapHandle(g.admit),
		grpc.StatsHandler(refusals{s.cfg.Metrics}), grpc.ForceServerCodecV2(data),
		grpc.ChainUnaryInterceptor(data.limit,
			logging.UnaryServerInterceptor(calls, finished...), recovery.UnaryServerInterceptor(panics), s.ownClusterUnary, f.unary, g.guardUnary),
		grpc.ChainStreamInterceptor(
			logging.StreamServerInterceptor(calls, finished...), recovery.StreamServerInterceptor(panics), s.ownClusterStream, f.stream, g.guardStream),
	)
	api.RegisterJobsServer(s.grpc, s.jobs)
	api.RegisterExperimentsServer(s.grpc, s.jobs)
	api.RegisterOperationsServer(s.grpc, &operationsService{node: s.node, shards: s.shards, links: s.links})
	api.RegisterDisksServer(s.grpc, s.shards)
	api.RegisterReplicasServer(s.grpc, s.replica)
	api.RegisterStorageServer(s.grpc, s.storage)
	api.RegisterKeysServer(s.grpc, s.keys)
	api.RegisterTokensServer(s.grpc, s.keys.tokens)
	api.RegisterPeopleServer(s.grpc, s.keys.tokens)
	api.RegisterShardsServer(s.grpc, s.shards)
	api.RegisterExamplesServer(s.grpc, &exampleService{shards: s.shards})
	api.RegisterPlacesServer(s.grpc, placeService{jobService: s.jobs})
	api.RegisterFeaturesServer(s.grpc, s.features)
	api.RegisterSwarmsServer(s.grpc, newSwarmService(s.node, s.features))
	api.RegisterFoldsServer(s.grpc, s.folds)
	api.RegisterFileNamesServer(s.grpc, s.shards)
	api.RegisterPatchesServer(s.grpc, s.shards)
	s.health = health.NewServer()
	s.health.SetServingStatus("", grpc_health_v1.HealthCheckResponse_NOT_SERVING)
	grpc_health_v1.RegisterHealthServer(s.grpc, s.health)
	reflection.Register(s.grpc)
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
	group.Go(func() error { return s.shards.completeShards(ctx) })
	group.Go(func() error { s.features.tidy(ctx); return nil })
	group.Go(func() error { s.folds.run(ctx); return nil })
	group.Go(func() error { s.watchHealth(ctx); return nil })
	if s.cfg.Keys != nil {
		group.Go(func() error { return s.keys.tendKeys(ctx) })
	}
	if s.cfg.seed != nil {
		group.Go(func() error { return s.joiner.confirmRestored(ctx) })
	}
	if !s.cfg.InProcess {
		group.Go(func() error { s.jobs.watchVoters(ctx); return nil })
		group.Go(func() error { s.storage.watchSpace(ctx); return nil })
		group.Go(func() error { s.shards.completeNames(ctx); return nil })
		group.Go(func() error { s.storage.cleanUp(ctx); return nil })
		group.Go(func() error { s.jobs.reportEnds(ctx); return nil })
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
