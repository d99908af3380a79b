package raftnode

import (
	"errors"
	"sync"

	"github.com/hashicorp/raft"
)

// gate says which calls a node that started as a newcomer has the right to answer.
type gate struct {
	mu      sync.Mutex
	rights  rights
	callers map[string]Member // whose calls were refused, by id
}

// rights say how far a node takes part in Raft.
type rights struct {
	follows bool   // it takes entries, and counts for the leader's lease
	term    uint64 // the lowest term whose leader it follows
	index   uint64 // the entry that it must apply before it votes
	votes   bool
	stands  bool // it may stand for election
}

var errNewcomer = errors.New("this coordinator started without a log, and takes no part yet")

func newGate() *gate { return &gate{callers: map[string]Member{}} }

func (g *gate) get() rights {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.rights
}

func (g *gate) set(change func(*rights)) {
	g.mu.Lock()
	defer g.mu.Unlock()
	change(&g.rights)
}

// admits reports whether a call comes in time. If it comes too early, it notes the caller.
func (g *gate) admits(command any) (allowed bool) {
	switch may := g.get(); asks := command.(type) {
	case *raft.AppendEntriesRequest:
		allowed = may.votes || may.follows && asks.Term >= may.term
	case *raft.InstallSnapshotRequest:
		allowed = may.votes || may.follows && asks.Term >= may.term
	case *raft.RequestPreVoteRequest, *raft.RequestVoteRequest:
		allowed = may.votes
	default:
		allowed = may.stands
	}
	if from, is := command.(raft.WithRPCHeader); !allowed && is && len(from.GetRPCHeader().ID) > 0 {
		g.note(from.GetRPCHeader())
	}
	return allowed
}

// excuse returns the error for a call that the gate does not admit. A vote is simply not granted.
func excuse(command any) error {
	switch command.(type) {
	case *raft.RequestPreVoteRequest, *raft.RequestVoteRequest:
		return nil
	}
	return errNewcomer
}

func (g *gate) note(from raft.RPCHeader) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.callers[string(from.ID)] = memberOf(raft.Server{ID: raft.ServerID(from.ID), Address: raft.ServerAddress(from.Addr)})
}
