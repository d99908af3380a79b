package ps

import (
	"context"
	"slices"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"convoy/api"
	"convoy/ps/control"
	"convoy/ps/protocol"
)

// memberPollState asks the members for their memory and their version of the log.
type memberPollState struct {
	inFlight            bool
	lastPollAt          time.Time
	memoryBytesByMember map[string]int64 // bytes, by member
}

const (
	memberPollInterval            = 10 * time.Second
	logVersionUpgradePollInterval = 300 * time.Millisecond // while the log has an older version
	logVersionUpgradeTimeout      = 2 * time.Second        // an entry waits for the version that it needs
)

// clusterNotUpgradedMessage says why the log has an older version.
const clusterNotUpgradedMessage = "a coordinator has an earlier release or has not answered since the upgrade: upgrade and start it, or remove it"

// pollMembers runs at each tick. Followers ask too, since they may lead at any moment.
func (j *jobManager) pollMembers() {
	role, interval := j.leadership.role, memberPollInterval
	upgrades := role.Leading && !j.control.HasLogVersion(control.Version)
	if upgrades {
		interval = logVersionUpgradePollInterval
	}
	if j.memberPoll.inFlight || role.Leader == "" || time.Since(j.memberPoll.lastPollAt) < interval {
		return
	}
	j.memberPoll.inFlight = true
	members, before := j.members.others(), j.memberPoll.memoryBytesByMember
	j.loop.goTask(func(ctx context.Context) {
		responses, memory := j.members.queryStatuses(ctx, members, &api.HeldRequest{}), map[string]int64{}
		for i, m := range members {
			memory[m.ID] = before[m.ID]
			if responses[i] != nil {
				memory[m.ID] = int64(responses[i].Memory)
			}
		}
		if upgrades && !slices.ContainsFunc(responses, func(a *api.HeldResponse) bool { return a.GetLogVersion() < control.Version }) {
			upgrade := &api.Entry_ClusterUpgrade{ClusterUpgrade: &api.ClusterUpgrade{Version: control.Version}}
			_ = j.propose(ctx, &api.Entry{Body: upgrade}) // the next survey tries again
		}
		j.loop.post(func() {
			j.memberPoll = memberPollState{lastPollAt: time.Now(), memoryBytesByMember: memory}
			j.updateJobMemoryLimit(memory)
		})
	})
}

// updateJobMemoryLimit tells the dispatcher what the smallest coordinator has for jobs.
func (j *jobManager) updateJobMemoryLimit(memoryBytesByMember map[string]int64) {
	minBytes := j.cfg.Memory
	for _, m := range memoryBytesByMember {
		if m > 0 && (minBytes == 0 || m < minBytes) {
			minBytes = m
		}
	}
	if minBytes > 0 { // a fifth is left for garbage and the records of jobs
		j.dispatch(protocol.ReplicaMemoryChanged{Bytes: max(1, (minBytes-j.cfg.IdleMemory)/5*4)})
	}
}

// awaitLogVersionForEntry returns nil once the log has the version that an entry needs.
func (l *leadership) awaitLogVersionForEntry(ctx context.Context, e *api.Entry) error {
	submits, alone := e.GetJobSubmit() != nil || e.GetSweepPart() != nil, len(l.members.others()) == 0
	needs := control.RequiredLogVersion(e)
	prefersVersion3 := needs < 3 && submits
	if prefersVersion3 && (alone || l.control.UID() == "") {
		_ = l.awaitLogVersion(ctx, 3) // it is about to come; without it the job only lacks metrics and cards
	}
	// A member of an earlier release skips the steps of a recipe that it cannot read.
	if e.GetJobSubmit() != nil && l.control.AllowsVersion1Peers() && !alone {
		needs = max(needs, 2)
	}
	return l.awaitLogVersion(ctx, needs)
}

// awaitLogVersion returns nil once the log has a version.
func (l *leadership) awaitLogVersion(ctx context.Context, version uint32) error {
	if l.control.HasLogVersion(version) {
		return nil
	}
	limit := time.After(logVersionUpgradeTimeout)
	for {
		changed := l.notifier.Changed()
		if l.control.HasLogVersion(version) {
			return nil
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return ctx.Err()
		case <-limit:
			return status.Error(codes.FailedPrecondition, "the cluster cannot do this yet: "+clusterNotUpgradedMessage)
		}
	}
}
