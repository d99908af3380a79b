package raftnode

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/hashicorp/raft"

	"convoy/internal/system/failpoint"
)

// maxEntryBytes limits an entry. The longest has a row with a threshold for each of 2¹⁶ classes.
const maxEntryBytes = 320 << 10

// Propose appends a command to the log and returns once it is applied here.
func (n *Node) Propose(ctx context.Context, command []byte) error {
	if len(command) > maxEntryBytes {
		return fmt.Errorf("an entry of %d bytes is too long, the limit is %d: shorten the job file", len(command), maxEntryBytes)
	}
	wait := 5 * time.Second
	if deadline, ok := ctx.Deadline(); ok {
		wait = min(wait, time.Until(deadline))
	}
	failpoint.Pass(failpoint.BeforeProposal)
	future, done, err := startRequest(n, func() raft.ApplyFuture { return n.raft.Apply(command, wait) })
	if err != nil {
		return err
	}
	select {
	case err := <-done:
		if isNotLeaderError(err) {
			return fmt.Errorf("%w: %w", ErrNotLeader, err) // it may have been appended all the same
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
	case <-time.After(wait + time.Second): // hashicorp/raft #498: a future may never answer
		return errors.New("append to the Raft log: no answer in time; it may have been appended")
	}
}

// Confirm returns once a majority has taken an entry of this leader after the call,
// and this node has applied the log up to there.
func (n *Node) Confirm(ctx context.Context, timeout time.Duration) error {
	_, done, err := startRequest(n, func() raft.Future { return n.raft.Barrier(timeout) })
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

// HandOver hands leadership to the voter that has most of the log.
func (n *Node) HandOver() error {
	_, done, err := startRequest(n, n.raft.LeadershipTransfer)
	if err != nil {
		return err
	}
	select {
	case err := <-done:
		return err
	case <-n.store.halted:
		return n.store.firstWriteError()
	}
}

// HandOverTo hands leadership to a voter.
func (n *Node) HandOverTo(ctx context.Context, to Member) error {
	_, done, err := startRequest(n, func() raft.Future {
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

// isNotLeaderError reports whether Raft refused because another node leads or is about to.
func isNotLeaderError(err error) bool {
	return errors.Is(err, raft.ErrNotLeader) || errors.Is(err, raft.ErrLeadershipLost) || errors.Is(err, raft.ErrLeadershipTransferInProgress)
}

// startRequest starts a request to Raft and waits for its answer in a goroutine. Raft may never
// answer requests that are under way when it shuts down. So Close first waits for all
// answers and starts no more requests.
func startRequest[F raft.Future](n *Node, begin func() F) (future F, done <-chan error, err error) {
	n.mu.Lock()
	closing := n.closing
	if !closing {
		n.pendingRequests.Add(1)
	}
	n.mu.Unlock()
	if closing {
		return future, nil, ErrNotLeader
	}
	result := make(chan error, 1)
	future = begin()
	go func() {
		defer n.pendingRequests.Done()
		result <- future.Error()
	}()
	return future, result, nil
}

// drainRequests waits until Raft has answered all requests.
func (n *Node) drainRequests() {
	n.mu.Lock()
	n.closing = true
	n.mu.Unlock()
	drained := make(chan struct{})
	go func() { n.pendingRequests.Wait(); close(drained) }()
	select {
	case <-drained:
	case <-n.store.halted:
	}
}
