package protocol

import (
	"slices"
	"time"
)

// randomFault causes one fault, and repairs it within two seconds.
func (sim *simulation) randomFault() {
	mended := sim.between(10*time.Millisecond, 2*time.Second)
	r := sim.replicas[sim.rng.IntN(len(sim.replicas))]
	k := sim.workers[sim.rng.IntN(len(sim.workers))]
	j := sim.jobs[sim.rng.IntN(len(sim.jobs))]
	p := &r.process
	if sim.chance(0.4) {
		p = &k.process
	}
	faults := []func(){
		func() { p.crash(mended) },
		func() { sim.crashSoon(p, mended) },
		func() { sim.crashSoon(p, mended) },
		func() { sim.forget(r, mended) },
		func() { sim.campaign(r) },
		func() { sim.natsFails(mended) },
		func() { sim.cutNATS(p, mended, sim.chance(0.7), sim.chance(0.7)) },
		func() { sim.split(r, mended) },
		func() { sim.isolate(p, mended, directNet) },
		func() { sim.cut(&k.process, p, mended, directNet) },
		func() { p.freeze(mended) },
		func() { r.freeze(mended); k.freeze(mended) },
		func() { sim.transfer() },
		func() { k.leave(mended) },
		func() { sim.diskTrouble(r.driver(j.id), mended) },
		func() { r.lag = mended / 8; sim.after(mended, func() { r.lag = 0 }) },
		func() { sim.powerLoss(mended) },
		func() { sim.rollingRestart(mended / 2) },
		func() { k.joinsOther = true; k.crash(mended) },
		func() { sim.publishUnheard(mended) },
		func() { sim.electLaggard(mended) },
		func() { j.pauseJob(mended) },
		func() { sim.changeMembers(r) },
		func() { sim.changeMembers(r) },
	}
	kind := sim.rng.IntN(len(faults))
	if sim.sameFault {
		kind = sim.faultKind % len(faults)
	}
	faults[kind]()
}

// crashSoon kills a process before one of its next actions.
func (sim *simulation) crashSoon(p *process, back time.Duration) {
	p.crashIn, p.downtime = 1+sim.rng.IntN(40), back
	sim.trace("%v: %s dies at its %dth action from now", sim.now, p.id, p.crashIn)
}

// forget crashes a replica and deletes its checkpoints. Raft's own disk survives.
func (sim *simulation) forget(r *simReplica, back time.Duration) {
	sim.trace("%v: %s loses its checkpoints", sim.now, r.id)
	for _, s := range r.drivers {
		clear(s.disk)
		s.mayLackBest = true
	}
	r.crash(back)
}

// campaign has a replica stand for election although there is a leader.
func (sim *simulation) campaign(r *simReplica) {
	if r.up && r.frozen <= sim.now && r.raft.role != raftLeader {
		sim.trace("%v: %s stands for election out of turn", sim.now, r.id)
		r.raft.campaign()
	}
}

func (sim *simulation) natsFails(d time.Duration) {
	sim.trace("%v: NATS is down for %v", sim.now, d)
	sim.natsDown = true
	sim.after(d, func() { sim.natsDown = false })
}

// cutNATS cuts one process off from NATS, in one direction or both.
func (sim *simulation) cutNATS(p *process, d time.Duration, deaf, mute bool) {
	sim.trace("%v: %s is without NATS for %v: deaf %v, mute %v", sim.now, p.id, d, deaf, mute)
	p.deaf, p.mute = p.deaf || deaf, p.mute || mute
	sim.after(d, func() { p.deaf, p.mute = false, false })
}

// split cuts a replica off from all others or from one, in one direction or both, on
// Raft's network or on gRPC's too.
func (sim *simulation) split(r *simReplica, d time.Duration) {
	nets := []network{raftNet}
	if sim.chance(0.5) {
		nets = append(nets, grpcNet)
	}
	o := sim.replicas[sim.rng.IntN(len(sim.replicas))]
	switch {
	case sim.chance(0.4) || o == r:
		sim.isolate(&r.process, d, nets...)
	case sim.chance(0.5):
		sim.trace("%v: %s does not reach %s for %v on networks %v", sim.now, r.id, o.id, d, nets)
		sim.cut(&r.process, &o.process, d, nets...)
	default:
		sim.trace("%v: %s and %s are cut off from each other for %v on networks %v", sim.now, r.id, o.id, d, nets)
		sim.cut(&r.process, &o.process, d, nets...)
		sim.cut(&o.process, &r.process, d, nets...)
	}
}

// transfer hands leadership to another replica.
func (sim *simulation) transfer() {
	if l := sim.leader(); l != nil {
		l.handOver()
	}
}

// diskTrouble fills a replica's disk for a while, or damages its newest checkpoint, which
// the digest shows at the next start.
func (sim *simulation) diskTrouble(r *simDriver, d time.Duration) {
	if sim.chance(0.5) {
		sim.trace("%v: the disk of %s is full for %v", sim.now, r.id, d)
		r.diskFull = true
		sim.after(d, func() { r.diskFull = false })
		return
	}
	newest := -1
	for t := range r.disk {
		newest = max(newest, t)
	}
	if newest >= 0 {
		sim.trace("%v: checkpoint %d of %s is damaged", sim.now, newest, r.id)
		r.disk[newest].damaged = true
		r.mayLackBest = r.mayLackBest || newest == r.job.bestStep()
	}
	r.crash(d)
}

// powerLoss crashes all replicas at once.
func (sim *simulation) powerLoss(back time.Duration) {
	sim.trace("%v: all replicas lose power", sim.now)
	for _, r := range sim.replicas {
		r.crash(back + sim.between(0, 200*time.Millisecond))
	}
}

// rollingRestart restarts the replicas in turn, each once all others are back. A leader
// hands over first. None keeps its memory.
func (sim *simulation) rollingRestart(down time.Duration) {
	sim.trace("%v: a rolling restart begins", sim.now)
	left := slices.Clone(sim.replicas)
	var next func()
	next = func() {
		if len(left) == 0 || sim.now > sim.repairedAt {
			return
		}
		r := left[0]
		switch head := sim.mostAdvanced(); {
		case slices.ContainsFunc(sim.replicas, func(o *simReplica) bool { return !o.up || int(o.status().Step) < head-1 }):
			sim.after(50*time.Millisecond, next)
			return
		case r.role.leading && len(sim.replicas) > 1:
			r.handOver()
			sim.after(200*time.Millisecond, next)
			return
		}
		left = left[1:]
		r.crash(down)
		sim.after(50*time.Millisecond, next)
	}
	next()
}

// publishUnheard has a leader publish while no replica hears it, and then die.
func (sim *simulation) publishUnheard(d time.Duration) {
	l := sim.leader()
	if l == nil {
		return
	}
	for _, r := range sim.replicas {
		if r != l {
			sim.cutNATS(&r.process, d+100*time.Millisecond, true, false)
			sim.cut(&l.process, &r.process, d+100*time.Millisecond, grpcNet)
		}
	}
	sim.after(d, func() { l.crash(sim.between(500*time.Millisecond, 3*time.Second)) })
}

// electLaggard keeps gradients from a follower, but not Raft. Then the leader dies, and
// that follower is the first to stand for election.
func (sim *simulation) electLaggard(d time.Duration) {
	l := sim.leader()
	if l == nil || len(sim.replicas) < 3 {
		return
	}
	r := sim.replicas[(slices.Index(sim.replicas, l)+1+sim.rng.IntN(len(sim.replicas)-1))%len(sim.replicas)]
	sim.cutNATS(&r.process, d+100*time.Millisecond, true, true)
	sim.isolate(&r.process, d+100*time.Millisecond, grpcNet)
	sim.after(d, func() {
		if r.status().Step+1 < l.status().Step {
			sim.occurred++
		}
		l.crash(sim.between(500*time.Millisecond, 3*time.Second))
		sim.campaign(r)
	})
}

// mostAdvanced is the latest state that a replica holds.
func (sim *simulation) mostAdvanced() int {
	most := 0
	for _, r := range sim.replicas {
		most = max(most, int(r.status().Step))
	}
	return most
}
