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

// A Member is a replica as Raft's configuration records it. That configuration
// is the only list of members and voters. It also holds the members' gRPC
// addresses, so that a replica with the log can reach all others: a Raft server
// address has the format "grpc-host:port/raft-host:port".
type Member struct {
	ID string
	// Address is the host:port of the member's gRPC API.
	Address string
	// RaftAddress is the host:port of the member's Raft transport.
	RaftAddress string
	// Voter is true if the member counts towards Raft's quorums. A non-voter
	// only receives the log, and is promoted once it holds all the data that a
	// voter must hold.
	Voter bool
}

// HasSameIDAndAddresses reports whether the members m and o have the same ID and addresses. It
// ignores whether they are voters.
func (m Member) HasSameIDAndAddresses(o Member) bool {
	m.Voter = o.Voter
	return m == o
}

// serverAddress returns the member's gRPC and Raft addresses as the single
// string that Raft's configuration stores.
func (m Member) serverAddress() raft.ServerAddress {
	return raft.ServerAddress(m.Address + "/" + m.RaftAddress)
}

// memberFromServer converts a server in Raft's configuration to a Member.
func memberFromServer(s raft.Server) Member {
	m := Member{ID: string(s.ID), Voter: s.Suffrage == raft.Voter}
	var hasBothAddresses bool
	m.Address, m.RaftAddress, hasBothAddresses = strings.Cut(string(s.Address), "/")
	// Earlier releases stored only the Raft address in Raft's
	// configuration, without the gRPC address.
	if !hasBothAddresses {
		m.Address, m.RaftAddress = "", string(s.Address)
	}
	return m
}

// Self returns this node's own Member record, with the addresses that it
// advertises to other nodes.
func (n *Node) Self() Member {
	self := Member{ID: n.env.NodeID}
	for _, m := range n.cfg.InitialMembers {
		if m.ID == n.env.NodeID {
			self = m
		}
	}
	if self.RaftAddress == "" && n.cfg.Listener != nil {
		self.RaftAddress = n.cfg.Listener.Addr().String()
	}
	return self
}

// Members returns the members of the Raft group, sorted by ID, with the
// addresses at which they can currently be reached. The list comes from the
// latest configuration, committed or not, because Raft computes quorums from
// that configuration. Consecutive configurations differ by one member, so their
// quorums overlap. known is false once the node has stopped.
func (n *Node) Members() (all []Member, known bool) {
	future := n.raft.GetConfiguration()
	if future.Error() != nil {
		return nil, false
	}
	for _, s := range future.Configuration().Servers {
		m := memberFromServer(s)
		if i := slices.IndexFunc(n.cfg.InitialMembers, func(c Member) bool { return c.ID == m.ID }); m.Address == "" && i >= 0 {
			m.Address = n.cfg.InitialMembers[i].Address
		}
		all = append(all, m)
	}
	n.addressBook.setRaftConfigMembers(slices.Clone(all))
	for i, m := range all {
		all[i] = n.addressBook.withCurrentAddress(m)
	}
	slices.SortFunc(all, func(a, b Member) int { return strings.Compare(a.ID, b.ID) })
	return all, true
}

// configChangeTimeout is how long the leader waits for a quorum to commit a
// membership change.
const configChangeTimeout = 5 * time.Second

// AddOrUpdateMember adds a member to Raft's configuration, or updates an existing
// member's addresses or promotes it to voter.
func (n *Node) AddOrUpdateMember(ctx context.Context, m Member) error {
	return n.changeConfiguration(ctx, func() raft.Future {
		if m.Voter {
			return n.raft.AddVoter(raft.ServerID(m.ID), m.serverAddress(), 0, configChangeTimeout)
		}
		return n.raft.AddNonvoter(raft.ServerID(m.ID), m.serverAddress(), 0, configChangeTimeout)
	})
}

// DemoteVoter demotes a voter to a non-voter in Raft's configuration. The leader
// then forgets which log entries that member has acknowledged.
func (n *Node) DemoteVoter(ctx context.Context, id string) error {
	return n.changeConfiguration(ctx, func() raft.Future { return n.raft.DemoteVoter(raft.ServerID(id), 0, configChangeTimeout) })
}

// RemoveMember removes a member from Raft's configuration, and waits until the
// change is committed.
func (n *Node) RemoveMember(ctx context.Context, id string) error {
	return n.changeConfiguration(ctx, func() raft.Future { return n.raft.RemoveServer(raft.ServerID(id), 0, configChangeTimeout) })
}

// changeConfiguration calls submit to start a change of Raft's configuration,
// and waits until a quorum has committed the change. After a timeout, the
// change may still take effect.
func (n *Node) changeConfiguration(ctx context.Context, submit func() raft.Future) error {
	_, done, err := startRaftRequest(n, submit)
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
