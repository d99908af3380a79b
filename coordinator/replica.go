package coordinator

import (
	"context"
	"iter"
	"net"

	"convoy/api"
	"convoy/cluster/resolve"
	"convoy/cluster/swarm"
	"convoy/internal/system/host"
	"convoy/models"
	"convoy/ps"
	"convoy/ps/control"
	"convoy/ps/raftnode"
)

// replica is what this package uses of *ps.Replica.
type replica interface {
	api.ReplicasServer

	// Run owns the replica's goroutines and returns after them.
	Run(ctx context.Context) error
	// Leader returns empty strings while no leader is known.
	Leader() (id, address string, term uint64)
	IsLeader() bool
	// UID returns the cluster's identity, "" while it is unknown.
	UID() string
	// Unready says why the replica could not stand in for one that stops, "" if it could.
	Unready() string
	// Fresh returns nil once a majority has confirmed, after the call, that this
	// replica leads.
	Fresh(ctx context.Context) error
	// Propose returns once e is applied here; only the leader may call it.
	Propose(ctx context.Context, e *api.Entry) error
	// FSM returns what Raft holds, as applied here.
	FSM() *control.FSM
	Job(id string) (*api.JobStatus, bool)
	Jobs() []*api.JobRecord
	StatusOf(*api.JobRecord) *api.JobStatus
	// Changed is closed at the next change of any job or of leadership.
	Changed() <-chan struct{}
	Status(ctx context.Context) *api.ClusterStatus
	// Members lists the cluster's replicas by id. The list is empty until this one has
	// been added to a cluster.
	Members() []raftnode.Member
	// Room lists the memory of the coordinators and workers that answer.
	Room(ctx context.Context) []ps.Room
	// The next three return raftnode.ErrNotLeader at other replicas than the leader. Their
	// other errors are gRPC statuses.
	AddMember(ctx context.Context, m raftnode.Member) error
	RemoveMember(ctx context.Context, id string) error
	TransferLeadership(ctx context.Context, id string) error
	Rows(job string, from uint64) iter.Seq2[*api.LedgerRow, error]
	// StateSwarm returns the swarm of a job's current state, which lasts until ctx ends.
	StateSwarm(ctx context.Context, job string) (*swarm.Swarm, error)
	// Checkpoint returns the newest recorded checkpoint whose file is here.
	Checkpoint(job string) (path string, record *api.CheckpointRecord, ok bool)
	// RepairCheckpoint fetches a recorded checkpoint from another replica.
	RepairCheckpoint(ctx context.Context, record *api.CheckpointRecord) error
	// BestCheckpoint is Checkpoint for the best one.
	BestCheckpoint(job string) (path string, record *api.CheckpointRecord, ok bool)
}

// changes yields immediately, and after each change of a replica until ctx ends. It misses no
// change that happens during the loop's body.
func changes(ctx context.Context, changed func() <-chan struct{}) func(func() bool) {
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

// openReplica opens the parameter server's replica in the run folder.
func openReplica(cfg Config, raftListener net.Listener, p *connections) (replica, error) {
	members := []raftnode.Member{cfg.self(raftListener)}
	for _, m := range cfg.Members {
		if m.ID != cfg.ID {
			members = append(members, m)
		}
	}
	return ps.Open(ps.Config{
		ID: cfg.ID, Cluster: cfg.Cluster, Release: cfg.Release, Page: cfg.Page, Dir: cfg.Dir,
		Transport:   cfg.carrier,
		ChunkFloats: cfg.ChunkFloats,
		Pool:        cfg.pool,
		Raft: raftnode.Config{
			Members: members, Announces: cfg.OnePort && !cfg.InProcess, Seed: cfg.seed, Listener: raftListener, Election: cfg.Election, Keys: cfg.Keys,
		},
		Join:        cfg.Join,
		Quarantined: cfg.quarantined,
		Lacks:       cfg.lacks,
		Fetch:       cfg.fetch,
		Dial:        p.to,
		Initial:     models.Initial,
		Complete:    models.Complete,
		Zeros:       models.ZerosFor,
		Input:       models.InputOf,
		Costs:       resolve.Costs,
		Fits:        cfg.fits,
		Memory:      host.Memory(),
		IdleMemory:  models.ProcessBytes,
		OneJob:      cfg.InProcess,
		Metrics:     cfg.Metrics,
		Log:         cfg.Log,
	})
}

// self is the record that the other coordinators get of this one.
func (c Config) self(raftListener net.Listener) raftnode.Member {
	self := raftnode.Member{ID: c.ID, Address: c.Advertise}
	for _, m := range c.Members {
		if m.ID == c.ID {
			self.RaftAddress = m.RaftAddress
		}
	}
	if self.RaftAddress == "" && raftListener != nil {
		self.RaftAddress = reachable(raftListener.Addr().String())
	}
	return self
}
