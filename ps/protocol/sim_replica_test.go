package protocol

import (
	"errors"
	"fmt"
	"time"

	"google.golang.org/protobuf/proto"

	"convoy/api"
	"convoy/digest"
	"convoy/internal/bus"
	"convoy/internal/state"
	"convoy/internal/test/toyjob"
	"convoy/optim"
	"convoy/ps/control"
	"convoy/ps/wire"
)

// Timing of a replica's shell, as in package ps.
const (
	simNATSLostFor   = time.Second
	simHandOverAtMin = 5 * time.Second
	simPromoteEvery  = 300 * time.Millisecond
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

// simReplica is a replica's shell around the machine under test.
type simReplica struct {
	process
	raft        simRaft
	fsm         *control.FSM
	applied     int // entries of the log
	pumping     bool
	ended       bool          // the job has, by the entries applied
	memorySince time.Duration // when it last lost its memory of the job
	lag         time.Duration // extra time to apply an entry
	machine     *Machine
	record      *api.JobRecord
	begun       bool
	runner      int // machines so far: answers for an earlier one are dropped
	role        leadership
	ledSince,
	connectedAt, handedAt time.Duration
	disk        map[int]*simFile // checkpoints survive
	diskFull    bool
	mayLackBest bool             // it has lost files, or passed over the best state
	rows        []*api.LedgerRow // applied since the last start
	held        int              // most gradients that it ever held
	written     map[int]bool     // checkpoints that it has ever written
	plans       uint64           // version of the newest plan

	digested   *optim.State // that the invariants have last checked as a whole
	digestedAt int

	members         []simMember // as the shell knows them
	changing        bool        // a change is under way
	asked           uint64      // what was committed when joining replicas were last asked
	leaderlessSince time.Duration
}

// simFile is a checkpoint on disk.
type simFile struct {
	state   *optim.State
	chain   digest.Sum
	damaged bool
}

func newSimReplica(sim *simulation, id string) *simReplica {
	r := &simReplica{process: process{sim: sim, id: id}, disk: map[int]*simFile{}, written: map[int]bool{}}
	r.raft.r, r.inbox, r.receives = r, bus.ReplicaIn(simCluster, id), r.received
	sim.byInbox[r.inbox] = &r.process
	r.boot, r.die = r.start, func() { r.machine = nil }
	sim.replicas, sim.byName[id] = append(sim.replicas, r), r
	return r
}

func (r *simReplica) start() {
	r.begin()
	r.fsm = control.New(r.watch, func() error { return nil })
	r.applied, r.pumping, r.machine, r.role, r.rows = 0, false, nil, leadership{}, nil
	r.connectedAt, r.handedAt, r.memorySince = r.sim.now, 0, r.sim.now
	r.every(wire.TickEvery, func() { r.step(Tick{Received: r.bytesIn}); r.handOverIfCutOff() })
	r.changing, r.asked, r.leaderlessSince, r.ended = false, 0, 0, false
	r.raft.restart()
	r.members = r.raft.members
	r.every(100*time.Millisecond, r.noteMembers)
	r.every(simPromoteEvery, r.promoteReady)
	r.every(simRemovalEvery, r.watchRemoval)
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
		r.raft.young = r.raft.young && r.applied < r.raft.told
		r.pump()
	})
}

func (r *simReplica) watch(c control.Change) {
	r.sim.invariants.recorded(r, c.Rows)
	r.sim.invariants.decided(r, c)
	r.rows, r.ended = append(r.rows, c.Rows...), r.ended || r.fsm.Job(toyjob.ID).GetPhase().Ended()
	r.later(100*time.Microsecond, r.refresh)
}

func (r *simReplica) learnRole() {
	r.later(r.sim.between(time.Millisecond, 100*time.Millisecond), func() {
		r.noteMembers() // before the role: a leader decides by the members
		if now := r.raft.seen(); now != r.role {
			r.role = now
			r.ledSince = r.sim.now
			r.applyRole()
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
		if o != r && r.raft.votes(o.id) && o.up && !o.deaf && !o.mute && o.status().Ready {
			r.raft.transfer(o)
			return
		}
	}
}

func (r *simReplica) applyRole() {
	if r.machine == nil {
		return
	}
	if r.role.leader != "" {
		r.prepare()
	}
	if r.role.leading {
		r.step(Leading{r.role.term})
	} else {
		r.step(Following{r.role.term, r.role.leader})
	}
}

func (r *simReplica) refresh() {
	record := r.fsm.Job(toyjob.ID)
	switch {
	case !record.GetActive():
		r.machine, r.peers = nil, nil
	case r.machine == nil:
		r.open(record)
	default:
		r.record = record
		r.prune()
		r.step(Recorded{record})
	}
}

// prune removes the checkpoints that a recorded one replaces, as package ps does.
func (r *simReplica) prune() {
	for t := range r.disk {
		if uint64(t) < r.record.Checkpoint.GetStep() && r.disk[int(r.record.Checkpoint.Step)] != nil && !control.KeptAsBest(r.record, t) {
			delete(r.disk, t)
		}
	}
}

func (r *simReplica) open(record *api.JobRecord) {
	j := state.NewJob(toyjob.ID, r.sim.recipe)
	voters, joining := r.sides()
	r.runner++
	r.machine = NewMachine(MachineConfig{
		Cluster: simCluster, Self: r.id, Voters: voters, Joining: joining, ChunkFloats: r.sim.chunk, Plans: &r.plans,
		Recorded: func(t int) (digest.Sum, bool) {
			if t >= len(r.rows) {
				return digest.Sum{}, false
			}
			return digest.FromBytes(r.rows[t].Chain)
		},
		rules: r.sim.scenario.rules, SpreadFrom: map[adders]int{workersAdd: 1}[r.sim.scenario.adders],
	}, j, record)
	r.begun, r.record, r.memorySince = false, record, r.sim.now
	r.applyRole()
}

// prepare finds the first state once it is known who leads, as package ps does.
func (r *simReplica) prepare() {
	if r.begun {
		return
	}
	r.begun = true
	j := r.machine.job
	r.answer(r.sim.between(time.Millisecond, 50*time.Millisecond), func() {
		at := -1
		for t, f := range r.disk {
			if !f.damaged {
				at = max(at, t)
			}
		}
		if at < 0 {
			s := toyjob.Initial(j)
			r.step(Prepared{state.NewKeeper(j, s, 0, digest.Chain0(j.Hash, s.Digest()))})
			return
		}
		c := r.disk[at]
		r.sim.trace("%v: %s goes on from its checkpoint at step %d", r.sim.now, r.id, at)
		for t := at; t > 0; t-- {
			if f := r.disk[t]; t == at || f != nil && !f.damaged && control.MayBecomeBest(r.record, t) {
				r.step(CheckpointWritten{Step: t, SHA256: f.state.Digest()})
			}
		}
		r.step(Prepared{state.NewKeeper(j, c.state.Snapshot().State(), at, c.chain)})
	})
}

// answer runs do after a while, unless the machine that asked is gone.
func (r *simReplica) answer(d time.Duration, do func()) {
	runner := r.runner
	r.later(d, func() {
		if r.machine != nil && r.runner == runner {
			do()
		}
	})
}

// publish adds the cluster's identity, as package ps does.
func (r *simReplica) publish(subject string, m bus.Message) {
	m.Cluster = simUID
	r.process.publish(subject, m)
}

func (r *simReplica) received(m bus.Message) {
	if m.CheckCluster(simUID) != nil && !r.sim.scenario.rules.anyCluster {
		return
	}
	if h := m.GetHello(); h != nil && !h.Leaving && r.machine == nil && r.role.leading && m.Job != "" {
		r.plans++
		r.publish(bus.WorkerIn(simCluster, m.From), bus.Message{Envelope: &api.Envelope{
			Term: r.role.term, From: r.id, Body: &api.Envelope_Plan{Plan: &api.Plan{Version: r.plans, Leader: r.id}},
		}})
	}
	r.step(Received{m})
}

func (r *simReplica) step(ev Event) {
	for ev != nil && r.machine != nil {
		m := r.machine
		actions := m.Step(r.clock(), ev)
		ev = nil
		r.sim.invariants.state(r)
		for _, a := range actions {
			if _, counted := a.(bus.Refused); counted {
				continue
			}
			if r.crashes(a) {
				return
			}
			if _, again := a.(Again); again {
				ev = a
			} else {
				r.carryOut(a)
			}
		}
		r.sim.invariants.memory(r)
	}
}

func (r *simReplica) carryOut(a Action) {
	sim := r.sim
	switch a := a.(type) {
	case Send:
		sim.invariants.publication(r, a.Message)
		sim.invariants.rests(r, a.Message)
		if sim.scenario.rules.noTerms {
			a.Message.Term = 0
		}
		r.publish(a.Subject, a.Message)
	case Connect:
		r.connect(a.Peers)
	case Note:
		sim.trace("%v: %s notes: %s", sim.now, r.id, a.Text)
	case Propose:
		r.propose(a.Entry)
	case Acknowledge:
		to := sim.replica(a.To)
		r.call(&to.process, time.Second, func() func() { to.step(Receipt(a.Ack)); return func() {} }, func() {})
	case AskHeld:
		for _, id := range a.Replicas {
			to := sim.replica(id)
			r.call(&to.process, time.Second, func() func() {
				h := to.status()
				return func() { r.step(Held{h}) }
			}, func() {})
		}
	case FetchGradient:
		r.fetchGradient(a)
	case FetchState:
		r.fetchState(a)
	case CopyState: // WriteCheckpoint copies it
	case WriteCheckpoint:
		sim.invariants.checkpoint(r, a.Step)
		r.later(sim.scenario.diskTime+sim.between(time.Millisecond, 200*time.Millisecond), func() {
			if r.diskFull {
				sim.trace("%v: the full disk of %s stops it", sim.now, r.id)
				r.crash(sim.between(10*time.Millisecond, 2*time.Second))
				return
			}
			s := a.State.State()
			r.disk[a.Step] = &simFile{state: s, chain: a.Chain}
			r.written[a.Step] = true
			r.later(0, func() { r.step(CheckpointWritten{Step: a.Step, SHA256: s.Digest()}) })
		})
	default:
		panic(fmt.Sprintf("sim: unknown action %T", a))
	}
}

func (r *simReplica) status() *api.HeldResponse {
	h := &api.HeldResponse{Cluster: simCluster, Uid: simUID, Heard: true, Replica: r.id, Leader: r.role.leader, Term: r.role.term, Applied: uint64(r.applied)}
	if r.raft.young {
		h.Lacks = "the log"
	}
	if r.machine != nil && r.machine.Keeper() != nil {
		chain := r.machine.Keeper().Chain()
		h.Ready, h.Step, h.Chain = true, uint64(r.machine.Keeper().Step()), chain[:]
	}
	return h
}

func (r *simReplica) fetchGradient(a FetchGradient) {
	from, runner := r.sim.replica(a.From), r.runner
	give := func(g *state.Gradient, err error) func() {
		return func() {
			if r.runner == runner {
				r.step(FetchedGradient{g, err})
			}
		}
	}
	r.call(&from.process, 30*time.Second, func() func() {
		if g := from.known(a.Step); g != nil {
			return give(g, nil)
		}
		return give(nil, fmt.Errorf("%s has no gradient %d", from.id, a.Step))
	}, give(nil, fmt.Errorf("%s does not answer", a.From)))
}

// known returns a gradient for another process. Its memory may have failed.
func (r *simReplica) known(t int) *state.Gradient {
	if r.machine == nil {
		return nil
	}
	g := r.machine.Gradient(t)
	if g != nil && len(g.Data) > 0 && r.sim.bitFlips && r.sim.now < r.sim.repairedAt && r.sim.chance(0.5) {
		r.sim.trace("%v: %s gives gradient %d with a bit flipped", r.sim.now, r.id, t)
		r.sim.occurred++
		data := append([]float32(nil), g.Data...)
		data[r.sim.rng.IntN(len(data))] += 1
		return &state.Gradient{Row: g.Row, Data: data}
	}
	return g
}

func (r *simReplica) fetchState(a FetchState) {
	from, runner := r.sim.replica(a.From), r.runner
	give := func(c *state.Copy, err error) func() {
		return func() {
			if r.runner == runner {
				if best := r.sim.bestStep(); err == nil && int(r.status().Step) < best && best < c.Step {
					r.mayLackBest = true
				}
				r.step(FetchedState{c, err})
			}
		}
	}
	r.call(&from.process, 2*time.Minute, func() func() {
		if from.machine == nil || from.machine.Keeper() == nil {
			return give(nil, fmt.Errorf("%s has no state", from.id))
		}
		return give(from.machine.Keeper().Copy(), nil)
	}, give(nil, fmt.Errorf("%s does not answer", a.From)))
}

// propose appends an entry if this replica still leads when Raft gets to it. The answer
// says that the entry was applied, or that it may have been.
func (r *simReplica) propose(e *api.Entry) {
	sim := r.sim
	sim.invariants.proposal(r, e)
	e.UnixNanos = int64(sim.now)
	b, err := proto.Marshal(e)
	if err != nil || len(b) > 4000 {
		sim.violated("an entry of %d bytes: %v", len(b), err)
	}
	r.later(sim.between(500*time.Microsecond, 20*time.Millisecond), func() {
		done := func(err error) {
			late := sim.between(0, 10*time.Millisecond)
			if sim.faulty && sim.chance(0.05) {
				late, err = sim.between(0, time.Second), errors.New("no answer in time")
			}
			r.answer(late, func() {
				if err != nil {
					r.step(ProposalFailed{err})
				} else {
					r.step(Proposed{})
				}
			})
		}
		if !r.role.leading {
			done(errNotLeader)
			return
		}
		r.raft.append(b, done)
	})
}
