package ps

import (
	"context"
	"slices"
	"time"

	"go.uber.org/zap"

	"convoy/api"
	"convoy/internal/system/coalesce"
	"convoy/ps/control"
	"convoy/ps/protocol"
	"convoy/ps/raftnode"
)

// A replica joins in three stages while the job continues. As a member without a vote it is
// "joining": it receives the log and the gradients, fetches what it lacks (see
// completeness), and its receipts do not count. Once it has everything that a voter must
// have, it is "ready". Then the leader gives it a vote, and it is a "voter".
const (
	stageJoining = "joining"
	stageReady   = "ready"
	stageVoter   = "voter"
)

const promoteEvery = 300 * time.Millisecond

// promotion is what the leader remembers of the replicas that join. The loop owns it.
type promotion struct {
	asking  bool
	askedAt time.Time
	index   uint64 // the last committed entry's index at askedAt
}

// promote asks the joining replicas whether they are ready, and promotes the ready ones
// to voters. It runs in the loop, at each tick.
func (c *membership) promote(jobs *jobs) {
	p, now := &c.promotion, time.Now()
	_, joining := c.members.byVote()
	if !c.leadership.role.Leading || len(joining) == 0 || p.asking || now.Sub(p.askedAt) < promoteEvery || jobs.lacks() != "" {
		return
	}
	want := protocol.PromotionTarget{AppliedIndex: p.index, Steps: jobs.held()}
	p.askedAt, p.index = now, c.node.Committed()
	if want.AppliedIndex == 0 {
		return // the next time it is known which entries they must have applied
	}
	p.asking = true
	c.loop.task(func(ctx context.Context) {
		c.promoteReady(ctx, want)
		c.loop.post(func() { p.asking = false })
	})
}

func (c *membership) promoteReady(ctx context.Context, want protocol.PromotionTarget) {
	joining := slices.DeleteFunc(c.members.others(), func(m raftnode.Member) bool { return m.Voter })
	for i, answer := range c.members.askAll(ctx, joining, &api.HeldRequest{Complete: true}) {
		if !want.ReachedBy(answer) || answer.LogVersion < control.Version {
			continue
		}
		if err := c.giveVote(ctx, joining[i]); err != nil {
			c.log.Warn("a replica that is ready did not get its vote, trying again", zap.String("peer", joining[i].ID), zap.Error(err))
		}
	}
}

func (c *membership) giveVote(ctx context.Context, m raftnode.Member) error {
	c.changing.Lock()
	defer c.changing.Unlock()
	if now, is := c.members.find(m.ID); !is || now != m || !c.leadership.IsLeader() {
		return nil
	}
	m.Voter = true
	return c.change(ctx, m.ID+" votes", func(ctx context.Context) error { return c.node.PutMember(ctx, m) })
}

// demoteForgetful takes the vote from voters that have lost their log, while this replica leads.
// They wait for that (see protocol.Bootstrap), and then join. It returns when ctx ends.
func (c *membership) demoteForgetful(ctx context.Context) {
	for coalesce.Sleep(ctx, coalesce.Period) {
		if !c.leadership.IsLeader() || c.node.Resting() { // such a voter refuses Raft's calls, which ends a rest
			continue
		}
		voters := c.members.otherVoters()
		for i, answer := range c.members.askAll(ctx, voters, &api.HeldRequest{}) {
			if !protocol.MayHaveLostLog(answer) || answer.Replica != voters[i].ID {
				continue
			}
			if err := c.takeVote(ctx, voters[i]); err != nil && ctx.Err() == nil {
				c.log.Warn("a replica that has lost its log keeps its place, trying again", zap.String("peer", voters[i].ID), zap.Error(err))
			}
		}
	}
}

func (c *membership) takeVote(ctx context.Context, m raftnode.Member) error {
	c.changing.Lock()
	defer c.changing.Unlock()
	if now, is := c.members.find(m.ID); !is || now != m || !c.leadership.IsLeader() {
		return nil
	}
	if err := c.checkMajority(ctx, m.ID); err != nil {
		return err
	}
	return c.change(ctx, m.ID+" has lost its log, and joins again", func(ctx context.Context) error { return c.node.TakeVote(ctx, m.ID) })
}
