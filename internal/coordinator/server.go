package coordinator

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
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
	"convoy/internal/formats/rundir/folderlock"
	"convoy/internal/numeric/threads"
	"convoy/internal/system/budget"
	"convoy/internal/system/disk"
	"convoy/internal/system/failure"
	"convoy/internal/system/logs"
	"convoy/internal/system/platform"
	"convoy/kernels"
	"convoy/ps"
)

// gracefulStopTimeout is how long calls in progress may continue when the server shuts down. It lets
// short calls finish, and keeps a long download from delaying the shutdown.
const gracefulStopTimeout = 3 * time.Second

// Server is a coordinator: a replica of the parameter server, together with the gRPC services around
// it. Open creates these parts, and Run runs and stops them. Run owns all background goroutines.
type Server struct {
	*serviceBase
	*netEndpoints
	shards          *shardService
	features        *featureCacheService
	crossValidation *crossValidationService
	storage         *storageService
	jobs            *jobService
	keys            *tlsKeyService
	joiner          *clusterJoiner
	grpc            meteredServer
	health          *health.Server
}

// Open locks the data folder, opens the listeners, connects to NATS and opens the replica. After Open
// succeeds, call Run. Run releases everything that Open acquired.
func Open(cfg Config) (_ *Server, err error) {
	cfg, err = cfg.validateAndFillDefaults()
	if err != nil {
		return nil, err
	}
	cfg.Log = cfg.Log.With(zap.String("replica", cfg.ID))
	n := &serviceBase{cfg: cfg, log: cfg.Log, rateLimitedLog: logs.Seldom(cfg.Log, 10*time.Second), measureDisk: cfg.measureDisk, stopping: make(chan struct{})}
	s := &Server{serviceBase: n, netEndpoints: &netEndpoints{serviceBase: n}}
	s.keys = &tlsKeyService{serviceBase: n, tokens: &joinTokenService{serviceBase: n, endpoints: s.netEndpoints}}
	defer func() {
		if err != nil {
			err = errors.Join(err, s.releaseResources())
		}
	}()
	if cfg.Reserve && disk.Release(cfg.ballastFilePath()) {
		s.log.Warn("the disk is full, so its reserve is released", zap.String("advice", disk.Advice))
	}
	unlock, err := folderlock.Take(cfg.Dir)
	if err != nil {
		return nil, err
	}
	s.cleanupFuncs = append(s.cleanupFuncs, unlock)
	// The log's folder may be a link to another disk. A local run can be repeated, so package train only warns.
	if !cfg.InProcess && slices.ContainsFunc([]string{cfg.Dir, filepath.Join(cfg.Dir, rundir.Raft)}, platform.RefusesFolderSync) {
		return nil, failure.Usagef("%s: %s: %s", platform.Quote(cfg.Dir), disk.UnsyncedLog, disk.UnsyncedLogAdvice)
	}
	if err := cfg.restrictFolderPermissions(); err != nil {
		return nil, err
	}
	if err := cfg.becomeSoleMemberOnResume(); err != nil {
		return nil, err
	}
	if err := s.keys.checkOwnTLSKey(); err != nil {
		return nil, err
	}
	if s.shards, err = openShardService(n); err != nil {
		return nil, err
	}
	s.features = openFeatureCacheService(s.shards)
	s.storage = &storageService{serviceBase: n, shards: s.shards, jobDiskUsageCache: jobDiskUsageCache{bytesByJobEnd: map[jobEnd]int64{}}}
	s.jobs = &jobService{serviceBase: n, shards: s.shards, storage: s.storage}
	s.crossValidation = newCrossValidationService(s.jobs, s.features)
	raft, err := s.openListeners()
	if err != nil {
		return nil, err
	}
	s.peerConns = &connPool{dial: s.cfg.dialCoordinator, keyRing: s.cfg.Keys, clusterUID: s.clusterUID}
	s.cleanupFuncs = append(s.cleanupFuncs, s.peerConns.close)
	if s.cfg.restoredFSMSnapshot, err = s.cfg.loadRestoredState(); err != nil {
		return nil, err
	}
	s.joiner = &clusterJoiner{n, s.grpcListener}
	if err := s.joiner.checkFolderAndJoin(raft); err != nil {
		return nil, err
	}
	if err := s.openBusTransport(); err != nil {
		return nil, err
	}
	s.cfg.describeMissingShards, s.cfg.fetchMissingShards, s.cfg.onWorkerQuarantined = s.shards.describeMissingShards, s.shards.fetchMissingManifestAndShards, s.features.onWorkerQuarantined
	open := s.cfg.openReplica
	if open == nil {
		// Only a real replica gets a thread pool. The pool's threads spin on the clock, which would
		// stop the fake clock of a test.
		pool := kernels.NewPool(threads.Cores())
		s.cleanupFuncs = append(s.cleanupFuncs, func() error { pool.Close(); return nil })
		s.cfg.threadPool = pool
		open = openReplica
	}
	if s.replica, err = open(s.cfg, raft, s.peerConns); err != nil {
		return nil, fmt.Errorf("coordinator %s: %w", s.cfg.ID, err)
	}
	s.initGRPCServer()
	cfg.Metrics.RegisterDiskMetrics(cfg.measureDisk)
	if cfg.Keys != nil {
		cfg.Metrics.RegisterTLSKeyExpiry(cfg.Keys.SavedExpires)
	}
	return s, nil
}

func (s *Server) initGRPCServer() {
	f := &leaderForwarder{selfID: s.cfg.ID, replica: s.replica, getConn: s.peerConns.getConn, leaderWaitTimeout: s.cfg.LeaderWait, stopping: s.stopping}
	interceptor := &callInterceptor{s.serviceBase}
	calls := logging.LoggerFunc(interceptor.logCall)
	finished := []logging.Option{logging.WithLogOnEvents(logging.FinishCall), logging.WithLevels(logLevelForCode)}
	panics := recovery.WithRecoveryHandlerContext(interceptor.handlePanic)
	memory := &callMemory{coordinatorID: s.cfg.ID, budget: budget.Process(), log: s.rateLimitedLog}
	s.grpc = meteredServer{memory: memory, Server: grpc.NewServer(append(memory.serverOptions(s.cfg.Keys.Credentials(s.onPeerTLSKeyRejected)),
		grpc.MaxRecvMsgSize(maxGRPCMessageBytes), grpc.MaxSendMsgSize(maxGRPCMessageBytes),
		grpc.KeepaliveParams(keepalive.ServerParameters{Time: 10 * time.Second, Timeout: 5 * time.Second}),
		grpc.KeepaliveEnforcementPolicy(keepalive.EnforcementPolicy{MinTime: 5 * time.Second, PermitWithoutStream: true}),
		grpc.ConnectionTimeout(10*time.Second), grpc.InTapHandle(interceptor.admitCall),
		grpc.StatsHandler(rejectedRPCCounter{s.cfg.Metrics}),
		grpc.ChainUnaryInterceptor(
			logging.UnaryServerInterceptor(calls, finished...), recovery.UnaryServerInterceptor(panics), s.checkClusterUIDUnary, f.interceptUnary, interceptor.authorizeUnary),
		grpc.ChainStreamInterceptor(
			logging.StreamServerInterceptor(calls, finished...), recovery.StreamServerInterceptor(panics), s.checkClusterUIDStream, f.interceptStream, interceptor.authorizeStream),
	)...)}
	api.RegisterJobsServer(s.grpc, s.jobs)
	api.RegisterExperimentsServer(s.grpc, s.jobs)
	api.RegisterControlsServer(s.grpc, s.jobs)
	api.RegisterOperationsServer(s.grpc, &operationsService{serviceBase: s.serviceBase, shards: s.shards, endpoints: s.netEndpoints})
	api.RegisterDisksServer(s.grpc, s.shards)
	api.RegisterReplicasServer(s.grpc, s.replica)
	api.RegisterStorageServer(s.grpc, s.storage)
	api.RegisterKeysServer(s.grpc, s.keys)
	api.RegisterTokensServer(s.grpc, s.keys.tokens)
	api.RegisterPeopleServer(s.grpc, s.keys.tokens)
	api.RegisterShardsServer(s.grpc, s.shards)
	api.RegisterExamplesServer(s.grpc, &datasetExampleService{shards: s.shards})
	api.RegisterPlacesServer(s.grpc, externalDatasetService{jobService: s.jobs})
	api.RegisterFeaturesServer(s.grpc, s.features)
	api.RegisterSwarmsServer(s.grpc, newSwarmService(s.serviceBase, s.features))
	api.RegisterFoldsServer(s.grpc, s.crossValidation)
	api.RegisterFileNamesServer(s.grpc, s.shards)
	api.RegisterPatchesServer(s.grpc, s.shards)
	s.health = health.NewServer()
	s.health.SetServingStatus("", grpc_health_v1.HealthCheckResponse_NOT_SERVING)
	grpc_health_v1.RegisterHealthServer(s.grpc, s.health)
	reflection.Register(s.grpc)
}

// Run serves until ctx ends or a component fails. Call it once. It returns after all its goroutines
// have ended, and unlocks the data folder. If the context's cause is ps.ErrKilled, Run simulates a
// crash: it does not transfer leadership, and does not wait for calls in progress.
func (s *Server) Run(ctx context.Context) error {
	// The multiplexed port must outlive the replica, which needs Raft and NATS to transfer leadership.
	if s.portMux != nil {
		open, shut := context.WithCancel(context.Background())
		var serving sync.WaitGroup
		serving.Go(func() { s.portMux.Serve(open) })
		s.cleanupFuncs = append(s.cleanupFuncs, func() error { shut(); serving.Wait(); return nil })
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
		if err := s.grpc.Serve(s.grpcListener); err != nil && ctx.Err() == nil {
			return fmt.Errorf("coordinator %s: serve gRPC: %w", s.cfg.ID, err)
		}
		return nil
	})
	group.Go(func() error { return s.shards.runShardAntiEntropy(ctx) })
	group.Go(func() error { s.features.runCacheCleanup(ctx); return nil })
	group.Go(func() error { s.crossValidation.runPredictionTasks(ctx); return nil })
	group.Go(func() error { s.watchHealth(ctx); return nil })
	if s.cfg.Keys != nil {
		group.Go(func() error { return s.keys.runKeyMaintenance(ctx) })
	}
	if s.healthListener != nil {
		group.Go(func() error { s.serveHealthWithoutKeys(ctx); return nil })
	}
	if s.cfg.restoredFSMSnapshot != nil {
		group.Go(func() error { return s.joiner.confirmLeaderHasSameBackup(ctx) })
	}
	if !s.cfg.InProcess {
		group.Go(func() error { s.jobs.logFaultTolerance(ctx); return nil })
		group.Go(func() error { s.storage.monitorDiskSpace(ctx); return nil })
		group.Go(func() error { s.shards.runFileNamesAntiEntropy(ctx); return nil })
		group.Go(func() error { s.storage.runGarbageCollector(ctx); return nil })
		group.Go(func() error { s.jobs.runWebhookNotifier(ctx); return nil })
	}
	group.Go(func() error {
		<-ctx.Done()
		s.stopGRPCServer(!errors.Is(context.Cause(ctx), ps.ErrSimulatedCrash))
		return nil
	})
	s.log.Info("serving", zap.String("address", s.Addr()), zap.String("path", s.cfg.Dir))
	err := group.Wait()
	if _, absent := os.Stat(s.cfg.ballastFilePath()); platform.Full(err) && absent == nil {
		err = fmt.Errorf("%w; it has a reserve and can start on the full disk; then %s", err, disk.Advice)
	}
	return errors.Join(err, s.releaseResources())
}

// watchHealth updates the gRPC health service until ctx ends. The coordinator as a whole is healthy
// while its replica is ready. The Jobs service is healthy whenever a leader is known.
func (s *Server) watchHealth(ctx context.Context) {
	for range watchChanges(ctx, s.replica.Changed) {
		leader, _, _ := s.replica.Leader()
		s.health.SetServingStatus("", servingStatus(s.replica.NotReadyReason() == ""))
		s.health.SetServingStatus(api.Jobs_ServiceDesc.ServiceName, servingStatus(leader != ""))
	}
}

func servingStatus(isServing bool) grpc_health_v1.HealthCheckResponse_ServingStatus {
	if isServing {
		return grpc_health_v1.HealthCheckResponse_SERVING
	}
	return grpc_health_v1.HealthCheckResponse_NOT_SERVING
}

// stopGRPCServer shuts the gRPC server down. In a graceful stop, calls that are waiting tell their
// clients to retry at another coordinator, and other calls get gracefulStopTimeout to finish.
func (s *Server) stopGRPCServer(gracefully bool) {
	s.health.Shutdown()
	close(s.stopping)
	if !gracefully {
		s.grpc.Stop()
		return
	}
	late := time.AfterFunc(gracefulStopTimeout, s.grpc.Stop)
	defer late.Stop()
	s.grpc.GracefulStop()
}

func (s *Server) releaseResources() error {
	var errs []error
	for _, release := range slices.Backward(s.cleanupFuncs) {
		errs = append(errs, release())
	}
	s.cleanupFuncs = nil
	return errors.Join(errs...)
}
