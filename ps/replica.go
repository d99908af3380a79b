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
	"convoy/cluster/bus"
	"convoy/cluster/bus/mesh"
	"convoy/cluster/metrics"
	"convoy/cluster/state"
	"convoy/cluster/steptime"
	"convoy/digest"
	"convoy/internal/formats/rundir"
	"convoy/job"
	"convoy/optim"
	"convoy/ps/control"
	"convoy/ps/protocol"
	"convoy/ps/raftnode"
)

// Config sets up a replica.
type Config struct {
	ID        string
	Cluster   string       // the cluster's name
	Release   string       // this program's version
	Page      *api.WebPage // for the cluster's status; may be nil
	Dir       string       // data folder, of this replica only: Raft log, ledgers, checkpoints
	Transport bus.Transport
	Raft      raftnode.Config // its Keys also secure the direct connections to workers
	// Join has gRPC addresses of the cluster that this replica joins. With any, it founds none.
	Join []string
	// Dial connects to another replica's gRPC API.
	Dial func(address string) (grpc.ClientConnInterface, error)
	// Initial returns state 0 of a recipe. It is a pure function.
	Initial func(job.Recipe) (*optim.State, error)
	// Complete sets the parameters that pretrained weights have left absent, as Initial would.
	Complete func(r job.Recipe, params []float32) error
	// Zeros returns a state of the same shape, which checkpoints are read into.
	Zeros func(job.Recipe) (*optim.State, error)
	// Input returns a recipe's input with the defaults of its model, for the cards of checkpoints.
	Input func(job.Recipe) (job.Input, error)
	// Costs returns what the stages of a recipe cost, for the time left. Nil means that they are alike.
	Costs func(job.Recipe) []steptime.Cost
	// Fits returns an error if the coordinator id, with this much memory in bytes, has no
	// room for a recipe's job. A memory of 0 is unknown. Nil means that every job fits.
	Fits   func(r job.Recipe, id string, memory int64) error
	Memory int64 // bytes that this process may use; 0 means unknown
	// IdleMemory is how many bytes a coordinator needs without jobs.
	IdleMemory int64
	OneJob     bool // the replica exists for one job, and ends if that does not fit
	// ChunkFloats is the size of a chunk on the wire; 0 means the default.
	ChunkFloats int
	// Pool shares out the arithmetic on whole states and gradients; nil means one thread.
	Pool optim.Runner
	// Lacks says what else this replica must have before it may vote, "" for nothing. Nil
	// means that there is nothing else.
	Lacks func() string
	// Fetch copies what this replica's store lacks of a blob from the other replicas. It may be nil.
	Fetch func(ctx context.Context, manifest digest.Sum) error
	// Quarantined, if not nil, is called for each worker that computes wrongly, again and again,
	// and before other workers hear of it. It must not wait.
	Quarantined func(worker, incarnation string)
	Metrics     *metrics.Replica // nil means none
	Log         *zap.Logger
}

// ErrKilled as the cause of Run's context makes a replica stop as a crash would: it does not
// hand leadership over.
var ErrKilled = errors.New("killed")

// Replica is one member of the parameter server. Its parts own their state and offer their
// exported methods through it.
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
	antiEntropy   *antiEntropy
	bootstrapper  *bootstrapper
	peerMonitor   *peerMonitor
	dirtyJobs     dirtyJobSet
	folderCleaner *folderCleaner
	workerMesh    *mesh.Mesh
	messenger     *messenger
	registry      *workerRegistry
	jobs          *jobManager
	removalErrs   chan error // why the cluster continues without this replica
	fatalErrs     chan error // the first error of the disk, which ends the replica
}

// Open starts the replica's Raft node. After it succeeds, call Run.
func Open(cfg Config) (*Replica, error) {
	if err := os.MkdirAll(filepath.Join(cfg.Dir, rundir.Jobs), 0o755); err != nil {
		return nil, fmt.Errorf("data folder: %w; give a folder that this user may write", err)
	}
	if err := removeTemporaryFilesIn(cfg.Dir); err != nil {
		return nil, fmt.Errorf("remove what a crash left behind: %w; give a folder that this user may write", err)
	}
	if cfg.Metrics == nil {
		cfg.Metrics = metrics.NewReplica()
	}
	identity, err := ReadIdentity(cfg.Dir)
	if err != nil {
		return nil, err
	}
	startsOwnCluster := cfg.Raft.Seed != nil || cfg.OneJob
	folderWasUsed := identity.UID != "" || hasJobFolders(cfg.Dir)
	cfg.Raft.Belongs = len(cfg.Join) > 0 || !startsOwnCluster && folderWasUsed
	r := &Replica{
		cfg: cfg, loop: newEventLoop(), changeNotifier: newChangeNotifier(), identity: identityFile{dir: cfg.Dir, overridesUIDInRaftLog: !cfg.OneJob || len(cfg.Join) > 0},
		removalErrs: make(chan error, 2), fatalErrs: make(chan error, 1),
	}
	r.identity.current.Store(&identity)
	r.workerMesh, err = mesh.Open(mesh.Options{Name: bus.ReplicaInbox(cfg.Cluster, cfg.ID), Receive: r.handleMessage, Keys: cfg.Raft.Keys, Log: cfg.Log})
	if err != nil {
		return nil, err
	}
	bus.Show(cfg.Transport, &cfg.Metrics.Process, r.workerMesh)
	r.memberList = &memberList{selfID: cfg.ID, clusterUID: r.UID, dial: cfg.Dial}
	r.memberList.cachedMembers.Store(&[]raftnode.Member{})
	r.ledgers = newLedgerStore(r.loop.ctx, cfg.Dir, r.memberList, r.fail, cfg.Metrics, cfg.Log)
	r.control = control.New(r.handleAppliedEntry, r.ledgers.syncAll)
	r.ledgers.control = r.control
	r.folderCleaner = &folderCleaner{dir: cfg.Dir, control: r.control, loop: r.loop, ledgers: r.ledgers, log: cfg.Log}
	r.node, err = raftnode.Open(cfg.Raft, raftnode.Host{
		ID: cfg.ID, Dir: cfg.Dir, FSM: r.control, Log: cfg.Log, Failed: r.fail, Cluster: r.UID, Identify: r.memberList.identifyPeer,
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

// createComponents makes the parts that need the Raft node.
func (r *Replica) createComponents() {
	started := time.Now()
	clock := func() time.Duration { return time.Since(started) }
	cfg := r.cfg
	r.leadership = &leadership{
		loop: r.loop, node: r.node, members: r.memberList, notifier: r.changeNotifier, control: r.control, isNATSConnected: cfg.Transport.Connected, metrics: cfg.Metrics, log: cfg.Log,
	}
	r.leadership.atomicRole.Store(&raftnode.Role{})
	r.membershipManager = &membershipManager{
		loop: r.loop, node: r.node, members: r.memberList, leadership: r.leadership, refreshMembers: r.refreshMembers, log: cfg.Log,
	}
	r.messenger = &messenger{
		replicaID: cfg.ID, clusterName: cfg.Cluster, transport: cfg.Transport, workerMesh: r.workerMesh, clusterUID: r.control.UID, clock: clock, metrics: cfg.Metrics, log: cfg.Log,
		directPeersByJob: map[string][]mesh.Peer{},
	}
	r.registry = newWorkerRegistry(clock, r.changeNotifier, cfg.Log)
	r.jobLog = &jobEventLog{dir: cfg.Dir, replicaID: cfg.ID, enqueueWrite: r.ledgers.enqueue, isJobDeleted: r.control.Deleted, log: cfg.Log}
	r.checkpointStore = &checkpointStore{
		dir: cfg.Dir, control: r.control, members: r.memberList, jobLog: r.jobLog, metrics: cfg.Metrics, log: cfg.Log,
		folderCleaner: r.folderCleaner, onDamagedFile: r.dirtyJobs.markDamaged, waitsForDiskSpace: !cfg.OneJob,
	}
	r.antiEntropy = &antiEntropy{
		node: r.node, control: r.control, ledgers: r.ledgers, checkpoints: r.checkpointStore, dirtyJobs: &r.dirtyJobs,
		writeIdentityFile: r.writeIdentityFile, describeMissingDatasets: cfg.Lacks, log: cfg.Log,
	}
	r.jobs = newJobManager(driverConfig{
		cfg: cfg, loop: r.loop, clock: clock, members: r.memberList, messenger: r.messenger, handleMessage: r.handleMessage,
		propose: r.leadership.Propose, registry: r.registry, ledgers: r.ledgers, checkpoints: r.checkpointStore, jobLog: r.jobLog,
		notifier: r.changeNotifier, failReplica: r.fail, metrics: cfg.Metrics, log: cfg.Log,
	}, r.control, r.leadership, r.node.Replays)
	r.peerMonitor = newPeerMonitor(cfg, r.node, r.memberList, r.leadership)
	r.statusReporter = &statusReporter{
		cfg: cfg, loop: r.loop, node: r.node, control: r.control, members: r.memberList, leadership: r.leadership, registry: r.registry, jobs: r.jobs,
		peerMonitor: r.peerMonitor, classNames: &classNameCache{dataStoreDir: filepath.Join(cfg.Dir, rundir.Data)},
	}
	r.statusReporter.latestProgress.Store(&progressSnapshot{})
	r.bootstrapper = &bootstrapper{
		cfg: cfg, node: r.node, members: r.memberList, identity: &r.identity,
		policy: protocol.Bootstrap{
			Self: cfg.ID, Addresses: r.node.Self().Address + "/" + r.node.Self().RaftAddress,
			ClusterUID: r.UID(), Restored: cfg.Raft.Seed != nil,
		},
	}
	r.readinessProbe = &readinessProbe{loop: r.loop, node: r.node, members: r.memberList, leadership: r.leadership, notifier: r.changeNotifier, jobs: r.jobs, bootstrapper: r.bootstrapper}
	r.replicaService = &replicaService{
		cfg: cfg, loop: r.loop, node: r.node, control: r.control, members: r.memberList, leadership: r.leadership, messenger: r.messenger,
		registry: r.registry, jobs: r.jobs, ledgers: r.ledgers, checkpoints: r.checkpointStore, jobLog: r.jobLog, antiEntropy: r.antiEntropy,
		bootstrapper: r.bootstrapper, readiness: r.readinessProbe, peerMonitor: r.peerMonitor,
		snapshotLimiter: newSnapshotLimiter(cfg.Memory),
	}
	r.memberList.queryLocalStatus = r.replicaService.Held
	cfg.Metrics.Cluster(r.statusReporter.scrapeMetrics)
}

// UID identifies the cluster, "" while it has no identity. The data folder knows it before
// a leader has said what is committed.
func (r *Replica) UID() string { return r.identity.clusterUID(r.control.UID()) }

// writeIdentityFile writes down whose data folder this is, once the cluster has an identity.
// No other replica can join one without Raft's address, so its folder need not name the cluster.
func (r *Replica) writeIdentityFile() error {
	if r.node.Alone() {
		return nil
	}
	return r.identity.write(Identity{Replica: r.cfg.ID, Cluster: r.cfg.Cluster, UID: r.UID()})
}

// fail ends the replica with an error of its disk. It tries nothing again: after a write or
// an fsync that failed, the content of the disk is unknown until the next start reads it.
func (r *Replica) fail(err error) {
	select {
	case r.fatalErrs <- err:
	default: // it ends already
	}
}

// Run takes part until ctx ends, until the disk fails, or until the cluster has removed
// this replica. The error is then ErrRemoved. A leader first hands leadership over, unless
// the context's cause is ErrKilled.
func (r *Replica) Run(ctx context.Context) error {
	r.jobs.cfg.ChunkFloats = state.ChunkFloatsOn(r.cfg.Transport, r.cfg.ChunkFloats)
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
		err = fatalErr // the other errors follow from it
	}
	if err != nil {
		return fmt.Errorf("replica %s: %w", r.cfg.ID, err)
	}
	return nil
}

// startRemovalWatcher runs a task whose error ends this replica as a removal does.
func (r *Replica) startRemovalWatcher(watch func(context.Context) error) {
	r.loop.goTask(func(ctx context.Context) {
		if err := watch(ctx); err != nil {
			r.removalErrs <- err
		}
	})
}

// runUntilStopped runs the loop and what feeds it. broken is an error of the disk.
func (r *Replica) runUntilStopped(ctx context.Context) (fatalErr, err error) {
	var group errgroup.Group
	loopCtx, stopLoop := context.WithCancel(context.Background())
	r.jobs.reconcileDrivers()
	group.Go(func() error {
		r.loop.run(loopCtx, r.tick, r.changeNotifier.hasPendingChange, r.jobs.stopAllDrivers)
		return nil
	})
	group.Go(func() error { r.watchRaft(loopCtx); return nil })
	watch := &removalWatcher{members: r.memberList, currentLeader: r.leadership.Leader, startedWithJoin: len(r.cfg.Join) > 0}
	r.startRemovalWatcher(watch.run)
	if !r.cfg.OneJob && !r.node.Alone() {
		r.startRemovalWatcher(r.peerMonitor.run)
	}
	r.loop.goTask(func(ctx context.Context) {
		if err := r.bootstrapper.run(ctx); err != nil {
			r.fail(err)
		}
	})
	r.loop.goTask(r.readinessProbe.run)
	r.loop.goTask(r.membershipManager.demoteVotersWithoutLog)
	r.loop.goTask(r.antiEntropy.run)
	r.loop.goTask(r.folderCleaner.run)
	r.loop.goTask(r.node.PaceSnapshots)
	r.loop.goTask(r.membershipManager.watchMovedMembers)
	select {
	case <-ctx.Done():
		if !errors.Is(context.Cause(ctx), ErrKilled) {
			r.leadership.transferToAnyVoter()
		}
	case fatalErr = <-r.fatalErrs:
		r.cfg.Log.Error("this replica stops, the others go on", zap.Error(fatalErr))
		r.leadership.transferToAnyVoter()
	case err = <-r.removalErrs:
	}
	stopLoop()
	return fatalErr, errors.Join(err, group.Wait())
}
