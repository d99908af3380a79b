package ps

import (
	"context"
	"slices"

	"convoy/ps/raftnode"
)

// watchLeaderAndMembers posts each change of the Raft membership or leader to the event
// loop. It returns when ctx ends.
func (r *Replica) watchLeaderAndMembers(ctx context.Context) {
	r.node.WatchLeadership(ctx, func() {
		if !slices.Equal(r.memberList.readFromRaft(), r.memberList.Members()) {
			r.loop.post(r.refreshMembers)
		}
	}, func(now raftnode.LeadershipState) { r.loop.post(func() { r.handleRoleChange(now) }) })
}

// refreshMembers reloads the member list from Raft. If the list has changed, it
// passes the list to the jobs' state machines, which compute their quorum from
// it. It runs on the event loop.
func (r *Replica) refreshMembers() {
	if r.memberList.refresh() {
		r.changeNotifier.markChanged()
		r.jobs.handleMembersChanged()
	}
}

// handleRoleChange records a change of the Raft leader or term, and tells the
// jobs' state machines. If this replica has become the leader, it also proposes
// a cluster UID if there is none, and corrects its own address in the Raft
// configuration. It runs on the event loop.
func (r *Replica) handleRoleChange(role raftnode.LeadershipState) {
	becameLeader := r.leadership.setRole(role)
	r.jobs.handleRoleChange()
	if becameLeader {
		r.loop.goTask(func(ctx context.Context) {
			r.proposeClusterUID(ctx)
			r.membershipManager.updateOwnAddress(ctx)
		})
	}
}
