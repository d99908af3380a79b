package protocol

import (
	"container/heap"
	"fmt"
	"math/rand/v2"
	"time"

	"convoy/api"
	"convoy/internal/cluster/bus"
)

// simulation is a whole cluster in one goroutine, from one seed. It has the real machines
// of replicas and workers and the real control state, and models of everything between
// them: a Raft node for each replica, NATS that loses, delays, reorders and repeats
// messages, gRPC that is slow or fails, networks that split, and disks that fill up and
// forget. Processes freeze, die between any two of their actions, and return without their
// memory.
type simulation struct {
	scenario   scenario
	rng        *rand.Rand
	now        time.Duration
	queue      agenda
	count      int // of tasks so far
	faulty     bool
	repairedAt time.Duration // when the last fault was repaired
	natsDown   bool
	loss       float64 // share of messages that NATS loses
	lastAt     map[route]time.Duration
	cuts       map[link]bool
	inject     func(p *process, action any) (crash bool) // a fault of the scenario, tried before every action
	occurred   int                                       // faults of the scenario so far
	sameFault  bool                                      // all random faults are of one kind, since others might hide its effect
	faultKind  int                                       // that kind
	bitFlips   bool                                      // fetched gradients may have a bit flipped

	*simJob     // the first one, at which scenarios aim
	jobs        []*simJob
	room        int64 // for the jobs on each replica; 0: any
	chunk       int
	replicas    []*simReplica
	byName      map[string]*simReplica // with those that were removed
	byInbox     map[string]*process
	traffic     traffic
	firstLog    []simEntry
	disksToLose int
	mustRecover bool     // the run ends in a stalemate
	freeNames   []string // of removed replicas
	workers     []*simWorker
	renamed     int // how often a worker has restarted with another ID
	invariants  *invariants
	trace       func(format string, args ...any)
}

const simCluster, simUID = "sim", "uid-1"

// process can be killed, frozen or cut off.
type process struct {
	port
	sim      *simulation
	id       string
	up       bool
	isFailed bool // it does not come back
	lives    int  // starts so far: tasks of an earlier one are void
	started  time.Duration
	frozen   time.Duration // until then it does nothing
	deaf     bool          // it receives nothing from NATS
	mute     bool          // it can send nothing over NATS
	crashIn  int           // number of actions before it dies; 0: it does not
	downtime time.Duration // after that
	boot     func()
	die      func()
	hanging  []func() // calls that fail once it is back
}

type task struct {
	at  time.Duration
	seq int
	do  func()
}

type agenda []task

func (a agenda) Len() int { return len(a) }
func (a agenda) Less(i, j int) bool {
	return a[i].at < a[j].at || (a[i].at == a[j].at && a[i].seq < a[j].seq)
}
func (a agenda) Swap(i, j int) { a[i], a[j] = a[j], a[i] }
func (a *agenda) Push(x any)   { *a = append(*a, x.(task)) }
func (a *agenda) Pop() any {
	last := (*a)[len(*a)-1]
	*a = (*a)[:len(*a)-1]
	return last
}

func (sim *simulation) after(d time.Duration, do func()) {
	sim.count++
	heap.Push(&sim.queue, task{sim.now + d, sim.count, do})
}

func (sim *simulation) between(low, high time.Duration) time.Duration {
	return low + time.Duration(sim.rng.Int64N(int64(high-low)))
}

func (sim *simulation) chance(p float64) bool { return sim.rng.Float64() < p }

// later runs do unless the process has died by then. A frozen process does it when it
// thaws.
func (p *process) later(d time.Duration, do func()) {
	life := p.lives
	var run func()
	run = func() {
		switch {
		case !p.up || p.lives != life:
		case p.frozen > p.sim.now:
			p.sim.after(p.frozen-p.sim.now, run)
		default:
			do()
		}
	}
	p.sim.after(d, run)
}

// begin starts the process. boot does the rest.
func (p *process) begin() {
	p.up, p.started, p.crashIn, p.frozen = true, p.sim.now, 0, 0
	p.lives++
	p.peers, p.wanted, p.bytesIn, p.sim.byInbox[p.inbox] = nil, nil, 0, p
	for _, f := range p.hanging {
		p.sim.after(time.Millisecond, f)
	}
	p.hanging = nil
	p.sim.trace("%v: %s starts", p.sim.now, p.id)
}

// crash kills the process, and starts it again after a while.
func (p *process) crash(back time.Duration) {
	if !p.up {
		return
	}
	p.sim.trace("%v: %s is killed", p.sim.now, p.id)
	p.up = false
	p.die()
	p.sim.invariants.served()
	p.sim.after(back, func() {
		if !p.up {
			p.boot()
		}
	})
}

// crashes kills the process before an action if a fault is due, and reports whether it is
// dead.
func (p *process) crashes(action any) bool {
	p.sim.traffic.see(p, action)
	gone := p.sim.inject != nil && p.sim.inject(p, action)
	if p.crashIn > 0 {
		p.crashIn--
		gone = gone || p.crashIn == 0
	}
	if gone {
		p.crash(max(p.downtime, 10*time.Millisecond))
	}
	return !p.up
}

func (p *process) freeze(d time.Duration) {
	p.sim.trace("%v: %s freezes for %v", p.sim.now, p.id, d)
	p.frozen = p.sim.now + d
}

func (p *process) clock() time.Duration { return p.sim.now - p.started }

// every runs do periodically until the process dies.
func (p *process) every(period time.Duration, do func()) {
	p.later(period, func() { do(); p.every(period, do) })
}

// link is one direction between two processes on one of the networks.
type link struct {
	from, to string
	net      network
}

type network int

const (
	raftNet network = iota
	grpcNet
	directNet
)

// cut breaks networks between two processes, in one direction.
func (sim *simulation) cut(from, to *process, d time.Duration, nets ...network) {
	for _, n := range nets {
		key := link{from.id, to.id, n}
		sim.cuts[key] = true
		sim.after(d, func() { delete(sim.cuts, key) })
	}
}

// isolate cuts a process off from all others, in both directions.
func (sim *simulation) isolate(p *process, d time.Duration, nets ...network) {
	sim.trace("%v: %s is cut off for %v on networks %v", sim.now, p.id, d, nets)
	for _, o := range sim.processes() {
		if o != p {
			sim.cut(p, o, d, nets...)
			sim.cut(o, p, d, nets...)
		}
	}
}

func (sim *simulation) open(from, to *process, n network) bool {
	return !sim.cuts[link{from.id, to.id, n}]
}

func (sim *simulation) processes() []*process {
	var all []*process
	for _, r := range sim.replicas {
		all = append(all, &r.process)
	}
	for _, k := range sim.workers {
		all = append(all, &k.process)
	}
	return all
}

// call asks target something over gRPC. ask runs at the target, and returns what runs
// here. If there is no answer, failed runs instead: soon, or after the call has hung for
// limit. A cut network holds up both ways until it is repaired, as TCP does.
func (p *process) call(target *process, limit time.Duration, ask func() func(), failed func()) {
	answered := false
	end := func() {
		if !answered {
			answered = true
			p.later(time.Millisecond, failed)
		}
	}
	p.sim.after(limit, end)
	ends := func(do func()) {
		if !answered {
			answered = true
			do()
		}
	}
	p.across(p, target, func() {
		if !target.up && (target.isFailed || p.sim.chance(0.5)) {
			end()
			return
		}
		target.hanging = append(target.hanging, end)
		if target.up {
			target.later(0, func() {
				if answered {
					return
				}
				answer := ask()
				p.across(target, p, func() { p.later(0, func() { ends(answer) }) })
			})
		}
	})
}

// across runs do once a gRPC message has arrived.
func (p *process) across(from, to *process, do func()) {
	p.sim.after(p.sim.between(200*time.Microsecond, 3*time.Millisecond), func() {
		if p.sim.open(from, to, grpcNet) {
			do()
		} else {
			p.sim.after(50*time.Millisecond, func() { p.across(from, to, do) })
		}
	})
}

// publish gives a message to all subscribers, with what the bus promises and no more.
func (p *process) publish(subject string, m bus.Message) {
	sim := p.sim
	if err := m.Validate(); err != nil {
		sim.violated("%s publishes a bad message: %v", p.id, err)
	}
	if sim.natsDown || p.mute {
		return
	}
	p.load.sent(m)
	gradients := subject == bus.JobBroadcastSubject(simCluster, m.Job)
	for _, r := range sim.replicas {
		if subject == r.inbox || m.GetHello() != nil || (gradients && r.machineOf(m.Job) != nil) {
			sim.deliver(p, &r.process, subject, m, func() { r.received(m) })
		}
	}
	for _, k := range sim.workers {
		if subject == k.inbox || (gradients && k.job != nil && k.job.ID == m.Job && !k.unsubscribed) {
			sim.deliver(p, &k.process, subject, m, func() { k.received(m) })
		}
	}
}

// route is where NATS keeps the order of messages: one connection of a sender to one
// subscription of a receiver.
type route struct {
	from, to *process
	subject  string
	bulk     bool
}

func (sim *simulation) deliver(from, to *process, subject string, m bus.Message, do func()) {
	if !to.up || (sim.loss > 0 && sim.chance(sim.loss)) {
		return
	}
	at := sim.transmit(from, to, m) + sim.between(100*time.Microsecond, 2*time.Millisecond)
	if sim.faulty && sim.chance(0.02) {
		at += sim.between(0, 300*time.Millisecond)
	}
	key := route{from, to, subject, m.IsBulk()}
	at = max(at, sim.lastAt[key])
	sim.lastAt[key] = at
	arrive := func() {
		if !sim.natsDown && !to.deaf {
			to.load.received(m)
			do()
		}
	}
	to.later(at-sim.now, arrive)
	if sim.faulty && sim.chance(0.02) {
		to.later(at-sim.now+sim.between(0, 100*time.Millisecond), arrive)
	}
}

func (sim *simulation) replica(id string) *simReplica { return sim.byName[id] }

// leader is the newest replica that leads as far as it knows, or nil.
func (sim *simulation) leader() *simReplica {
	var newest *simReplica
	for _, r := range sim.replicas {
		if r.up && r.role.leading && (newest == nil || r.role.term > newest.role.term) {
			newest = r
		}
	}
	return newest
}

func (sim *simulation) violated(format string, args ...any) {
	sim.invariants.violations = append(sim.invariants.violations, fmt.Sprintf("%v: ", sim.now)+fmt.Sprintf(format, args...))
}

// handleGradientChunk returns the chunk of a gradient that an action publishes, or nil.
func gradientChunk(action any) *api.Gradient {
	if s, ok := action.(Send); ok {
		return s.Message.GetGradient()
	}
	return nil
}
