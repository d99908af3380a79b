package raftnode

import (
	"context"
	"sync"
	"time"

	"github.com/hashicorp/raft"
	"go.uber.org/zap"

	"convoy/internal/system/coalesce"
)

// Role is what this node knows of the leadership.
type Role struct {
	Term    uint64
	Leader  string // its id, "" while none is known
	Leading bool   // this node leads, and has applied the whole log
}

// Follow calls changed with each new role until ctx ends. It calls look before that, and
// ten times a second unless the node rests, so that its caller can notice new members first:
// a leader must know them when it takes its first decision. While another node leads, Follow
// also watches that node's process, see watchLeader.
func (n *Node) Follow(ctx context.Context, onPoll func(), onChange func(Role)) {
	observed := make(chan raft.Observation, 16)
	observer := raft.NewObserver(observed, false, func(o *raft.Observation) bool {
		switch o.Data.(type) {
		case raft.LeaderObservation, raft.RaftState:
			return true
		}
		return false
	})
	n.raft.RegisterObserver(observer)
	defer n.raft.DeregisterObserver(observer)
	var watches sync.WaitGroup
	defer watches.Wait()
	endWatch := func() {}
	defer func() { endWatch() }()
	var last Role
	for lastTermWithLeader := n.Term(); ; {
		current := n.currentRole(ctx, last)
		if current.Leader != "" {
			lastTermWithLeader = current.Term
		}
		n.backOffElectionTimeout(current.Term - lastTermWithLeader)
		onPoll()
		if current.Leader != "" && current.Leader != last.Leader { // without a leader, the last watch may still call an election
			endWatch()
			endWatch = n.watchLeader(ctx, current.Leader, &watches)
		}
		if current != last {
			last = current
			onChange(current)
		}
		pause, quiescenceEnded := 100*time.Millisecond, n.store.quiescence.endedChan()
		if quiescenceEnded != nil {
			pause = coalesce.Until(time.Now(), coalesce.Period)
		}
		select {
		case <-ctx.Done():
			return
		case <-observed:
		case <-quiescenceEnded:
		case <-time.After(pause): // Raft drops observations that are not read in time
		}
	}
}

// maxElectionTimeoutFactor is the most election timeouts that a candidate waits for votes.
const maxElectionTimeoutFactor = 8

// backOffElectionTimeout gives candidates more time for each term that has had no leader. A voter writes
// term and vote to its disk before it answers. With a fixed timeout, slow disks would fail every
// election.
func (n *Node) backOffElectionTimeout(leaderlessTerms uint64) {
	timeout := n.electionTimeout() * time.Duration(min(max(leaderlessTerms, 1), maxElectionTimeoutFactor))
	if c := n.raft.ReloadableConfig(); c.ElectionTimeout == timeout || c.ElectionTimeout == disabledElectionTimeout {
		return
	}
	if err := n.reloadConfig(func(c *raft.ReloadableConfig) { c.ElectionTimeout = timeout }); err != nil {
		n.env.Log.Debug("elections keep their timeout", zap.Error(err))
	}
}

// currentRole reads the role from Raft. A new leader first applies the whole log, so that it
// does not repeat decisions of the leader before it.
func (n *Node) currentRole(ctx context.Context, last Role) Role {
	_, id := n.raft.LeaderWithID()
	current := Role{Term: n.raft.CurrentTerm(), Leader: string(id)}
	if current.Leader != n.env.ID || n.raft.State() != raft.Leader {
		if current.Leader == n.env.ID || n.hasLostLeaderContact() {
			current.Leader = ""
		}
		return current
	}
	if last.Leading && last.Term == current.Term {
		return last
	}
	if err := n.raft.Barrier(5 * time.Second).Error(); err != nil {
		if ctx.Err() == nil {
			n.env.Log.Debug("not leading yet", zap.Error(err))
		}
		current.Leader = ""
		return current
	}
	current.Leading = true
	return current
}

// Stand makes this node stand for election now. It sends itself the message that a leader
// sends to its successor, after which the others vote even if they still know a leader.
func (n *Node) Stand() error {
	return n.peerTransport.TimeoutNow("", n.peerTransport.LocalAddr(), &raft.TimeoutNowRequest{
		RPCHeader: raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax},
	}, &raft.TimeoutNowResponse{})
}
