package coordinator

import (
	"net"

	"convoy/internal/system/host"
	"convoy/models"
	"convoy/ps"
	"convoy/ps/raftnode"
)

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
		Carrier:     cfg.carrier,
		ChunkFloats: cfg.ChunkFloats,
		Pool:        cfg.pool,
		Raft:        raftnode.Config{Members: members, Seed: cfg.seed, Listener: raftListener, Election: cfg.Election, Keys: cfg.Keys},
		Join:        cfg.Join,
		Lacks:       cfg.lacks,
		Dial:        p.to,
		Initial:     models.Initial,
		Zeros:       models.ZerosFor,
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
