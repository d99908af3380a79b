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

// newcomerKey names a number beside the log: 1 while the node is a newcomer.
var newcomerKey = []byte("Newcomer")

// LacksLog says what a newcomer lacks.
const LacksLog = "the cluster's log"

// never is the election timeout of a node that must not stand. A newcomer's log may end at
// a time when it was the only voter, and Raft would then elect it without any call.
const never = 24 * 365 * time.Hour

// admit makes a node without a log a newcomer. A snapshot without a term is what remains of a log
// that was deleted.
func (n *Node) admit() error {
	term, err := n.store.GetUint64([]byte(currentTerm))
	if err == nil && (term == 0 || n.empty()) {
		err = n.store.SetUint64(newcomerKey, 1)
	}
	if err != nil {
		return err
	}
	if is, err := n.store.GetUint64(newcomerKey); err != nil || is == 0 {
		return err
	}
	n.gate = newGate()
	return nil
}

// empty reports whether the node was opened without entries and without a snapshot.
func (n *Node) empty() bool { return n.opened == 0 && n.restored == 0 }

// Newcomer reports whether this node may lack entries that it has acknowledged.
func (n *Node) Newcomer() bool { return n.gate != nil && !n.gate.get().votes }

// LogState says how much of the cluster's log this node has.
func (n *Node) LogState() api.LogState {
	var index, term uint64 = 1, 1 // of a group without an election
	if n.cfg.Seed != nil {
		index, term = seedIndex, seedTerm
	}
	newcomer := n.Newcomer()
	begun := n.raft.CurrentTerm() > term || n.raft.LastIndex() > index
	switch {
	case newcomer && (begun || n.cfg.Belongs):
		return api.LogState_LOG_STATE_PARTIAL
	case newcomer:
		return api.LogState_LOG_STATE_EMPTY
	case begun:
		return api.LogState_LOG_STATE_WHOLE
	}
	return api.LogState_LOG_STATE_FOUNDED
}

// Callers returns the nodes whose calls this newcomer has refused. They have it as a member.
func (n *Node) Callers() []Member {
	n.gate.mu.Lock()
	defer n.gate.mu.Unlock()
	return slices.Collect(maps.Values(n.gate.callers))
}

// Found makes a newcomer a voter of a new group of the configured members. It does not stand
// for election before AllowElections.
func (n *Node) Found() error {
	err := n.raft.BootstrapCluster(n.firstMembers(n.voice)).Error()
	if err != nil && !errors.Is(err, raft.ErrCantBootstrap) { // it has a seed, or crashed here before
		return fmt.Errorf("begin the Raft group: %w", err)
	}
	return n.settle()
}

// Join lets a newcomer follow the leaders from a term on. The caller must know that a
// committed configuration, at or before index, gives this node no vote.
func (n *Node) Join(term, index uint64) {
	n.gate.set(func(r *rights) { r.follows, r.term, r.index = true, term, index })
}

// HasJoined reports whether the node has applied the entries that Join named. It is then no
// newcomer any more: its log makes it refuse candidates that still count its former vote.
func (n *Node) HasJoined() (bool, error) {
	if r := n.gate.get(); !r.follows || n.Applied() < r.index {
		return false, nil
	}
	if err := n.settle(); err != nil {
		return false, err
	}
	return true, n.AllowElections()
}

func (n *Node) settle() error {
	if err := n.store.SetUint64(newcomerKey, 0); err != nil {
		return err
	}
	n.gate.set(func(r *rights) { r.follows, r.votes = true, true })
	return nil
}

// AllowElections lets a former newcomer stand for election.
func (n *Node) AllowElections() error {
	err := n.reload(func(c *raft.ReloadableConfig) { c.HeartbeatTimeout, c.ElectionTimeout = n.election(), n.election() })
	n.gate.set(func(r *rights) { r.stands = err == nil })
	return err
}

// leaderIsSilent reports whether a node that must not stand has lost its leader. Raft notices
// that only by the election timeout.
func (n *Node) leaderIsSilent() bool {
	return n.gate != nil && !n.gate.get().stands && time.Since(n.raft.LastContact()) > 2*n.election()
}
