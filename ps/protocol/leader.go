package protocol

import (
	"bytes"
	"fmt"
	"strings"
	"time"

	"go.uber.org/zap"

	"convoy/api"
	"convoy/cluster/bus"
	"convoy/cluster/state"
	"convoy/digest"
	"convoy/internal/numeric/floats"
	"convoy/internal/numeric/tree"
	"convoy/internal/system/logs"
	"convoy/ps/selection"
	"convoy/ps/wire"
)

// Publication waits if it is this far ahead of the commits.
const (
	maxUncommitted = 64 // steps
	maxCommitLag   = time.Second
)

// leader runs the steps of a job while its replica leads. It owns their order: adopt the
// most advanced state, collect the results of a step, publish its gradient by the receipt
// rule, apply it, propose the steps that a quorum holds. Its parts decide the rest.
type leader struct {
	m        *Machine
	adoption adoption
	receipts receipts
	live     liveness
	schedule scheduler
	collect  *collection // partials of the current step; nil before the first, and stale until begin
	owners   owners
	checks   crosscheck
	fan      fanout
	log      proposals
	watch    stopwatch
	clock    workClock

	phase       stepPhase
	gradient    *state.Gradient // the current step's gradient; nil in phaseCollecting
	predictions []*node         // the results from which metrics will be computed; nil except in phaseNeedsMetrics
	allReduce   bool            // ready came from an all-reduce, so only its row is published
	addedBy     string          // the reduction method last reported in the job's log
	headAt      time.Duration   // when the last head (the leader's heartbeat) was sent
	movedAt     time.Duration   // when the step began, or a new chunk last arrived
}

// stepPhase says how far the leader is with the current step. A step passes through the phases in
// this order, and only an evaluation with per-example metrics enters the two phases for metrics.
type stepPhase int

const (
	// phaseCollecting waits for the workers' results.
	phaseCollecting stepPhase = iota
	// phaseNeedsMetrics has all predictions of an evaluation, and has not yet asked for their metrics.
	phaseNeedsMetrics
	// phaseComputingMetrics waits for the event MetricsComputed. Invalid predictions lead back to
	// phaseCollecting.
	phaseComputingMetrics
	// phaseReady has the complete gradient and its ledger row, and waits until it may publish them.
	phaseReady
	// phasePublished has sent the gradient. The next event applies it to this replica's state.
	phasePublished
)

// awaitsMetrics reports whether the step's ledger row still lacks its evaluation metrics.
func (p stepPhase) awaitsMetrics() bool { return p == phaseNeedsMetrics || p == phaseComputingMetrics }

// hasUnpublishedGradient reports whether the step's gradient is complete, but has not been sent.
func (p stepPhase) hasUnpublishedGradient() bool { return p.awaitsMetrics() || p == phaseReady }

// setPhase enters a phase of the step with the gradient that belongs to it.
func (l *leader) setPhase(phase stepPhase, g *state.Gradient) {
	l.phase, l.gradient, l.predictions = phase, g, nil
}

func newLeader(m *Machine) *leader {
	l := &leader{
		m: m, movedAt: m.out.Now, addedBy: addedByLeader,
		adoption: newAdoption(m.out.Now), receipts: newReceipts(&m.members, m.cfg.rules),
	}
	l.live = liveness{out: &m.out, silence: m.cfg.WorkerTimeout, noQueues: m.cfg.rules.noQueues}
	l.fan = fanout{out: &m.out, live: &l.live}
	l.log = proposals{
		out: &m.out, job: m.job, members: &m.members, receipts: &l.receipts, rules: m.cfg.rules,
		checkpoints: map[uint64]map[string]string{},
	}
	l.schedule = scheduler{
		out: &m.out, job: m.job, submit: m.record.Submit, measuring: m.record.Measuring,
		members: &m.members, workers: m.workers, quarantine: m.cfg.Quarantined,
		profiles: m.cfg.Profiles, versions: m.cfg.LastPlanVersion,
		live: &l.live, lastSent: l.fan.lastSent, forms: func() *state.Forms { return m.keeper.Forms() },
		reach:      reach{out: &m.out, workers: m.workers, ports: map[string]*verdict{}},
		prober:     l.newProber(),
		reassigned: map[string]string{}, waited: map[string]time.Duration{}, noted: map[string]selection.Reason{},
	}
	l.owners = owners{
		out: &m.out, job: m.job, members: &m.members, workers: m.workers,
		policy: m.allReducePolicy(), groupSize: m.cfg.GroupSize, chunkFloats: m.cfg.ChunkFloats,
		pool: &l.schedule, reach: &l.schedule.reach,
	}
	l.checks = crosscheck{out: &m.out, schedule: &l.schedule, auditShare: m.record.Submit.Audit, seed: m.job.Recipe.Seed}
	l.schedule.renumber()
	m.out.Log(logs.Event("leading the job", zap.Uint64("term", m.out.Term)), "%s", api.Leads(m.cfg.Self, m.out.Term, m.before))
	return l
}

func (l *leader) newProber() prober {
	m := l.m
	return prober{
		out: &m.out, workers: m.workers, profiles: m.cfg.Profiles,
		messageFloats: min(m.cfg.ChunkFloats, wire.BurstMessageFloats),
		links:         links{byHost: m.cfg.Profiles.recentLinks(m.out.Now), workers: m.workers, own: m.cfg.Addresses},
		bursts: bursts{
			out: &m.out, known: m.workers, live: &l.live, number: uint64(m.out.Now),
			step: func() int { return m.keeper.Step() }, reconnect: m.connect,
		},
	}
}

// membersChanged forgets the reports of replicas that have left the cluster. Steps published under
// the old voters are proposed only once a quorum of the new voters holds them.
func (l *leader) membersChanged() {
	l.receipts.forgetOthers()
	l.adoption.forgetOthers(&l.m.members)
	l.log.forgetOthers()
}

func (l *leader) tick() {
	if l.m.keeper == nil {
		return
	}
	if !l.adoption.done {
		l.askHeld()
		return
	}
	if l.m.out.Now-l.headAt >= headEvery {
		l.sendHead()
	}
	if !l.m.running() {
		return
	}
	l.replan()
	l.schedule.tickProbes()
	l.fan.push(l)
	if !l.resting() && l.collecting() {
		l.schedule.retransmit(l.checks.due)
		l.speculate()
	}
}

// replan replaces the plan within a step if workers or their connections have come or gone.
func (l *leader) replan() {
	s := &l.schedule
	changed := s.reach.review(connectivityContext{
		exchange: s.plan.exchange, place: s.plan.place, assigned: s.plan.assigned,
		followers: l.receipts.listeners(l.m.out.Now), trafficStopped: l.live.still(stoppedAfter),
	})
	connectivityChanged := changed && s.plan.version > 0
	s.replan(l.m.keeper.Step(), int(l.m.record.Committed))
	lostReducer := func() bool { return l.owners.lost(s.plan.exchange) }
	lostConnection := func() bool { return connectivityChanged && l.owners.obstructed(s.plan.exchange) }
	if s.plan.revised || lostReducer() || lostConnection() {
		l.rearrange()
	}
}

// resting reports whether the job is to be paused, and so publishes nothing more. Only steps
// that were committed and then lost by all replicas are computed again.
func (l *leader) resting() bool {
	return l.m.pausing() && !l.m.cfg.rules.noRest && l.m.keeper.Step() >= int(l.m.record.Committed)
}

// collecting reports whether the keeper's step needs results.
func (l *leader) collecting() bool {
	return l.collect != nil && !l.phase.hasUnpublishedGradient() && l.collect.step == l.m.keeper.Step()
}

func (l *leader) advance() {
	defer func() { l.clock.set(l.m.out.Now, l.working()) }()
	if !l.adoption.done {
		if l.m.running() {
			l.m.follow()
		}
		if !l.adopt() {
			return
		}
		l.sendHead() // replicas answer with their receipts
		l.invite()
	}
	if l.phase == phasePublished {
		g := l.gradient
		l.setPhase(phaseCollecting, nil)
		l.m.apply(g)
		l.m.acknowledge()
	}
	if l.m.running() && !l.resting() && l.m.goesOn() {
		l.step()
	}
	l.log.propose(l.m.keeper, l.m.record)
}

// step collects, finishes and publishes the gradient of the keeper's step.
func (l *leader) step() {
	k := l.m.keeper
	if l.collect == nil || l.collect.step != k.Step() {
		l.begin()
	}
	if l.phase == phaseCollecting {
		l.takeExistingGradient()
	}
	if l.phase == phaseCollecting && l.log.ending == nil {
		l.checks.advance(l)
	}
	// A check can end the job, so the proposer is asked again.
	wantsGradient := l.phase == phaseCollecting && l.log.ending == nil
	if wantsGradient && l.collect.complete(l.collect.root()) && l.checks.settled() {
		l.finish()
	}
	switch l.phase {
	case phaseCollecting:
		l.publishPart()
	case phaseNeedsMetrics:
		l.measure()
	case phaseReady:
		if l.mayPublish() && !l.schedule.holdForProbes() {
			l.publish()
		}
	}
}

// takeExistingGradient finishes the step without any results if its gradient has already arrived, from
// the previous leader or from a worker that had received it.
func (l *leader) takeExistingGradient() {
	g, err := l.m.keeper.NextGradient()
	if err != nil {
		l.m.out.Add(bus.Rejection{Kind: "gradient", Err: err})
	}
	if g != nil {
		l.setPhase(phaseReady, g)
		l.allReduce = false
	}
}

// begin starts to collect the keeper's step.
func (l *leader) begin() {
	k, before := l.m.keeper, l.collect
	l.collect = newCollection(l.m.sequence(), k.Step(), k.Form())
	l.collect.rules, l.collect.allReduce = l.m.cfg.rules, l.allReduces()
	l.dropParts()
	l.expectAnswers()
	l.collect.unit, l.collect.bf16 = l.m.job.Recipe.Unit(), l.m.job.Recipe.BFloat16()
	if before != nil {
		l.collect.speed = before.speed
		before.release()
	}
	l.setPhase(phaseCollecting, nil)
	l.movedAt = l.m.out.Now
	l.live.begin()
	l.schedule.begin(l.collect)
	l.checks.begin(l.collect, l.schedule.plan.assigned)
	if l.collect.seq.Stop > 0 {
		l.sendHead() // workers have begun a training step
	}
}

// finish reduces the results to the step's gradient, unless the outcome is in doubt.
func (l *leader) finish() {
	k := l.m.keeper
	total, shares := l.collect.total()
	var g *state.Gradient
	if l.collect.allReduce {
		g = l.gather(total, shares)
	} else {
		g = l.add(total)
	}
	if g == nil {
		return
	}
	row := g.Row
	row.Chunks = uint32(state.ChunkCount(len(g.Data), l.m.cfg.ChunkFloats))
	setShares(row, shares)
	row.Audited = l.checks.agreed()
	if want, ok := l.inLog(k.Step()); ok && !bytes.Equal(want[:], row.ChainNext) {
		if l.checks.doubt(true) {
			l.m.out.Log(logs.Event("a step differs from the log", zap.Int("step", k.Step())),
				"step %d, computed again by %s, differs from the log: other workers compute it too", k.Step(), strings.Join(row.Workers, ", "))
		} else {
			l.suspect(fmt.Sprintf("two workers' results give chain %x, the log has %s", row.ChainNext, want))
		}
		return
	}
	l.schedule.finished()
	l.timeReady()
	l.setPhase(phaseReady, g)
	l.allReduce = l.collect.allReduce
	l.takeAnswers(total)
}

// add returns the mean of the results, or nil if it is not finite.
func (l *leader) add(total *node) *state.Gradient {
	g, finite := mean(l.m.keeper, total)
	if !finite {
		l.notFinite()
		return nil
	}
	return g
}

// inLog is c(t+1) by the log, for a step that was committed before its state was lost.
func (l *leader) inLog(t int) (digest.Sum, bool) {
	if t >= int(l.m.record.Committed) || l.m.cfg.CommittedChain == nil {
		return digest.Sum{}, false
	}
	return l.m.cfg.CommittedChain(t)
}

// mean divides the root by the number of examples and makes a gradient of it. finite reports
// whether the gradient and the loss are finite.
func mean(k *state.TrainState, root *node) (g *state.Gradient, finite bool) {
	length := k.GradientLen(k.Step())
	if length == 0 { // an evaluation's
		return &state.Gradient{Row: k.NewRow(nil, root.sums)}, !nonFinite(root.sums.Loss)
	}
	buffer := floats.GetBuffer(length)
	g = &state.Gradient{Data: buffer.Floats, Buffer: buffer}
	g.Row, finite = k.Mean(g.Data, root.write, root.sums)
	return g, finite && !nonFinite(root.sums.Loss)
}

// mayPublish is the receipt rule: a quorum holds the gradient before this one in memory.
// Publication also waits for commits that lag, and for gradients that are not sent yet.
func (l *leader) mayPublish() bool {
	t, committed := l.m.keeper.Step(), int(l.m.record.Committed)
	if (l.receipts.held(t) < t && !l.m.cfg.rules.noReceipt) || l.fan.full() || l.log.ending != nil || l.m.awaitsModel() {
		return false
	}
	return t < committed || (t-committed < maxUncommitted && l.log.lag() < maxCommitLag)
}

func (l *leader) publish() {
	g, t := l.gradient, l.m.keeper.Step()
	l.setPhase(phasePublished, g)
	l.timeStep()
	for _, inbox := range l.schedule.inboxes() {
		l.m.out.SendRow(inbox, g.Row)
	}
	l.schedule.retune(t + 1)
	if l.schedule.plan.version > 0 {
		l.arrange(t + 1)
	}
	if l.allReduce {
		l.fan.close(g.Row)
	} else {
		l.fan.start(g, l)
	}
	l.log.published(t, int(l.m.record.Committed), l.took())
	l.schedule.published()
	l.m.out.Add(Continue{})
}

// listeners are the processes that take gradients now.
func (l *leader) listeners() []listener {
	return append(l.receipts.listeners(l.m.out.Now), l.schedule.listeners()...)
}

// partial takes a chunk of a worker's result, or returns why it is rejected.
func (l *leader) partial(msg bus.Message, p *api.Partial) error {
	worker := msg.From
	if err := l.refuse(worker, p, msg.Data); err != nil {
		return err
	}
	count, fresh, err := l.collect.add(l.m.out.Now, worker, p, msg.Data)
	if err != nil {
		return err
	}
	l.collect.hold(worker, tree.Node{Low: int(p.Low), High: int(p.High)}, msg.Buffer)
	if fresh {
		l.movedAt = l.m.out.Now
		l.live.moved(l.m.workers[worker])
		l.schedule.received(worker, wire.NodeFromProto(p), time.Duration(p.ComputeNanos))
		l.watch.waitedForData(worker, time.Duration(p.DataNanos))
	} else {
		err = bus.Duplicate
	}
	if !l.collect.allReduce && (!fresh || count%wire.ChunksPerCredit == 0) { // a chunk comes twice if a credit was lost
		l.sendCredit(worker, &api.Credit{Step: p.Step, Low: p.Low, High: p.High, Chunks: uint32(count)})
	}
	return err
}

func (l *leader) sendCredit(worker string, c *api.Credit) {
	l.m.out.Send(bus.WorkerInbox(l.m.cfg.Cluster, worker), &api.Envelope{Body: &api.Envelope_Credit{Credit: c}})
}

// refuse returns why a worker's result is rejected for the current step, or nil.
func (l *leader) refuse(worker string, p *api.Partial, data []float32) error {
	k, w := l.m.keeper, l.m.workers[worker]
	chain := k.Chain()
	_, quarantined := l.m.cfg.Quarantined.Has(worker, w)
	switch {
	case !bytes.Equal(p.RecipeHash, l.m.job.Hash[:]):
		return bus.WrongRecipe
	case l.collect == nil || l.phase == phasePublished || l.collect.step != k.Step() || p.Step != uint64(k.Step()):
		return bus.WrongStep
	case l.collect.seq.Stop > 0 && !p.Answers && len(data)+len(p.Digest) > 0: // from the training step that the test replaces
		return bus.WrongStep
	case !bytes.Equal(p.Chain, chain[:]) && !l.m.cfg.rules.anyChain:
		return bus.WrongChain
	case quarantined || w == nil || l.collect.allReduce && !inOrder(l.owners.senders, worker) || l.schedule.summed > 0 && l.schedule.standsBy(worker):
		return bus.WrongSender
	case l.collect.allReduce && !l.expects(worker, tree.Node{Low: int(p.Low), High: int(p.High)}):
		return bus.Duplicate
	}
	return nil
}

// credit notes how many chunks of a gradient a receiver has.
func (l *leader) credit(from string, c *api.Credit) {
	l.live.moved(l.m.workers[from])
	l.fan.credit(from, c, l)
}

func (l *leader) acknowledged(a *api.Ack) {
	l.receipts.add(l.m.out.Now, a)
	l.log.noteCheckpoint(a)
	if k := l.m.keeper; l.adoption.done && k != nil && l.phase != phasePublished && int(a.Applied) > k.Step() && !l.m.cfg.rules.noAdoption {
		l.adoption.reopen(a) // it had not answered in time
	}
}

// hello answers a worker's hello.
func (l *leader) hello(id string) {
	if w := l.m.workers[id]; w != nil && w.HeartbeatAt == l.m.out.Now {
		l.live.hello(w)
	}
	if l.m.keeper == nil || !l.adoption.done || !l.m.running() {
		return
	}
	switch {
	case !l.schedule.outdated(id) || l.m.cfg.rules.oldVersions:
	case l.schedule.plan.version == 0:
		l.schedule.renumber()
	default:
		l.rearrange()
	}
	l.schedule.greet(id, l.m.keeper.Step())
}

// invite asks the workers to join a starting job, instead of waiting for their next hellos.
func (l *leader) invite() {
	for id := range sorted(l.m.workers) {
		l.hello(id)
	}
}

func (l *leader) sendHead() {
	l.headAt = l.m.out.Now
	chain := l.m.keeper.Chain()
	head := &api.Head{
		RecipeHash: l.m.job.Hash[:], Leader: l.m.cfg.Self,
		Step: uint64(l.m.keeper.Step()), Chain: chain[:], Unsent: uint32(l.fan.unsent(l.m.keeper.Step())), UpNanos: uint64(l.m.out.Now),
		Plan: l.schedule.plan.version, Committed: l.m.record.Committed, Quarantined: l.m.cfg.Quarantined.list(l.m.workers),
		StopStep: uint64(l.m.sequence().Stop),
	}
	for _, subject := range append(l.schedule.inboxes(), bus.GradientSubject(l.m.cfg.Cluster, l.m.job.ID)) {
		l.m.out.Send(subject, &api.Envelope{Body: &api.Envelope_Head{Head: head}})
	}
}
