package raftnode

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/hashicorp/raft"
)

// Member is a replica of the cluster, as Raft's configuration has it. That is the only
// list of who is a member and who votes. It also has the members' gRPC addresses, so that
// a replica with the log can reach all others: an address in the log is
// "grpc-host:port/raft-host:port".
type Member struct {
	ID          string
	Address     string // host:port of its gRPC API
	RaftAddress string // host:port of its Raft transport
	// Voter says that it counts in majorities. The others receive the log, and get a
	// vote once they have all that a voter must have.
	Voter bool
}

// IsAt reports whether two records have the same id and addresses.
func (m Member) IsAt(o Member) bool {
	m.Voter = o.Voter
	return m == o
}

// serverAddress is how the log writes a member's addresses.
func (m Member) serverAddress() raft.ServerAddress {
	return raft.ServerAddress(m.Address + "/" + m.RaftAddress)
}

// memberFromServer reads a member from the log.
func memberFromServer(s raft.Server) Member {
	m := Member{ID: string(s.ID), Voter: s.Suffrage == raft.Voter}
	var both bool
	if m.Address, m.RaftAddress, both = strings.Cut(string(s.Address), "/"); !both { // written by an earlier release
		m.Address, m.RaftAddress = "", string(s.Address)
	}
	return m
}

// Self is this node as the others know it.
func (n *Node) Self() Member {
	self := Member{ID: n.env.ID}
	for _, m := range n.cfg.Members {
		if m.ID == n.env.ID {
			self = m
		}
	}
	if self.RaftAddress == "" && n.cfg.Listener != nil {
		self.RaftAddress = n.cfg.Listener.Addr().String()
	}
	return self
}

// Members returns the members by id, at the addresses where they can be reached. The list
// is that of the newest configuration, committed or not, because Raft counts by it. Two
// lists that follow each other differ by one member, so that their majorities overlap.
// known is false once the node has stopped.
func (n *Node) Members() (all []Member, known bool) {
	future := n.raft.GetConfiguration()
	if future.Error() != nil {
		return nil, false
	}
	for _, s := range future.Configuration().Servers {
		m := memberFromServer(s)
		if i := slices.IndexFunc(n.cfg.Members, func(c Member) bool { return c.ID == m.ID }); m.Address == "" && i >= 0 {
			m.Address = n.cfg.Members[i].Address
		}
		all = append(all, m)
	}
	n.addressBook.setLoggedMembers(slices.Clone(all))
	for i, m := range all {
		all[i] = n.addressBook.withCurrentAddress(m)
	}
	slices.SortFunc(all, func(a, b Member) int { return strings.Compare(a.ID, b.ID) })
	return all, true
}

// configChangeTimeout is how long a majority may take to commit a change of members.
const configChangeTimeout = 5 * time.Second

// PutMember adds a member to the configuration, or replaces the record of one.
func (n *Node) PutMember(ctx context.Context, m Member) error {
	return n.changeConfiguration(ctx, func() raft.Future {
		if m.Voter {
			return n.raft.AddVoter(raft.ServerID(m.ID), m.serverAddress(), 0, configChangeTimeout)
		}
		return n.raft.AddNonvoter(raft.ServerID(m.ID), m.serverAddress(), 0, configChangeTimeout)
	})
}

// TakeVote leaves a member in the configuration without its vote. Raft then forgets which entries
// that member has acknowledged.
func (n *Node) TakeVote(ctx context.Context, id string) error {
	return n.changeConfiguration(ctx, func() raft.Future { return n.raft.DemoteVoter(raft.ServerID(id), 0, configChangeTimeout) })
}

// RemoveMember removes a member from the configuration.
func (n *Node) RemoveMember(ctx context.Context, id string) error {
	return n.changeConfiguration(ctx, func() raft.Future { return n.raft.RemoveServer(raft.ServerID(id), 0, configChangeTimeout) })
}

// changeConfiguration returns once a majority has committed a change of the configuration.
func (n *Node) changeConfiguration(ctx context.Context, begin func() raft.Future) error {
	_, done, err := startRequest(n, begin)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, configChangeTimeout+time.Second)
	defer cancel()
	select {
	case err = <-done:
	case <-ctx.Done():
		err = errors.New("no majority has confirmed it in time; it takes effect once one does")
	}
	if isNotLeaderError(err) {
		return fmt.Errorf("%w: %w", ErrNotLeader, err)
	}
	return err
}
