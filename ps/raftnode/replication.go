package raftnode

import (
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

const (
	// appendBatchBytes is the size at which a batch of entries for one
	// AppendEntries RPC is full. Raft itself limits only their number. A larger
	// batch would keep heartbeats waiting behind it on a slow link. A smaller one
	// would leave a link with a long round trip idle for much of the time.
	appendBatchBytes = 512 << 10
	// minReportedLag is how long a follower must be behind the leader's log
	// before it counts as lagging. Healthy followers are behind for milliseconds.
	minReportedLag = 5 * time.Second
)

// FollowerLag says how far a follower is behind the leader's log. The zero
// value means that it keeps up.
type FollowerLag struct {
	// Duration is the time since the follower last confirmed that it had the
	// whole log, or else since this node became the leader.
	Duration time.Duration
	// MissingEntries is the number of log entries that the follower has not
	// confirmed. It is 0 if the follower had them all when it stopped responding.
	MissingEntries uint64
	// IsCatchingUp is true if the follower has confirmed further entries lately.
	IsCatchingUp bool
}

// replicationProgress records how much of the log each follower has confirmed
// to this node. Raft knows that too, but does not tell. mu guards the map.
type replicationProgress struct {
	mu         sync.Mutex
	byFollower map[raft.ServerID]*followerProgress
}

// followerProgress is what one follower has confirmed during one term.
type followerProgress struct {
	term uint64
	// matchIndex is the last index up to which the follower's log is known to
	// equal the leader's.
	matchIndex uint64
	// upToDateAt is the latest time at which the follower is known to have had
	// the whole log, or else the time of the term's first RPC.
	upToDateAt time.Time
	// advancedAt is when matchIndex last grew.
	advancedAt time.Time
}

// update calls change with a follower's progress in a term, under the lock. It
// ignores a term that is over, whose last RPCs may still be running.
func (r *replicationProgress) update(follower raft.ServerID, term uint64, change func(*followerProgress)) {
	r.mu.Lock()
	defer r.mu.Unlock()
	p := r.byFollower[follower]
	if p == nil || p.term < term {
		p = &followerProgress{term: term, upToDateAt: time.Now()}
		r.byFollower[follower] = p
	}
	if p.term == term {
		change(p)
	}
}

// LagOf returns how far another member is behind this node's log. It returns
// the zero value if the member keeps up, or if this node is not the leader.
func (n *Node) LagOf(memberID string) (lag FollowerLag) {
	if memberID == n.env.NodeID || n.raft.State() != raft.Leader {
		return lag
	}
	lastIndex := n.raft.LastIndex()
	n.replication.update(raft.ServerID(memberID), n.Term(), func(p *followerProgress) {
		// An idle leader's heartbeats may be almost half an election timeout apart.
		if behind := time.Since(p.upToDateAt); behind >= max(minReportedLag, n.electionTimeout()) {
			lag = FollowerLag{behind, lastIndex - min(lastIndex, p.matchIndex), time.Since(p.advancedAt) < minReportedLag}
		}
	})
	return lag
}

// appendInBatches delivers Raft's AppendEntries request as a sequence of
// smaller RPCs, and succeeds only if all of them do. Each is a valid RPC by
// itself, which the follower checks and stores as usual. If Raft repeats a
// request, the entries that the follower has confirmed are not sent again, so
// replication also advances on a link that often breaks.
func (t peerTransport) appendInBatches(id raft.ServerID, to raft.ServerAddress, req *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) error {
	var matchIndex uint64
	t.node.replication.update(id, req.Term, func(p *followerProgress) { matchIndex = p.matchIndex })
	first := 0
	for first < len(req.Entries)-1 && req.Entries[first].Index <= matchIndex {
		first++
	}
	for {
		batch := batchFrom(req, first)
		if err := t.appendBatch(id, to, batch, resp); err != nil || !resp.Success {
			return err
		}
		if first += len(batch.Entries); first == len(req.Entries) {
			return nil
		}
	}
}

// batchFrom returns a request with the entries of req from position first on,
// up to the entry with which they reach appendBatchBytes.
func batchFrom(req *raft.AppendEntriesRequest, first int) *raft.AppendEntriesRequest {
	end := first
	for bytes := 0; end < len(req.Entries) && bytes < appendBatchBytes; end++ {
		bytes += len(req.Entries[end].Data)
	}
	batch := new(*req)
	batch.Entries = req.Entries[first:end]
	if first > 0 {
		previous := req.Entries[first-1]
		batch.PrevLogEntry, batch.PrevLogTerm = previous.Index, previous.Term
	}
	if end < len(req.Entries) {
		// Behind this batch, the follower may have entries that the leader is
		// about to replace. It must not take those for committed.
		batch.LeaderCommitIndex = min(req.LeaderCommitIndex, req.Entries[end-1].Index)
	}
	return batch
}

// appendBatch sends one AppendEntries RPC, and records the follower's progress.
func (t peerTransport) appendBatch(id raft.ServerID, to raft.ServerAddress, batch *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) error {
	sentAt := time.Now()
	lastIndex, err := t.node.logStore.LastIndex()
	if err == nil {
		err = t.NetworkTransport.AppendEntries(id, to, batch, resp)
	}
	if err != nil {
		return err
	}
	t.node.replication.update(id, batch.Term, func(p *followerProgress) {
		if !resp.Success {
			// The follower may have lost its log, so its earlier confirmations are void.
			p.matchIndex = 0
			return
		}
		if confirmed := batch.PrevLogEntry + uint64(len(batch.Entries)); confirmed > p.matchIndex {
			p.matchIndex, p.advancedAt = confirmed, time.Now()
		}
		if p.matchIndex >= lastIndex && sentAt.After(p.upToDateAt) {
			p.upToDateAt = sentAt
		}
	})
	return nil
}
