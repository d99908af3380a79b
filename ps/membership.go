package ps

import (
	"context"
	"errors"
	"slices"
	"strings"
	"sync"
	"time"

	"go.uber.org/zap"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"convoy/api"
	"convoy/internal/system/sleep"
	"convoy/ps/raftnode"
)

// membership changes who belongs to the cluster, one change at a time, while this replica
// leads. Errors for users are gRPC statuses; raftnode.ErrNotLeader means that the next
// leader has to continue.
type membership struct {
	loop       *loop
	node       *raftnode.Node
	members    *members
	leadership *leadership
	refresh    func() // runs in the loop: takes the newest members, also for the jobs
	log        *zap.Logger

	changing  sync.Mutex // held during a change
	promotion promotion
}

// AddMember adds a replica that does not vote yet. Adding it again changes nothing.
func (c *membership) AddMember(ctx context.Context, added raftnode.Member) error {
	c.changing.Lock()
	defer c.changing.Unlock()
	if !c.leadership.IsLeader() {
		return raftnode.ErrNotLeader
	}
	if c.node.Alone() {
		return status.Errorf(codes.FailedPrecondition, "coordinator %s runs without an address for Raft, where others could not reach it: start it again with --raft-listen HOST:PORT, then add others", c.members.self)
	}
	for _, m := range c.members.Members() {
		switch {
		case m.IsAt(added):
			return nil
		case m.ID == added.ID:
			return status.Errorf(codes.AlreadyExists, "coordinator %s is a member at %s/%s: remove that one first, or give the new one another name", added.ID, m.Address, m.RaftAddress)
		case m.Address == added.Address || m.RaftAddress == added.RaftAddress:
			return status.Errorf(codes.AlreadyExists, "coordinator %s has one of the addresses %s and %s already: give %s its own", m.ID, added.Address, added.RaftAddress, added.ID)
		}
	}
	added.Voter = false
	return c.change(ctx, "added "+added.ID, func(ctx context.Context) error { return c.node.PutMember(ctx, added) })
}

// RemoveMember ends a membership; it does nothing if there is none. A leader that removes
// itself hands leadership over and returns raftnode.ErrNotLeader.
func (c *membership) RemoveMember(ctx context.Context, id string) error {
	c.changing.Lock()
	defer c.changing.Unlock()
	m, found := c.members.find(id)
	switch {
	case !c.leadership.IsLeader():
		return raftnode.ErrNotLeader
	case !found:
		return nil
	}
	if m.Voter {
		if err := c.checkMajority(ctx, id); err != nil {
			return err
		}
	}
	if id == c.members.self {
		if err := c.leadership.transfer(ctx, ""); err != nil {
			return err
		}
		return raftnode.ErrNotLeader
	}
	return c.change(ctx, "removed "+id, func(ctx context.Context) error { return c.node.RemoveMember(ctx, id) })
}

// TransferLeadership hands leadership to the voter id, or with "" to the fittest.
func (c *membership) TransferLeadership(ctx context.Context, id string) error {
	c.changing.Lock()
	defer c.changing.Unlock()
	return c.leadership.transfer(ctx, id)
}

// knowLimit is how long the voters may take to learn of the last change of members.
const knowLimit = 5 * time.Second

// checkMajority returns an error if the cluster would have no leader without the voter
// id. A majority of the other voters must run. They must also know the newest members,
// because hashicorp/raft does not vote for a replica that it does not know as a voter.
func (c *membership) checkMajority(ctx context.Context, id string) error {
	left := slices.DeleteFunc(slices.Clone(c.members.Members()), func(m raftnode.Member) bool { return !m.Voter || m.ID == id })
	if len(left) == 0 {
		return status.Errorf(codes.FailedPrecondition, "coordinator %s is the only one that votes, and the cluster's state would go with it: add another one and wait until it votes, or stop the process if the cluster is to end", id)
	}
	ctx, cancel := context.WithTimeout(ctx, knowLimit)
	defer cancel()
	for need, missed := len(left)/2+1, false; ; {
		var silent, behind []string
		for i, answer := range c.members.askAll(ctx, left, &api.HeldRequest{}) {
			if answer == nil {
				silent = append(silent, left[i].ID)
			} else if !sameMembers(answer.Members, c.members.Members()) {
				behind = append(behind, left[i].ID)
			}
		}
		running := len(left) - len(silent)
		if running < need && missed { // a busy machine may miss one question
			return status.Errorf(codes.FailedPrecondition, "without coordinator %s, %d of the %d voters left would be running and a majority is %d: start %s first, or remove what is down before what runs",
				id, running, len(left), need, strings.Join(silent, ", "))
		}
		if running-len(behind) >= need {
			return nil
		}
		missed = running < need
		if !sleep.For(ctx, 100*time.Millisecond) {
			return status.Errorf(codes.FailedPrecondition, "without coordinator %s no leader could be elected: the log of %s does not have the last change of members yet; see that Raft's addresses reach each other, and ask again", id, strings.Join(append(behind, silent...), ", "))
		}
	}
}

// sameMembers reports whether a replica's answer lists the given members and votes.
func sameMembers(answer []*api.Member, members []raftnode.Member) bool {
	return slices.EqualFunc(answer, members, func(a *api.Member, m raftnode.Member) bool { return a.Id == m.ID && a.Voter == m.Voter })
}

// change makes one change. It returns once that is committed and this replica's machines
// count by the new list. So their list is never two changes old, and the majorities of two
// lists overlap.
func (c *membership) change(ctx context.Context, what string, do func(context.Context) error) error {
	err := do(ctx)
	switch {
	case errors.Is(err, raftnode.ErrNotLeader):
		return err
	case err != nil:
		return status.Errorf(codes.FailedPrecondition, "change the members of the cluster: %v: look at `coordinator cluster status`, start what is missing and ask again", err)
	}
	c.log.Info("members changed", zap.String("text", what))
	return c.loop.call(ctx, c.refresh)
}

// correctOwnAddress writes this leader's addresses into the log if it has moved, or if an
// earlier release wrote them.
func (c *membership) correctOwnAddress(ctx context.Context) {
	if _, is := c.members.find(c.members.self); is && !c.node.Alone() {
		c.correctAddress(ctx, c.node.Self())
	}
}

// correctAddresses writes the addresses of members that have moved into the log, while
// this replica leads. It returns when ctx ends.
func (c *membership) correctAddresses(ctx context.Context) {
	c.node.FollowMoved(ctx, func(now raftnode.Member) {
		if c.leadership.IsLeader() {
			c.correctAddress(ctx, now)
		}
	})
}

func (c *membership) correctAddress(ctx context.Context, now raftnode.Member) {
	c.changing.Lock()
	defer c.changing.Unlock()
	for _, m := range c.node.Corrections(now) {
		if !c.leadership.IsLeader() {
			return
		}
		err := c.change(ctx, "moved "+m.ID, func(ctx context.Context) error { return c.node.PutMember(ctx, m) })
		if err != nil && ctx.Err() == nil {
			c.log.Warn("the cluster's log keeps an earlier address of a coordinator", zap.String("peer", m.ID), zap.Error(err))
		}
	}
}
