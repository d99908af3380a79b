package raftnode

import (
	"context"
	"sync"
	"time"

	"github.com/hashicorp/raft"
	"go.uber.org/zap"

	"convoy/internal/system/sleep"
)

// LeadershipState is this node's view of Raft leadership: the current term, the leader,
// and whether this node is ready to act as the leader.
type LeadershipState struct {
	Term uint64
	// LeaderID is the ID of the Raft leader, or "" while this node knows no
	// leader.
	LeaderID string
	// IsLeader is true if this node is the Raft leader and has applied all
	// entries of earlier terms to its FSM.
	IsLeader bool
}

// WatchLeadership tracks Raft leadership until ctx ends, and calls onChange whenever the
// term or the leader changes. It calls onPoll before each onChange, and also
// ten times a second, or less often while the node is quiescent. onPoll lets
// the caller read the member list, which a new leader must know before its
// first decision. While another node leads, this method also watches for the
// exit of that node's process (see campaignOnLeaderExit).
func (n *Node) WatchLeadership(ctx context.Context, onPoll func(), onChange func(LeadershipState)) {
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
	var last LeadershipState
	for lastTermWithLeader := n.Term(); ; {
		current := n.currentRole(ctx, last)
		if current.LeaderID != "" {
			lastTermWithLeader = current.Term
		}
		n.backOffElectionTimeout(current.Term - lastTermWithLeader)
		onPoll()
		// While no leader is known, keep the watch on the previous leader,
		// because that watch may still have to start an election.
		if current.LeaderID != "" && current.LeaderID != last.LeaderID {
			endWatch()
			endWatch = n.campaignOnLeaderExit(ctx, current.LeaderID, &watches)
		}
		if current != last {
			last = current
			onChange(current)
		}
		pause, quiescenceEnded := 100*time.Millisecond, n.logStore.quiescence.endedChan()
		if quiescenceEnded != nil {
			pause = sleep.UntilTick(time.Now(), sleep.IdleTick)
		}
		select {
		case <-ctx.Done():
			return
		case <-observed:
		case <-quiescenceEnded:
		// Poll as well, because Raft drops observations when the channel is
		// full.
		case <-time.After(pause):
		}
	}
}

// maxElectionBackoffFactor caps the back-off after failed elections: a
// candidate waits for votes for at most this multiple of the configured
// election timeout.
const maxElectionBackoffFactor = 8

// backOffElectionTimeout multiplies Raft's election timeout by the number of
// consecutive terms without a leader, up to a cap. A voter writes its term and
// vote to disk before it answers. So with a fixed timeout, slow disks would
// make every election fail.
func (n *Node) backOffElectionTimeout(leaderlessTerms uint64) {
	timeout := n.electionTimeout() * time.Duration(min(max(leaderlessTerms, 1), maxElectionBackoffFactor))
	if c := n.raft.ReloadableConfig(); c.ElectionTimeout == timeout || c.ElectionTimeout == disabledElectionTimeout {
		return
	}
	if err := n.reloadConfig(func(c *raft.ReloadableConfig) { c.ElectionTimeout = timeout }); err != nil {
		n.env.Logger.Debug("elections keep their timeout", zap.Error(err))
	}
}

// currentRole reads the current term and leader from Raft. If this node has
// just become the leader, currentRole first waits on a Raft barrier until the
// FSM has applied the whole log, so that the node does not repeat its
// predecessor's decisions.
func (n *Node) currentRole(ctx context.Context, last LeadershipState) LeadershipState {
	_, id := n.raft.LeaderWithID()
	current := LeadershipState{Term: n.raft.CurrentTerm(), LeaderID: string(id)}
	if current.LeaderID != n.env.NodeID || n.raft.State() != raft.Leader {
		if current.LeaderID == n.env.NodeID || n.hasLostLeaderContact() {
			current.LeaderID = ""
		}
		return current
	}
	if last.IsLeader && last.Term == current.Term {
		return last
	}
	if err := n.raft.Barrier(5 * time.Second).Error(); err != nil {
		if ctx.Err() == nil {
			n.env.Logger.Debug("not leading yet", zap.Error(err))
		}
		current.LeaderID = ""
		return current
	}
	current.IsLeader = true
	return current
}

// Campaign makes this node start a Raft election immediately. The node sends
// itself TimeoutNow, the RPC of a leadership transfer, so the other voters
// grant their votes even if they still know a leader.
func (n *Node) Campaign() error {
	return n.peerTransport.TimeoutNow("", n.peerTransport.LocalAddr(), &raft.TimeoutNowRequest{
		RPCHeader: raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax},
	}, &raft.TimeoutNowResponse{})
}
