package raftnode

import (
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"convoy/internal/system/sleep"
)

// Raft's leader sends each follower about 45 AppendEntries RPCs a second, even
// without new entries, and CommitTimeout cannot be changed at run time. So an
// idle node becomes quiescent: its transport delays those RPCs. To Raft that
// looks like a slow network, which is always safe. The timeouts do not change,
// so followers need not know about quiescence, and detect a failed leader as
// quickly as usual.
const (
	// idleTimeBeforeQuiescence is how long a node must go without a new log entry, a failed
	// RPC or work of its owner before it may become quiescent and delay its
	// RPCs.
	idleTimeBeforeQuiescence = time.Second
	// idleCommitIndexResendInterval is the time between two AppendEntries RPCs that only
	// repeat the commit index to a follower, while the leader is quiescent
	// (idle).
	idleCommitIndexResendInterval = 8 * sleep.IdleTick
)

// quiescence is the state of a node's idle mode, in which the leader delays
// AppendEntries RPCs that carry nothing new. The zero value is not quiescent.
// mu guards all fields, and ended and lastSuccessTimeByRPC are non-nil exactly
// while the node is quiescent.
type quiescence struct {
	mu sync.Mutex
	// ended is closed when the current period of quiescence ends. It is nil
	// while the node is not quiescent.
	ended          chan struct{}
	lastActivityAt time.Time
	// lastSuccessTimeByRPC holds, for each kind of empty AppendEntries RPC, the
	// start time of the last successful one in the current period of
	// quiescence.
	lastSuccessTimeByRPC map[emptyAppendEntriesKey]time.Time
}

// An emptyAppendEntriesKey identifies empty AppendEntries RPCs that repeat each other:
// they go to the same follower and carry the same commit index.
type emptyAppendEntriesKey struct {
	follower raft.ServerID
	// commitIndex is the leader's commit index in the AppendEntries RPC. It is
	// 0 in Raft heartbeats.
	commitIndex uint64
}

// SetIdle tells the node whether its owner is idle. An idle node becomes
// quiescent, which means that as leader it sends fewer RPCs. Call this method
// regularly, because every new log entry and every failed AppendEntries RPC
// ends quiescence.
func (n *Node) SetIdle(idle bool) {
	if idle {
		n.logStore.quiescence.tryBegin()
	} else {
		n.logStore.quiescence.end()
	}
}

// IsQuiescent reports whether the node is quiescent: it is idle, and as leader
// delays the AppendEntries RPCs that carry nothing new.
func (n *Node) IsQuiescent() bool { return n.logStore.quiescence.endedChan() != nil }

func (q *quiescence) tryBegin() {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.ended == nil && time.Since(q.lastActivityAt) >= idleTimeBeforeQuiescence {
		q.ended, q.lastSuccessTimeByRPC = make(chan struct{}), map[emptyAppendEntriesKey]time.Time{}
	}
}

func (q *quiescence) end() {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.ended != nil {
		close(q.ended)
	}
	q.ended, q.lastActivityAt, q.lastSuccessTimeByRPC = nil, time.Now(), nil
}

// endedChan returns a channel that is closed when the node's quiescence (idle
// mode) ends, or nil if the node is not quiescent.
func (q *quiescence) endedChan() <-chan struct{} {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.ended
}

// AppendEntries labels the RPC with its recipient and sends it. While the node
// is quiescent (idle), it delays RPCs that tell the follower nothing new.
func (t peerTransport) AppendEntries(id raft.ServerID, to raft.ServerAddress, req *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) error {
	req = withRecipientLabel(t.node, id, req)
	return t.node.logStore.quiescence.throttleAppend(id, req, t.node.electionTimeout(), func() error { return t.appendInBatches(id, to, req, resp) })
}

// throttleAppend runs call, which sends the AppendEntries request req. While
// the node is quiescent, throttleAppend first delays an empty request that
// repeats a successful one. A failed RPC ends quiescence, because the follower
// may restart and then needs the commit index.
func (q *quiescence) throttleAppend(to raft.ServerID, req *raft.AppendEntriesRequest, electionTimeout time.Duration, call func() error) error {
	key, period := emptyAppendEntriesKey{to, req.LeaderCommitIndex}, idleCommitIndexResendInterval
	if req.PrevLogEntry == 0 {
		// This RPC is a heartbeat. Two heartbeat periods must fit into the
		// follower's election timeout.
		period = electionTimeout * 3 / 8
	}
	empty := len(req.Entries) == 0 && req.LeaderCommitIndex == req.PrevLogEntry
	if empty {
		q.delayRepeatedRPC(key, period)
	}
	began := time.Now()
	if err := call(); err != nil {
		q.end()
		return err
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	if empty && q.ended != nil {
		q.lastSuccessTimeByRPC[key] = began
	}
	return nil
}

// delayRepeatedRPC blocks until about one period after the last successful
// AppendEntries RPC with the same key, or until quiescence ends. It returns at
// once if no such RPC has succeeded during the current quiescence.
func (q *quiescence) delayRepeatedRPC(key emptyAppendEntriesKey, period time.Duration) {
	q.mu.Lock()
	last, isRepeat := q.lastSuccessTimeByRPC[key]
	ended := q.ended
	q.mu.Unlock()
	if isRepeat {
		select {
		case <-ended:
		case <-time.After(sleep.UntilTick(last, period) - time.Since(last)):
		}
	}
}
