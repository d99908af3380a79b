package protocol

import (
	"cmp"
	"flag"
	"slices"
	"testing"
	"time"
)

var simDisks = flag.Uint64("sim.disks", 0, "simulated runs with lost disks (default: those of the tier)")

// withLostDisks has the faults of any random run, and lost disks. A third of its clusters start with
// empty folders.
var withLostDisks = scenario{jobs: randomJobs, losesDisks: true, script: func(sim *simulation) {
	for range 1 + sim.rng.IntN(3) {
		sim.disksToLose++
		sim.after(sim.between(100*time.Millisecond, simFaulty), sim.loseSomeDisk)
	}
	sim.after(simFaulty+stall, func() { sim.mustRecover = sim.leader() == nil && sim.stalemate() })
}}

// TestSimulatedLostDisks: no accepted job is lost while the disks of a majority survive, and the
// replicas that lost theirs return by themselves.
func TestSimulatedLostDisks(t *testing.T) { simulate(t, withLostDisks, seedsOf(*simDisks, 5, 40)) }

// loseSomeDisk takes the disk of any replica that the cluster can spare. Half of the time the
// others then lag or are away.
func (sim *simulation) loseSomeDisk() {
	r := sim.replicas[sim.rng.IntN(len(sim.replicas))]
	switch {
	case sim.now > sim.repairedAt:
	case !sim.canSpare(r):
		sim.after(50*time.Millisecond, sim.loseSomeDisk)
		return
	case sim.chance(0.5) && sim.now < simFaulty:
		sim.loseWitness(r, sim.between(50*time.Millisecond, time.Second), sim.between(time.Second, 3*time.Second))
		return
	default:
		sim.loseDisk(r, sim.between(time.Millisecond, time.Second))
	}
	sim.disksToLose--
}

// loseDisk crashes a replica, which starts again with an empty folder and the same command line.
func (sim *simulation) loseDisk(r *simReplica, back time.Duration) {
	sim.trace("%v: %s loses its disk", sim.now, r.id)
	sim.occurred++
	sim.invariants.lostDisks++
	sim.forget(r, back)
	r.raft = simRaft{r: r, young: true}
	for _, s := range r.drivers {
		s.final = nil
	}
}

// loseWitness cuts a minority off for a while, so that r is needed for what is committed meanwhile.
// Then r loses its disk, and the others that have those entries are away.
func (sim *simulation) loseWitness(r *simReplica, lag, away time.Duration) {
	others := slices.DeleteFunc(slices.Clone(sim.replicas), func(o *simReplica) bool { return o == r })
	sim.rng.Shuffle(len(others), func(i, j int) { others[i], others[j] = others[j], others[i] })
	for _, o := range others[:len(others)/2] {
		sim.isolate(&o.process, lag, raftNet)
	}
	sim.after(lag, func() {
		if !sim.canSpare(r) {
			sim.loseSomeDisk()
			return
		}
		sim.disksToLose--
		sim.loseDisk(r, sim.between(time.Millisecond, 100*time.Millisecond))
		for _, o := range others[len(others)/2:] {
			o.crash(away)
		}
	})
}

// canSpare reports whether a majority keeps its disks without that of a member. That must hold for
// the members in every log, also if those without a log are about to get a vote.
func (sim *simulation) canSpare(r *simReplica) bool {
	lost := func(id string) bool { return id == r.id || sim.replica(id).raft.young || sim.replica(id).isFailed }
	committed := simRaft{log: sim.invariants.log}
	if len(committed.log) == 0 {
		committed.log = sim.firstLog
	}
	committed.readMembers()
	lists := [][]simMember{committed.members}
	for _, o := range sim.replicas {
		if !o.raft.young && committed.has(o.id) {
			lists = append(lists, o.raft.members)
		}
	}
	return !r.isFailed && committed.has(r.id) && !slices.ContainsFunc(lists, func(list []simMember) bool {
		list = slices.Clone(list)
		for i, m := range list {
			list[i].voter = m.voter || lost(m.id)
		}
		return !majorityOf(list, func(id string) bool { return !lost(id) })
	})
}

// loseMajority leaves only the leader's disk, and that replica is away for a while. A user then
// recovers the cluster from it, and adds the others again.
func (sim *simulation) loseMajority(l *simReplica) {
	const away = 4 * time.Second
	l.crash(away)
	for _, r := range sim.replicas {
		if r != l {
			sim.loseDisk(r, 10*time.Millisecond)
			sim.after(away, func() { sim.add(r) })
		}
	}
	l.raft.log = append(l.raft.log, simEntry{term: l.raft.term, members: []simMember{{l.id, true}}})
}

// stalemate reports whether a disk was lost during a change of members, so that nobody can be
// elected. As in hashicorp/raft, a replica votes only for the voters of its own log, and that may
// lag. It is the same if the replica never returns. A user must recover the cluster from the newest
// log, which must have all committed entries.
func (sim *simulation) stalemate() bool {
	kept := slices.DeleteFunc(slices.Clone(sim.replicas), func(r *simReplica) bool { return r.raft.young })
	if sim.invariants.lostDisks == 0 || !slices.ContainsFunc(kept, func(r *simReplica) bool { return !slices.Equal(r.raft.members, kept[0].raft.members) }) {
		return false
	}
	byLog := func(a, b *simReplica) int {
		aIndex, aTerm := a.raft.last()
		bIndex, bTerm := b.raft.last()
		return cmp.Or(cmp.Compare(aTerm, bTerm), cmp.Compare(aIndex, bIndex))
	}
	for _, r := range kept {
		if r.raft.votes(r.id) && r.raft.majority(func(id string) bool {
			o := sim.replica(id)
			return slices.Contains(kept, o) && o.raft.votes(r.id) && byLog(r, o) >= 0
		}) {
			return false
		}
	}
	if newest := slices.MaxFunc(kept, byLog); !sim.invariants.isIn(newest.raft.log) {
		sim.violated("I12: the newest log, that of %s, lacks committed entries", newest.id)
	}
	return true
}

// isIn reports whether a log has all committed entries.
func (v *invariants) isIn(log []simEntry) bool {
	last := len(v.log)
	return last == 0 || len(log) >= last && log[last-1].term == v.log[last-1].term
}

// complete is I12 for a new leader.
func (v *invariants) complete(n *simRaft) {
	if n.term > v.term && !v.isIn(n.log) {
		v.sim.violated("I12: %s is elected in term %d without committed entry %d", n.r.id, n.term, len(v.log))
	}
}
