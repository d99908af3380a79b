package protocol

import (
	"fmt"
	"slices"
	"time"

	"convoy/api"
)

// simMember is an entry of Raft's configuration.
type simMember struct {
	id    string
	voter bool
}

// majorityOf reports whether have is true for more than half of the voters.
func majorityOf(members []simMember, have func(id string) bool) bool {
	voters, count := 0, 0
	for _, m := range members {
		if m.voter {
			voters++
			if have(m.id) {
				count++
			}
		}
	}
	return 2*count > voters
}

// readMembers finds the newest configuration in the log. A node counts by it, committed or
// not.
func (n *simRaft) readMembers() { n.members, _ = n.configurations() }

// configurations returns the newest configuration in the log, and the one before it.
func (n *simRaft) configurations() (now, before []simMember) {
	for _, e := range n.log {
		if e.members != nil {
			now, before = e.members, now
		}
	}
	return now, before
}

func (n *simRaft) majority(have func(id string) bool) bool {
	return majorityOf(n.members, func(id string) bool { return id == n.r.id || have(id) })
}

func (n *simRaft) has(id string) bool {
	return slices.ContainsFunc(n.members, func(m simMember) bool { return m.id == id })
}

func (n *simRaft) votes(id string) bool { return slices.Contains(n.members, simMember{id, true}) }

// settled reports whether the newest configuration is committed, and an entry of this
// leader's term. Only then may another change follow, as in hashicorp/raft.
func (n *simRaft) settled() bool {
	return n.role == raftLeader && n.commit >= n.barrier &&
		!slices.ContainsFunc(n.log[n.commit:], func(e simEntry) bool { return e.members != nil })
}

// change appends another configuration. It is sent once more to replicas that it removes.
func (n *simRaft) change(to []simMember, answer func(error)) {
	if !n.settled() {
		answer(errNotLeader)
		return
	}
	n.r.sim.trace("%v: %s changes the members to %v", n.r.sim.now, n.r.id, to)
	before := n.members
	for _, m := range to {
		if _, known := n.next[m.id]; !known && m.id != n.r.id {
			n.next[m.id], n.heardAt[m.id] = len(n.log)+1, n.r.sim.now
		}
	}
	for _, m := range before {
		if m.voter && slices.Contains(to, simMember{m.id, false}) {
			delete(n.match, m.id)
		}
	}
	n.extend(simEntry{term: n.term, members: to}, answer)
	for _, m := range before {
		if !n.has(m.id) {
			n.replicate(n.r.sim.replica(m.id))
			delete(n.next, m.id)
			delete(n.match, m.id)
			delete(n.heardAt, m.id)
		}
	}
}

// noteMembers is as in package ps: the machine counts by Raft's list, or by the one
// before.
func (r *simReplica) noteMembers() {
	if now := r.raft.members; !slices.Equal(now, r.members) {
		r.members = now
		voters, joining := r.sides()
		for _, s := range r.drivers {
			s.step(MembersChanged{voters, joining})
		}
	}
}

func (r *simReplica) sides() (voters, joining []string) {
	for _, m := range r.members {
		if m.voter {
			voters = append(voters, m.id)
		} else {
			joining = append(joining, m.id)
		}
	}
	return voters, joining
}

// change changes the list if this replica leads. Another change may follow once this one
// is committed, and the machine counts by it.
func (r *simReplica) change(to []simMember) {
	if r.changing || !r.role.leading || r.frozen > r.sim.now {
		return
	}
	r.changing = true
	r.raft.change(to, func(err error) {
		r.later(r.sim.between(0, 10*time.Millisecond), func() {
			r.changing = false
			if err == nil {
				r.noteMembers()
			}
		})
	})
}

// promoteReady gives a vote to the replicas that are ready for it.
func (r *simReplica) promoteReady() {
	want := PromotionTarget{AppliedIndex: r.asked}
	r.asked = uint64(r.raft.commit)
	if !r.role.leading || want.AppliedIndex == 0 {
		return
	}
	var all bool
	if want.StepByJob, all = r.steps(); !all {
		return
	}
	_, joining := r.sides()
	for _, id := range joining {
		to := r.sim.replica(id)
		r.call(&to.process, time.Second, func() func() {
			answer := to.about()
			answer.Steps, _ = to.steps()
			return func() {
				if i := slices.Index(r.raft.members, simMember{id, false}); i >= 0 && want.ReachedBy(answer) {
					now := slices.Clone(r.raft.members)
					now[i].voter = true
					r.change(now)
				}
			}
		}, func() {})
	}
}

// watchRemoval stops a replica once a leader that a majority follows says that it has been
// removed. It asks if its log says so, or if there has been no leader for long.
func (r *simReplica) watchRemoval() {
	is, was := r.raft.has(r.id), len(r.raft.members) > 0
	switch {
	case !was || is && r.raft.leader != "":
		r.leaderlessSince = 0
		return
	case r.leaderlessSince == 0:
		r.leaderlessSince = r.sim.now
	}
	if is && r.sim.now-r.leaderlessSince < simLonelyAfter {
		return
	}
	for _, o := range r.sim.replicas {
		if o == r {
			continue
		}
		r.call(&o.process, time.Second, func() func() {
			removed := o.role.leading && o.raft.settled() && o.raft.leased() && !o.raft.has(r.id)
			return func() {
				if removed {
					r.stop()
				}
			}
		}, func() {})
	}
}

// stop ends a replica that has been removed.
func (r *simReplica) stop() {
	sim := r.sim
	sim.trace("%v: %s has been removed and stops", sim.now, r.id)
	r.up, r.isFailed, r.boot = false, true, func() {}
	r.die()
	for _, hangs := range r.hanging {
		sim.after(time.Millisecond, hangs)
	}
	sim.replicas = slices.DeleteFunc(slices.Clone(sim.replicas), func(o *simReplica) bool { return o == r })
	sim.freeNames = append(sim.freeNames, r.id)
	sim.invariants.served()
}

// until has a user ask the current leader again and again, until do reports success or the
// job has ended.
func (sim *simulation) until(do func(leader *simReplica) bool) {
	if l := sim.leader(); l != nil && l.frozen <= sim.now && do(l) || sim.ended() {
		return
	}
	sim.after(20*time.Millisecond, func() { sim.until(do) })
}

// join starts a replica with an empty disk and has it added, under a new name or that of a
// removed one.
func (sim *simulation) join() *simReplica {
	id := fmt.Sprintf("r%d", len(sim.byName)+1)
	if len(sim.freeNames) > 0 && sim.chance(0.5) {
		id, sim.freeNames = sim.freeNames[0], sim.freeNames[1:]
	}
	r := newSimReplica(sim, id)
	r.raft.young, r.joins = true, true // the leader calls it
	r.start()
	sim.add(r)
	return r
}

// add has a replica added without a vote.
func (sim *simulation) add(r *simReplica) {
	sim.until(func(l *simReplica) bool {
		if r.isFailed || l.raft.has(r.id) {
			return r.isFailed || l.raft.settled()
		}
		l.change(append(slices.Clone(l.raft.members), simMember{r.id, false}))
		return false
	})
}

// couldElect reports whether a majority of the next members runs and knows the present ones.
func (r *simReplica) couldElect(next []simMember) bool {
	return majorityOf(next, func(id string) bool {
		return r.sim.replica(id).up && slices.Equal(r.sim.replica(id).raft.members, r.raft.members)
	})
}

// remove has a replica removed once a majority of the others is running and knows the
// members. A leader hands over first.
func (sim *simulation) remove(r *simReplica, then func()) {
	sim.until(func(l *simReplica) bool {
		left := slices.DeleteFunc(slices.Clone(l.raft.members), func(m simMember) bool { return m.id == r.id })
		switch {
		case !l.raft.has(r.id):
			if !l.raft.settled() {
				return false
			}
			if len(r.raft.log) == 0 && !r.isFailed {
				r.stop() // its log never said that it was a member: a user stops it
			}
			then()
			return true
		case !l.couldElect(left):
		case l == r:
			l.handOver()
		default:
			l.change(left)
		}
		return false
	})
}

// replace has a new replica take the place of another one once it has its vote.
func (sim *simulation) replace(r *simReplica, then func()) {
	n := sim.join()
	sim.until(func(l *simReplica) bool {
		if l.raft.votes(n.id) {
			sim.remove(r, then)
			return true
		}
		return r.isFailed
	})
}

// changeMembers adds, removes or replaces a replica.
func (sim *simulation) changeMembers(r *simReplica) {
	const most = 6
	switch {
	case len(sim.replicas) < most && sim.chance(0.6):
		sim.trace("%v: a user replaces %s", sim.now, r.id)
		sim.replace(r, func() {})
	case len(sim.replicas) < most && sim.chance(0.5):
		sim.trace("%v: a user adds a replica", sim.now)
		sim.join()
	default:
		sim.trace("%v: a user removes %s", sim.now, r.id)
		sim.remove(r, func() {})
	}
}

// overlap reports whether every majority of a shares a member with every majority of b.
func overlap(a, b []string) bool {
	all := len(a)
	for _, id := range b {
		if !slices.Contains(a, id) {
			all++
		}
	}
	return len(a)/2+1+len(b)/2+1 > all
}

// majority is I3 of what a replica proposes: a majority has it, by the members that its
// driver knows of. Those are in the newest configuration of its log, or in the one before.
func (v *invariants) majority(r *simDriver, what string, have func(*simDriver) bool) {
	now, before := r.raft.configurations()
	if r.role.term == r.raft.term && !slices.Equal(r.members, now) && !slices.Equal(r.members, before) {
		v.sim.violated("I3: %s counts by %v, its log has %v after %v", r.id, r.members, now, before)
	}
	if !majorityOf(r.members, func(id string) bool { return have(r.at(id)) }) {
		v.sim.violated("I3: %s proposes %s, which no majority of %v has", r.id, what, r.members)
	}
}

// proposal is I3. A replica that has held a gradient, or written a file, may have lost it
// since.
func (v *invariants) proposal(r *simDriver, e *api.Entry) {
	if c := e.GetStepCommit(); c != nil {
		end := int(c.First) + len(c.Rows)
		v.majority(r, fmt.Sprintf("steps up to %d", end), func(o *simDriver) bool { return o.gradientsHeldByQuorum >= end })
		for t := int(c.First); t < end; t++ {
			r.job.voters[t] = r.members
		}
	}
	if e.GetJobFinished() != nil {
		v.best(r)
	}
	if c := e.GetCheckpointRecord(); c.GetStep() > r.record.Checkpoint.GetStep() {
		v.majority(r, fmt.Sprintf("the checkpoint at step %d", c.Step), func(o *simDriver) bool { return o.written[int(c.Step)] })
	}
}
