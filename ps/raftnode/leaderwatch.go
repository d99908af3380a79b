package raftnode

import (
	"context"
	"errors"
	"io"
	"net"
	"os"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/raft"
	"go.uber.org/zap"

	"convoy/internal/system/platform"
	"convoy/internal/system/sleep"
)

// This file speeds up failover. The kernel closes the connections of a process
// immediately, however the process dies, whereas Raft misses heartbeats only
// after the election timeout. So every voter keeps an idle connection to the
// leader. When the leader's side closes that connection, the voters start
// elections without waiting for the timeout. They take turns, so that they do
// not split the vote. If a candidate lacks log entries, the other voters reject
// it, and the next voter's turn begins.
//
// A vanished host or a network partition closes no connection. Raft's election
// timeout still detects those failures.
//
// Raft's safety is not affected: Raft allows an election at any time, and an
// unnecessary election only changes the leader.

// campaignOnLeaderExit starts a goroutine that waits for the leader's process to exit,
// and then starts an election when it is this voter's turn. The returned
// function cancels the goroutine. campaignOnLeaderExit does nothing if this node is the
// leader.
func (n *Node) campaignOnLeaderExit(ctx context.Context, leaderID string, watches *sync.WaitGroup) (stopWatching func()) {
	members, _ := n.Members()
	i := slices.IndexFunc(members, func(m Member) bool { return m.ID == leaderID })
	if i < 0 || leaderID == n.env.NodeID || n.IsStandalone() {
		return func() {}
	}
	ctx, cancel := context.WithCancel(ctx)
	rejectedCandidates := make(chan raft.Observation, 1)
	observer := raft.NewObserver(rejectedCandidates, false, func(o *raft.Observation) bool {
		req, ok := o.Data.(raft.RequestVoteRequest)
		return ok && n.hasNewerLogThan(req)
	})
	// Register the observer before watching the leader, because another
	// voter may notice the leader's exit first and request votes.
	n.raft.RegisterObserver(observer)
	watches.Go(func() {
		defer n.raft.DeregisterObserver(observer)
		n.waitForPeerProcessExit(ctx, members[i].RaftAddress)
		n.campaignInTurn(ctx, leaderID, rejectedCandidates)
	})
	return cancel
}

// waitForPeerProcessExit holds an idle connection to address, and returns once the
// listening process closes or refuses that connection, or ctx ends.
func (n *Node) waitForPeerProcessExit(ctx context.Context, address string) {
	for ctx.Err() == nil {
		conn, err := dialNode(ctx, n.cfg.TLSKeyRing, address, time.Second)
		if err == nil && !waitForClose(ctx, conn, reconnectDeadline(conn, n.cfg.TLSKeyRing)) {
			continue
		}
		// A refused connection means that the leader's process had exited
		// before the dial.
		if err == nil || platform.Refused(err) {
			return
		}
		sleep.For(ctx, time.Second)
	}
}

// waitForClose blocks until the peer closes the connection or ctx ends, and
// then returns true. It returns false if the deadline passes first.
func waitForClose(ctx context.Context, conn net.Conn, deadline time.Time) bool {
	stop := context.AfterFunc(ctx, func() { _ = conn.Close() })
	defer stop()
	_ = conn.SetReadDeadline(deadline) // SetReadDeadline fails only on a closed connection
	_, err := io.Copy(io.Discard, conn)
	_ = conn.Close()
	return !errors.Is(err, os.ErrDeadlineExceeded)
}

// campaignInTurn starts an election when it is this voter's turn and the lost
// leader has no successor yet. Voters take turns in the order of their IDs. An
// earlier voter's turn ends after half an election timeout, or when this voter
// rejects a candidate with an outdated log. A turn is that long because an
// election, which usually takes a few milliseconds, takes many times as long if
// all cores are busy.
func (n *Node) campaignInTurn(ctx context.Context, lostLeader string, rejectedCandidates <-chan raft.Observation) {
	members, _ := n.Members()
	voters := slices.DeleteFunc(members, func(m Member) bool { return !m.Voter || m.ID == lostLeader })
	turn := slices.IndexFunc(voters, func(m Member) bool { return m.ID == n.env.NodeID })
	if turn < 0 {
		return
	}
	for range turn {
		select {
		case <-ctx.Done():
		case <-rejectedCandidates:
		case <-time.After(n.electionTimeout() / 2):
		}
	}
	if ctx.Err() != nil || n.raft.State() != raft.Follower {
		// A new leader is known, or this node has already become a candidate or
		// the leader.
		return
	}
	n.env.Logger.Info("the leader's process is gone; standing for election", zap.String("leader", lostLeader))
	if err := n.Campaign(); err != nil {
		n.env.Logger.Debug("not standing for election", zap.Error(err))
	}
}

// hasNewerLogThan reports whether this node's log is more up to date than that
// of the candidate in req, so that Raft denies the candidate its vote.
func (n *Node) hasNewerLogThan(req raft.RequestVoteRequest) bool {
	var last raft.Log
	if err := n.logStore.GetLog(n.raft.LastIndex(), &last); err != nil {
		// The last log entry cannot be compared, because a snapshot has
		// replaced it.
		return false
	}
	return last.Term > req.LastLogTerm || last.Term == req.LastLogTerm && last.Index > req.LastLogIndex
}
