package protocol

import (
	"fmt"
	"maps"
	"reflect"
	"time"

	"convoy/api"
	"convoy/cluster/bus"
	"convoy/ps/allocator"
	"convoy/ps/control"
	"convoy/ps/wire"
)

const (
	decideEvery = 200 * time.Millisecond // and whenever jobs or workers come and go
	// replaceAfter is how long a worker is silent before its job gets another one. That takes
	// longer than a new plan, because another job may lose a worker for it.
	replaceAfter = time.Second
	forgetAfter  = time.Minute
	proposeAgain = 500 * time.Millisecond
	anyRoom      = 1 << 50 // bytes
)

// These are the events that a Dispatcher takes, besides Tick, Leading, Following and
// hellos as Received.
type (
	// JobsChanged says that machines were added or removed.
	JobsChanged struct{}
	// ReplicaMemoryChanged is how many bytes each coordinator has for jobs; 0 if unknown.
	ReplicaMemoryChanged struct{ Bytes int64 }
	// BusDisconnected says that this replica has no connection to the bus, so the silence of workers
	// means nothing. It comes before each such Tick.
	BusDisconnected struct{}
)

// DeliverToJob gives an event to the machine of a job. A Dispatcher asks for it, and for Send and
// Propose. It needs no answer to Propose.
type DeliverToJob struct {
	Job   string
	Event Event
}

// DispatcherConfig sets up a Dispatcher. It shares Quarantined, Profiles and Plans with the machines.
type DispatcherConfig struct {
	Cluster, Self   string
	Quarantined     Quarantine
	Profiles        *Profiles
	LastPlanVersion *uint64
	FSM             *control.FSM
	Machine         func(job string) *Machine // nil if the job does not run here

	rules rules
}

// Dispatcher connects a replica's workers with its jobs. A machine hears only the hellos of its
// own workers, so it plans only with them. While the replica leads, package allocator chooses
// them. Otherwise each worker's hello names its job, so a new leader finds the workers where
// they are. Like Machine, it is a pure state machine.
type Dispatcher struct {
	cfg  DispatcherConfig
	out  wire.Outbox
	role raftRole
	room int64

	workers  Workers
	seats    map[string]*Machine // by worker: the machine of its job
	refusals jobRefusals
	watches  map[string]*watch  // by job, while this replica leads
	endings  map[string]*ending // by job
	tickedAt time.Duration
	queue    queue

	decidedAt time.Duration
	cluster   allocator.Cluster // the allocator's input for the last decision
	decision  allocator.Decision
	proposed  map[admission]time.Duration
}

// raftRole is a replica's position in the Raft group, as far as the replica knows it.
type raftRole int

const (
	roleLeaderless raftRole = iota // no replica is known to lead
	roleFollower                   // another replica leads
	roleLeader                     // this replica leads
)

// admission names a JobAdmit or JobYield.
type admission struct {
	job    string
	count  uint64
	active bool
}

// NewDispatcher returns the dispatcher of a replica that does not lead.
func NewDispatcher(cfg DispatcherConfig) *Dispatcher {
	return &Dispatcher{
		cfg: cfg, out: wire.Outbox{Cluster: cfg.Cluster, From: cfg.Self}, room: anyRoom, workers: Workers{},
		seats: map[string]*Machine{}, refusals: jobRefusals{}, proposed: map[admission]time.Duration{},
		watches: map[string]*watch{}, endings: map[string]*ending{},
		queue: queue{turns: map[string]allocator.QueuePosition{}, noTurns: cfg.rules.noTurns},
	}
}

// Step takes one event. now is the clock of the machines.
func (d *Dispatcher) Step(now time.Duration, ev Event) []Action {
	d.out.Begin(now)
	switch ev := ev.(type) {
	case Tick:
		active := d.cfg.FSM.Active()
		d.limitEndings(active)
		d.judge(active)
		d.tickedAt = now
		if now-d.decidedAt >= decideEvery || d.role == roleLeader && d.queue.outdated(d.cfg.FSM, d.works) {
			d.forget()
			d.decide()
		}
	case Received:
		d.hello(ev.Message)
	case JobsChanged:
		d.decide()
	case BecameLeader:
		d.role, d.out.Term = roleLeader, ev.Term
		d.decide()
	case BecameFollower:
		d.cluster, d.decision = allocator.Cluster{}, allocator.Decision{}
		d.role = roleFollower
		if ev.Leader == "" {
			d.role = roleLeaderless
		}
		clear(d.watches)
	case BusDisconnected:
		for _, w := range d.watches {
			if !d.cfg.rules.noOffline {
				w.suspend()
			}
		}
	case ReplicaMemoryChanged:
		if d.room = ev.Bytes; d.room <= 0 || d.room > anyRoom {
			d.room = anyRoom
		}
	default:
		panic(fmt.Sprintf("protocol: unknown event %T", ev))
	}
	return d.out.Actions()
}

// JobOf returns the job that a worker has been given, or "".
func (d *Dispatcher) JobOf(worker string) string {
	if m := d.seats[worker]; m != nil {
		return m.job.ID
	}
	return ""
}

// QueueFront returns the first jobs that wait for workers, in their order. Do not change it.
func (d *Dispatcher) QueueFront() []string { return d.decision.QueueFront }

// WaitReasons says why jobs have no workers. It leaves out those far back in the queue.
func (d *Dispatcher) WaitReasons() map[string]string {
	waits := maps.Clone(d.decision.WaitReasons)
	for job, why := range waits {
		switch refusing, old := d.refusals.of(job, d.out.Now), d.tooOld(d.cfg.FSM.Job(job)); {
		case why == "":
		case len(refusing) > 0:
			waits[job] += fmt.Sprintf("; %s cannot work on it: %s", refusing[0], d.refusals[job][refusing[0]].problem)
		case len(old) > 0:
			waits[job] += fmt.Sprintf("; %s cannot work on it: %s", old[0], upgradeWorker)
		}
	}
	return waits
}

func (d *Dispatcher) hello(msg bus.Message) {
	id, h, before := msg.From, msg.GetHello(), d.workers[msg.From]
	if d.workers.hello(d.out.Now, msg, 0) != nil {
		return // the fleet has refused it too
	}
	if h.Leaving {
		d.move(id, nil)
		d.decide()
		return
	}
	d.noteRefusal(id, msg.Job, h, before)
	seat := d.seats[id]
	if (d.role != roleLeader || before == nil) && !d.cfg.rules.forgetSeats {
		d.move(id, d.cfg.Machine(msg.Job))
	}
	if before == nil {
		d.decide()
	}
	switch now := d.seats[id]; {
	case now != nil && now == seat:
		d.out.Add(DeliverToJob{now.job.ID, Received{msg}})
	case now == nil && d.role == roleLeader && msg.Job != "":
		d.release(id, h)
	}
}

// release tells a worker that it has no job.
func (d *Dispatcher) release(id string, h *api.Hello) {
	*d.cfg.LastPlanVersion++
	d.out.Send(bus.WorkerInbox(d.cfg.Cluster, id), &api.Envelope{Body: &api.Envelope_Plan{
		Plan: &api.Plan{Version: *d.cfg.LastPlanVersion, Leader: d.cfg.Self, Incarnation: h.Incarnation},
	}})
}

// move gives a worker to a machine, or with nil to none.
func (d *Dispatcher) move(id string, to *Machine) {
	from := d.seats[id]
	if from == to {
		return
	}
	delete(d.seats, id)
	if from != nil && !d.cfg.rules.noRevoke {
		d.out.Add(DeliverToJob{from.job.ID, WorkerRevoked{id}})
	}
	if w := d.workers[id]; to != nil {
		d.seats[id] = to
		d.out.Add(DeliverToJob{to.job.ID, Received{bus.Message{Envelope: &api.Envelope{
			From: id, Job: w.Job, Term: w.Term, Body: &api.Envelope_Hello{Hello: w.Heartbeat},
		}}}})
	}
}

// forget drops what is too old to count.
func (d *Dispatcher) forget() {
	for id := range sorted(d.workers) {
		if d.silent(id, forgetAfter) {
			d.move(id, nil)
			delete(d.workers, id)
		}
	}
	d.refusals.forget(d.cfg.FSM, d.workers, d.out.Now)
	maps.DeleteFunc(d.proposed, func(_ admission, at time.Duration) bool { return d.out.Now-at > proposeAgain })
}

// silent reports whether a worker has not been heard for some time. Its job knows whether its
// hellos only wait behind chunks.
func (d *Dispatcher) silent(id string, limit time.Duration) bool {
	return d.out.Now-d.workers[id].HeartbeatAt > limit && !d.seats[id].hears(id)
}

// decide asks the allocator if anything has changed, and carries out its decision. A silent
// worker stays with its job, but does not count.
func (d *Dispatcher) decide() {
	d.decidedAt = d.out.Now
	maps.DeleteFunc(d.seats, func(_ string, m *Machine) bool { return d.cfg.Machine(m.job.ID) != m })
	if d.role != roleLeader {
		return
	}
	records := d.queue.front(d.cfg.FSM, len(d.workers), d.works)
	if now := d.describe(records); !reflect.DeepEqual(now, d.cluster) {
		d.cluster, d.decision = now, allocator.Decide(now)
	}
	for i, w := range d.cluster.Workers {
		d.move(w.ID, d.cfg.Machine(d.decision.JobByWorker[i]))
	}
	for _, id := range d.decision.Yield {
		d.propose(records[id])
	}
	for _, id := range d.decision.Admit {
		d.propose(records[id])
	}
}

// propose admits a queued job, or makes an active one yield.
func (d *Dispatcher) propose(r *api.JobRecord) {
	key := admission{r.Submit.Job, r.Admissions, r.Active}
	if _, is := d.proposed[key]; is || !d.cfg.FSM.HasLogVersion(2) {
		return
	}
	d.proposed[key] = d.out.Now
	if r.Active {
		d.out.Add(Propose{&api.Entry{Body: &api.Entry_JobYield{JobYield: &api.JobYield{Job: key.job, Admissions: key.count}}}})
		return
	}
	admit := &api.JobAdmit{Job: key.job, Admissions: key.count, Room: uint64(d.room)}
	if d.cfg.rules.anyRoom {
		admit.Room = anyRoom
	}
	d.out.Add(Propose{&api.Entry{Body: &api.Entry_JobAdmit{JobAdmit: admit}}})
}
