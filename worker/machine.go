package worker

import (
	"cmp"
	"fmt"
	"time"

	"convoy/api"
	"convoy/cluster/bus"
	"convoy/cluster/bus/mesh"
	"convoy/cluster/state"
	"convoy/internal/numeric/tree"
	"convoy/job"
	"convoy/optim"
	"convoy/ps/wire"
)

// Timing of the protocol; package wire has what replicas must agree on.
const (
	helloEvery  = 75 * time.Millisecond
	locateAfter = time.Second // without a message from a leader
	// locateIdle replaces locateAfter for an idle worker: every fourth Tick.
	locateIdle = wire.IdleTickInterval * 7 / 2
	// waitEvery is the time between the Ticks of a worker that has no job, and is not idle yet.
	waitEvery   = 100 * time.Millisecond
	offerEvery  = 250 * time.Millisecond
	rejoinAfter = 2 * time.Second // after a job could not be joined
	maxEarly    = 4096            // chunks that are kept until their state is here
	maxRequests = 1024            // the most requests from leaders that are kept for later steps
)

// MachineConfig sets up a Machine.
type MachineConfig struct {
	Cluster     string
	Self        string // worker id
	Incarnation string // new at every start
	Address     string // at which it accepts direct connections; "": it does not
	Threads     int
	Memory      uint64 // bytes that this process may have
	ChunkFloats int    // floats per chunk on the wire; 0 means state.ChunkFloats
	OwnSum      bool   // the leader need not send back a gradient that this worker computed in full
	// Runner computes on whole states in parallel, for this machine only. Nil computes in the
	// machine's goroutine.
	Runner    optim.Runner
	Mutations Mutations
}

// Mutations switches off rules of the protocol, one for each field. Only the simulation in
// ps/protocol does that, to show what each rule is for.
type Mutations struct {
	DropResults  bool // results are dropped once they are sent
	DropGradient bool // the gradient applied last is not kept for a new leader
	SendEarly    bool // chunks are sent before they are computed
	NoProbe      bool // a result is sent again whenever the leader asks for it
	AnyCluster   bool // messages of another cluster are accepted, see Gate
	AddInTurn    bool // owners add from left to right, not in the tree
	NoRounding   bool // owners add rounded sums exactly
	AnyPlan      bool // owners accept addends of earlier plans
	DropAddends  bool // owners drop addends that have overtaken their plan or step
}

// Machine is a worker's side of the protocol: a pure state machine. protocol.Machine
// is the replica's side.
type Machine struct {
	cfg MachineConfig
	out wire.Outbox // Job is the one that was joined, or is being joined

	uid      string // of the cluster that the term and the plan are from
	plan     plan
	reserved bool          // it has given up its state in reserve, and has not fetched one since
	deaf     bool          // it has ended its subscription to the job's gradients
	joining  bool          // a Join, or the first FetchState, is under way
	retryAt  time.Duration // when to try joining again
	job      *state.Job    // nil until Joined
	widest   int           // most micro-batches that are computed together
	limits   Limits
	keeper   *state.TrainState
	joinedAt int           // the keeper's first step
	early    []bus.Message // messages that arrived before the first state; at most maxEarly
	problem  string
	ofPanic  bool   // the problem is a panic
	panics   int    // panics in this job since the worker last completed a step
	warning  string // a problem that does not keep it from working

	sharing sharing
	probing probing

	routes         []*route    // of the current plan, which is last, and of earlier ones that linger
	peers          []mesh.Peer // the direct connections that they need
	links          Tick        // the last Tick, with the state of the direct connections
	exchange       exchange
	addends        []bus.Message // all-reduce chunks that arrived ahead of their step or plan
	mayUpdateAhead bool
	again          bool // an Again is under way

	computing    []tree.Node   // the nodes of the running Compute, an empty one for Extract, nil while idle; the state must not change meanwhile
	computeBegun time.Duration // when the running Compute began
	computeTime  time.Duration // the total time of all finished Computes
	results      results
	requests     []*api.Want     // the leader's requests for later steps; at most maxRequests
	fetched      *state.Snapshot // a fetched state, to be installed once no Compute runs
	fetching     bool
	refetch      bool // the local state is invalid: any fetched one replaces it
	missing      wire.LossDetector
	headStep     int
	headSent     int    // gradients that the leader has sent
	headStop     int    // see api.Head.StopStep
	bytesIn      uint64 // gradient bytes received over the bus
	offeredAt    time.Duration
	helloAt      time.Duration
	heardAt      time.Duration // when a message of a leader last arrived
	askedAt      time.Duration // when a replica was last asked who leads
	idle         bool          // it has no job, and a replica has since confirmed that its hellos arrive
	confirmed    int           // t+1 if a replica has confirmed the row of gradient t
	differs      int           // states so far that differed from the leader's
}

// NewMachine returns a worker without a job.
func NewMachine(cfg MachineConfig) *Machine {
	cfg.ChunkFloats = cmp.Or(cfg.ChunkFloats, state.ChunkFloats)
	return &Machine{cfg: cfg, out: wire.Outbox{Cluster: cfg.Cluster, From: cfg.Self}, helloAt: -helloEvery}
}

// Step takes one event. now is the time since any fixed start.
func (m *Machine) Step(now time.Duration, ev Event) []Action {
	m.out.Begin(now)
	switch ev := ev.(type) {
	case Tick:
		m.links = ev
		m.tick()
	case Continue:
		m.again = false
		m.updateAhead()
	case Received:
		m.received(ev.Message)
	case Joined:
		m.joined(ev)
	case FetchedState:
		m.fetchedState(ev)
	case FetchedGradient:
		m.fetchedGradient(ev)
	case Computed:
		m.computed(ev)
	case Extracted:
		m.extracted(ev)
	case Idle:
		m.computing = nil
		m.computeTime += m.out.Now - m.computeBegun
	case Panicked:
		m.panicked(ev)
	case Located:
		m.located(ev.Response)
		if m.idle = m.out.Job == "" && ev.Response.Heard; !m.idle {
			m.hello(false) // the first one that the Gate lets through
		}
	case Warned:
		m.warning = cut(ev.Text)
	case Leave:
		m.hello(true)
		return m.out.Actions()
	default:
		panic(fmt.Sprintf("worker: unknown event %T", ev))
	}
	m.advance()
	m.listen()
	return m.out.Actions()
}

// TickInterval returns the time between the Ticks that the machine needs until its next Step.
func (m *Machine) TickInterval() time.Duration {
	switch {
	case m.out.Job != "":
		return wire.TickInterval
	case m.idle:
		return wire.IdleTickInterval
	}
	return waitEvery
}

func (m *Machine) tick() {
	m.endRoutes()
	m.dropProbePeers()
	askAfter := locateAfter
	if m.idle {
		askAfter = locateIdle
	}
	if m.out.Now-m.heardAt >= locateAfter && m.out.Now-m.askedAt >= askAfter {
		m.askedAt = m.out.Now
		m.out.Add(Locate{m.out.Job})
	}
	if m.out.Now-m.helloAt >= helloEvery {
		m.hello(false)
	}
	if m.keeper != nil && len(m.computing) == 0 {
		m.repairIfBehind()
		m.updateAhead()
	}
}

func (m *Machine) hello(leaving bool) {
	m.helloAt = m.out.Now
	spent := m.computeTime
	if len(m.computing) > 0 {
		spent += m.out.Now - m.computeBegun
	}
	h := &api.Hello{
		Incarnation: m.cfg.Incarnation, ArithmeticVersion: job.ArithmeticVersion, Threads: uint32(m.cfg.Threads),
		Plan: m.plan.version, Leaving: leaving, Problem: m.problem, Panicked: m.ofPanic && m.problem != "", Warning: m.warning,
		UpNanos: uint64(m.out.Now), ComputeNanos: uint64(spent), Memory: m.cfg.Memory,
		Received: m.bytesIn + m.links.Received, Widest: uint32(m.widest), Answers: true,
		Ranges: true, OwnSum: m.cfg.OwnSum, Alone: m.alone(), Reserve: m.reserved, Idle: m.reserved && m.plan.reserve,
		Address: m.cfg.Address, Unreached: m.unreached(), Relays: true, TimesBursts: true,
	}
	if l := m.links.Loading; l != nil && m.out.Job != "" {
		h.Loading = &api.Loading{Bytes: l.Bytes, OfBytes: l.OfBytes, WaitedNanos: l.WaitedNanos, WaitingNanos: l.WaitingNanos, Trouble: cut(l.Trouble)}
	}
	if m.keeper != nil {
		h.Extraction = m.sharing.progress
		h.Ready, h.Step, h.Idle = true, uint64(m.keeper.Step()), len(m.computing) == 0
	}
	m.out.Send(bus.HeartbeatSubject(m.cfg.Cluster, m.cfg.Self), &api.Envelope{Body: &api.Envelope_Hello{Hello: h}})
}

func (m *Machine) received(msg bus.Message) {
	if err := m.take(msg); err != nil {
		m.out.Add(msg.Reject(err))
	}
}

// take handles a message, or returns why it is rejected.
func (m *Machine) take(msg bus.Message) error {
	if p := msg.GetPlan(); p != nil {
		return m.planned(msg.Term, msg.Job, p)
	}
	if m.out.Job == "" || msg.Job != m.out.Job {
		return bus.WrongJob
	}
	if g := msg.GetGauge(); g != nil {
		return m.takeGauge(msg, g)
	}
	if p := msg.GetPart(); p.GetPass() != api.Pass_PASS_NONE && !m.relay(msg, p) && m.keeper != nil {
		m.postpone(msg)
		return nil
	}
	if m.keeper == nil {
		return m.keepEarly(msg)
	}
	switch body := msg.Body.(type) {
	case *api.Envelope_Head:
		return m.headed(msg.Term, body.Head)
	case *api.Envelope_Gradient:
		return m.gradientChunk(msg, body.Gradient)
	case *api.Envelope_Row:
		m.confirmed = 0
		return m.keeper.AddRow(body.Row)
	case *api.Envelope_Part:
		return m.keeper.AddPart(body.Part, msg.Data)
	case *api.Envelope_Addend:
		return m.addend(msg, body.Addend)
	case *api.Envelope_Want:
		return m.wanted(body.Want)
	case *api.Envelope_Credit:
		return m.results.credit(body.Credit)
	}
	return bus.Unexpected
}

func (m *Machine) advance() {
	if len(m.computing) > 0 {
		m.sendResults()
		return
	}
	if m.standBy() {
		return
	}
	if m.out.Job != "" && m.keeper == nil && !m.joining && m.out.Now >= m.retryAt {
		m.joining = true
		if m.job == nil {
			m.out.Add(Join{m.out.Job})
		} else {
			m.listen() // so that no gradient after the state is missed
			m.out.Add(FetchState{m.out.Job})
		}
	}
	if m.fetched != nil {
		m.takeState()
	}
	if m.keeper == nil {
		return
	}
	if m.apply(); m.keeper == nil { // it has started over
		return
	}
	if m.keeper.StopAt(m.headStop) { // the results are of a training step that the test replaces
		m.results.begin(m.keeper.Step())
		m.exchange = exchange{}
	}
	m.nextStep()
	m.sendResults()
	m.compute()
}

// compute starts on the micro-batches of the plan that are not done.
func (m *Machine) compute() {
	t, seq := m.keeper.Step(), m.keeper.Job().Sequence
	if t >= seq.Len() || m.plan.leader == "" || m.problem != "" || t < m.plan.step {
		return
	}
	nodes := m.results.due(seq, m.plan.ranges, m.job.Recipe.Unit(), m.widest)
	if m.extract(t, len(nodes) > 0) || len(nodes) == 0 {
		return
	}
	m.computing, m.computeBegun = nodes, m.out.Now
	c := Compute{Step: t, Stop: seq.Stop, Nodes: nodes, Share: m.plan.ranges, State: m.keeper.State(), ChunkFloats: m.cfg.ChunkFloats, Differed: m.differed()}
	c.Answers, c.EvenShare = m.plan.answers && seq.At(t).Evaluation && !seq.At(t).Blank, m.plan.evenShare
	m.out.Add(c)
}

func (m *Machine) computed(ev Computed) {
	if m.keeper == nil || ev.Step != m.keeper.Step() {
		return
	}
	m.results.add(ev, m.out.Now-m.computeBegun)
	m.sendResults()
	m.takeOwnSum(ev)
}

// wanted handles a leader's request: to send lost results again, or to compute a node that
// another worker has too. A request for a later step is kept until then, since it may
// overtake the gradient.
func (m *Machine) wanted(w *api.Want) error {
	n := wire.NodeFromProto(w)
	t, all := m.keeper.Step(), m.job.Recipe.MicroBatches
	switch {
	case w.Low >= w.High || n.High > all || (w.Copy && (!n.Valid(all) || n.High-n.Low < m.job.Recipe.Unit())):
		return fmt.Errorf("%v of %d micro-batches are wanted", n, all)
	case w.Step > uint64(t) && w.Step <= uint64(t+state.MaxBufferedGradients) && len(m.requests) < maxRequests:
		m.requests = append(m.requests, w)
	case w.Step != uint64(t):
		return bus.WrongStep
	case w.Copy:
		m.results.wantCopy(n)
	default:
		m.results.resend(n)
	}
	return nil
}

// nextStep begins the keeper's step with the requests that were kept for it.
func (m *Machine) nextStep() {
	if m.results.step == m.keeper.Step() {
		return
	}
	m.results.begin(m.keeper.Step())
	wants := m.requests
	m.requests = nil
	for _, w := range wants {
		_ = m.wanted(w) // it was validated on arrival
	}
}
