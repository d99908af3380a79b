package protocol

import (
	"errors"
	"fmt"
	"math"
	"slices"
	"time"

	"convoy/digest"
	"convoy/internal/cluster/bus"
	"convoy/internal/cluster/state"
	"convoy/internal/numeric/tree"
	"convoy/ps/wire"
	"convoy/test/toyjob"
	"convoy/worker"
)

// simWorker is a worker's driver around its machine.
type simWorker struct {
	process
	machine      *worker.Machine
	gate         *worker.MessageGate
	job          *state.Job // nil without one
	wants        string     // the job that it has joined, or is joining
	unsubscribed bool       // from its gradients
	joins        int
	releases     int
	computes     *state.Job    // of the last Compute
	truth        []truth       // of that job
	refuses      string        // a job that it cannot join
	joinsOther   bool          // the next state that it fetches has another history
	onOther      bool          // it continues from such a state
	slow         int           // how many times slower than others; 0: not
	steady       time.Duration // that a forward pass takes for a micro-batch; 0: a random time for a node
	errorRate    float64       // share of its results with a flipped bit
	errors       int           // number of those
	addsWrongly  bool          // as an owner
	hangs        bool          // its next gradient is wrong, and the last element takes a second
	tooOld       bool          // its heartbeats are those of release 7
	stuck        bool          // its next computation does not end
	whenUnstuck  func()        // continues that computation, or is nil
	machineName  string        // "": its id
	hostIDs      []string
	computed     int   // examples of rounds
	bane         *bane // what a job does to it, or nil
}

func newSimWorker(sim *simulation, id string) *simWorker {
	k := &simWorker{process: process{sim: sim, id: id}}
	k.inbox, k.receives = bus.WorkerInboxSubject(simCluster, id), k.received
	k.boot, k.die = k.start, func() { k.job = nil }
	return k
}

func (k *simWorker) start() {
	k.begin()
	k.job, k.wants, k.onOther, k.unsubscribed = nil, "", false, false
	incarnation := fmt.Sprintf("%s %08d", k.id, k.lives)
	if k.address = incarnation; k.portless {
		k.address = ""
	}
	k.gate = &worker.MessageGate{ClusterName: simCluster, WorkerID: k.id, Incarnation: incarnation, Mutations: k.sim.scenario.workerRules}
	k.machine = worker.NewMachine(worker.MachineConfig{
		ClusterName: simCluster, WorkerID: k.id, MachineName: k.machineName, HostIDs: k.hostIDs, Incarnation: incarnation, Threads: 1, ChunkFloats: k.sim.chunk,
		Mutations: k.sim.scenario.workerRules, AdvertiseAddress: k.address, CanKeepGradientIfSoleWorker: true,
	})
	k.locate()
	var tickedAt time.Duration
	k.every(max(wire.TickInterval, k.sim.scenario.tick), func() {
		if every := k.machine.TickInterval(); every > wire.TickInterval && k.clock()-tickedAt < every {
			return
		}
		tickedAt = k.clock()
		k.step(worker.Tick{DirectBytesReceived: k.bytesIn, UnreachablePeers: k.unreached()})
		if k.gate.NeedsClusterID() {
			k.locate()
		}
	})
}

// rename gives the worker another ID for its next start.
func (k *simWorker) rename(id string) {
	k.sim.byInbox[k.inbox] = &process{sim: k.sim, id: k.id} // which stays down
	k.id, k.inbox = id, bus.WorkerInboxSubject(simCluster, id)
	k.sim.renamed++
}

func (k *simWorker) setStuck(stuck bool) {
	if k.stuck = stuck; !stuck && k.whenUnstuck != nil {
		k.whenUnstuck()
		k.whenUnstuck = nil
	}
}

// leave stops the worker after a goodbye.
func (k *simWorker) leave(back time.Duration) {
	if k.up {
		k.sim.trace("%v: %s leaves", k.sim.now, k.id)
		k.step(worker.ShutdownRequested{})
		k.crash(back)
	}
}

// received handles a message from the bus if it is of this cluster.
func (k *simWorker) received(m bus.Message) {
	if p := m.GetPlan(); len(p.GetRanges()) > 0 && k.tooOld {
		k.sim.violated("%s is too old, and gets work: %v", k.id, p)
	}
	if k.gate.CheckIncoming(k.clock(), m) == nil {
		k.step(worker.MessageReceived{Message: m})
	}
}

// locate asks a replica for its cluster and its leader.
func (k *simWorker) locate() {
	k.ask(func(r *simReplica) func() {
		answer := r.about()
		return func() {
			k.gate.HandleStatusResponse(k.clock(), answer)
			k.step(worker.ReplicaStatusReceived{Response: answer})
		}
	}, func() {})
}

func (k *simWorker) step(ev worker.Event) {
	for _, a := range timed(k.load, k.machine.Step, k.clock(), ev) {
		if _, counted := a.(bus.Rejection); counted {
			continue
		}
		if k.crashes(a) {
			return
		}
		k.carryOut(a)
	}
	k.sim.invariants.workerMemory(k)
}

func (k *simWorker) carryOut(a worker.Action) {
	sim := k.sim
	switch a := a.(type) {
	case worker.Send:
		if h := a.Message.GetHello(); h != nil && k.tooOld {
			h.Release, h.Machine, h.HostIds = 0, "", nil
		}
		if k.gate.StampAndAllowOutgoing(k.clock(), a.Message) {
			k.publish(a.Subject, a.Message)
		}
	case worker.SendDirect:
		if k.addsWrongly && a.Message.GetPart() != nil {
			flipBit(a.Message.Data, nil, 1)
		}
		if k.gate.StampAndAllowOutgoing(k.clock(), a.Message) {
			k.sendDirect(a)
		}
	case worker.SetDirectPeers:
		k.connect(a.Peers)
	case worker.ContinueEarlyOptimizerUpdate:
		k.later(time.Millisecond, func() { k.step(a) })
	case worker.JobLogLine:
		sim.trace("%v: %s notes: %s", sim.now, k.id, a.Message)
	case worker.PrepareJob:
		if !k.suffers(a.JobID, joining) {
			k.join(a.JobID)
		}
	case worker.ReleaseJob:
		k.releases++
		k.job, k.wants, k.unsubscribed = nil, "", false
	case worker.SetGradientSubscription:
		k.unsubscribed = !a.Subscribed
	case worker.FetchState:
		k.fetchState(a)
	case worker.FetchGradient:
		k.ask(func(r *simReplica) func() {
			g := r.driver(a.JobID).known(a.Step)
			if g == nil {
				return nil
			}
			return func() { k.step(worker.GradientFetched{JobID: a.JobID, Gradient: g}) }
		}, func() { k.step(worker.GradientFetched{JobID: a.JobID, Err: errNobody}) })
	case worker.QueryReplicaStatus:
		k.locate()
	case worker.ComputeBlocks:
		k.computes, k.truth = k.job, sim.replicas[0].driver(k.job.ID).job.truth
		same := a.State.Digest() == k.truth[a.Step].digest
		if k.onOther = k.onOther && !same; !same && !k.onOther {
			sim.violated("I2: %s computes on another state %d", k.id, a.Step)
		}
		if !k.suffers(k.job.ID, a.Step) {
			k.compute(a, 0)
		}
	default:
		panic(fmt.Sprintf("sim: unknown action %T", a))
	}
}

func (k *simWorker) join(id string) {
	k.wants = id
	k.joins++
	k.ask(func(r *simReplica) func() {
		if r.fsm.Job(id) == nil || id == k.refuses {
			return nil
		}
		return func() {
			j := state.NewJob(id, r.driver(id).job.recipe)
			if k.wants == id && k.job == nil {
				k.job = j
			}
			k.step(worker.JobPrepared{JobID: id, Job: j, AllowEarlyOptimizerUpdate: true})
		}
	}, func() { k.step(worker.JobPrepared{JobID: id, Err: errNobody}) })
}

// fetchState gets a state from a replica. It may be that of another history, from a
// replica whose memory had failed: everything fits but the chain.
func (k *simWorker) fetchState(a worker.FetchState) {
	k.ask(func(r *simReplica) func() {
		m := r.machineOf(a.JobID)
		if m == nil || m.TrainState() == nil {
			return nil
		}
		c := m.TrainState().Snapshot()
		strange := false
		if k.joinsOther && c.Step > 0 {
			k.sim.trace("%v: %s joins at state %d of another history", k.sim.now, k.id, c.Step)
			k.joinsOther, strange = false, true
			k.sim.occurred++
			c.State.Params[3] += 1
			c.ChainHash[0]++
		}
		return func() {
			k.onOther = k.onOther || strange
			k.step(worker.StateFetched{JobID: a.JobID, Snapshot: c})
		}
	}, func() { k.step(worker.StateFetched{JobID: a.JobID, Err: errNobody}) })
}

var errNobody = errors.New("no replica has it")

// ask tries the replicas in turn, from a random one on. give runs at the replica, and
// returns nil if it cannot help.
func (k *simWorker) ask(give func(*simReplica) func(), failed func()) {
	k.askNext(k.sim.rng.IntN(len(k.sim.replicas)), len(k.sim.replicas), give, failed)
}

func (k *simWorker) askNext(at, left int, give func(*simReplica) func(), failed func()) {
	if left == 0 {
		failed()
		return
	}
	next := func() { k.askNext(at+1, left-1, give, failed) }
	r := k.sim.replicas[at%len(k.sim.replicas)]
	k.call(&r.process, 10*time.Second, func() func() {
		if do := give(r); do != nil {
			return do
		}
		return next
	}, next)
}

// compute computes nodes one after the other.
func (k *simWorker) compute(c worker.ComputeBlocks, i int) {
	if i == len(c.Blocks) || k.job != k.computes {
		k.step(worker.ComputationFinished{})
		return
	}
	if k.stuck {
		life := k.lives
		k.whenUnstuck = func() {
			if k.lives == life {
				k.later(0, func() { k.compute(c, i) })
			}
		}
		return
	}
	j := k.computes
	k.later(k.takes(j.WithEarlyStop(c.EarlyStopStep), c.Step, c.Blocks[i]), func() {
		data, sums := toyjob.Partial(j.WithEarlyStop(c.EarlyStopStep), c.Step, c.Blocks[i], c.State.Params)
		if c.WantPredictions {
			data = toyjob.Answers(j.WithEarlyStop(c.EarlyStopStep), c.Step, c.Blocks[i], c.State.Params)
		}
		if k.errorRate > 0 && k.sim.chance(k.errorRate) {
			if k.errors++; c.WantPredictions && k.errors%2 == 0 {
				flipBit(nil, &sums, k.errors)
			} else {
				flipBit(data, &sums, k.errors)
			}
		}
		if k.hangs && len(data) > 0 && !c.WantPredictions {
			k.hangs = false
			data[toyjob.Floats-2] = 1
			part := worker.BlockComputed{Step: c.Step, Block: c.Blocks[i], GradientOrPredictions: data, GradientFinalFromOffset: 1}
			k.step(part)
			k.later(time.Second, func() { k.backward(c, i, part, data, sums) })
			return
		}
		known := slices.Repeat([]float32{float32(math.NaN())}, len(data))
		k.backward(c, i, worker.BlockComputed{Step: c.Step, Block: c.Blocks[i], GradientOrPredictions: known, GradientFinalFromOffset: len(data)}, data, sums)
	})
}

// takes is how long the forward pass of a node takes.
func (k *simWorker) takes(j *state.Job, t int, n tree.Node) time.Duration {
	if k.steady > 0 {
		return k.steady * time.Duration(n.High-n.Low)
	}
	takes := k.sim.between(time.Millisecond, 40*time.Millisecond)
	if step := j.StepSequence.At(t); j.Recipe.Local() && !step.Evaluation {
		examples := state.ExampleCount(j.StepSequence, t, n.Low, n.High)
		k.computed += examples
		whole := k.sim.scenario.roundTime * time.Duration(examples) / time.Duration(step.Examples)
		takes += k.sim.between(whole*3/4, whole*5/4)
	}
	return time.Duration(max(k.slow, 1)) * takes
}

// backward computes a node from its end to its beginning, in pieces of random sizes.
// Floats that are not computed yet are NaN, so sending them too early shows. So does a
// change of the state before the end.
func (k *simWorker) backward(c worker.ComputeBlocks, i int, part worker.BlockComputed, data []float32, sums digest.Sums) {
	if c.State.Digest() != k.truth[c.Step].digest && !k.onOther {
		k.sim.violated("%s: state %d changed while it was computed on", k.id, c.Step)
	}
	if part.GradientFinalFromOffset > 0 && k.sim.chance(0.7) {
		part.GradientFinalFromOffset = k.sim.rng.IntN(part.GradientFinalFromOffset)
	} else {
		part.GradientFinalFromOffset = 0
	}
	copy(part.GradientOrPredictions[part.GradientFinalFromOffset:], data[part.GradientFinalFromOffset:])
	if part.GradientFinalFromOffset == 0 {
		part.LossAndCounts = sums
		k.step(part)
		k.compute(c, i+1)
		return
	}
	k.step(part)
	k.later(k.sim.between(0, 10*time.Millisecond), func() { k.backward(c, i, part, data, sums) })
}
