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

// capabilityPollState is the state of the periodic poll that asks the other
// replicas for their memory limit and for the newest Raft log format version
// that they support. Only the event loop may access it.
type capabilityPollState struct {
	inFlight   bool
	lastPollAt time.Time
	// memoryLimitBytesByMember has the last reported memory limit of each other
	// replica, by replica ID. 0 means unknown.
	memoryLimitBytesByMember map[string]int64
}

const (
	// memberCapabilityPollInterval is the normal time between two polls of the other
	// replicas' memory limits and supported log versions. Those values change
	// rarely, so the poll can be slow.
	memberCapabilityPollInterval = 10 * time.Second
	// logVersionUpgradePollInterval replaces memberCapabilityPollInterval on the leader
	// while the Raft log's format version is older than this release supports.
	// It is short, so that the leader raises the version soon after the last
	// replica is upgraded.
	logVersionUpgradePollInterval = 300 * time.Millisecond
	// logVersionUpgradeTimeout is how long a proposal waits for the Raft log to
	// reach the format version that its entry needs, before the proposal fails.
	// It spans several of the leader's polls of the replicas' versions.
	logVersionUpgradeTimeout = 2 * time.Second
)

// clusterNotUpgradedMessage tells users why the Raft log still has an older
// format version, and how to complete the rolling upgrade.
const clusterNotUpgradedMessage = "a coordinator has an earlier release or has not answered since the upgrade: upgrade and start it, or remove it"

// pollMemberCapabilities runs at each tick, and periodically asks the other replicas for
// their memory limits and supported log versions. Once all replicas support
// this release's log version, the leader proposes the upgrade. Followers poll
// too, because they may become the leader at any moment and then need the
// memory limits.
func (j *jobManager) pollMemberCapabilities() {
	role, interval := j.leadership.role, memberCapabilityPollInterval
	upgrades := role.IsLeader && !j.control.LogVersionAtLeast(control.MaxLogVersion)
	if upgrades {
		interval = logVersionUpgradePollInterval
	}
	if j.capabilityPoll.inFlight || role.LeaderID == "" || time.Since(j.capabilityPoll.lastPollAt) < interval {
		return
	}
	j.capabilityPoll.inFlight = true
	members, before := j.members.others(), j.capabilityPoll.memoryLimitBytesByMember
	j.loop.goTask(func(ctx context.Context) {
		responses, memory := j.members.queryStatuses(ctx, members, &api.HeldRequest{}), map[string]int64{}
		for i, m := range members {
			memory[m.ID] = before[m.ID]
			if responses[i] != nil {
				memory[m.ID] = int64(responses[i].Memory)
			}
		}
		if upgrades && !slices.ContainsFunc(responses, func(a *api.HeldResponse) bool { return a.GetLogVersion() < control.MaxLogVersion }) {
			upgrade := &api.Entry_ClusterUpgrade{ClusterUpgrade: &api.ClusterUpgrade{Version: control.MaxLogVersion}}
			// If the proposal of the upgrade fails, the next poll proposes it
			// again.
			_ = j.propose(ctx, &api.Entry{Body: upgrade})
		}
		j.loop.post(func() {
			j.capabilityPoll = capabilityPollState{lastPollAt: time.Now(), memoryLimitBytesByMember: memory}
			j.updateTotalJobMemoryBudget(memory)
		})
	})
}

// updateTotalJobMemoryBudget tells the dispatcher how much memory the active jobs may
// use in total. Every replica keeps the state of every active job, so the
// replica with the smallest known memory limit determines that amount.
func (j *jobManager) updateTotalJobMemoryBudget(memoryBytesByMember map[string]int64) {
	minBytes := j.cfg.MemoryLimitBytes
	for _, m := range memoryBytesByMember {
		if m > 0 && (minBytes == 0 || m < minBytes) {
			minBytes = m
		}
	}
	// Jobs get four fifths of the available memory. The rest is headroom
	// for the garbage collector and for the FSM's job records.
	if minBytes > 0 {
		j.stepDispatcher(protocol.ReplicaMemoryLimitChanged{Bytes: max(1, (minBytes-j.cfg.BaselineMemoryBytes)/5*4)})
	}
}

// awaitLogVersionForEntry waits until the Raft log has the format version that
// the entry e needs, so that every replica can apply e. It returns an error if
// the version is not reached within logVersionUpgradeTimeout.
func (l *leadership) awaitLogVersionForEntry(ctx context.Context, e *api.Entry) error {
	submits, alone := e.GetJobSubmit() != nil || e.GetSweepPart() != nil, len(l.members.others()) == 0
	needs := control.RequiredLogVersion(e)
	prefersVersion3 := needs < 3 && submits
	if prefersVersion3 && (alone || l.control.ClusterUID() == "") {
		// A new or single-member cluster is about to reach log version 3, so
		// wait for that. A timeout is harmless: the job then only lacks
		// per-example metrics and model cards.
		_ = l.awaitLogVersion(ctx, 3)
	}
	// A replica of the release with log version 1 would skip the steps of a job
	// whose recipe it cannot parse. So a job submission waits for log version
	// 2, which shows that all replicas are upgraded.
	if e.GetJobSubmit() != nil && l.control.AllowsLogVersion1Peers() && !alone {
		needs = max(needs, 2)
	}
	return l.awaitLogVersion(ctx, needs)
}

// awaitLogVersion waits until the Raft log's format version is at least
// version. It returns an error after logVersionUpgradeTimeout, or when ctx
// ends.
func (l *leadership) awaitLogVersion(ctx context.Context, version uint32) error {
	if l.control.LogVersionAtLeast(version) {
		return nil
	}
	limit := time.After(logVersionUpgradeTimeout)
	for {
		changed := l.notifier.Changed()
		if l.control.LogVersionAtLeast(version) {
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
