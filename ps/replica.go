package ps

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"go.uber.org/zap"
	"golang.org/x/sync/errgroup"
	"google.golang.org/grpc"

	"convoy/api"
	"convoy/digest"
	"convoy/internal/cluster/bus"
	"convoy/internal/cluster/bus/mesh"
	"convoy/internal/cluster/metrics"
	"convoy/internal/cluster/state"
	"convoy/internal/cluster/steptime"
	"convoy/internal/formats/rundir"
	"convoy/job"
	"convoy/optim"
	"convoy/ps/control"
	"convoy/ps/protocol"
	"convoy/ps/raftnode"
)

// Config has the settings of one parameter server replica, and the callbacks
// through which the replica uses code outside this package. Open takes it.
type Config struct {
	// ReplicaID is this replica's name, unique in its cluster. It is also the
	// replica's Raft server ID.
	ReplicaID string
	// ClusterName is the name that the operator gave the cluster. The subjects of
	// the message bus contain it.
	ClusterName string
	// ReleaseVersion is the version of this program, which the cluster status shows.
	ReleaseVersion string
	// WebUI describes this coordinator's web UI, for the cluster status. It may
	// be nil.
	WebUI *api.WebPage
	// DataDir is the data folder, with the Raft log, the job ledgers and the
	// checkpoints. No other replica may use the same folder.
	DataDir   string
	Transport bus.Transport
	// Raft configures the Raft node. Its TLS keys also secure the replica's
	// direct TCP connections to workers.
	Raft raftnode.Config
	// JoinAddresses lists gRPC addresses of coordinators in an existing cluster that
	// this replica should join. If the list is not empty, the replica never
	// bootstraps a new cluster.
	JoinAddresses []string
	// Dial returns a connection to the gRPC API of the replica at address.
	Dial func(address string) (grpc.ClientConnInterface, error)
	// NewInitialState returns the parameters and optimizer slots before a job's first
	// step. The result must depend only on the job's recipe (network,
	// hyperparameters and seed), so that all replicas compute the same state.
	NewInitialState func(job.Recipe) (*optim.State, error)
	// InitNonPretrainedParams initializes the elements of params that the job's pretrained
	// weights did not supply. It gives them the values that Config.NewInitialState
	// would.
	InitNonPretrainedParams func(r job.Recipe, params []float32) error
	// NewZeroState returns a zero-filled training state (parameters and optimizer
	// slots) with the shape that a job's recipe needs. The replica reads
	// checkpoints into such a state.
	NewZeroState func(job.Recipe) (*optim.State, error)
	// ResolveInputPreprocessing returns the input preprocessing settings of a job's recipe, with
	// the model's defaults filled in. The replica writes them into the model
	// card of each checkpoint.
	ResolveInputPreprocessing func(job.Recipe) (job.Input, error)
	// TrainingStageCosts returns the compute cost of each training stage of a job's recipe,
	// which the replica uses to estimate the job's remaining time. If the
	// function is nil, all stages count as equally expensive.
	TrainingStageCosts func(job.Recipe) []steptime.StageCost
	// CheckJobFitsMemory returns an error if the job with recipe r does not fit into the
	// memory of the coordinator named id. memory is that coordinator's limit in
	// bytes, or 0 if unknown. If the function is nil, every job fits.
	CheckJobFitsMemory func(r job.Recipe, id string, memory int64) error
	// MemoryLimitBytes is the number of bytes of memory that this process may use, or 0
	// if unknown.
	MemoryLimitBytes int64
	// BaselineMemoryBytes is the number of bytes of memory that a coordinator process
	// needs while it runs no jobs.
	BaselineMemoryBytes int64
	// SingleJobMode is true if the replica exists only to run a single job, as in
	// local training. Such a replica stops with an error if the job does not
	// fit into its memory.
	SingleJobMode bool
	// HoldsEpochEnd is as in protocol.MachineConfig. It runs on the event loop, so
	// it must not block. It may be nil.
	HoldsEpochEnd func(step int) bool
	// FloatsPerGradientChunk is the number of gradient values that one message carries. 0
	// selects the default.
	FloatsPerGradientChunk int
	// ThreadPool is the thread pool that parallelizes arithmetic on whole parameter
	// and gradient vectors. Nil means one thread.
	ThreadPool optim.Runner
	// DescribeMissingDatasets describes the data stored outside this package, such as dataset
	// shards, that the replica must still fetch before it may become a Raft
	// voter. It returns "" if nothing is missing. The function may be nil.
	DescribeMissingDatasets func() string
	// FetchBlob copies the missing shards of a blob, such as pretrained weights,
	// from other replicas into the local store. manifest is the digest that
	// identifies the blob. The function may be nil.
	FetchBlob func(ctx context.Context, manifest digest.Sum) error
	// OnWorkerQuarantined, if not nil, is called for each worker that the leader has
	// excluded for computing wrong results. It is called repeatedly for the
	// same worker, and the first call precedes any message that tells other
	// workers. It runs on the event loop, so it must not block.
	OnWorkerQuarantined func(worker, incarnation string)
	// Metrics receives the replica's Prometheus metrics. If it is nil, the
	// metrics are not exported.
	Metrics *metrics.Replica
	Log     *zap.Logger
}

// ErrSimulatedCrash simulates a crash. If it is the cancellation cause of the context
// passed to Replica.Run, a leader stops without first transferring Raft
// leadership.
var ErrSimulatedCrash = errors.New("killed")

// Replica is one member of the Raft-replicated parameter server. Replica itself
// only creates, connects and stops its components, and routes events to them.
// Each component owns its state, and the embedded components provide most of
// Replica's exported methods. Those methods are safe for concurrent use.
type Replica struct {
	*memberList
	*leadership
	*membershipManager
	*changeNotifier
	*checkpointStore
	*statusReporter
	*replicaService
	*readinessProbe

	cfg           Config
	loop          *eventLoop
	node          *raftnode.Node
	control       *control.FSM
	identity      identityFile
	ledgers       *ledgerStore
	jobLog        *jobEventLog
	antiEntropy   *jobFileAntiEntropy
	bootstrapper  *bootstrapper
	peerMonitor   *peerMonitor
	dirtyJobs     dirtyJobSet
	folderCleaner *jobFolderCleaner
	workerMesh    *mesh.Mesh
	messenger     *messenger
	registry      *workerRegistry
	jobs          *jobManager
	// removedFromClusterErrs receives an error from a background task that finds that the
	// cluster continues without this replica. Run then returns that error.
	removedFromClusterErrs chan error
	// fatalErrs holds the first unrecoverable error, such as a failed disk
	// write. Run then stops the replica and returns that error.
	fatalErrs chan error
}

// Open prepares the data folder, starts the replica's Raft node and creates its
// components. After Open succeeds, call Run, which releases those resources
// when it returns.
func Open(cfg Config) (*Replica, error) {
	if err := os.MkdirAll(filepath.Join(cfg.DataDir, rundir.Jobs), 0o755); err != nil {
		return nil, fmt.Errorf("data folder: %w; give a folder that this user may write", err)
	}
	if err := removeTemporaryFilesIn(cfg.DataDir); err != nil {
		return nil, fmt.Errorf("remove what a crash left behind: %w; give a folder that this user may write", err)
	}
	if cfg.Metrics == nil {
		cfg.Metrics = metrics.NewReplica()
	}
	identity, err := ReadIdentity(cfg.DataDir)
	if err != nil {
		return nil, err
	}
	startsOwnCluster := cfg.Raft.InitialFSMSnapshot != nil || cfg.SingleJobMode
	folderWasUsed := func() bool { return identity.ClusterUID != "" || hasJobFolders(cfg.DataDir) }
	cfg.Raft.ClusterExists = len(cfg.JoinAddresses) > 0 || !startsOwnCluster && folderWasUsed()
	r := &Replica{
		cfg: cfg, loop: newEventLoop(), changeNotifier: newChangeNotifier(), identity: identityFile{dataDir: cfg.DataDir, overridesUIDInRaftLog: !cfg.SingleJobMode || len(cfg.JoinAddresses) > 0},
		removedFromClusterErrs: make(chan error, 2), fatalErrs: make(chan error, 1),
	}
	r.identity.current.Store(&identity)
	r.workerMesh, err = mesh.Open(mesh.Options{SelfName: bus.ReplicaInboxSubject(cfg.ClusterName, cfg.ReplicaID), OnMessage: r.handleMessage, TLSKeys: cfg.Raft.TLSKeyRing, Log: cfg.Log})
	if err != nil {
		return nil, err
	}
	bus.RegisterMetrics(cfg.Transport, &cfg.Metrics.Process, r.workerMesh)
	r.memberList = &memberList{selfID: cfg.ReplicaID, clusterUID: r.ClusterUID, dial: cfg.Dial}
	r.memberList.cachedMembers.Store(&[]raftnode.Member{})
	r.ledgers = newLedgerStore(r.loop.tasksCtx, cfg.DataDir, r.memberList, r.fail, cfg.Metrics, cfg.Log)
	r.ledgers.keepsOpen = cfg.HoldsEpochEnd != nil
	r.control = control.New(r.handleAppliedEntry, r.ledgers.syncAll)
	r.ledgers.control = r.control
	r.folderCleaner = &jobFolderCleaner{dataDir: cfg.DataDir, control: r.control, loop: r.loop, ledgers: r.ledgers, log: cfg.Log}
	r.node, err = raftnode.Open(cfg.Raft, raftnode.Environment{
		NodeID: cfg.ReplicaID, DataDir: cfg.DataDir, FSM: r.control, Logger: cfg.Log, OnWriteFailure: r.fail, ClusterID: r.ClusterUID, IdentifyPeer: r.memberList.identifyPeer,
	})
	if err != nil {
		return nil, errors.Join(err, r.ledgers.close(), r.workerMesh.Close())
	}
	if err := r.ledgers.enqueueAndWait(r.folderCleaner.removeTemporaryFiles); err != nil {
		cfg.Log.Warn("temporary files not removed", zap.Error(err))
	}
	r.memberList.node = r.node
	r.memberList.refresh()
	r.createComponents()
	return r, nil
}

// createComponents creates and connects the replica's components that depend on
// the Raft node. Open calls it once, after opening the node.
func (r *Replica) createComponents() {
	started := time.Now()
	clock := func() time.Duration { return time.Since(started) }
	cfg := r.cfg
	r.leadership = &leadership{
		loop: r.loop, node: r.node, members: r.memberList, notifier: r.changeNotifier, control: r.control, isNATSConnected: cfg.Transport.Connected, metrics: cfg.Metrics, log: cfg.Log,
	}
	r.leadership.atomicRole.Store(&raftnode.LeadershipState{})
	r.membershipManager = &membershipManager{
		loop: r.loop, node: r.node, members: r.memberList, leadership: r.leadership, refreshMembers: r.refreshMembers, log: cfg.Log,
	}
	r.messenger = &messenger{
		replicaID: cfg.ReplicaID, clusterName: cfg.ClusterName, transport: cfg.Transport, workerMesh: r.workerMesh, clusterUID: r.control.ClusterUID, clock: clock, metrics: cfg.Metrics, log: cfg.Log,
		directPeersByJob: map[string][]mesh.Peer{},
	}
	r.registry = newWorkerRegistry(clock, r.changeNotifier, cfg.Log)
	r.jobLog = &jobEventLog{dataDir: cfg.DataDir, replicaID: cfg.ReplicaID, enqueueWrite: r.ledgers.enqueue, isJobDeleted: r.control.IsJobDeleted, log: cfg.Log}
	r.checkpointStore = &checkpointStore{
		dataDir: cfg.DataDir, control: r.control, members: r.memberList, jobLog: r.jobLog, metrics: cfg.Metrics, log: cfg.Log,
		folderCleaner: r.folderCleaner, onDamagedFile: r.dirtyJobs.markDamaged, waitsForDiskSpace: !cfg.SingleJobMode,
	}
	r.antiEntropy = &jobFileAntiEntropy{
		node: r.node, control: r.control, ledgers: r.ledgers, checkpoints: r.checkpointStore, dirtyJobs: &r.dirtyJobs,
		writeIdentityFile: r.writeIdentityFile, describeMissingDatasets: cfg.DescribeMissingDatasets, log: cfg.Log,
	}
	r.jobs = newJobManager(jobDriverDeps{
		cfg: cfg, loop: r.loop, clock: clock, members: r.memberList, messenger: r.messenger, handleMessage: r.handleMessage,
		propose: r.leadership.Propose, registry: r.registry, ledgers: r.ledgers, checkpoints: r.checkpointStore, jobLog: r.jobLog,
		notifier: r.changeNotifier, failReplica: r.fail, metrics: cfg.Metrics, log: cfg.Log,
	}, r.control, r.leadership, r.node.HasUnreplayedCommands)
	r.peerMonitor = newPeerMonitor(cfg, r.node, r.memberList, r.leadership)
	r.statusReporter = &statusReporter{
		cfg: cfg, loop: r.loop, node: r.node, control: r.control, members: r.memberList, leadership: r.leadership, registry: r.registry, jobs: r.jobs,
		peerMonitor: r.peerMonitor, classNames: &classNameCache{dataStoreDir: filepath.Join(cfg.DataDir, rundir.Data)},
	}
	r.statusReporter.latestProgress.Store(&jobProgressSnapshot{})
	r.bootstrapper = &bootstrapper{
		cfg: cfg, node: r.node, members: r.memberList, identity: &r.identity,
		policy: protocol.BootstrapDecider{
			Self: cfg.ReplicaID, SelfAddresses: r.node.Self().Address + "/" + r.node.Self().RaftAddress,
			ClusterUID: r.ClusterUID(),
		},
	}
	r.readinessProbe = &readinessProbe{loop: r.loop, node: r.node, members: r.memberList, leadership: r.leadership, notifier: r.changeNotifier, jobs: r.jobs, bootstrapper: r.bootstrapper}
	r.replicaService = &replicaService{
		cfg: cfg, loop: r.loop, node: r.node, control: r.control, members: r.memberList, leadership: r.leadership, messenger: r.messenger,
		registry: r.registry, jobs: r.jobs, ledgers: r.ledgers, checkpoints: r.checkpointStore, jobLog: r.jobLog, antiEntropy: r.antiEntropy,
		bootstrapper: r.bootstrapper, readiness: r.readinessProbe, peerMonitor: r.peerMonitor,
		stateSnapshotLimiter: newTrainStateSnapshotLimiter(cfg.MemoryLimitBytes),
	}
	r.memberList.queryLocalStatus = r.replicaService.Held
	cfg.Metrics.RegisterClusterMetrics(r.statusReporter.clusterMetricsIfLeader)
}

// ClusterUID returns the cluster's unique ID, or "" if the cluster has none yet. After
// a restart, the identity file in the data folder supplies the ID until the
// replica has applied the Raft log.
func (r *Replica) ClusterUID() string { return r.identity.clusterUID(r.control.ClusterUID()) }

// writeIdentityFile records the replica's ID and the cluster's name and UID in
// the data folder, once the cluster has a UID. It writes nothing if this
// replica has no Raft address: no other replica can join such a replica, so its
// folder need not name the cluster.
func (r *Replica) writeIdentityFile() error {
	if r.node.IsStandalone() {
		return nil
	}
	return r.identity.write(Identity{ReplicaID: r.cfg.ReplicaID, ClusterName: r.cfg.ClusterName, ClusterUID: r.ClusterUID()})
}

// fail stops the replica with an unrecoverable error, such as a disk error. It
// does not block. The replica does not retry: after a failed write or fsync,
// the disk's content is unknown until the next start reads it.
func (r *Replica) fail(err error) {
	select {
	case r.fatalErrs <- err:
	default: // an earlier error is already stopping the replica
	}
}

// Run runs the replica until ctx ends, the disk fails, or the cluster removes
// this replica. After a removal, the error wraps ErrRemovedFromCluster. When ctx ends or
// the disk fails, a leader first transfers Raft leadership, unless the
// context's cause is ErrSimulatedCrash.
func (r *Replica) Run(ctx context.Context) error {
	r.jobs.cfg.FloatsPerGradientChunk = state.ChunkFloatsForTransport(r.cfg.Transport, r.cfg.FloatsPerGradientChunk)
	unsubscribe, err := r.messenger.subscribe(r.handleMessage)
	var fatalErr error
	if err == nil {
		fatalErr, err = r.runUntilStopped(ctx)
	} else {
		close(r.loop.done)
	}
	unsubscribe()
	r.loop.cancelTasks(context.Cause(ctx))
	err = errors.Join(err, r.workerMesh.Close(), r.node.Close())
	r.loop.tasks.Wait()
	err = errors.Join(err, r.ledgers.close())
	if fatalErr != nil {
		// Report only the fatal error, because the errors of the shutdown are
		// its consequences.
		err = fatalErr
	}
	if err != nil {
		return fmt.Errorf("replica %s: %w", r.cfg.ReplicaID, err)
	}
	return nil
}

// startSelfRemovalWatcher runs watch in a background task. If watch returns an
// error, the replica concludes that it is not a cluster member any more, and
// Run returns that error.
func (r *Replica) startSelfRemovalWatcher(watch func(context.Context) error) {
	r.loop.goTask(func(ctx context.Context) {
		if err := watch(ctx); err != nil {
			r.removedFromClusterErrs <- err
		}
	})
}

// runUntilStopped starts the event loop and the background tasks, and blocks
// until the replica must stop and the event loop has ended. fatalErr is the
// error passed to Replica.fail, such as a disk error. removalErr reports a removal
// from the cluster.
func (r *Replica) runUntilStopped(ctx context.Context) (fatalErr, removalErr error) {
	var group errgroup.Group
	loopCtx, stopLoop := context.WithCancel(context.Background())
	r.jobs.reconcileDrivers()
	group.Go(func() error {
		r.loop.run(loopCtx, r.tick, r.changeNotifier.hasPendingChange, r.jobs.stopAllDrivers)
		return nil
	})
	group.Go(func() error { r.watchLeaderAndMembers(loopCtx); return nil })
	watch := &selfRemovalWatcher{members: r.memberList, currentLeader: r.leadership.Leader, hasJoinAddresses: len(r.cfg.JoinAddresses) > 0}
	r.startSelfRemovalWatcher(watch.run)
	if !r.cfg.SingleJobMode && !r.node.IsStandalone() {
		r.startSelfRemovalWatcher(r.peerMonitor.run)
	}
	r.loop.goTask(func(ctx context.Context) {
		if removalErr := r.bootstrapper.run(ctx); removalErr != nil {
			r.fail(removalErr)
		}
	})
	r.loop.goTask(r.leadership.upgradeLog)
	r.loop.goTask(r.readinessProbe.run)
	r.loop.goTask(r.membershipManager.demoteVotersWithoutLog)
	r.loop.goTask(r.antiEntropy.run)
	r.loop.goTask(r.folderCleaner.run)
	r.loop.goTask(r.node.TuneSnapshotThreshold)
	r.loop.goTask(r.membershipManager.watchMovedMembers)
	select {
	case <-ctx.Done():
		if !errors.Is(context.Cause(ctx), ErrSimulatedCrash) {
			r.leadership.transferToAnyVoter()
		}
	case fatalErr = <-r.fatalErrs:
		r.cfg.Log.Error("this replica stops, the others go on", zap.Error(fatalErr))
		r.leadership.transferToAnyVoter()
	case removalErr = <-r.removedFromClusterErrs:
	}
	stopLoop()
	return fatalErr, errors.Join(removalErr, group.Wait())
}
