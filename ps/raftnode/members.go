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

// logged is how the log writes a member's addresses.
func (m Member) logged() raft.ServerAddress {
	return raft.ServerAddress(m.Address + "/" + m.RaftAddress)
}

// memberOf reads a member from the log.
func memberOf(s raft.Server) Member {
	m := Member{ID: string(s.ID), Voter: s.Suffrage == raft.Voter}
	var both bool
	if m.Address, m.RaftAddress, both = strings.Cut(string(s.Address), "/"); !both { // written by an earlier release
		m.Address, m.RaftAddress = "", string(s.Address)
	}
	return m
}

// Self is this node as the others know it.
func (n *Node) Self() Member {
	self := Member{ID: n.host.ID}
	for _, m := range n.cfg.Members {
		if m.ID == n.host.ID {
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
		m := memberOf(s)
		if i := slices.IndexFunc(n.cfg.Members, func(c Member) bool { return c.ID == m.ID }); m.Address == "" && i >= 0 {
			m.Address = n.cfg.Members[i].Address
		}
		all = append(all, m)
	}
	n.addresses.note(slices.Clone(all))
	for i, m := range all {
		all[i] = n.addresses.current(m)
	}
	slices.SortFunc(all, func(a, b Member) int { return strings.Compare(a.ID, b.ID) })
	return all, true
}

// changeLimit is how long a majority may take to commit a change of members.
const changeLimit = 5 * time.Second

// PutMember adds a member to the configuration, or replaces the record of one.
func (n *Node) PutMember(ctx context.Context, m Member) error {
	return n.change(ctx, func() raft.Future {
		if m.Voter {
			return n.raft.AddVoter(raft.ServerID(m.ID), m.logged(), 0, changeLimit)
		}
		return n.raft.AddNonvoter(raft.ServerID(m.ID), m.logged(), 0, changeLimit)
	})
}

// TakeVote leaves a member in the configuration without its vote. Raft then forgets which entries
// that member has acknowledged.
func (n *Node) TakeVote(ctx context.Context, id string) error {
	return n.change(ctx, func() raft.Future { return n.raft.DemoteVoter(raft.ServerID(id), 0, changeLimit) })
}

// RemoveMember removes a member from the configuration.
func (n *Node) RemoveMember(ctx context.Context, id string) error {
	return n.change(ctx, func() raft.Future { return n.raft.RemoveServer(raft.ServerID(id), 0, changeLimit) })
}

// change returns once a majority has committed a change of the configuration.
func (n *Node) change(ctx context.Context, begin func() raft.Future) error {
	_, answered, err := ask(n, begin)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, changeLimit+time.Second)
	defer cancel()
	select {
	case err = <-answered:
	case <-ctx.Done():
		err = errors.New("no majority has confirmed it in time; it takes effect once one does")
	}
	if notLeader(err) {
		return fmt.Errorf("%w: %w", ErrNotLeader, err)
	}
	return err
}
