package ps

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"sync/atomic"
	"time"

	"convoy/api"
	"convoy/internal/system/sleep"
	"convoy/ps/protocol"
	"convoy/ps/raftnode"
)

// readinessProbe says whether this replica could stand in for one that stops: it knows a leader, votes,
// and has caught up with the log and the running jobs' states. It catches up once, and again after
// a time without leader or vote, so steps and new jobs change nothing. It compares itself only with
// other replicas, and needs no worker.
type readinessProbe struct {
	loop         *eventLoop
	node         *raftnode.Node
	members      *memberList
	leadership   *leadership
	notifier     *changeNotifier
	jobs         *jobManager
	bootstrapper *bootstrapper

	lagReason atomic.Pointer[string] // what it still has to catch up with, "" for nothing; nil before it has looked
}

const catchUpPollInterval = 100 * time.Millisecond

// Unready says why this replica is not ready, "" if it is.
func (r *readinessProbe) Unready() string {
	if why := r.notVotingReason(); why != "" {
		return why
	}
	if behind := r.lagReason.Load(); behind != nil {
		return *behind
	}
	return "has not compared its states with the others' yet"
}

// notVotingReason says why this replica takes no part in decisions, "" if it does.
func (r *readinessProbe) notVotingReason() string {
	leader, _, _ := r.leadership.Leader()
	self, _ := r.members.find(r.members.selfID)
	switch waits := r.bootstrapper.describeWaitReason(); {
	case leader == "" && waits != "":
		return "knows no leader; it " + waits
	case leader == "":
		return "knows no leader: a majority of the coordinators must run and reach each other; start those that are missing"
	case waits != "":
		return waits
	case !self.Voter:
		return "has no vote yet: `coordinator cluster status` says what it lacks"
	}
	return ""
}

// run returns when ctx ends.
func (r *readinessProbe) run(ctx context.Context) {
	for ctx.Err() == nil {
		changed := r.notifier.Changed()
		if r.notVotingReason() != "" {
			r.lagReason.Store(nil)
		} else if r.Unready() != "" {
			r.checkCaughtUp(ctx)
			continue
		}
		select {
		case <-changed:
		case <-ctx.Done():
		}
	}
}

// checkCaughtUp compares this replica with what the others held a moment ago.
func (r *readinessProbe) checkCaughtUp(ctx context.Context) {
	target, answered := r.fetchCatchUpTarget(ctx)
	for range 2 {
		if !answered {
			r.lagReason.Store(new("gets no answer from the leader"))
		} else if r.loop.call(ctx, func() { r.updateLagReason(target) }) == nil && r.Unready() == "" {
			return
		}
		sleep.For(ctx, catchUpPollInterval)
	}
}

// fetchCatchUpTarget returns what the leader has. A leader takes the newest states of the other voters.
func (r *readinessProbe) fetchCatchUpTarget(ctx context.Context) (target protocol.PromotionTarget, answered bool) {
	leader, _, _ := r.leadership.Leader()
	asked, answered := r.members.otherVoters(), leader == r.members.selfID
	if !answered {
		asked = slices.DeleteFunc(asked, func(m raftnode.Member) bool { return m.ID != leader })
	}
	target.Steps = map[string]uint64{}
	jobID := oldestActiveJobID(r.jobs.control) // the release that runs one job names no others
	for _, h := range r.members.queryStatuses(ctx, asked, &api.HeldRequest{Job: jobID, Complete: true}) {
		answered, target.AppliedIndex = answered || h != nil, max(target.AppliedIndex, h.GetApplied())
		if h.GetReady() {
			target.Steps[jobID] = max(target.Steps[jobID], h.Step)
		}
		for id, step := range h.GetSteps() {
			target.Steps[id] = max(target.Steps[id], step)
		}
	}
	return target, answered
}

// updateLagReason runs in the loop.
func (r *readinessProbe) updateLagReason(target protocol.PromotionTarget) {
	held, needed, behind := r.jobs.trainStateStepsByJob(), slices.Sorted(maps.Keys(target.Steps)), ""
	for _, record := range r.jobs.control.Active() { // also if no other replica has a state yet
		needed = append(needed, record.Submit.Job)
	}
	for _, id := range needed {
		if !target.JobCaughtUp(held, id) {
			behind = cmp.Or(r.jobs.describeOutOfMemoryJob(), fmt.Sprintf("does not hold the state of job %s yet", id))
		}
	}
	if r.node.Applied() < target.AppliedIndex || r.jobs.isReplayingLog(r.jobs.appliedIndex) {
		behind = "has not applied " + raftnode.LacksLog + " yet"
	}
	r.lagReason.Store(&behind)
	if behind == "" {
		r.notifier.markChanged()
	}
}
