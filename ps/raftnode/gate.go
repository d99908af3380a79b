package raftnode

import (
	"errors"
	"sync"

	"github.com/hashicorp/raft"
)

// joinGate says which calls a node that started as a newcomer has the right to answer.
type joinGate struct {
	mu              sync.Mutex
	permissions     raftPermissions
	rejectedCallers map[string]Member // whose calls were refused, by id
}

// raftPermissions say how far a node takes part in Raft.
type raftPermissions struct {
	mayFollow     bool   // it takes entries, and counts for the leader's lease
	minLeaderTerm uint64 // the lowest term whose leader it follows
	catchUpIndex  uint64 // the entry that it must apply before it votes
	mayVote       bool
	mayCampaign   bool // it may stand for election
}

var errStillJoining = errors.New("this coordinator started without a log, and takes no part yet")

func newJoinGate() *joinGate { return &joinGate{rejectedCallers: map[string]Member{}} }

func (g *joinGate) getPermissions() raftPermissions {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.permissions
}

func (g *joinGate) updatePermissions(change func(*raftPermissions)) {
	g.mu.Lock()
	defer g.mu.Unlock()
	change(&g.permissions)
}

// allowsRPC reports whether a call comes in time. If it comes too early, it notes the caller.
func (g *joinGate) allowsRPC(command any) (allowed bool) {
	switch p := g.getPermissions(); asks := command.(type) {
	case *raft.AppendEntriesRequest:
		allowed = p.mayVote || p.mayFollow && asks.Term >= p.minLeaderTerm
	case *raft.InstallSnapshotRequest:
		allowed = p.mayVote || p.mayFollow && asks.Term >= p.minLeaderTerm
	case *raft.RequestPreVoteRequest, *raft.RequestVoteRequest:
		allowed = p.mayVote
	default:
		allowed = p.mayCampaign
	}
	if from, is := command.(raft.WithRPCHeader); !allowed && is && len(from.GetRPCHeader().ID) > 0 {
		g.recordRejectedCaller(from.GetRPCHeader())
	}
	return allowed
}

// rejectionError returns the error for a call that the gate does not admit. A vote is simply not granted.
func rejectionError(command any) error {
	switch command.(type) {
	case *raft.RequestPreVoteRequest, *raft.RequestVoteRequest:
		return nil
	}
	return errStillJoining
}

func (g *joinGate) recordRejectedCaller(from raft.RPCHeader) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.rejectedCallers[string(from.ID)] = memberFromServer(raft.Server{ID: raft.ServerID(from.ID), Address: raft.ServerAddress(from.Addr)})
}
