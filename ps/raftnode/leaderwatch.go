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

// The kernel closes the connections of a process immediately, however it dies.
// Heartbeats are missed only after the election timeout. So every voter keeps a
// connection to the leader that carries nothing. When the leader's side closes it, the
// voters stand for election without waiting for the timeout: one after the other, so that
// they do not split the votes. A voter whose turn it is may lack entries. The others then
// refuse it their vote, and the next one's turn begins.
//
// A host that vanishes and a network that is cut close nothing. Then the election timeout
// remains.
//
// Raft stays as safe as it is without this: it allows an election at any time, and a
// needless one only changes the leader.

// watchLeader starts to watch the process of another node that leads; end ends that.
func (n *Node) watchLeader(ctx context.Context, leader string, watches *sync.WaitGroup) (end func()) {
	members, _ := n.Members()
	i := slices.IndexFunc(members, func(m Member) bool { return m.ID == leader })
	if i < 0 || leader == n.env.ID || n.Alone() {
		return func() {}
	}
	ctx, cancel := context.WithCancel(ctx)
	rejectedCandidates := make(chan raft.Observation, 1)
	observer := raft.NewObserver(rejectedCandidates, false, func(o *raft.Observation) bool {
		req, is := o.Data.(raft.RequestVoteRequest)
		return is && n.hasNewerLogThan(req)
	})
	n.raft.RegisterObserver(observer) // before the watch begins: another voter may notice the end first
	watches.Go(func() {
		defer n.raft.DeregisterObserver(observer)
		n.waitForProcessExit(ctx, members[i].RaftAddress)
		n.campaignInTurn(ctx, leader, rejectedCandidates)
	})
	return cancel
}

// waitForProcessExit returns once the process that listens at an address has ended, or ctx ends.
func (n *Node) waitForProcessExit(ctx context.Context, address string) {
	for ctx.Err() == nil {
		conn, err := dialNode(ctx, n.cfg.Keys, address, time.Second)
		if err == nil && !waitForClose(ctx, conn, reconnectDeadline(conn, n.cfg.Keys)) {
			continue
		}
		if err == nil || platform.Refused(err) { // refused: it ended before the call
			return
		}
		sleep.For(ctx, time.Second)
	}
}

// waitForClose waits until the other side closes the connection or ctx ends. It returns false
// if the deadline comes first.
func waitForClose(ctx context.Context, conn net.Conn, deadline time.Time) bool {
	stop := context.AfterFunc(ctx, func() { _ = conn.Close() })
	defer stop()
	_ = conn.SetReadDeadline(deadline) // fails only if it is closed
	_, err := io.Copy(io.Discard, conn)
	_ = conn.Close()
	return !errors.Is(err, os.ErrDeadlineExceeded)
}

// campaignInTurn stands for election when it is this voter's turn and there is still no
// leader. A turn ends after half an election timeout, or when this voter has refused a
// candidate. An election takes some milliseconds, and many times that if all cores are
// busy.
func (n *Node) campaignInTurn(ctx context.Context, lostLeader string, rejectedCandidates <-chan raft.Observation) {
	members, _ := n.Members()
	voters := slices.DeleteFunc(members, func(m Member) bool { return !m.Voter || m.ID == lostLeader })
	turn := slices.IndexFunc(voters, func(m Member) bool { return m.ID == n.env.ID })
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
		return // another node leads, or is about to
	}
	n.env.Log.Info("the leader's process is gone; standing for election", zap.String("leader", lostLeader))
	if err := n.Stand(); err != nil {
		n.env.Log.Debug("not standing for election", zap.Error(err))
	}
}

// hasNewerLogThan reports whether this node refuses a candidate its vote because its own log goes
// further.
func (n *Node) hasNewerLogThan(req raft.RequestVoteRequest) bool {
	var last raft.Log
	if err := n.store.GetLog(n.raft.LastIndex(), &last); err != nil {
		return false // a snapshot has replaced it
	}
	return last.Term > req.LastLogTerm || last.Term == req.LastLogTerm && last.Index > req.LastLogIndex
}
