package raftnode

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/hashicorp/raft"

	"convoy/api"
)

// A node that starts without a Raft log is a joining replica. It cannot know
// whether it has voted or acknowledged entries under the same ID before, on a
// disk that has been lost. So it takes no part in Raft (see joinGate) until its
// owner has consulted the other coordinators and has called Node.BootstrapCluster or
// Node.StartFollowing. A joining replica keeps that status across restarts.

// joiningFlagKey is the key of a flag in Raft's stable store. The flag is 1
// while the node is a joining replica, which has started without a log and may
// not vote yet.
var joiningFlagKey = []byte("Newcomer")

// RaftLogDisplayName is the phrase that status messages use for the Raft log when they
// report that a replica has not received or applied all of it.
const RaftLogDisplayName = "the cluster's log"

// disabledElectionTimeout is an election timeout so long that the node never
// becomes a candidate. A joining replica needs it: the replica's incomplete log
// may end with a configuration in which it was the only voter, and Raft would
// then elect it without any RPC.
const disabledElectionTimeout = 24 * 365 * time.Hour

// initJoinGate marks a node without a Raft log as a joining replica, and
// creates the joinGate if the node has that mark. A node with a snapshot but no
// term also counts as joining, because its log must have been deleted.
func (n *Node) initJoinGate() error {
	term, err := n.logStore.GetUint64([]byte(currentTermKey))
	if err == nil && (term == 0 || n.wasEmptyAtOpen()) {
		err = n.logStore.SetUint64(joiningFlagKey, 1)
	}
	if err != nil {
		return err
	}
	if ok, err := n.logStore.GetUint64(joiningFlagKey); err != nil || ok == 0 {
		return err
	}
	n.joinGate = newJoinGate()
	return nil
}

// wasEmptyAtOpen reports whether the node had neither log entries nor a
// snapshot when it was opened.
func (n *Node) wasEmptyAtOpen() bool { return n.lastLogIndexAtOpen == 0 && n.snapshotIndexAtOpen == 0 }

// IsJoining reports whether this node is a joining replica: it started without a
// Raft log, so it may lack entries that it once acknowledged, and may not vote
// yet.
func (n *Node) IsJoining() bool { return n.joinGate != nil && !n.joinGate.getPermissions().mayVote }

// LogCompleteness reports how much of the cluster's Raft log this node has: nothing,
// only the bootstrap state, a possibly incomplete part, or every entry that the
// node has acknowledged.
func (n *Node) LogCompleteness() api.LogState {
	// These are the last log index and the term of a group that has been
	// bootstrapped but has held no election.
	var index, term uint64 = 1, 1
	if n.cfg.InitialFSMSnapshot != nil {
		index, term = restoredClusterSnapshotIndex, restoredClusterInitialTerm
	}
	joining := n.IsJoining()
	pastBootstrap := n.raft.CurrentTerm() > term || n.raft.LastIndex() > index
	switch {
	case joining && (pastBootstrap || n.cfg.ClusterExists):
		return api.LogState_LOG_STATE_PARTIAL
	case joining:
		return api.LogState_LOG_STATE_EMPTY
	case pastBootstrap:
		return api.LogState_LOG_STATE_WHOLE
	}
	return api.LogState_LOG_STATE_FOUNDED
}

// PeersRejectedWhileJoining returns the nodes whose Raft RPCs this joining replica has rejected.
// Those nodes list this replica as a member of their group. Only call this
// method on a node that started as a joining replica.
func (n *Node) PeersRejectedWhileJoining() []Member {
	n.joinGate.mu.Lock()
	defer n.joinGate.mu.Unlock()
	return slices.Collect(maps.Values(n.joinGate.rejectedCallersByID))
}

// BootstrapCluster bootstraps a new Raft group of the configured members, and lets this
// joining replica vote in it. The node does not become a candidate until
// AllowCampaigning is called.
func (n *Node) BootstrapCluster() error {
	err := n.raft.BootstrapCluster(n.initialConfiguration(n.peerTransport)).Error()
	// ErrCantBootstrap is harmless: the node starts from a backup's
	// snapshot, or it crashed after an earlier bootstrap.
	if err != nil && !errors.Is(err, raft.ErrCantBootstrap) {
		return fmt.Errorf("begin the Raft group: %w", err)
	}
	return n.enableVoting()
}

// StartFollowing lets a joining replica accept entries from leaders of term minLeaderTerm or
// later. The replica may vote once it has applied the log up to catchUpIndex. The
// caller must know that a committed Raft configuration at or before catchUpIndex gives
// this node no vote.
func (n *Node) StartFollowing(minLeaderTerm, catchUpIndex uint64) {
	n.joinGate.updatePermissions(func(p *joiningNodePermissions) {
		p.mayFollow, p.minLeaderTerm, p.catchUpIndex = true, minLeaderTerm, catchUpIndex
	})
}

// TryFinishJoining checks whether a joining replica has applied the log up to the
// index that was passed to Node.StartFollowing. If so, it lets the replica vote and
// campaign, and returns true. Voting is then safe, because the replica's log
// makes it reject candidates whose older configuration still counts its former
// vote.
func (n *Node) TryFinishJoining() (bool, error) {
	if p := n.joinGate.getPermissions(); !p.mayFollow || n.AppliedIndex() < p.catchUpIndex {
		return false, nil
	}
	if err := n.enableVoting(); err != nil {
		return false, err
	}
	return true, n.AllowCampaigning()
}

func (n *Node) enableVoting() error {
	if err := n.logStore.SetUint64(joiningFlagKey, 0); err != nil {
		return err
	}
	n.joinGate.updatePermissions(func(p *joiningNodePermissions) { p.mayFollow, p.mayVote = true, true })
	return nil
}

// AllowCampaigning restores the normal election timeout of a replica that has
// finished joining, so that the replica can become a candidate.
func (n *Node) AllowCampaigning() error {
	err := n.reloadConfig(func(c *raft.ReloadableConfig) {
		c.HeartbeatTimeout, c.ElectionTimeout = n.electionTimeout(), n.electionTimeout()
	})
	n.joinGate.updatePermissions(func(p *joiningNodePermissions) { p.mayCampaign = err == nil })
	return err
}

// hasLostLeaderContact reports whether a joining replica that may not campaign
// has heard nothing from its leader for two election timeouts. Raft does not
// notice that itself, because the replica's election timer is disabled.
func (n *Node) hasLostLeaderContact() bool {
	return n.joinGate != nil && !n.joinGate.getPermissions().mayCampaign && time.Since(n.raft.LastContact()) > 2*n.electionTimeout()
}
