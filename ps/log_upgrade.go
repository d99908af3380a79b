package ps

import (
	"context"
	"slices"
	"time"

	"go.uber.org/zap"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"convoy/api"
	"convoy/internal/lists"
	"convoy/internal/system/sleep"
	"convoy/ps/control"
)

const (
	// logUpgradePollInterval is the time between two polls of the replicas' log
	// versions. It is short, so that the leader raises the version soon after
	// the last replica is upgraded.
	logUpgradePollInterval = 300 * time.Millisecond
	// logVersionUpgradeTimeout is how long a proposal waits for the Raft log to
	// reach the format version that its entry needs, before the proposal fails.
	// It spans several of the leader's polls of the replicas' versions.
	logVersionUpgradeTimeout = 2 * time.Second
)

// upgradeLog asks the other replicas for the newest log version that they
// support, until the Raft log has this release's version. Once all support it,
// the leader proposes the upgrade. Followers poll too, so that each coordinator
// of this release reports a member that is too old.
func (l *leadership) upgradeLog(ctx context.Context) {
	for !l.control.LogVersionAtLeast(control.MaxLogVersion) && sleep.For(ctx, logUpgradePollInterval) {
		// Read the role first: a leader has applied its log, and so knows all members.
		isLeader := l.IsLeader()
		responses := l.members.queryStatuses(ctx, l.members.others(), &api.HeldRequest{})
		l.recordTooOldMember(responses)
		allSupportIt := !slices.ContainsFunc(responses, func(r *api.HeldResponse) bool { return r.GetLogVersion() < control.MaxLogVersion })
		if isLeader && allSupportIt {
			upgrade := &api.Entry_ClusterUpgrade{ClusterUpgrade: &api.ClusterUpgrade{Version: control.MaxLogVersion}}
			_ = l.Propose(ctx, &api.Entry{Body: upgrade}) // after a failure, the next poll proposes it again
		}
	}
	l.recordTooOldMember(nil)
}

// recordTooOldMember remembers and logs the first member in responses whose
// release is older than the previous one.
func (l *leadership) recordTooOldMember(responses []*api.HeldResponse) {
	var id *string
	if r := lists.Find(responses, (*api.HeldResponse).IsTooOld); r != nil {
		id = &r.Replica
	}
	switch before := l.tooOldMemberID.Swap(id); {
	case before == nil && id != nil:
		l.log.Warn("a coordinator has a release that is too old", zap.String("peer", *id), zap.String("advice", "stop the whole cluster, and start it with the new programs on the same data"))
	case before != nil && id == nil:
		l.loop.post(l.notifier.markChanged) // wakes the readiness probe
	}
}

// logUpgradeObstacle tells users why the Raft log still has an older format
// version, and how to complete the upgrade.
func (l *leadership) logUpgradeObstacle() string {
	if id := l.tooOldMemberID.Load(); id != nil {
		return "coordinator " + *id + " " + api.ReleaseTooOld
	}
	return "a coordinator has an earlier release or has not answered since the upgrade: upgrade and start it, or remove it"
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
			return status.Error(codes.FailedPrecondition, "the cluster cannot do this yet: "+l.logUpgradeObstacle())
		}
	}
}
