package ps

import (
	"context"
	"time"

	"go.uber.org/zap"

	"convoy/api"
	"convoy/ps/protocol"
	"convoy/ps/raftnode"
)

const demoteEvery = time.Second

// demoteForgetful takes the vote from voters that have lost their log, while this replica leads.
// They wait for that (see protocol.Arrival), and then join. It returns when ctx ends.
func (c *membership) demoteForgetful(ctx context.Context) {
	ticker := time.NewTicker(demoteEvery)
	defer ticker.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-ticker.C:
		}
		if !c.leadership.IsLeader() {
			continue
		}
		voters := c.members.otherVoters()
		for i, answer := range c.members.askAll(ctx, voters, &api.HeldRequest{}) {
			if !protocol.Forgot(answer) || answer.Replica != voters[i].ID {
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
