package ps

import (
	"context"
	"errors"
	"slices"
	"strings"
	"sync"
	"time"

	"go.uber.org/zap"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"convoy/api"
	"convoy/internal/system/sleep"
	"convoy/ps/raftnode"
)

// membershipManager adds, promotes, demotes and removes Raft members while this
// replica is the leader. changeMu ensures that only one change is in progress
// at a time. Errors for users are gRPC statuses. raftnode.ErrNotLeader means
// that the caller must repeat the request at the next leader.
type membershipManager struct {
	loop       *eventLoop
	node       *raftnode.Node
	members    *memberList
	leadership *leadership
	// refreshMembers reloads the member list from Raft and passes it to the
	// jobs' state machines. It must run on the event loop.
	refreshMembers func()
	log            *zap.Logger

	// changeMu serializes Raft membership changes and requested leadership
	// transfers.
	changeMu      sync.Mutex
	promotionPoll promotionPollState
}

// AddMember adds a replica to the Raft cluster as a non-voter. Adding an
// existing member with the same addresses changes nothing.
func (mm *membershipManager) AddMember(ctx context.Context, added raftnode.Member) error {
	mm.changeMu.Lock()
	defer mm.changeMu.Unlock()
	if !mm.leadership.IsLeader() {
		return raftnode.ErrNotLeader
	}
	if mm.node.IsStandalone() {
		return status.Errorf(codes.FailedPrecondition, "coordinator %s runs without an address for Raft, where others could not reach it: start it again with --raft-listen HOST:PORT, then add others", mm.members.selfID)
	}
	for _, m := range mm.members.Members() {
		switch {
		case m.HasSameIDAndAddresses(added):
			return nil
		case m.ID == added.ID:
			return status.Errorf(codes.AlreadyExists, "coordinator %s is a member at %s/%s: remove that one first, or give the new one another name", added.ID, m.Address, m.RaftAddress)
		case m.Address == added.Address || m.RaftAddress == added.RaftAddress:
			return status.Errorf(codes.AlreadyExists, "coordinator %s has one of the addresses %s and %s already: give %s its own", m.ID, added.Address, added.RaftAddress, added.ID)
		}
	}
	added.Voter = false
	return mm.commitChange(ctx, "added "+added.ID, func(ctx context.Context) error { return mm.node.AddOrUpdateMember(ctx, added) })
}

// RemoveMember removes a replica from the Raft cluster, or does nothing if the
// replica is not a member. It refuses to remove a voter if the remaining voters
// could not elect a leader. A leader that is asked to remove itself transfers
// leadership and returns raftnode.ErrNotLeader, so that the next leader
// performs the removal.
func (mm *membershipManager) RemoveMember(ctx context.Context, replicaID string) error {
	mm.changeMu.Lock()
	defer mm.changeMu.Unlock()
	m, found := mm.members.find(replicaID)
	switch {
	case !mm.leadership.IsLeader():
		return raftnode.ErrNotLeader
	case !found:
		return nil
	}
	if m.Voter {
		if err := mm.checkQuorumWithout(ctx, replicaID); err != nil {
			return err
		}
	}
	if replicaID == mm.members.selfID {
		if err := mm.leadership.transferTo(ctx, ""); err != nil {
			return err
		}
		return raftnode.ErrNotLeader
	}
	return mm.commitChange(ctx, "removed "+replicaID, func(ctx context.Context) error { return mm.node.RemoveMember(ctx, replicaID) })
}

// TransferLeadership transfers Raft leadership to the voter replicaID. If
// replicaID is "", it chooses the eligible voter with the most advanced
// training state.
func (mm *membershipManager) TransferLeadership(ctx context.Context, replicaID string) error {
	mm.changeMu.Lock()
	defer mm.changeMu.Unlock()
	return mm.leadership.transferTo(ctx, replicaID)
}

// membershipPropagationTimeout is how long the leader waits for the remaining
// voters to learn the latest Raft configuration, before it refuses to remove or
// demote a voter.
const membershipPropagationTimeout = 5 * time.Second

// checkQuorumWithout returns an error if the cluster could not elect a leader
// without the voter replicaID. A majority of the other voters must be running.
// Those voters must also have the latest Raft configuration, because
// hashicorp/raft does not vote for a replica that it does not know as a voter.
func (mm *membershipManager) checkQuorumWithout(ctx context.Context, replicaID string) error {
	remaining := slices.DeleteFunc(slices.Clone(mm.members.Members()), func(m raftnode.Member) bool { return !m.Voter || m.ID == replicaID })
	if len(remaining) == 0 {
		return status.Errorf(codes.FailedPrecondition, "coordinator %s is the only one that votes, and the cluster's state would go with it: add another one and wait until it votes, or stop the process if the cluster is to end", replicaID)
	}
	ctx, cancel := context.WithTimeout(ctx, membershipPropagationTimeout)
	defer cancel()
	for need, missed := len(remaining)/2+1, false; ; {
		var silent, behind []string
		for i, resp := range mm.members.queryStatuses(ctx, remaining, &api.HeldRequest{}) {
			if resp == nil {
				silent = append(silent, remaining[i].ID)
			} else if !sameMemberIDsAndSuffrage(resp.Members, mm.members.Members()) {
				behind = append(behind, remaining[i].ID)
			}
		}
		running := len(remaining) - len(silent)
		// Give up only after two consecutive polls without a quorum, because a
		// busy machine may miss one poll.
		if running < need && missed {
			return status.Errorf(codes.FailedPrecondition, "without coordinator %s, %d of the %d voters left would be running and a majority is %d: start %s first, or remove what is down before what runs",
				replicaID, running, len(remaining), need, strings.Join(silent, ", "))
		}
		if running-len(behind) >= need {
			return nil
		}
		missed = running < need
		if !sleep.For(ctx, 100*time.Millisecond) {
			return status.Errorf(codes.FailedPrecondition, "without coordinator %s no leader could be elected: the log of %s does not have the last change of members yet; see that Raft's addresses reach each other, and ask again", replicaID, strings.Join(append(behind, silent...), ", "))
		}
	}
}

// sameMemberIDsAndSuffrage reports whether the member list in a replica's status response
// has the same IDs and voting rights as members, in the same order.
func sameMemberIDsAndSuffrage(reported []*api.Member, members []raftnode.Member) bool {
	return slices.EqualFunc(reported, members, func(a *api.Member, m raftnode.Member) bool { return a.Id == m.ID && a.Voter == m.Voter })
}

// commitChange performs one Raft membership change by calling applyChange, and
// logs description. It returns once the change is committed and this replica's
// job state machines use the new member list for their quorum. So their list is
// never more than one change behind Raft's, and the quorums of the two lists
// overlap.
func (mm *membershipManager) commitChange(ctx context.Context, description string, applyChange func(context.Context) error) error {
	err := applyChange(ctx)
	switch {
	case errors.Is(err, raftnode.ErrNotLeader):
		return err
	case err != nil:
		return status.Errorf(codes.FailedPrecondition, "change the members of the cluster: %v: look at `coordinator cluster status`, start what is missing and ask again", err)
	}
	mm.log.Info("members changed", zap.String("text", description))
	return mm.loop.postAndWait(ctx, mm.refreshMembers)
}

// updateOwnAddress writes this leader's current addresses into the Raft
// configuration, if the leader has moved or an older release wrote its entry.
func (mm *membershipManager) updateOwnAddress(ctx context.Context) {
	if _, is := mm.members.find(mm.members.selfID); is && !mm.node.IsStandalone() {
		mm.updateMemberAddress(ctx, mm.node.Self())
	}
}

// watchMovedMembers updates the Raft configuration whenever a member is found
// at a new address, provided that this replica is the leader. It returns when
// ctx ends.
func (mm *membershipManager) watchMovedMembers(ctx context.Context) {
	mm.node.WatchAddressChanges(ctx, func(now raftnode.Member) {
		if mm.leadership.IsLeader() {
			mm.updateMemberAddress(ctx, now)
		}
	})
}

func (mm *membershipManager) updateMemberAddress(ctx context.Context, moved raftnode.Member) {
	mm.changeMu.Lock()
	defer mm.changeMu.Unlock()
	for _, m := range mm.node.ConfigUpdatesForMovedMember(moved) {
		if !mm.leadership.IsLeader() {
			return
		}
		err := mm.commitChange(ctx, "moved "+m.ID, func(ctx context.Context) error { return mm.node.AddOrUpdateMember(ctx, m) })
		if err != nil && ctx.Err() == nil {
			mm.log.Warn("the cluster's log keeps an earlier address of a coordinator", zap.String("peer", m.ID), zap.Error(err))
		}
	}
}
