package raftnode

import (
	"errors"
	"sync"

	"github.com/hashicorp/raft"
)

// A joinGate decides which Raft RPCs a node may answer after it has started
// without a log. Such a node may have forgotten its votes and acknowledgements,
// so it gains the rights to follow, to vote and to campaign one after the
// other. mu guards all fields.
type joinGate struct {
	mu          sync.Mutex
	permissions joiningNodePermissions
	// rejectedCallersByID holds the nodes whose Raft RPCs the gate has
	// rejected.
	rejectedCallersByID map[string]Member
}

// joiningNodePermissions lists the parts of the Raft protocol in which a joining
// replica may take part. The zero value allows none.
type joiningNodePermissions struct {
	// mayFollow lets the joining replica accept log entries and snapshots. The
	// replica's responses then count towards the leader's lease.
	mayFollow bool
	// minLeaderTerm is the lowest Raft term whose leader the joining replica
	// follows while it may not vote.
	minLeaderTerm uint64
	// catchUpIndex is the log index that the joining replica must apply before
	// it may vote.
	catchUpIndex uint64
	mayVote      bool
	// mayCampaign lets the replica become a candidate in Raft elections.
	mayCampaign bool
}

var errStillJoining = errors.New("this coordinator started without a log, and takes no part yet")

func newJoinGate() *joinGate { return &joinGate{rejectedCallersByID: map[string]Member{}} }

func (g *joinGate) getPermissions() joiningNodePermissions {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.permissions
}

func (g *joinGate) updatePermissions(change func(*joiningNodePermissions)) {
	g.mu.Lock()
	defer g.mu.Unlock()
	change(&g.permissions)
}

// allowsRPC reports whether the joining replica's current permissions let it
// answer the Raft RPC command. If they do not, allowsRPC records the RPC's
// sender.
func (g *joinGate) allowsRPC(command any) (allowed bool) {
	switch p := g.getPermissions(); req := command.(type) {
	case *raft.AppendEntriesRequest:
		allowed = p.mayVote || p.mayFollow && req.Term >= p.minLeaderTerm
	case *raft.InstallSnapshotRequest:
		allowed = p.mayVote || p.mayFollow && req.Term >= p.minLeaderTerm
	case *raft.RequestPreVoteRequest, *raft.RequestVoteRequest:
		allowed = p.mayVote
	default:
		allowed = p.mayCampaign
	}
	if from, ok := command.(raft.WithRPCHeader); !allowed && ok && len(from.GetRPCHeader().ID) > 0 {
		g.recordRejectedCaller(from.GetRPCHeader())
	}
	return allowed
}

// stillJoiningErrorFor returns the error with which a joining replica answers a Raft
// RPC that it may not handle yet. The error is nil for vote and pre-vote
// requests, because their response simply denies the vote.
func stillJoiningErrorFor(command any) error {
	switch command.(type) {
	case *raft.RequestPreVoteRequest, *raft.RequestVoteRequest:
		return nil
	}
	return errStillJoining
}

func (g *joinGate) recordRejectedCaller(from raft.RPCHeader) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.rejectedCallersByID[string(from.ID)] = memberFromServer(raft.Server{ID: raft.ServerID(from.ID), Address: raft.ServerAddress(from.Addr)})
}
