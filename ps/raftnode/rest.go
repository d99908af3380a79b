package raftnode

import (
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"convoy/internal/system/coalesce"
)

// Raft's leader calls each follower about 45 times a second, even with nothing to say, and
// CommitTimeout cannot be changed while it runs. So a node at rest delays those calls in its
// transport. To Raft that is a slow network, which is always safe. Timeouts do not change, so
// followers need not know of the rest, and notice a lost leader as soon as without it.
const (
	restAfter = time.Second // without a new entry or a failed call
	// repeatEvery is the time between two calls that only repeat the commit index.
	repeatEvery = 8 * coalesce.Period
)

// rest says whether a node rests. The zero value does not.
type rest struct {
	mu       sync.Mutex
	woken    chan struct{} // closed when the rest ends; nil while there is none
	wokenAt  time.Time
	answered map[routine]time.Time // when the last answered call of this rest began
}

// routine is a series of equal calls from a leader to a follower.
type routine struct {
	to        raft.ServerID
	committed uint64 // 0 in heartbeats
}

// Rest says whether the node's owner has nothing to do. Call it regularly: each new entry in
// the log ends a rest, and so does each call that a follower does not answer.
func (n *Node) Rest(idle bool) {
	if idle {
		n.store.rest.begin()
	} else {
		n.store.rest.end()
	}
}

// Resting reports whether the node rests.
func (n *Node) Resting() bool { return n.store.rest.ends() != nil }

func (r *rest) begin() {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.woken == nil && time.Since(r.wokenAt) >= restAfter {
		r.woken, r.answered = make(chan struct{}), map[routine]time.Time{}
	}
}

func (r *rest) end() {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.woken != nil {
		close(r.woken)
	}
	r.woken, r.wokenAt, r.answered = nil, time.Now(), nil
}

// ends returns a channel that is closed when the rest ends, or nil if there is none.
func (r *rest) ends() <-chan struct{} {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.woken
}

// AppendEntries paces the calls that tell a follower nothing new.
func (t retrying) AppendEntries(id raft.ServerID, to raft.ServerAddress, ask *raft.AppendEntriesRequest, answer *raft.AppendEntriesResponse) error {
	ask = labelled(t.node, id, ask)
	return t.node.store.rest.pace(id, ask, t.node.election(), func() error { return t.NetworkTransport.AppendEntries(id, to, ask, answer) })
}

// pace makes a call. At rest, it delays one that repeats an answered call. A failure ends the
// rest, because the follower may restart and need the commit index.
func (r *rest) pace(to raft.ServerID, ask *raft.AppendEntriesRequest, election time.Duration, call func() error) error {
	series, period := routine{to, ask.LeaderCommitIndex}, repeatEvery
	if ask.PrevLogEntry == 0 {
		period = election * 3 / 8 // two heartbeats fit into a follower's timeout
	}
	empty := len(ask.Entries) == 0 && ask.LeaderCommitIndex == ask.PrevLogEntry
	if empty {
		r.wait(series, period)
	}
	began := time.Now()
	if err := call(); err != nil {
		r.end()
		return err
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if empty && r.woken != nil {
		r.answered[series] = began
	}
	return nil
}

// wait returns when the next call of a series is due, or the rest ends.
func (r *rest) wait(series routine, period time.Duration) {
	r.mu.Lock()
	last, answered := r.answered[series]
	woken := r.woken
	r.mu.Unlock()
	if answered {
		select {
		case <-woken:
		case <-time.After(coalesce.Until(last, period) - time.Since(last)):
		}
	}
}
