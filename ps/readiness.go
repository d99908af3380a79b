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

// readinessProbe decides whether this replica could take over from a replica
// that stops, as a rolling restart requires. A ready replica knows a Raft
// leader, is a voter, and has caught up with the Raft log and with the training
// states of the running jobs. It stays ready until it loses its leader or its
// vote, so later steps and new jobs do not affect readiness. The probe compares
// this replica only with other replicas, and needs no worker. It runs in one
// background task.
type readinessProbe struct {
	loop         *eventLoop
	node         *raftnode.Node
	members      *memberList
	leadership   *leadership
	notifier     *changeNotifier
	jobs         *jobManager
	bootstrapper *bootstrapper

	// lagReason says in which respect this replica still lags behind the other
	// replicas. It points to "" once the replica has caught up. It is nil
	// before the first comparison, and while the replica has no leader or no
	// vote.
	lagReason atomic.Pointer[string]
}

// catchUpPollInterval is the pause between two checks of whether a lagging
// replica has caught up with the other replicas. It bounds the delay with which
// the replica reports readiness.
const catchUpPollInterval = 100 * time.Millisecond

// NotReadyReason returns the reason why this replica could not yet take over from a
// replica that stops. It returns "" if the replica knows a leader, is a voter,
// and has caught up.
func (r *readinessProbe) NotReadyReason() string {
	if why := r.notVotingReason(); why != "" {
		return why
	}
	if behind := r.lagReason.Load(); behind != nil {
		return *behind
	}
	return "has not compared its states with the others' yet"
}

// notVotingReason returns the reason why this replica takes no part in Raft's
// decisions: it knows no leader, is still bootstrapping, is a non-voter, or
// waits for a member that is too old. It returns "" otherwise.
func (r *readinessProbe) notVotingReason() string {
	leader, _, _ := r.leadership.Leader()
	self, _ := r.members.find(r.members.selfID)
	switch waits := r.bootstrapper.describeWaitReason(); {
	case r.leadership.tooOldMemberID.Load() != nil:
		return "waits, because " + r.leadership.logUpgradeObstacle()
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

// run keeps the replica's readiness up to date. Each time the replica becomes a
// voter with a known leader, run repeats the catch-up check until the check
// succeeds. It returns when ctx ends.
func (r *readinessProbe) run(ctx context.Context) {
	for ctx.Err() == nil {
		changed := r.notifier.Changed()
		if r.notVotingReason() != "" {
			r.lagReason.Store(nil)
		} else if r.NotReadyReason() != "" {
			r.checkCaughtUp(ctx)
			continue
		}
		select {
		case <-changed:
		case <-ctx.Done():
		}
	}
}

// checkCaughtUp fetches the other replicas' progress once, and checks up to
// twice whether this replica has reached that progress. It stores the result in
// lagReason. The target stays fixed between the checks, because running jobs
// keep advancing.
func (r *readinessProbe) checkCaughtUp(ctx context.Context) {
	target, answered := r.fetchCatchUpTarget(ctx)
	for range 2 {
		if !answered {
			r.lagReason.Store(new("gets no answer from the leader"))
		} else if r.loop.postAndWait(ctx, func() { r.updateLagReason(target) }) == nil && r.NotReadyReason() == "" {
			return
		}
		sleep.For(ctx, catchUpPollInterval)
	}
}

// fetchCatchUpTarget returns the applied Raft index and the job steps that this
// replica must reach to be ready. A follower asks the leader, and answered is
// false if the leader does not respond. The leader uses the highest values
// among the other voters.
func (r *readinessProbe) fetchCatchUpTarget(ctx context.Context) (target protocol.PromotionTarget, answered bool) {
	leader, _, _ := r.leadership.Leader()
	asked, answered := r.members.otherVoters(), leader == r.members.selfID
	if !answered {
		asked = slices.DeleteFunc(asked, func(m raftnode.Member) bool { return m.ID != leader })
	}
	target.StepByJob = map[string]uint64{}
	for _, h := range r.members.queryStatuses(ctx, asked, &api.HeldRequest{Complete: true}) {
		answered, target.AppliedIndex = answered || h != nil, max(target.AppliedIndex, h.GetApplied())
		for id, step := range h.GetSteps() {
			target.StepByJob[id] = max(target.StepByJob[id], step)
		}
	}
	return target, answered
}

// updateLagReason compares this replica's applied Raft index and training
// states with target, and stores the result in lagReason. It runs on the event
// loop.
func (r *readinessProbe) updateLagReason(target protocol.PromotionTarget) {
	held, needed, behind := r.jobs.trainStateStepsByJob(), slices.Sorted(maps.Keys(target.StepByJob)), ""
	// This replica needs a training state for every active job, even if no
	// other replica has loaded one yet.
	for _, record := range r.jobs.control.ActiveJobs() {
		needed = append(needed, record.Submit.Job)
	}
	for _, id := range needed {
		if !target.JobCaughtUp(held, id) {
			behind = cmp.Or(r.jobs.describeOutOfMemoryJob(), fmt.Sprintf("does not hold the state of job %s yet", id))
		}
	}
	if r.node.AppliedIndex() < target.AppliedIndex || r.jobs.isReplayingLog(r.jobs.appliedRaftIndex) {
		behind = "has not applied " + raftnode.RaftLogDisplayName + " yet"
	}
	r.lagReason.Store(&behind)
	if behind == "" {
		r.notifier.markChanged()
	}
}
