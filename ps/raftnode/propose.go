package raftnode

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/hashicorp/raft"

	"convoy/internal/system/failpoint"
)

// maxEntryBytes limits the size of a command in the Raft log. The largest valid
// command submits a local job with the longest record of an epoch loop. Commands
// that a cluster replicates have less than 2 MiB.
const maxEntryBytes = 16 << 20

// Propose appends a command to the Raft log, and returns once this node's FSM
// has applied the command. After a timeout or a loss of leadership, the command
// may still be committed.
func (n *Node) Propose(ctx context.Context, command []byte) error {
	if len(command) > maxEntryBytes {
		return fmt.Errorf("an entry of %d bytes is too long, the limit is %d: shorten the job file", len(command), maxEntryBytes)
	}
	wait := 5*time.Second + time.Duration(len(command))*timePerByte
	if deadline, ok := ctx.Deadline(); ok {
		wait = min(wait, time.Until(deadline))
	}
	failpoint.Pass(failpoint.BeforeProposal)
	future, done, err := startRaftRequest(n, func() raft.ApplyFuture { return n.raft.Apply(command, wait) })
	if err != nil {
		return err
	}
	select {
	case err := <-done:
		if isNotLeaderError(err) {
			// The command may still be in the Raft log and be committed, although
			// this node has lost leadership.
			return fmt.Errorf("%w: %w", ErrNotLeader, err)
		}
		if err != nil {
			return fmt.Errorf("append to the Raft log: %w", err)
		}
		failpoint.Pass(failpoint.AfterProposal)
		if err, ok := future.Response().(error); ok {
			return err
		}
		return nil
	case <-ctx.Done():
		return ctx.Err()
	case <-time.After(wait + time.Second):
		// A Raft future may never complete (hashicorp/raft #498), so the wait
		// needs its own timeout.
		return errors.New("append to the Raft log: no answer in time; it may have been appended")
	}
}

// ConfirmLeadership verifies that this node is still the leader, with a Raft barrier. It
// returns once a quorum has committed an entry that was appended after the call
// began, and the local FSM has applied the log up to that entry.
func (n *Node) ConfirmLeadership(ctx context.Context, timeout time.Duration) error {
	_, done, err := startRaftRequest(n, func() raft.Future { return n.raft.Barrier(timeout) })
	if err != nil {
		return err
	}
	select {
	case err := <-done:
		if err != nil {
			return fmt.Errorf("%w: %w", ErrNotLeader, err)
		}
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// TransferLeadership transfers Raft leadership to the voter with the most up-to-date log.
func (n *Node) TransferLeadership() error {
	_, done, err := startRaftRequest(n, n.raft.LeadershipTransfer)
	if err != nil {
		return err
	}
	select {
	case err := <-done:
		return err
	case <-n.logStore.raftHalted:
		return n.logStore.firstWriteError()
	}
}

// TransferLeadershipTo transfers Raft leadership to the given voter.
func (n *Node) TransferLeadershipTo(ctx context.Context, to Member) error {
	_, done, err := startRaftRequest(n, func() raft.Future {
		return n.raft.LeadershipTransferToServer(raft.ServerID(to.ID), to.serverAddress())
	})
	if err != nil {
		return err
	}
	select {
	case err := <-done:
		if isNotLeaderError(err) {
			return fmt.Errorf("%w: %w", ErrNotLeader, err)
		}
		return err
	case <-ctx.Done():
		return ctx.Err()
	}
}

// isNotLeaderError reports whether Raft rejected a request because this node is
// not the leader, has lost leadership, or is transferring leadership.
func isNotLeaderError(err error) bool {
	return errors.Is(err, raft.ErrNotLeader) || errors.Is(err, raft.ErrLeadershipLost) || errors.Is(err, raft.ErrLeadershipTransferInProgress)
}

// startRaftRequest calls submit to start a Raft request, and returns the request's
// future and a channel that receives the future's error. Raft may never
// complete a future that is pending when it shuts down. So startRaftRequest
// registers the request for Close to wait on, and returns ErrNotLeader once
// Close has begun.
func startRaftRequest[F raft.Future](n *Node, submit func() F) (future F, done <-chan error, err error) {
	n.mu.Lock()
	closing := n.isClosing
	if !closing {
		n.pendingRequests.Add(1)
	}
	n.mu.Unlock()
	if closing {
		return future, nil, ErrNotLeader
	}
	result := make(chan error, 1)
	future = submit()
	go func() {
		defer n.pendingRequests.Done()
		result <- future.Error()
	}()
	return future, result, nil
}

// drainRequests blocks new Raft requests and waits for the pending ones to
// complete. It stops waiting if a failed disk write has halted Raft.
func (n *Node) drainRequests() {
	n.mu.Lock()
	n.isClosing = true
	n.mu.Unlock()
	drained := make(chan struct{})
	go func() { n.pendingRequests.Wait(); close(drained) }()
	select {
	case <-drained:
	case <-n.logStore.raftHalted:
	}
}
