package protocol

import (
	"fmt"
	"time"

	"convoy/api"
	"convoy/digest"
	"convoy/internal/cluster/bus"
	"convoy/internal/cluster/bus/mesh"
	"convoy/internal/cluster/state"
	"convoy/optim"
	"convoy/ps/control"
	"convoy/test/toyjob"
)

// simDriver is what a replica has of one job.
type simDriver struct {
	*simReplica
	job *simJob

	machine               *Machine // nil unless the job is active
	record                *api.JobRecord
	final                 *api.JobRecord // once the job has ended, by the entries applied
	begun                 bool
	runner                int           // machines so far: answers for an earlier one are dropped
	memorySince           time.Duration // when it last lost its memory of the job
	wanted                []mesh.Peer
	partBytes             uint64
	disk                  map[int]*simFile // checkpoints survive
	mayLackBest           bool             // it has lost files, or passed over the best state
	rows                  []*api.LedgerRow // applied since the last start
	gradientsHeldByQuorum int              // most gradients that it ever held
	written               map[int]bool     // checkpoints that it has ever written

	digested   *optim.State // that the invariants have last checked as a whole
	digestedAt int
}

// simFile is a checkpoint on disk.
type simFile struct {
	state   *optim.State
	chain   digest.Sum
	damaged bool
}

// at returns what another replica has of the same job.
func (r *simDriver) at(replica string) *simDriver { return r.sim.replica(replica).driver(r.job.id) }

func (r *simDriver) applyRole() {
	if r.machine == nil {
		return
	}
	if r.role.leader != "" {
		r.prepare()
	}
	r.step(r.role.event())
}

// refresh follows the job's record, and reports whether the machine came or went.
func (r *simDriver) refresh() (changed bool) {
	record, before := r.fsm.Job(r.job.id), r.machine
	switch {
	case !record.GetActive():
		r.machine, r.wanted = nil, nil
	case r.machine == nil:
		r.open(record)
	case record != r.record:
		r.record = record
		r.prune()
		r.step(JobRecordChanged{record})
	}
	return r.machine != before
}

// prune removes the checkpoints that a recorded one replaces, as package ps does.
func (r *simDriver) prune() {
	for t := range r.disk {
		if uint64(t) < r.record.Checkpoint.GetStep() && r.disk[int(r.record.Checkpoint.Step)] != nil && !control.RetainsCheckpointAsBest(r.record, t) {
			delete(r.disk, t)
		}
	}
}

func (r *simDriver) open(record *api.JobRecord) {
	j := state.NewJob(r.job.id, r.job.recipe)
	voters, joining := r.sides()
	r.runner++
	r.machine = NewMachine(MachineConfig{
		Cluster: simCluster, Self: r.id, Voters: voters, Joining: joining, ChunkFloats: r.sim.chunk, LastPlanVersion: &r.plans, Quarantined: r.quarantined,
		Profiles: &r.profiles,
		CommittedChainHashAfter: func(t int) (digest.Sum, bool) {
			if t >= len(r.rows) {
				return digest.Sum{}, false
			}
			return digest.FromBytes(r.rows[t].Chain)
		},
		mutations: r.sim.scenario.mutations, AllReduceGroupSize: r.sim.scenario.groupSize, AllReduceMinFloats: map[adders]int{workersAdd: 1}[r.sim.scenario.adders],
	}, j, record)
	r.begun, r.record, r.memorySince = false, record, r.sim.now
	r.applyRole()
}

// prepare finds the first state once it is known who leads, as package ps does.
func (r *simDriver) prepare() {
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
			r.step(InitialStateLoaded{state.NewTrainState(j, s, 0, digest.Chain0(j.RecipeHash, s.Digest()))})
			return
		}
		c := r.disk[at]
		r.sim.trace("%v: %s goes on from its checkpoint at step %d", r.sim.now, r.id, at)
		for t := at; t > 0; t-- {
			if f := r.disk[t]; t == at || f != nil && !f.damaged && control.MayBecomeBestCheckpoint(r.record, t) {
				r.step(CheckpointWritten{Step: t, SHA256: f.state.Digest()})
			}
		}
		r.step(InitialStateLoaded{state.NewTrainState(j, c.state.Snapshot().State(), at, c.chain)})
	})
}

// answer runs do after a while, unless the machine that asked is gone.
func (r *simDriver) answer(d time.Duration, do func()) {
	runner := r.runner
	r.later(d, func() {
		if r.machine != nil && r.runner == runner {
			do()
		}
	})
}

func (r *simDriver) step(ev Event) {
	for ev != nil && r.machine != nil {
		m := r.machine
		actions := timed(r.load, m.Step, r.clock(), ev)
		ev = nil
		r.sim.invariants.state(r)
		for _, a := range actions {
			if _, counted := a.(bus.Rejection); counted {
				continue
			}
			if r.crashes(a) {
				return
			}
			if _, again := a.(Continue); again {
				ev = a
			} else {
				r.carryOut(a)
			}
		}
		r.sim.invariants.memory(r)
	}
}

func (r *simDriver) carryOut(a Action) {
	sim := r.sim
	switch a := a.(type) {
	case Send:
		sim.invariants.publication(r, a.Message)
		sim.invariants.rests(r, a.Message)
		r.publish(a.Subject, a.Message)
	case SendDirect:
		a.Message.Cluster = simUID
		r.sendDirect(a)
	case SetDirectPeers:
		r.wanted = a.Peers
		r.reconnect()
	case JobLogLine:
		sim.trace("%v: %s notes of %s: %s", sim.now, r.id, r.job.id, a.Text)
	case Propose:
		r.proposeOwn(a.Entry)
	case SendAckOverGRPC:
		to := r.at(a.To)
		r.call(&to.process, time.Second, func() func() { to.step(AckEvent(a.Ack)); return func() {} }, func() {})
	case QueryReplicaStatus:
		for _, id := range a.Replicas {
			to := r.at(id)
			r.call(&to.process, time.Second, func() func() {
				h := to.status()
				return func() { r.step(ReplicaStatusReceived{h}) }
			}, func() {})
		}
	case FetchGradient:
		r.fetchGradient(a)
	case FetchState:
		r.fetchState(a)
	case ComputeMetrics:
		r.answer(sim.between(0, 30*time.Millisecond), func() { r.step(a.Run()) })
	case CopySnapshotInBackground: // WriteCheckpoint copies it
	case WriteCheckpoint:
		sim.invariants.checkpoint(r, a.Step)
		runner := r.runner
		r.later(sim.scenario.diskTime+sim.between(time.Millisecond, 200*time.Millisecond), func() {
			if r.diskFull {
				sim.trace("%v: the full disk of %s stops it", sim.now, r.id)
				r.crash(sim.between(10*time.Millisecond, 2*time.Second))
				return
			}
			s := a.State.State()
			r.disk[a.Step] = &simFile{state: s, chain: a.ChainHash}
			r.written[a.Step] = true
			if r.runner == runner {
				r.answer(0, func() { r.step(CheckpointWritten{Step: a.Step, SHA256: s.Digest()}) })
			}
		})
	default:
		panic(fmt.Sprintf("sim: unknown action %T", a))
	}
}

func (r *simDriver) status() *api.HeldResponse {
	h := r.about()
	if r.machine != nil && r.machine.TrainState() != nil {
		chain := r.machine.TrainState().ChainHash()
		h.Ready, h.Step, h.Chain = true, uint64(r.machine.TrainState().Step()), chain[:]
	}
	return h
}

func (r *simDriver) fetchGradient(a FetchGradient) {
	from, runner := r.at(a.From), r.runner
	give := func(g *state.Gradient, err error) func() {
		return func() {
			if r.runner == runner {
				r.step(GradientFetched{g, err})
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
func (r *simDriver) known(t int) *state.Gradient {
	if r.machine == nil {
		return nil
	}
	g := r.machine.LastAppliedGradientIfStep(t)
	if g != nil && len(g.Data) > 0 && r.sim.bitFlips && r.sim.now < r.sim.repairedAt && r.sim.chance(0.5) {
		r.sim.trace("%v: %s gives gradient %d with a bit flipped", r.sim.now, r.id, t)
		r.sim.occurred++
		data := append([]float32(nil), g.Data...)
		data[r.sim.rng.IntN(len(data))] += 1
		return &state.Gradient{LedgerRow: g.LedgerRow, Data: data}
	}
	return g
}

func (r *simDriver) fetchState(a FetchState) {
	from, runner := r.at(a.From), r.runner
	give := func(c *state.Snapshot, err error) func() {
		return func() {
			if r.runner == runner {
				if best := r.job.bestStep(); err == nil && int(r.status().Step) < best && best < c.Step {
					r.mayLackBest = true
				}
				r.step(StateFetched{c, err})
			}
		}
	}
	r.call(&from.process, 2*time.Minute, func() func() {
		if from.machine == nil || from.machine.TrainState() == nil {
			return give(nil, fmt.Errorf("%s has no state", from.id))
		}
		return give(from.machine.TrainState().Snapshot(), nil)
	}, give(nil, fmt.Errorf("%s does not answer", a.From)))
}

// proposeOwn proposes an entry of the machine, and gives it the answer.
func (r *simDriver) proposeOwn(e *api.Entry) {
	r.sim.invariants.proposal(r, e)
	runner := r.runner
	r.propose(e, func(err error) {
		switch {
		case r.runner != runner:
		case err != nil:
			r.step(ProposalFailed{err})
		default:
			r.step(ProposalApplied{})
		}
	})
}
