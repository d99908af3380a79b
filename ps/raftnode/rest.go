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
	quiesceDelay = time.Second // without a new entry or a failed call
	// commitRepeatInterval is the time between two calls that only repeat the commit index.
	commitRepeatInterval = 8 * coalesce.Period
)

// quiescence says whether a node rests. The zero value does not.
type quiescence struct {
	mu             sync.Mutex
	ended          chan struct{} // closed when the rest ends; nil while there is none
	lastActivityAt time.Time
	lastSuccessAt  map[rpcSeries]time.Time // when the last answered call of this rest began
}

// rpcSeries is a series of equal calls from a leader to a follower.
type rpcSeries struct {
	follower    raft.ServerID
	commitIndex uint64 // 0 in heartbeats
}

// Rest says whether the node's owner has nothing to do. Call it regularly: each new entry in
// the log ends a rest, and so does each call that a follower does not answer.
func (n *Node) Rest(idle bool) {
	if idle {
		n.store.quiescence.tryBegin()
	} else {
		n.store.quiescence.end()
	}
}

// Resting reports whether the node rests.
func (n *Node) Resting() bool { return n.store.quiescence.endedChan() != nil }

func (q *quiescence) tryBegin() {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.ended == nil && time.Since(q.lastActivityAt) >= quiesceDelay {
		q.ended, q.lastSuccessAt = make(chan struct{}), map[rpcSeries]time.Time{}
	}
}

func (q *quiescence) end() {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.ended != nil {
		close(q.ended)
	}
	q.ended, q.lastActivityAt, q.lastSuccessAt = nil, time.Now(), nil
}

// endedChan returns a channel that is closed when the rest ends, or nil if there is none.
func (q *quiescence) endedChan() <-chan struct{} {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.ended
}

// AppendEntries paces the calls that tell a follower nothing new.
func (t peerTransport) AppendEntries(id raft.ServerID, to raft.ServerAddress, req *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) error {
	req = withRecipientLabel(t.node, id, req)
	return t.node.store.quiescence.throttleAppend(id, req, t.node.electionTimeout(), func() error { return t.NetworkTransport.AppendEntries(id, to, req, resp) })
}

// throttleAppend makes a call. At rest, it delays one that repeats an answered call. A failure ends the
// rest, because the follower may restart and need the commit index.
func (q *quiescence) throttleAppend(to raft.ServerID, req *raft.AppendEntriesRequest, electionTimeout time.Duration, call func() error) error {
	series, period := rpcSeries{to, req.LeaderCommitIndex}, commitRepeatInterval
	if req.PrevLogEntry == 0 {
		period = electionTimeout * 3 / 8 // two heartbeats fit into a follower's timeout
	}
	empty := len(req.Entries) == 0 && req.LeaderCommitIndex == req.PrevLogEntry
	if empty {
		q.waitUntilDue(series, period)
	}
	began := time.Now()
	if err := call(); err != nil {
		q.end()
		return err
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	if empty && q.ended != nil {
		q.lastSuccessAt[series] = began
	}
	return nil
}

// waitUntilDue returns when the next call of a series is due, or the rest ends.
func (q *quiescence) waitUntilDue(series rpcSeries, period time.Duration) {
	q.mu.Lock()
	last, isRepeat := q.lastSuccessAt[series]
	ended := q.ended
	q.mu.Unlock()
	if isRepeat {
		select {
		case <-ended:
		case <-time.After(coalesce.Until(last, period) - time.Since(last)):
		}
	}
}
