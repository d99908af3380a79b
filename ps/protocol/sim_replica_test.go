package protocol

import (
	"errors"
	"fmt"
	"time"

	"google.golang.org/protobuf/proto"

	"convoy/api"
	"convoy/internal/cluster/bus"
	"convoy/internal/cluster/bus/mesh"
	"convoy/ps/control"
	"convoy/ps/wire"
)

// Timing of a replica's driver, as in package ps.
const (
	simNATSLostFor   = time.Second
	simHandOverAtMin = 5 * time.Second
	simPromoteEvery  = 300 * time.Millisecond
	simDemoteEvery   = time.Second
	simRemovalEvery  = 500 * time.Millisecond
	simLonelyAfter   = 2 * time.Second
)

// leadership is what a replica knows of who leads.
type leadership struct {
	term    uint64
	leader  string // replica id, "" while unknown
	leading bool   // this replica leads, and has applied the whole log
}

var errNotLeader = errors.New("this replica does not lead")

func (l leadership) event() Event {
	if l.leading {
		return BecameLeader{l.term}
	}
	return BecameFollower{l.term, l.leader}
}

// simReplica is a replica's driver around the machines under test.
type simReplica struct {
	process
	raft       simRaft
	fsm        *control.FSM
	applied    int // entries of the log
	pumping    bool
	lag        time.Duration // extra time to apply an entry
	dispatcher *Dispatcher
	drivers    []*simDriver // one for each of the simulation's jobs
	role       leadership
	ledSince,
	connectedAt, handedAt time.Duration
	diskFull    bool
	plans       uint64 // version of the newest plan
	quarantined Quarantine
	profiles    WorkerProfiles

	members         []simMember // as the driver knows them
	changing        bool        // a change is under way
	asked           uint64      // what was committed when joining replicas were last asked
	leaderlessSince time.Duration

	told    []simMember // its command line has them as peers
	joins   bool        // or has it join
	arrival simArrival
}

func newSimReplica(sim *simulation, id string) *simReplica {
	r := &simReplica{process: process{sim: sim, id: id}}
	for _, j := range sim.jobs {
		r.drivers = append(r.drivers, &simDriver{simReplica: r, job: j, disk: map[int]*simFile{}, written: map[int]bool{}})
	}
	r.raft.r, r.inbox, r.receives = r, bus.ReplicaInboxSubject(simCluster, id), r.received
	sim.byInbox[r.inbox] = &r.process
	r.boot, r.die = r.start, func() {
		for _, s := range r.drivers {
			s.machine = nil
		}
	}
	sim.replicas, sim.byName[id] = append(sim.replicas, r), r
	return r
}

func (r *simReplica) start() {
	r.begin()
	r.fsm = control.New(r.watch, func() error { return nil })
	r.fsm.Mutations = r.sim.scenario.logRules
	r.applied, r.pumping, r.role, r.quarantined = 0, false, leadership{}, Quarantine{}
	r.connectedAt, r.handedAt, r.profiles = r.sim.now, 0, WorkerProfiles{}
	for _, s := range r.drivers {
		s.rows, s.final, s.wanted, s.partBytes, s.memorySince = nil, nil, nil, 0, r.sim.now
	}
	r.dispatcher = NewDispatcher(DispatcherConfig{
		Cluster: simCluster, Self: r.id, Quarantined: r.quarantined, LastPlanVersion: &r.plans, Profiles: &r.profiles,
		FSM: r.fsm, JobMachineOf: r.machineOf, mutations: r.sim.scenario.mutations,
	})
	r.dispatch(ReplicaMemoryLimitChanged{r.sim.room})
	r.every(max(wire.TickInterval, r.sim.scenario.tick), r.tick)
	r.changing, r.asked, r.leaderlessSince = false, 0, 0
	r.raft.restart()
	r.members = r.raft.members
	r.every(100*time.Millisecond, r.noteMembers)
	r.every(simPromoteEvery, r.promoteReady)
	r.every(simRemovalEvery, r.watchRemoval)
	r.every(simDemoteEvery, r.demoteForgetful)
	r.arrive()
	r.pump()
	r.learnRole()
}

// pump applies the committed entries of the log, one by one.
func (r *simReplica) pump() {
	if r.pumping || r.applied >= r.raft.commit {
		return
	}
	r.pumping = true
	r.later(r.sim.between(100*time.Microsecond, 5*time.Millisecond+r.lag), func() {
		r.pumping = false
		r.applied++
		e := r.raft.log[r.applied-1]
		if e.data != nil {
			if err := r.fsm.Apply(raftEntry(r.applied, e)); err != nil {
				r.sim.violated("%s cannot apply entry %d: %v", r.id, r.applied, err)
			}
		} else {
			r.learnRole()
		}
		r.raft.applied(r.applied)
		r.raft.young = r.raft.young && uint64(r.applied) < r.arrival.index
		r.pump()
	})
}

func (r *simReplica) watch(c control.Change) {
	if len(c.CommittedLedgerRows) > 0 {
		s := r.driver(c.UpdatedJobs[0].Submit.Job)
		r.sim.invariants.recorded(s, c.CommittedLedgerRows)
		s.rows = append(s.rows, c.CommittedLedgerRows...)
	}
	for _, record := range c.UpdatedJobs {
		s := r.driver(record.Submit.Job)
		if s.job.inLog = true; record.Phase.Ended() {
			s.final = record
		}
	}
	r.sim.invariants.decided(r, c)
	for _, id := range c.DeletedJobIDs {
		clear(r.driver(id).disk)
	}
	r.later(100*time.Microsecond, r.refresh)
}

func (r *simReplica) learnRole() {
	r.later(r.sim.between(time.Millisecond, 100*time.Millisecond), func() {
		r.noteMembers() // before the role: a leader decides by the members
		if now := r.raft.seen(); now != r.role {
			r.role = now
			r.ledSince = r.sim.now
			for _, s := range r.drivers {
				s.applyRole()
			}
			r.dispatch(now.event())
		}
	})
}

// handOverIfCutOff is as in package ps: a leader without NATS hands over to a replica that
// has it, and a state.
func (r *simReplica) handOverIfCutOff() {
	sim := r.sim
	connected := !sim.natsDown && !r.deaf && !r.mute
	if connected || !r.role.leading {
		r.connectedAt = sim.now
		return
	}
	if sim.now-r.connectedAt < simNATSLostFor || (r.handedAt > 0 && sim.now-r.handedAt < simHandOverAtMin) || sim.natsDown {
		return
	}
	r.handedAt = sim.now
	r.handOver()
}

// handOver gives leadership to the first replica that can take it.
func (r *simReplica) handOver() {
	for _, o := range r.sim.replicas {
		if held, all := o.steps(); o != r && r.raft.votes(o.id) && o.up && !o.deaf && !o.mute && all && (len(held) > 0 || len(r.fsm.ActiveJobs()) == 0) {
			r.raft.transfer(o)
			return
		}
	}
}

// refresh starts and stops the machines of the jobs.
func (r *simReplica) refresh() {
	changed := false
	for _, s := range r.drivers {
		changed = r.up && s.refresh() || changed
	}
	if changed {
		r.reconnect()
		r.dispatch(RunningJobsChanged{})
	}
}

func (r *simReplica) reconnect() {
	var peers []mesh.Peer
	for _, s := range r.drivers {
		peers = append(peers, s.wanted...)
	}
	r.connect(peers)
}

func (r *simReplica) tick() {
	for _, s := range r.drivers {
		if s.machine != nil {
			s.step(Tick{DirectBytesReceived: s.partBytes})
		}
	}
	if r.sim.natsDown || r.deaf {
		r.dispatch(BusDisconnected{})
	}
	r.dispatch(Tick{})
	r.handOverIfCutOff()
}

func (r *simReplica) dispatch(ev Event) {
	if !r.up {
		return
	}
	for _, a := range timed(r.load, r.dispatcher.Step, r.clock(), ev) {
		if tell, is := a.(DeliverToJob); is {
			r.driver(tell.Job).step(tell.Event)
			continue
		}
		if !r.up || r.crashes(a) {
			return
		}
		switch a := a.(type) {
		case Send:
			r.publish(a.Subject, a.Message)
		case LogWorkerEvent:
			r.sim.trace("%v: %s notes: %s", r.sim.now, r.id, a.Text)
		case Propose:
			r.sim.trace("%v: %s proposes %+v", r.sim.now, r.id, a.Entry)
			r.propose(a.Entry, func(error) {})
		default:
			panic(fmt.Sprintf("sim: unknown action %T", a))
		}
	}
}

// driver returns what the replica has of a job, nil if no such job is simulated.
func (r *simReplica) driver(job string) *simDriver {
	for _, s := range r.drivers {
		if s.job.id == job {
			return s
		}
	}
	return nil
}

func (r *simReplica) machineOf(job string) *Machine {
	if s := r.driver(job); s != nil {
		return s.machine
	}
	return nil
}

// publish adds the cluster's identity, as package ps does.
func (r *simReplica) publish(subject string, m bus.Message) {
	if r.sim.scenario.mutations.acceptStaleTerms {
		m.Term = 0
	}
	m.Cluster = simUID
	r.process.publish(subject, m)
}

func (r *simReplica) received(m bus.Message) {
	switch s := r.driver(m.Job); {
	case m.CheckClusterID(simUID) != nil && !r.sim.scenario.mutations.acceptOtherClustersMessages:
	case m.GetHello() != nil:
		r.dispatch(MessageReceived{m})
		r.sim.invariants.seated(r, m.From)
	case s != nil:
		if m.GetPart() != nil {
			s.partBytes += uint64(4 * len(m.Data))
		}
		s.step(MessageReceived{m})
	}
}

// about answers Held without a job.
func (r *simReplica) about() *api.HeldResponse {
	h := &api.HeldResponse{Cluster: simCluster, Uid: simUID, LogVersion: control.MaxLogVersion, Heard: true, Replica: r.id, Leader: r.role.leader, Term: r.role.term, Applied: uint64(r.applied)}
	if h.LogState = r.logState(); r.raft.young {
		h.Lacks = "the log"
	}
	return h
}

// status answers Held for the first job.
func (r *simReplica) status() *api.HeldResponse { return r.drivers[0].status() }

// steps returns the states that are here, and whether each active job has one.
func (r *simReplica) steps() (held map[string]uint64, all bool) {
	held, all = map[string]uint64{}, true
	for _, s := range r.drivers {
		switch {
		case s.machine == nil:
		case s.machine.TrainState() == nil:
			all = false
		default:
			held[s.job.id] = uint64(s.machine.TrainState().Step())
		}
	}
	return held, all
}

// propose appends an entry if this replica still leads when Raft gets to it. The answer
// says that the entry was applied, or that it may have been.
func (r *simReplica) propose(e *api.Entry, answer func(error)) {
	sim := r.sim
	e.UnixNanos = int64(sim.now)
	b, err := proto.Marshal(e)
	if err != nil || len(b) > max(4000, 20*len(e.GetStepCommit().GetWorkers())) { // one row names all its workers
		sim.violated("an entry of %d bytes: %v", len(b), err)
	}
	r.later(sim.between(500*time.Microsecond, 20*time.Millisecond), func() {
		done := func(err error) {
			late := sim.between(0, 10*time.Millisecond)
			if sim.faulty && sim.chance(0.05) {
				late, err = sim.between(0, time.Second), errors.New("no answer in time")
			}
			r.later(late, func() { answer(err) })
		}
		if !r.role.leading {
			done(errNotLeader)
			return
		}
		r.raft.append(b, done)
	})
}
