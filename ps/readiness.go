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

// readiness says whether this replica could stand in for one that stops: it knows a leader, votes,
// and has caught up with the log and the running jobs' states. It catches up once, and again after
// a time without leader or vote, so steps and new jobs change nothing. It compares itself only with
// other replicas, and needs no worker.
type readiness struct {
	loop       *loop
	node       *raftnode.Node
	members    *members
	leadership *leadership
	notifier   *notifier
	jobs       *jobs
	arrival    *arrival

	behind atomic.Pointer[string] // what it still has to catch up with, "" for nothing; nil before it has looked
}

const catchUpEvery = 100 * time.Millisecond

// Unready says why this replica is not ready, "" if it is.
func (r *readiness) Unready() string {
	if why := r.outside(); why != "" {
		return why
	}
	if behind := r.behind.Load(); behind != nil {
		return *behind
	}
	return "has not compared its states with the others' yet"
}

// outside says why this replica takes no part in decisions, "" if it does.
func (r *readiness) outside() string {
	leader, _, _ := r.leadership.Leader()
	self, _ := r.members.find(r.members.self)
	switch waits := r.arrival.problem(); {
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
func (r *readiness) run(ctx context.Context) {
	for ctx.Err() == nil {
		changed := r.notifier.Changed()
		if r.outside() != "" {
			r.behind.Store(nil)
		} else if r.Unready() != "" {
			r.catchUp(ctx)
			continue
		}
		select {
		case <-changed:
		case <-ctx.Done():
		}
	}
}

// catchUp compares this replica with what the others held a moment ago.
func (r *readiness) catchUp(ctx context.Context) {
	want, answered := r.target(ctx)
	for range 2 {
		if !answered {
			r.behind.Store(new("gets no answer from the leader"))
		} else if r.loop.call(ctx, func() { r.compare(want) }) == nil && r.Unready() == "" {
			return
		}
		sleep.For(ctx, catchUpEvery)
	}
}

// target returns what the leader has. A leader takes the newest states of the other voters.
func (r *readiness) target(ctx context.Context) (want protocol.PromotionTarget, answered bool) {
	leader, _, _ := r.leadership.Leader()
	asked, answered := r.members.otherVoters(), leader == r.members.self
	if !answered {
		asked = slices.DeleteFunc(asked, func(m raftnode.Member) bool { return m.ID != leader })
	}
	want.Steps = map[string]uint64{}
	job := oldestActive(r.jobs.control) // the release that runs one job names no others
	for _, h := range r.members.askAll(ctx, asked, &api.HeldRequest{Job: job, Complete: true}) {
		answered, want.AppliedIndex = answered || h != nil, max(want.AppliedIndex, h.GetApplied())
		if h.GetReady() {
			want.Steps[job] = max(want.Steps[job], h.Step)
		}
		for id, step := range h.GetSteps() {
			want.Steps[id] = max(want.Steps[id], step)
		}
	}
	return want, answered
}

// compare runs in the loop.
func (r *readiness) compare(want protocol.PromotionTarget) {
	held, needed, behind := r.jobs.held(), slices.Sorted(maps.Keys(want.Steps)), ""
	for _, record := range r.jobs.control.Active() { // also if no other replica has a state yet
		needed = append(needed, record.Submit.Job)
	}
	for _, id := range needed {
		if !want.JobCaughtUp(held, id) {
			behind = cmp.Or(r.jobs.problem(), fmt.Sprintf("does not hold the state of job %s yet", id))
		}
	}
	if r.node.Applied() < want.AppliedIndex || r.jobs.replays(r.jobs.applied) {
		behind = "has not applied " + raftnode.LacksLog + " yet"
	}
	r.behind.Store(&behind)
	if behind == "" {
		r.notifier.note()
	}
}
