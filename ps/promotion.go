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
	memberStageJoining = "joining"
	memberStageReady   = "ready"
	memberStageVoter   = "voter"
)

const promotionPollInterval = 300 * time.Millisecond

// promotionPollState is what the leader remembers of the replicas that join. The loop owns it.
type promotionPollState struct {
	inFlight              bool
	lastPollAt            time.Time
	commitIndexAtLastPoll uint64 // the last committed entry's index at lastPollAt
}

// pollJoiningReplicas asks the joining replicas whether they are ready, and promotes the ready ones
// to voters. It runs in the loop, at each tick.
func (mm *membershipManager) pollJoiningReplicas(jobs *jobManager) {
	p, now := &mm.promotionPoll, time.Now()
	_, joining := mm.members.votersAndJoining()
	if !mm.leadership.role.Leading || len(joining) == 0 {
		return
	}
	pollDue := !p.inFlight && now.Sub(p.lastPollAt) >= promotionPollInterval
	if !pollDue || jobs.describeMissingTrainState() != "" {
		return
	}
	target := protocol.PromotionTarget{AppliedIndex: p.commitIndexAtLastPoll, Steps: jobs.trainStateStepsByJob()}
	p.lastPollAt, p.commitIndexAtLastPoll = now, mm.node.Committed()
	if target.AppliedIndex == 0 {
		return // the next time it is known which entries they must have applied
	}
	p.inFlight = true
	mm.loop.goTask(func(ctx context.Context) {
		mm.promoteCaughtUpReplicas(ctx, target)
		mm.loop.post(func() { p.inFlight = false })
	})
}

func (mm *membershipManager) promoteCaughtUpReplicas(ctx context.Context, target protocol.PromotionTarget) {
	joining := slices.DeleteFunc(mm.members.others(), func(m raftnode.Member) bool { return m.Voter })
	for i, resp := range mm.members.queryStatuses(ctx, joining, &api.HeldRequest{Complete: true}) {
		if !target.ReachedBy(resp) || resp.LogVersion < control.Version {
			continue
		}
		if err := mm.promoteToVoter(ctx, joining[i]); err != nil {
			mm.log.Warn("a replica that is ready did not get its vote, trying again", zap.String("peer", joining[i].ID), zap.Error(err))
		}
	}
}

func (mm *membershipManager) promoteToVoter(ctx context.Context, m raftnode.Member) error {
	mm.changeMu.Lock()
	defer mm.changeMu.Unlock()
	if now, is := mm.members.find(m.ID); !is || now != m || !mm.leadership.IsLeader() {
		return nil
	}
	m.Voter = true
	return mm.commitChange(ctx, m.ID+" votes", func(ctx context.Context) error { return mm.node.PutMember(ctx, m) })
}

// demoteVotersWithoutLog takes the vote from voters that have lost their log, while this replica leads.
// They wait for that (see protocol.Bootstrap), and then join. It returns when ctx ends.
func (mm *membershipManager) demoteVotersWithoutLog(ctx context.Context) {
	for coalesce.Sleep(ctx, coalesce.Period) {
		if !mm.leadership.IsLeader() || mm.node.Resting() { // such a voter refuses Raft's calls, which ends a rest
			continue
		}
		voters := mm.members.otherVoters()
		for i, resp := range mm.members.queryStatuses(ctx, voters, &api.HeldRequest{}) {
			if !protocol.MayHaveLostLog(resp) || resp.Replica != voters[i].ID {
				continue
			}
			if err := mm.demoteVoter(ctx, voters[i]); err != nil && ctx.Err() == nil {
				mm.log.Warn("a replica that has lost its log keeps its place, trying again", zap.String("peer", voters[i].ID), zap.Error(err))
			}
		}
	}
}

func (mm *membershipManager) demoteVoter(ctx context.Context, m raftnode.Member) error {
	mm.changeMu.Lock()
	defer mm.changeMu.Unlock()
	if now, is := mm.members.find(m.ID); !is || now != m || !mm.leadership.IsLeader() {
		return nil
	}
	if err := mm.checkQuorumWithout(ctx, m.ID); err != nil {
		return err
	}
	return mm.commitChange(ctx, m.ID+" has lost its log, and joins again", func(ctx context.Context) error { return mm.node.TakeVote(ctx, m.ID) })
}
