package ps

import (
	"context"
	"slices"
	"time"

	"go.uber.org/zap"

	"convoy/api"
	"convoy/internal/system/sleep"
	"convoy/ps/control"
	"convoy/ps/protocol"
	"convoy/ps/raftnode"
)

// A new replica passes through three stages, which the cluster status shows,
// while jobs keep running. First it is "joining": as a Raft non-voter it
// receives the log and the gradients, anti-entropy fetches its missing files,
// and its gradient acks do not count towards the quorum. Once it has all data
// that a voter must have, it is "ready". Then the leader promotes it, and it is
// a "voter".
const (
	memberStageJoining           = "joining"
	memberStageReadyForPromotion = "ready"
	memberStageVoter             = "voter"
)

// promotionPollInterval is the minimum time between two polls in which the
// leader asks the non-voters whether they have caught up. Polls happen only
// while a replica is joining, so the interval can be short.
const promotionPollInterval = 300 * time.Millisecond

// promotionPollState is the leader's state between its polls of the Raft
// non-voters that wait for promotion. Only the event loop may access it.
type promotionPollState struct {
	inFlight   bool
	lastPollAt time.Time
	// commitIndexAtLastPoll is the leader's Raft commit index at the previous
	// poll. A non-voter must have applied the log up to this index to be
	// promoted at the next poll.
	commitIndexAtLastPoll uint64
}

// pollJoiningReplicas starts a background task that asks the Raft non-voters
// whether they have caught up, and promotes those that have. It runs on the
// event loop at each tick, but polls only on the leader, and at most once in
// promotionPollInterval.
func (mm *membershipManager) pollJoiningReplicas(jobs *jobManager) {
	p, now := &mm.promotionPoll, time.Now()
	_, joining := mm.members.votersAndJoining()
	if !mm.leadership.role.IsLeader || len(joining) == 0 {
		return
	}
	pollDue := !p.inFlight && now.Sub(p.lastPollAt) >= promotionPollInterval
	if !pollDue || jobs.describeMissingTrainState() != "" {
		return
	}
	target := protocol.PromotionTarget{AppliedIndex: p.commitIndexAtLastPoll, StepByJob: jobs.trainStateStepsByJob()}
	p.lastPollAt, p.commitIndexAtLastPoll = now, mm.node.CommitIndex()
	if target.AppliedIndex == 0 {
		// The first poll only records the commit index that the non-voters must
		// have applied by the next poll.
		return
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
		if !target.ReachedBy(resp) || resp.LogVersion < control.MaxLogVersion {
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
	return mm.commitChange(ctx, m.ID+" votes", func(ctx context.Context) error { return mm.node.AddOrUpdateMember(ctx, m) })
}

// demoteVotersWithoutLog periodically looks for voters that have lost their
// Raft log, and demotes them to non-voters, while this replica is the leader.
// Such a replica may have forgotten its votes and acknowledged entries, so it
// waits for the demotion before it rejoins. The method returns when ctx ends.
func (mm *membershipManager) demoteVotersWithoutLog(ctx context.Context) {
	for sleep.ForTick(ctx, sleep.IdleTick) {
		// An idle (quiesced) Raft group needs no poll: a voter without a log
		// rejects Raft's calls, and that wakes the group up.
		if !mm.leadership.IsLeader() || mm.node.IsQuiescent() {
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
	return mm.commitChange(ctx, m.ID+" has lost its log, and joins again", func(ctx context.Context) error { return mm.node.DemoteVoter(ctx, m.ID) })
}
