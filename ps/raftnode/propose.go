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
	future, answered, err := ask(n, func() raft.ApplyFuture { return n.raft.Apply(command, wait) })
	if err != nil {
		return err
	}
	select {
	case err := <-answered:
		if notLeader(err) {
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
	_, answered, err := ask(n, func() raft.Future { return n.raft.Barrier(timeout) })
	if err != nil {
		return err
	}
	select {
	case err := <-answered:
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
	_, answered, err := ask(n, n.raft.LeadershipTransfer)
	if err != nil {
		return err
	}
	select {
	case err := <-answered:
		return err
	case <-n.store.halted:
		return n.store.failure()
	}
}

// HandOverTo hands leadership to a voter.
func (n *Node) HandOverTo(ctx context.Context, to Member) error {
	_, answered, err := ask(n, func() raft.Future {
		return n.raft.LeadershipTransferToServer(raft.ServerID(to.ID), to.logged())
	})
	if err != nil {
		return err
	}
	select {
	case err := <-answered:
		if notLeader(err) {
			return fmt.Errorf("%w: %w", ErrNotLeader, err)
		}
		return err
	case <-ctx.Done():
		return ctx.Err()
	}
}

// notLeader reports whether Raft refused because another node leads or is about to.
func notLeader(err error) bool {
	return errors.Is(err, raft.ErrNotLeader) || errors.Is(err, raft.ErrLeadershipLost) || errors.Is(err, raft.ErrLeadershipTransferInProgress)
}

// ask starts a request to Raft and waits for its answer in a goroutine. Raft may never
// answer requests that are under way when it shuts down. So Close first waits for all
// answers and starts no more requests.
func ask[F raft.Future](n *Node, begin func() F) (future F, answered <-chan error, err error) {
	n.mu.Lock()
	closing := n.closing
	if !closing {
		n.asked.Add(1)
	}
	n.mu.Unlock()
	if closing {
		return future, nil, ErrNotLeader
	}
	answer := make(chan error, 1)
	future = begin()
	go func() {
		defer n.asked.Done()
		answer <- future.Error()
	}()
	return future, answer, nil
}

// endRequests waits until Raft has answered all requests.
func (n *Node) endRequests() {
	n.mu.Lock()
	n.closing = true
	n.mu.Unlock()
	answered := make(chan struct{})
	go func() { n.asked.Wait(); close(answered) }()
	select {
	case <-answered:
	case <-n.store.halted:
	}
}
