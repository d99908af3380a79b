package raftnode

import (
	"errors"
	"io"
	"sync"

	"github.com/hashicorp/raft"
)

// gate is the transport of a node that started as a newcomer. It keeps from Raft the calls
// that the node has no right to answer yet.
type gate struct {
	retrying
	calls chan raft.RPC
	done  chan struct{}
	close sync.Once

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

func newGate(to retrying) *gate {
	g := &gate{retrying: to, calls: make(chan raft.RPC), done: make(chan struct{}), callers: map[string]Member{}}
	go g.forward()
	return g
}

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

// Consumer returns the calls of other nodes that Raft gets to see.
func (g *gate) Consumer() <-chan raft.RPC { return g.calls }

// SetHeartbeatHandler guards heartbeats, which do not pass Consumer.
func (g *gate) SetHeartbeatHandler(handle func(raft.RPC)) {
	g.NetworkTransport.SetHeartbeatHandler(func(call raft.RPC) {
		if !g.refuses(call) {
			handle(call)
		}
	})
}

// Close ends the transport. Raft closes it too.
func (g *gate) Close() error {
	g.close.Do(func() { close(g.done) })
	return g.NetworkTransport.Close()
}

func (g *gate) forward() {
	for {
		select {
		case <-g.done:
			return
		case call := <-g.NetworkTransport.Consumer():
			if g.refuses(call) {
				continue
			}
			select {
			case <-g.done:
				return
			case g.calls <- call:
			}
		}
	}
}

// refuses answers a call that comes too early, and notes its caller.
func (g *gate) refuses(call raft.RPC) bool {
	may, own := g.get(), raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax}
	var allowed bool
	var answer any
	err := errNewcomer
	switch asks := call.Command.(type) {
	case *raft.AppendEntriesRequest:
		allowed, answer = may.votes || may.follows && asks.Term >= may.term, &raft.AppendEntriesResponse{RPCHeader: own}
	case *raft.InstallSnapshotRequest:
		allowed, answer = may.votes || may.follows && asks.Term >= may.term, &raft.InstallSnapshotResponse{RPCHeader: own}
	case *raft.RequestPreVoteRequest:
		allowed, answer, err = may.votes, &raft.RequestPreVoteResponse{RPCHeader: own, Term: asks.Term}, nil
	case *raft.RequestVoteRequest:
		allowed, answer, err = may.votes, &raft.RequestVoteResponse{RPCHeader: own, Term: asks.Term}, nil
	default:
		allowed, answer = may.stands, &raft.TimeoutNowResponse{RPCHeader: own}
	}
	if allowed {
		return false
	}
	if from, is := call.Command.(raft.WithRPCHeader); is && len(from.GetRPCHeader().ID) > 0 {
		g.note(from.GetRPCHeader())
	}
	if call.Reader != nil { // the transport would take a snapshot for the next call
		_, _ = io.Copy(io.Discard, call.Reader)
	}
	call.Respond(answer, err)
	return true
}

func (g *gate) note(from raft.RPCHeader) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.callers[string(from.ID)] = memberOf(raft.Server{ID: raft.ServerID(from.ID), Address: raft.ServerAddress(from.Addr)})
}
