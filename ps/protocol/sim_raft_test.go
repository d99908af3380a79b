package protocol

import (
	"bytes"
	"slices"
	"time"

	"github.com/hashicorp/raft"
)

// simRaft is a replica's Raft node after Ongaro and Ousterhout, "In search of an
// understandable consensus algorithm", 2014, with the leader's lease of hashicorp/raft.
// Votes split, a later leader overwrites entries that only a minority has, a leader that
// is cut off continues until its lease ends, and the control state lags behind the log.
// Term, vote and log are on disk and survive a crash. A replica without them takes no part at
// first (sim_bootstrap_test.go). There are no snapshots and no pre-votes, so that a
// replica that was cut off disturbs more than a real one.
type simRaft struct {
	r *simReplica

	// On its disk.
	term  uint64
	voted string
	log   []simEntry // the first has index 1
	young bool       // it started without a log, and has not founded a cluster or caught up

	// In memory.
	members    []simMember // by the newest configuration in the log
	role       simRole
	leader     string
	given      map[string]bool          // candidate: its votes
	next       map[string]int           // leader: the first entry to send
	match      map[string]int           // leader: the last entry known to be there
	heardAt    map[string]time.Duration // leader: the last answer
	commit     int
	barrier    int // leader: it decides once this entry is applied
	campaignAt time.Duration
	sentAt     time.Duration
	futures    []simFuture
}

type simEntry struct {
	term    uint64
	data    []byte      // nil: a new leader's barrier, or members
	members []simMember // nil unless they change
}

// simFuture answers an append. An entry that is lost with the leadership may still be
// committed.
type simFuture struct {
	index  int
	term   uint64
	answer func(error)
}

type simRole int

const (
	raftFollower simRole = iota
	raftCandidate
	raftLeader
)

const (
	simElection  = 500 * time.Millisecond
	simLease     = simElection
	simHeartbeat = 50 * time.Millisecond
	raftTick     = 25 * time.Millisecond
)

// restart keeps what a crash leaves.
func (n *simRaft) restart() {
	*n = simRaft{r: n.r, term: n.term, voted: n.voted, log: n.log, young: n.young}
	n.readMembers()
	n.wait()
	if n.r.lives == 1 {
		n.campaignAt = n.r.sim.now + n.r.sim.between(time.Millisecond, simElection) // there has been no leader yet
	}
	n.r.every(raftTick, n.tick)
}

func (n *simRaft) wait() {
	n.campaignAt = n.r.sim.now + n.r.sim.between(simElection, 2*simElection)
}

func (n *simRaft) tick() {
	now := n.r.sim.now
	switch {
	case n.role != raftLeader:
		if now >= n.campaignAt {
			n.campaign()
		}
	case !n.leased():
		n.r.sim.trace("%v: %s has lost its lease", now, n.r.id)
		n.follow(n.term, "")
	case now-n.sentAt >= simHeartbeat:
		n.sendAll()
	}
}

func (n *simRaft) leased() bool {
	return n.majority(func(id string) bool { return n.r.sim.now-n.heardAt[id] <= simLease })
}

// send delivers a message, or loses it.
func (n *simRaft) send(to *simReplica, do func(*simRaft)) {
	sim := n.r.sim
	if !to.up || !sim.open(&n.r.process, &to.process, raftNet) || (sim.faulty && sim.chance(0.01)) {
		return
	}
	d := sim.between(100*time.Microsecond, 3*time.Millisecond)
	if sim.faulty && sim.chance(0.01) {
		d += sim.between(0, 400*time.Millisecond)
	}
	to.later(d, func() { do(&to.raft) })
}

func (n *simRaft) others(do func(*simReplica)) {
	for _, m := range n.members {
		if m.id != n.r.id {
			do(n.r.sim.replica(m.id))
		}
	}
}

func (n *simRaft) last() (index int, term uint64) {
	if len(n.log) == 0 {
		return 0, 0
	}
	return len(n.log), n.log[len(n.log)-1].term
}

// campaign starts an election if this replica has a vote.
func (n *simRaft) campaign() {
	if !n.votes(n.r.id) || n.young || n.r.arrival.founding || n.term == 1 && !n.founded() {
		n.follow(n.term, "")
		n.wait()
		return
	}
	n.follow(n.term+1, "")
	n.role, n.voted, n.given = raftCandidate, n.r.id, map[string]bool{n.r.id: true}
	n.wait()
	term, from := n.term, n.r
	index, lastTerm := n.last()
	n.others(func(o *simReplica) {
		if n.votes(o.id) {
			n.send(o, func(o *simRaft) { o.asked(term, from, index, lastTerm) })
		}
	})
	n.counted()
}

// founded stands for the pre-vote of the first election: a majority has begun its log.
func (n *simRaft) founded() bool {
	return n.majority(func(id string) bool { return !n.r.sim.replica(id).raft.young })
}

func (n *simRaft) asked(term uint64, from *simReplica, index int, lastTerm uint64) {
	n.r.arrival.known[from.id] = true
	if n.young || (len(n.members) > 0 && !n.has(from.id)) {
		return // this node is new (see raftnode), or the other one was removed and does not know it
	}
	if term > n.term {
		n.follow(term, "")
	}
	ownIndex, ownTerm := n.last()
	current := lastTerm > ownTerm || (lastTerm == ownTerm && index >= ownIndex)
	given := term == n.term && current && (len(n.members) == 0 || n.votes(from.id)) && (n.voted == "" || n.voted == from.id)
	if given {
		n.voted = from.id
		n.wait()
	}
	own, id := n.term, n.r.id
	n.send(from, func(o *simRaft) {
		switch {
		case own > o.term:
			o.follow(own, "")
		case given && own == o.term && o.role == raftCandidate:
			o.given[id] = true
			o.counted()
		}
	})
}

func (n *simRaft) counted() {
	if !n.majority(func(id string) bool { return n.given[id] }) {
		return
	}
	n.r.sim.trace("%v: %s is elected in term %d", n.r.sim.now, n.r.id, n.term)
	n.r.sim.invariants.complete(n)
	n.role, n.leader = raftLeader, n.r.id
	n.next, n.match, n.heardAt = map[string]int{}, map[string]int{}, map[string]time.Duration{}
	n.others(func(o *simReplica) { n.next[o.id], n.heardAt[o.id] = len(n.log)+1, n.r.sim.now })
	n.append(nil, func(error) {})
	n.barrier = len(n.log)
	n.r.learnRole()
}

// follow moves to a term, or steps back in it. It does not restart a follower's election
// timeout: a candidate that only asks for votes must not keep others from standing.
func (n *simRaft) follow(term uint64, leader string) {
	if term > n.term {
		n.term, n.voted = term, ""
	}
	if n.role != raftFollower {
		n.wait()
	}
	n.role, n.leader = raftFollower, leader
	for _, f := range n.futures {
		f.answer(errNotLeader)
	}
	n.futures = nil
	n.r.learnRole()
}

// append appends an entry if this node leads.
func (n *simRaft) append(data []byte, answer func(error)) {
	if n.role != raftLeader {
		answer(errNotLeader)
		return
	}
	n.extend(simEntry{term: n.term, data: data}, answer)
}

func (n *simRaft) extend(e simEntry, answer func(error)) {
	n.log = append(n.log, e)
	n.readMembers()
	n.futures = append(n.futures, simFuture{len(n.log), n.term, answer})
	n.advance()
	n.sendAll()
}

func (n *simRaft) sendAll() {
	n.sentAt = n.r.sim.now
	n.others(n.replicate)
}

func (n *simRaft) replicate(to *simReplica) {
	prev := n.next[to.id] - 1
	prevTerm := uint64(0)
	if prev > 0 {
		prevTerm = n.log[prev-1].term
	}
	term, from, entries, commit := n.term, n.r, slices.Clone(n.log[prev:]), n.commit
	n.send(to, func(o *simRaft) { o.appended(term, from, prev, prevTerm, entries, commit) })
}

// appended handles the leader's entries after prev.
func (n *simRaft) appended(term uint64, from *simReplica, prev int, prevTerm uint64, entries []simEntry, commit int) {
	if n.r.refuses(term, from) {
		return
	}
	if term > n.term || (term == n.term && (n.role != raftFollower || n.leader != from.id)) {
		n.follow(term, from.id)
	}
	fits := term == n.term && prev <= len(n.log) && (prev == 0 || n.log[prev-1].term == prevTerm)
	has := min(prev-1, len(n.log)) // where the leader may try next
	if term == n.term {
		n.wait()
	}
	if fits {
		for i, e := range entries {
			if at := prev + i; at < len(n.log) && n.log[at].term != e.term {
				if at < n.commit {
					n.r.sim.violated("I12: %s overwrites committed entry %d", n.r.id, at+1)
					return
				}
				n.r.sim.invariants.overwritten += len(n.log) - at
				n.log = slices.Clone(n.log[:at])
				n.readMembers()
			}
			if prev+i == len(n.log) {
				n.log = append(n.log, e)
				n.readMembers()
			}
		}
		has = prev + len(entries)
		if commit = min(commit, has); commit > n.commit {
			n.commit = commit
			n.r.pump()
		}
	}
	own, id, self := n.term, n.r.id, n.r
	n.send(from, func(o *simRaft) {
		switch {
		case o.r.sim.replica(id) != self || !o.has(id): // it has been removed
		case own > o.term:
			o.follow(own, "")
		case own < o.term || o.role != raftLeader || term != o.term:
		case fits:
			o.heardAt[id] = o.r.sim.now
			o.match[id] = max(o.match[id], has)
			o.next[id] = max(o.next[id], has+1)
			o.advance()
		default:
			o.heardAt[id] = o.r.sim.now
			o.next[id] = max(min(o.next[id], has+1), 1)
			o.replicate(o.r.sim.replica(id))
		}
	})
}

// advance commits the entries of this term that a majority has.
func (n *simRaft) advance() {
	for at := len(n.log); at > n.commit && n.log[at-1].term == n.term; at-- {
		if n.majority(func(id string) bool { return n.match[id] >= at }) {
			n.commit = at
			n.r.sim.invariants.agreed(n.term, n.log[:at])
			n.r.pump()
			return
		}
	}
}

// applied answers the futures of an entry that has been applied.
func (n *simRaft) applied(index int) {
	n.futures = slices.DeleteFunc(n.futures, func(f simFuture) bool {
		if f.index == index {
			f.answer(nil)
		}
		return f.index == index
	})
}

// transfer has a follower with the whole log stand for election.
func (n *simRaft) transfer(to *simReplica) {
	if n.role == raftLeader && n.votes(to.id) && n.match[to.id] == len(n.log) {
		n.r.sim.trace("%v: %s hands over to %s", n.r.sim.now, n.r.id, to.id)
		n.send(to, func(o *simRaft) { o.campaign() })
	}
}

// seen is the leadership as package ps observes it.
func (n *simRaft) seen() leadership {
	now := leadership{term: n.term, leader: n.leader}
	if n.role == raftLeader {
		if now.leading = n.r.applied >= n.barrier; !now.leading {
			now.leader = ""
		}
	}
	return now
}

// agreed is I12, the one promise of Raft: all nodes commit the same log.
func (v *invariants) agreed(term uint64, log []simEntry) {
	v.term = max(v.term, term)
	for i := len(v.log); i < len(log); i++ {
		v.log = append(v.log, log[i])
	}
	for i, e := range log {
		if e.term != v.log[i].term || !bytes.Equal(e.data, v.log[i].data) || !slices.Equal(e.members, v.log[i].members) {
			v.sim.violated("I12: another entry %d is committed", i+1)
			return
		}
	}
}

func raftEntry(index int, e simEntry) *raft.Log {
	return &raft.Log{Index: uint64(index), Term: e.term, Data: e.data}
}
