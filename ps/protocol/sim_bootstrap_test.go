package protocol

import (
	"maps"
	"slices"
	"time"

	"convoy/api"
)

// simArrival is what package ps does for a replica that starts without a log, around the real
// Arrival.
type simArrival struct {
	rule  BootstrapDecider
	known map[string]bool // the replicas that it asks

	// As the gate of package raftnode.
	follows     bool
	term, index uint64
	founding    bool // it does not stand for election yet
}

func (r *simReplica) logState() api.LogState {
	switch n := &r.raft; {
	case n.young && (n.term > 1 || r.joins):
		return api.LogState_LOG_STATE_PARTIAL
	case n.young:
		return api.LogState_LOG_STATE_EMPTY
	case n.term > 1:
		return api.LogState_LOG_STATE_WHOLE
	}
	return api.LogState_LOG_STATE_FOUNDED
}

// arrive begins the rounds of a replica without a log.
func (r *simReplica) arrive() {
	r.arrival = simArrival{rule: BootstrapDecider{Self: r.id, mutations: r.sim.scenario.mutations}, known: map[string]bool{}}
	if !r.raft.young {
		return
	}
	for _, m := range slices.Concat(r.told, r.raft.members) {
		r.arrival.known[m.id] = true
	}
	r.round(BootstrapDecision{})
}

// refuses reports whether a replica without a log refuses entries, and notes who sent them.
func (r *simReplica) refuses(term uint64, from *simReplica) bool {
	r.arrival.known[from.id] = true
	return r.raft.young && (!r.arrival.follows || term < r.arrival.term)
}

func (r *simReplica) round(last BootstrapDecision) {
	sim, a, running := r.sim, &r.arrival, r.clock()
	var confirmed *simReplica
	var term uint64
	pause := sim.between(50*time.Millisecond, 100*time.Millisecond)
	if last.Action == BootstrapConfirmLeader { // as one call, which answers once the entry is applied
		l := sim.replica(last.Leader.Replica)
		r.call(&l.process, time.Second, func() func() {
			asked := l.role
			l.raft.append(nil, func(err error) {
				if err == nil && asked.leading {
					confirmed, term = l, asked.term
				}
			})
			return func() {}
		}, func() {})
	}
	r.later(pause, func() {
		r.askKnown(func(o *simReplica) bool { return o == confirmed && o.role.term == term }, func(peers []PolledPeer) {
			switch d := a.rule.Decide(running, r.logState(), peers); d.Action {
			case BootstrapNewCluster:
				sim.trace("%v: %s founds a cluster", sim.now, r.id)
				r.raft.young, a.founding = false, true
				r.found()
				r.awaitFounders(sim.now)
			case BootstrapFollow:
				sim.trace("%v: %s follows %s without a vote", sim.now, r.id, d.Leader.Replica)
				a.follows, a.term, a.index = true, d.Leader.Term, d.Leader.Applied
			default:
				r.round(d)
			}
		})
	})
}

// found begins the log, with the first job in it.
func (r *simReplica) found() {
	r.raft.log, r.raft.term = slices.Clone(r.sim.firstLog), 1
	r.raft.readMembers()
}

func (r *simReplica) awaitFounders(since time.Duration) {
	r.askKnown(func(*simReplica) bool { return false }, func(peers []PolledPeer) {
		if r.arrival.founding = !r.arrival.rule.MayCampaign(r.sim.now-since, peers); r.arrival.founding {
			r.later(r.sim.between(50*time.Millisecond, 100*time.Millisecond), func() { r.awaitFounders(since) })
		}
	})
}

// askKnown asks all known replicas. Those that it learns of meanwhile count as silent.
func (r *simReplica) askKnown(verified func(*simReplica) bool, then func([]PolledPeer)) {
	known, answers, open := r.arrival.known, map[string]*api.HeldResponse{}, 1
	done := func() {
		if open--; open > 0 {
			return
		}
		var peers []PolledPeer
		for _, id := range slices.Sorted(maps.Keys(known)) {
			if id != r.id {
				peers = append(peers, PolledPeer{ID: id, Status: answers[id]})
			}
		}
		then(peers)
	}
	for _, id := range slices.Sorted(maps.Keys(known)) {
		if id == r.id {
			continue
		}
		open++
		o := r.sim.replica(id)
		r.call(&o.process, time.Second, func() func() {
			h := o.about()
			h.Verified = verified(o)
			for _, m := range o.raft.members {
				h.Members = append(h.Members, &api.Member{Id: m.id, Voter: m.voter})
			}
			return func() {
				answers[id] = h
				for _, m := range h.Members {
					known[m.Id] = true
				}
				done()
			}
		}, done)
	}
	done()
}

// demoteForgetful is as in package ps. It saves the calls whose answer would change nothing.
func (r *simReplica) demoteForgetful() {
	for _, m := range r.members {
		o := r.sim.replica(m.id)
		if !r.role.leading || !m.voter || !o.raft.young {
			continue
		}
		r.call(&o.process, time.Second, func() func() {
			answer := o.about()
			return func() {
				if i := slices.Index(r.raft.members, m); i >= 0 && MayHaveLostLog(answer) {
					now := slices.Clone(r.raft.members)
					if now[i].voter = false; r.couldElect(now) {
						r.change(now)
					}
				}
			}
		}, func() {})
	}
}
