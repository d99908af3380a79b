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
	*members
	*leadership
	*membership
	*notifier
	*checkpoints
	*clusterStatus
	*service
	*readiness

	cfg          Config
	loop         *loop
	node         *raftnode.Node
	control      *control.FSM
	identity     identityFile
	ledgers      *ledgers
	journal      *journal
	completeness *completeness
	arrival      *arrival
	neighbours   *neighbours
	unchecked    unchecked
	folders      *folders
	mesh         *mesh.Mesh
	messenger    *messenger
	fleet        *fleet
	jobs         *jobs
	removed      chan error // why the cluster continues without this replica
	broken       chan error // the first error of the disk, which ends the replica
}

// Open starts the replica's Raft node. After it succeeds, call Run.
func Open(cfg Config) (*Replica, error) {
	if err := os.MkdirAll(filepath.Join(cfg.Dir, rundir.Jobs), 0o755); err != nil {
		return nil, fmt.Errorf("data folder: %w; give a folder that this user may write", err)
	}
	if err := removeTemporaryIn(cfg.Dir); err != nil {
		return nil, fmt.Errorf("remove what a crash left behind: %w; give a folder that this user may write", err)
	}
	if cfg.Metrics == nil {
		cfg.Metrics = metrics.NewReplica()
	}
	identity, err := ReadIdentity(cfg.Dir)
	if err != nil {
		return nil, err
	}
	cfg.Raft.Belongs = len(cfg.Join) > 0 || cfg.Raft.Seed == nil && !cfg.OneJob && (identity.UID != "" || hasJobs(cfg.Dir))
	r := &Replica{
		cfg: cfg, loop: newLoop(), notifier: newNotifier(), identity: identityFile{dir: cfg.Dir, outranks: !cfg.OneJob || len(cfg.Join) > 0},
		removed: make(chan error, 2), broken: make(chan error, 1),
	}
	r.identity.known.Store(&identity)
	r.mesh, err = mesh.Open(mesh.Options{Name: bus.ReplicaInbox(cfg.Cluster, cfg.ID), Receive: r.receive, Keys: cfg.Raft.Keys, Log: cfg.Log})
	if err != nil {
		return nil, err
	}
	bus.Show(cfg.Transport, &cfg.Metrics.Process, r.mesh)
	r.members = &members{self: cfg.ID, uid: r.UID, dial: cfg.Dial}
	r.members.list.Store(&[]raftnode.Member{})
	r.ledgers = newLedgers(r.loop.ctx, cfg.Dir, r.members, r.fail, cfg.Metrics, cfg.Log)
	r.control = control.New(r.applied, r.ledgers.settle)
	r.ledgers.control = r.control
	r.folders = &folders{dir: cfg.Dir, control: r.control, loop: r.loop, ledgers: r.ledgers, log: cfg.Log}
	r.node, err = raftnode.Open(cfg.Raft, raftnode.Host{
		ID: cfg.ID, Dir: cfg.Dir, FSM: r.control, Log: cfg.Log, Failed: r.fail, Cluster: r.UID, Identify: r.members.identify,
	})
	if err != nil {
		return nil, errors.Join(err, r.ledgers.close(), r.mesh.Close())
	}
	if err := r.ledgers.do(r.folders.removeTemporary); err != nil {
		cfg.Log.Warn("temporary files not removed", zap.Error(err))
	}
	r.members.node = r.node
	r.members.refresh()
	r.assemble()
	return r, nil
}

// assemble makes the parts that need the Raft node.
func (r *Replica) assemble() {
	started := time.Now()
	clock := func() time.Duration { return time.Since(started) }
	cfg := r.cfg
	r.leadership = &leadership{
		loop: r.loop, node: r.node, members: r.members, notifier: r.notifier, control: r.control, nats: cfg.Transport.Connected, metrics: cfg.Metrics, log: cfg.Log,
	}
	r.leadership.known.Store(&raftnode.Role{})
	r.membership = &membership{
		loop: r.loop, node: r.node, members: r.members, leadership: r.leadership, refresh: r.refreshMembers, log: cfg.Log,
	}
	r.messenger = &messenger{
		replica: cfg.ID, cluster: cfg.Cluster, carrier: cfg.Transport, mesh: r.mesh, uid: r.control.UID, clock: clock, metrics: cfg.Metrics, log: cfg.Log,
		peers: map[string][]mesh.Peer{},
	}
	r.fleet = newFleet(clock, r.notifier, cfg.Log)
	r.journal = &journal{dir: cfg.Dir, replica: cfg.ID, later: r.ledgers.later, deleted: r.control.Deleted, log: cfg.Log}
	r.checkpoints = &checkpoints{
		dir: cfg.Dir, control: r.control, members: r.members, journal: r.journal, metrics: cfg.Metrics, log: cfg.Log,
		folders: r.folders, damaged: r.unchecked.damaged, waits: !cfg.OneJob,
	}
	r.completeness = &completeness{
		node: r.node, control: r.control, ledgers: r.ledgers, checkpoints: r.checkpoints, unchecked: &r.unchecked,
		identify: r.writeIdentity, more: cfg.Lacks, log: cfg.Log,
	}
	r.jobs = newJobs(shellConfig{
		cfg: cfg, loop: r.loop, clock: clock, members: r.members, messenger: r.messenger, receive: r.receive,
		propose: r.leadership.Propose, fleet: r.fleet, ledgers: r.ledgers, checkpoints: r.checkpoints, journal: r.journal,
		notifier: r.notifier, failed: r.fail, metrics: cfg.Metrics, log: cfg.Log,
	}, r.control, r.leadership, r.node.Replays)
	r.neighbours = newNeighbours(cfg, r.node, r.members, r.leadership)
	r.clusterStatus = &clusterStatus{
		cfg: cfg, loop: r.loop, node: r.node, control: r.control, members: r.members, leadership: r.leadership, fleet: r.fleet, jobs: r.jobs,
		neighbours: r.neighbours, names: &classNames{dir: filepath.Join(cfg.Dir, rundir.Data)},
	}
	r.clusterStatus.activity.Store(&activity{})
	r.arrival = &arrival{
		cfg: cfg, node: r.node, members: r.members, identity: &r.identity,
		rule: protocol.Bootstrap{
			Self: cfg.ID, Addresses: r.node.Self().Address + "/" + r.node.Self().RaftAddress,
			ClusterUID: r.UID(), Restored: cfg.Raft.Seed != nil,
		},
	}
	r.readiness = &readiness{loop: r.loop, node: r.node, members: r.members, leadership: r.leadership, notifier: r.notifier, jobs: r.jobs, arrival: r.arrival}
	r.service = &service{
		cfg: cfg, loop: r.loop, node: r.node, control: r.control, members: r.members, leadership: r.leadership, messenger: r.messenger,
		fleet: r.fleet, jobs: r.jobs, ledgers: r.ledgers, checkpoints: r.checkpoints, journal: r.journal, completeness: r.completeness,
		arrival: r.arrival, readiness: r.readiness, neighbours: r.neighbours,
		sending: newSending(cfg.Memory),
	}
	r.members.held = r.service.Held
	cfg.Metrics.Cluster(r.clusterStatus.scrape)
}

// UID identifies the cluster, "" while it has no identity. The data folder knows it before
// a leader has said what is committed.
func (r *Replica) UID() string { return r.identity.uid(r.control.UID()) }

// writeIdentity writes down whose data folder this is, once the cluster has an identity.
// No other replica can join one without Raft's address, so its folder need not name the cluster.
func (r *Replica) writeIdentity() error {
	if r.node.Alone() {
		return nil
	}
	return r.identity.write(Identity{Replica: r.cfg.ID, Cluster: r.cfg.Cluster, UID: r.UID()})
}

// fail ends the replica with an error of its disk. It tries nothing again: after a write or
// an fsync that failed, the content of the disk is unknown until the next start reads it.
func (r *Replica) fail(err error) {
	select {
	case r.broken <- err:
	default: // it ends already
	}
}

// Run takes part until ctx ends, until the disk fails, or until the cluster has removed
// this replica. The error is then ErrRemoved. A leader first hands leadership over, unless
// the context's cause is ErrKilled.
func (r *Replica) Run(ctx context.Context) error {
	r.jobs.cfg.ChunkFloats = state.ChunkFloatsOn(r.cfg.Transport, r.cfg.ChunkFloats)
	unsubscribe, err := r.messenger.subscribe(r.receive)
	var broken error
	if err == nil {
		broken, err = r.takePart(ctx)
	} else {
		close(r.loop.ended)
	}
	unsubscribe()
	r.loop.stop(context.Cause(ctx))
	err = errors.Join(err, r.mesh.Close(), r.node.Close())
	r.loop.tasks.Wait()
	err = errors.Join(err, r.ledgers.close())
	if broken != nil {
		err = broken // the other errors follow from it
	}
	if err != nil {
		return fmt.Errorf("replica %s: %w", r.cfg.ID, err)
	}
	return nil
}

// watchForRemoval runs a task whose error ends this replica as a removal does.
func (r *Replica) watchForRemoval(watch func(context.Context) error) {
	r.loop.task(func(ctx context.Context) {
		if err := watch(ctx); err != nil {
			r.removed <- err
		}
	})
}

// takePart runs the loop and what feeds it. broken is an error of the disk.
func (r *Replica) takePart(ctx context.Context) (broken, err error) {
	var group errgroup.Group
	loopCtx, stopLoop := context.WithCancel(context.Background())
	r.jobs.follow()
	group.Go(func() error { r.loop.run(loopCtx, r.tick, r.notifier.pending, r.jobs.stopAll); return nil })
	group.Go(func() error { r.followRaft(loopCtx); return nil })
	watch := &removalWatch{members: r.members, leader: r.leadership.Leader, joins: len(r.cfg.Join) > 0}
	r.watchForRemoval(watch.run)
	if !r.cfg.OneJob && !r.node.Alone() {
		r.watchForRemoval(r.neighbours.run)
	}
	r.loop.task(func(ctx context.Context) {
		if err := r.arrival.run(ctx); err != nil {
			r.fail(err)
		}
	})
	r.loop.task(r.readiness.run)
	r.loop.task(r.membership.demoteForgetful)
	r.loop.task(r.completeness.run)
	r.loop.task(r.folders.run)
	r.loop.task(r.node.PaceSnapshots)
	r.loop.task(r.membership.correctAddresses)
	select {
	case <-ctx.Done():
		if !errors.Is(context.Cause(ctx), ErrKilled) {
			r.leadership.handOver()
		}
	case broken = <-r.broken:
		r.cfg.Log.Error("this replica stops, the others go on", zap.Error(broken))
		r.leadership.handOver()
	case err = <-r.removed:
	}
	stopLoop()
	return broken, errors.Join(err, group.Wait())
}
