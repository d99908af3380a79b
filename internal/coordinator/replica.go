package coordinator

import (
	"context"
	"iter"
	"net"

	"convoy/api"
	"convoy/internal/cluster/swarm"
	"convoy/internal/prepare/resolve"
	"convoy/internal/system/host"
	"convoy/models"
	"convoy/ps"
	"convoy/ps/control"
	"convoy/ps/raftnode"
)

// replica is the part of *ps.Replica, the Raft-replicated parameter server, that this package uses.
// Tests replace it with a fake.
type replica interface {
	api.ReplicasServer

	// Run starts the replica's goroutines, and returns after all of them have ended.
	Run(ctx context.Context) error
	// Leader returns the Raft leader's ID and gRPC address, and the term. The strings are empty while
	// no leader is known.
	Leader() (id, address string, term uint64)
	IsLeader() bool
	// ClusterUID returns the cluster's unique ID, or "" while the replica does not know it.
	ClusterUID() string
	// NotReadyReason returns the reason why this replica could not yet take over from a replica that
	// stops. It returns "" if the replica is ready.
	NotReadyReason() string
	// ConfirmLeadership returns nil once a quorum has confirmed that this replica is still the leader. The
	// confirmation starts after the call, so a read of the FSM that follows is linearizable.
	ConfirmLeadership(ctx context.Context) error
	// Propose appends e to the Raft log, and returns once this replica has applied it. Only the leader
	// may call Propose.
	Propose(ctx context.Context, e *api.Entry) error
	// FSM returns Raft's state machine, with the entries that this replica has applied.
	FSM() *control.FSM
	Job(id string) (*api.JobStatus, bool)
	Jobs() []*api.JobRecord
	JobStatusOf(*api.JobRecord) *api.JobStatus
	// Changed returns a channel that is closed at the next change of any job or of the leadership.
	Changed() <-chan struct{}
	ClusterStatus(ctx context.Context) *api.ClusterStatus
	// Members lists the cluster's replicas, sorted by ID. The list is empty until this replica has been
	// added to a cluster.
	Members() []raftnode.Member
	// MemoryLimits returns the memory limit of each coordinator and worker that responds.
	MemoryLimits(ctx context.Context) []ps.ProcessMemoryLimit
	// AddMember, RemoveMember and TransferLeadership return raftnode.ErrNotLeader on a follower. Their
	// other errors are gRPC statuses.
	AddMember(ctx context.Context, m raftnode.Member) error
	RemoveMember(ctx context.Context, id string) error
	TransferLeadership(ctx context.Context, id string) error
	LedgerRows(job string, from uint64) iter.Seq2[*api.LedgerRow, error]
	// TrainStateSwarm returns the swarm through which workers download a job's current training state from
	// each other. The swarm stays valid until ctx ends.
	TrainStateSwarm(ctx context.Context, job string) (*swarm.Swarm, error)
	// NewestCheckpoint returns a job's newest committed checkpoint whose file is on this replica's disk.
	NewestCheckpoint(job string) (path string, record *api.CheckpointRecord, ok bool)
	// RepairCheckpoint fetches the file of a committed checkpoint from another replica.
	RepairCheckpoint(ctx context.Context, record *api.CheckpointRecord) error
	// BestCheckpoint returns the committed checkpoint of a job's best epoch, if its file is on this
	// replica's disk.
	BestCheckpoint(job string) (path string, record *api.CheckpointRecord, ok bool)
}

// watchChanges returns an iterator that yields once immediately, and again whenever the channel from
// changed is closed, until ctx ends. It does not miss a change that happens while the loop's body runs.
func watchChanges(ctx context.Context, changed func() <-chan struct{}) func(func() bool) {
	return func(yield func() bool) {
		for next := changed(); yield(); next = changed() {
			select {
			case <-next:
			case <-ctx.Done():
				return
			}
		}
	}
}

// openReplica opens the parameter server's replica in the data folder.
func openReplica(cfg Config, raftListener net.Listener, p *connPool) (replica, error) {
	members := []raftnode.Member{cfg.selfMember(raftListener)}
	for _, m := range cfg.Members {
		if m.ID != cfg.ID {
			members = append(members, m)
		}
	}
	return ps.Open(ps.Config{
		ReplicaID: cfg.ID, ClusterName: cfg.Cluster, ReleaseVersion: cfg.Release, WebUI: cfg.Page, DataDir: cfg.Dir,
		Transport:              cfg.transport,
		FloatsPerGradientChunk: cfg.ChunkFloats,
		ThreadPool:             cfg.threadPool,
		Raft: raftnode.Config{
			InitialMembers: members, MembersAnnounceAddresses: cfg.OnePort && !cfg.InProcess, InitialFSMSnapshot: cfg.restoredFSMSnapshot, Listener: raftListener, ElectionTimeout: cfg.Election, TLSKeyRing: cfg.Keys,
		},
		JoinAddresses:             cfg.Join,
		OnWorkerQuarantined:       cfg.onWorkerQuarantined,
		DescribeMissingDatasets:   cfg.describeMissingShards,
		FetchBlob:                 cfg.fetchMissingShards,
		Dial:                      p.getConn,
		NewInitialState:           models.Initial,
		InitNonPretrainedParams:   models.Complete,
		NewZeroState:              models.ZerosFor,
		ResolveInputPreprocessing: models.InputOf,
		TrainingStageCosts:        resolve.StageCosts,
		CheckJobFitsMemory:        cfg.checkCoordinatorMemory,
		MemoryLimitBytes:          host.Memory(),
		BaselineMemoryBytes:       models.ProcessBytes,
		SingleJobMode:             cfg.InProcess,
		HoldsEpochEnd:             cfg.HoldsEpochEnd,
		Metrics:                   cfg.Metrics,
		Log:                       cfg.Log,
	})
}

// selfMember returns this coordinator's Raft member record: its ID, and its advertised gRPC and Raft
// addresses.
func (c Config) selfMember(raftListener net.Listener) raftnode.Member {
	self := raftnode.Member{ID: c.ID, Address: c.Advertise}
	for _, m := range c.Members {
		if m.ID == c.ID {
			self.RaftAddress = m.RaftAddress
		}
	}
	if self.RaftAddress == "" && raftListener != nil {
		self.RaftAddress = replaceWildcardHost(raftListener.Addr().String())
	}
	return self
}
