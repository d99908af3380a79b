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

// A node that starts without a log is a newcomer. It cannot know whether it has voted and
// acknowledged entries under its name, on a disk that is lost. So it takes no part in Raft
// (see gate) until its owner has asked the other coordinators, and calls Found or Join. A
// newcomer stays one through restarts.

// joiningFlagKey names a number beside the log: 1 while the node is a newcomer.
var joiningFlagKey = []byte("Newcomer")

// LacksLog says what a newcomer lacks.
const LacksLog = "the cluster's log"

// disabledElectionTimeout is the election timeout of a node that must not stand. A newcomer's log may end at
// a time when it was the only voter, and Raft would then elect it without any call.
const disabledElectionTimeout = 24 * 365 * time.Hour

// initJoinGate makes a node without a log a newcomer. A snapshot without a term is what remains of a log
// that was deleted.
func (n *Node) initJoinGate() error {
	term, err := n.store.GetUint64([]byte(currentTermKey))
	if err == nil && (term == 0 || n.wasEmptyAtOpen()) {
		err = n.store.SetUint64(joiningFlagKey, 1)
	}
	if err != nil {
		return err
	}
	if is, err := n.store.GetUint64(joiningFlagKey); err != nil || is == 0 {
		return err
	}
	n.joinGate = newJoinGate()
	return nil
}

// wasEmptyAtOpen reports whether the node was opened without entries and without a snapshot.
func (n *Node) wasEmptyAtOpen() bool { return n.lastLogIndexAtOpen == 0 && n.snapshotIndexAtOpen == 0 }

// Newcomer reports whether this node may lack entries that it has acknowledged.
func (n *Node) Newcomer() bool { return n.joinGate != nil && !n.joinGate.getPermissions().mayVote }

// LogState says how much of the cluster's log this node has.
func (n *Node) LogState() api.LogState {
	var index, term uint64 = 1, 1 // of a group without an election
	if n.cfg.Seed != nil {
		index, term = seedSnapshotIndex, seedTerm
	}
	joining := n.Newcomer()
	pastBootstrap := n.raft.CurrentTerm() > term || n.raft.LastIndex() > index
	switch {
	case joining && (pastBootstrap || n.cfg.Belongs):
		return api.LogState_LOG_STATE_PARTIAL
	case joining:
		return api.LogState_LOG_STATE_EMPTY
	case pastBootstrap:
		return api.LogState_LOG_STATE_WHOLE
	}
	return api.LogState_LOG_STATE_FOUNDED
}

// Callers returns the nodes whose calls this newcomer has refused. They have it as a member.
func (n *Node) Callers() []Member {
	n.joinGate.mu.Lock()
	defer n.joinGate.mu.Unlock()
	return slices.Collect(maps.Values(n.joinGate.rejectedCallers))
}

// Found makes a newcomer a voter of a new group of the configured members. It does not stand
// for election before AllowElections.
func (n *Node) Found() error {
	err := n.raft.BootstrapCluster(n.initialConfiguration(n.peerTransport)).Error()
	if err != nil && !errors.Is(err, raft.ErrCantBootstrap) { // it has a seed, or crashed here before
		return fmt.Errorf("begin the Raft group: %w", err)
	}
	return n.enableVoting()
}

// Join lets a newcomer follow the leaders from a term on. The caller must know that a
// committed configuration, at or before index, gives this node no vote.
func (n *Node) Join(term, index uint64) {
	n.joinGate.updatePermissions(func(r *raftPermissions) { r.mayFollow, r.minLeaderTerm, r.catchUpIndex = true, term, index })
}

// HasJoined reports whether the node has applied the entries that Join named. It is then no
// newcomer any more: its log makes it refuse candidates that still count its former vote.
func (n *Node) HasJoined() (bool, error) {
	if r := n.joinGate.getPermissions(); !r.mayFollow || n.Applied() < r.catchUpIndex {
		return false, nil
	}
	if err := n.enableVoting(); err != nil {
		return false, err
	}
	return true, n.AllowElections()
}

func (n *Node) enableVoting() error {
	if err := n.store.SetUint64(joiningFlagKey, 0); err != nil {
		return err
	}
	n.joinGate.updatePermissions(func(r *raftPermissions) { r.mayFollow, r.mayVote = true, true })
	return nil
}

// AllowElections lets a former newcomer stand for election.
func (n *Node) AllowElections() error {
	err := n.reloadConfig(func(c *raft.ReloadableConfig) {
		c.HeartbeatTimeout, c.ElectionTimeout = n.electionTimeout(), n.electionTimeout()
	})
	n.joinGate.updatePermissions(func(r *raftPermissions) { r.mayCampaign = err == nil })
	return err
}

// hasLostLeaderContact reports whether a node that must not stand has lost its leader. Raft notices
// that only by the election timeout.
func (n *Node) hasLostLeaderContact() bool {
	return n.joinGate != nil && !n.joinGate.getPermissions().mayCampaign && time.Since(n.raft.LastContact()) > 2*n.electionTimeout()
}
