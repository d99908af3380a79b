package protocol

import (
	"bytes"
	"fmt"
	"strings"
	"time"

	"go.uber.org/zap"

	"convoy/api"
	"convoy/digest"
	"convoy/internal/cluster/bus"
	"convoy/internal/cluster/state"
	"convoy/internal/numeric/floats"
	"convoy/internal/numeric/tree"
	"convoy/internal/system/logs"
	"convoy/ps/selection"
	"convoy/ps/wire"
)

// Training runs ahead of Raft's commits, so that a step does not normally wait
// for a disk. These two limits make the leader stop publishing gradients if the
// commits fall too far behind.
const (
	// maxUncommittedSteps is how many published steps may be uncommitted. It
	// bounds the ledger rows that replicas keep in memory.
	maxUncommittedSteps = 64
	// maxCommitLag is how long the oldest published step may stay uncommitted.
	// It bounds how far a job with slow steps runs ahead of what users see.
	maxCommitLag = time.Second
)

// leader runs the training steps of one job while its replica is the Raft
// leader. It owns the order of the work:
//
//  1. After an election, recover the most advanced training state from a quorum
//     (state_recovery.go).
//  2. Collect the workers' partial gradients for the current step, and sum
//     them.
//  3. Publish the gradient once a quorum holds the previous one (mayPublish).
//  4. Apply the gradient to this replica's training state.
//  5. Propose the steps that a quorum holds to Raft (proposer.go).
//
// All other decisions belong to the components in its fields. A component gets
// what it needs as arguments or through a small interface, and has no field
// that points to the leader or to the Machine. Only three callbacks, which
// newLeader and newProber create, reach the Machine: they read the gradient
// layouts and the current step, and update the direct connections.
//
// A Machine creates a new leader for each term, and only the Machine's
// goroutine uses it. Invariants: nothing is published or proposed before
// recovery is done, and at most one step is in progress.
type leader struct {
	machine   *Machine
	recovery  stateRecovery
	acks      replicaAcks
	liveness  livenessTracker
	scheduler scheduler
	// results collects the workers' partial gradients. It is nil before the
	// first step, and belongs to the previous step until beginStep replaces it.
	results    *stepResults
	reduction  reductionPlanner
	redundancy redundantWork
	broadcast  gradientBroadcast
	proposer   logProposer
	profiler   stepProfiler
	workClock  stepWorkStopwatch

	phase stepPhase
	// gradient is the current step's complete gradient. It is nil in
	// phaseCollecting.
	gradient *state.Gradient
	// predictions are the workers' per-example outputs, from which an
	// evaluation's metrics will be computed. They are nil except in
	// phaseNeedsMetrics.
	predictions []*blockResult
	// gradientWasAllReduced is true if the workers have already distributed the
	// current gradient by all-reduce, so that the leader publishes only the
	// step's ledger row.
	gradientWasAllReduced bool
	// lastLoggedReductionSummary is the description of who sums the gradients that was
	// last written to the job's log.
	lastLoggedReductionSummary string
	// heartbeatSentAt is when the leader sent its last heartbeat.
	heartbeatSentAt time.Duration
	// lastProgressAt is when the current step began, or when the leader last
	// received a new chunk of a partial gradient for it.
	lastProgressAt time.Duration
}

// stepPhase says how far the leader is with the current step. A step passes through the phases in
// this order, and only an evaluation with per-example metrics enters the two phases for metrics.
type stepPhase int

const (
	// phaseCollecting waits for the workers' partial gradients or evaluation
	// results.
	phaseCollecting stepPhase = iota
	// phaseNeedsMetrics has all predictions of an evaluation, and has not yet asked for their metrics.
	phaseNeedsMetrics
	// phaseComputingMetrics waits for the event MetricsComputed. Invalid predictions lead back to
	// phaseCollecting.
	phaseComputingMetrics
	// phaseReady has the step's complete gradient and its ledger row, and waits
	// until mayPublish allows their broadcast.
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

// newLeader builds the leader role and its components for the term that m has
// just won.
func newLeader(m *Machine) *leader {
	l := &leader{
		machine: m, lastProgressAt: m.out.Now, lastLoggedReductionSummary: leaderSumsSummary,
		recovery: newStateRecovery(m.out.Now), acks: newReplicaAcks(&m.members, m.cfg.mutations),
	}
	l.liveness = livenessTracker{out: &m.out, workerTimeout: m.cfg.WorkerTimeout, ignoreQueueingDelay: m.cfg.mutations.ignoreQueueingDelay}
	l.broadcast = gradientBroadcast{out: &m.out, traffic: &l.liveness}
	l.proposer = logProposer{
		out: &m.out, job: m.job, members: &m.members, acks: &l.acks, mutations: m.cfg.mutations,
		checkpointHashesByStep: map[uint64]map[string]string{},
	}
	l.scheduler = scheduler{
		out: &m.out, job: m.job, submission: m.jobRecord.Submit, metricsMode: m.jobRecord.Measuring,
		members: &m.members, workers: m.workers, quarantine: m.cfg.Quarantined,
		profiles: m.cfg.Profiles, lastPlanVersion: m.cfg.LastPlanVersion,
		liveness: &l.liveness, lastGradientSentAt: l.broadcast.lastBroadcastEndOrNow, gradientLayouts: func() *state.GradientLayouts { return m.trainState.GradientLayouts() },
		connectivity:                 connectivityTracker{out: &m.out, workers: m.workers, byWorker: map[string]*workerReachability{}},
		prober:                       l.newProber(),
		reassignmentTextByLostWorker: map[string]string{}, barrierWaitByWorker: map[string]time.Duration{}, loggedSpareReasons: map[string]selection.SpareReason{},
	}
	l.reduction = reductionPlanner{
		out: &m.out, job: m.job, members: &m.members, workers: m.workers,
		policy: m.allReducePolicy(), groupSize: m.cfg.AllReduceGroupSize, chunkFloats: m.cfg.ChunkFloats,
		pool: &l.scheduler, connectivity: &l.scheduler.connectivity,
	}
	l.redundancy = redundantWork{out: &m.out, scheduler: &l.scheduler, auditFraction: m.jobRecord.Submit.Audit, seed: m.job.Recipe.Seed}
	l.scheduler.reserveNextPlanVersion()
	m.out.Log(logs.Event("leading the job", zap.Uint64("term", m.out.Term)), "%s", api.Leads(m.cfg.Self, m.out.Term, m.previousLeaderID))
	return l
}

func (l *leader) newProber() bandwidthProber {
	m := l.machine
	return bandwidthProber{
		out: &m.out, workers: m.workers, profiles: m.cfg.Profiles,
		maxProbeMessageFloats: min(m.cfg.ChunkFloats, wire.MaxProbeMessageFloats),
		links:                 linkTable{byHost: m.cfg.Profiles.recentLinks(m.out.Now), workers: m.workers, leaderAddresses: m.cfg.HostAddresses},
		probeRunner: bandwidthProbeRunner{
			out: &m.out, workers: m.workers, liveness: &l.liveness, lastBurstID: uint64(m.out.Now),
			currentStep: func() int { return m.trainState.Step() }, dialDirectPeers: m.updateDirectConnections,
		},
	}
}

// membersChanged forgets the reports of replicas that have left the cluster. Steps published under
// the old voters are proposed only once a quorum of the new voters holds them.
func (l *leader) membersChanged() {
	l.acks.dropNonVoters()
	l.recovery.dropNonVoters(&l.machine.members)
	l.proposer.dropNonVoters()
}

// tick does the leader's periodic work: heartbeats, failure detection,
// bandwidth probes, retransmissions and backup requests for stragglers.
func (l *leader) tick() {
	if l.machine.trainState == nil {
		return
	}
	if !l.recovery.done {
		l.queryVotersForTheirSteps()
		return
	}
	if l.machine.out.Now-l.heartbeatSentAt >= leaderHeartbeatInterval {
		l.sendHeartbeat()
	}
	if !l.machine.jobPhaseAllowsSteps() {
		return
	}
	l.scheduler.reviewWorkers(l.machine.trainState.Step())
	l.replan()
	l.scheduler.tickBandwidthProbes()
	l.broadcast.sendWithinWindow(l)
	if !l.isDrainingForPause() && l.isCollecting() {
		l.scheduler.requestLostResults(l.redundancy.blocksOwedBy)
		l.speculateOnStragglers()
	}
}

// replan replaces the work plan in the middle of a step if workers have joined
// or failed, or their direct connections have changed.
//
// This is where the death of a worker is handled. Once the failure detector
// declares the worker failed, the scheduler divides all micro-batches again
// among the remaining workers, and reviseAndAnnouncePlan sends them the new
// plan. Partial gradients that the leader already has stay valid, unless the
// step uses all-reduce, which starts again.
func (l *leader) replan() {
	s := &l.scheduler
	changed := s.connectivity.reclassifyWorkers(connectivityJobState{
		allReduceLayout: s.plan.allReduceLayout, allReduceIndexByWorker: s.plan.allReduceIndexByWorker, assignment: s.plan.assignment,
		followers:      func() []gradientReceiver { return l.acks.activeFollowers(l.machine.out.Now) },
		trafficStopped: l.liveness.noTrafficFor(trafficStoppedTimeout),
	})
	connectivityChanged := changed && s.plan.version > 0
	s.replan(l.machine.trainState.Step(), int(l.machine.jobRecord.Committed))
	lostReducer := func() bool { return l.reduction.hasLostReducer(s.plan.allReduceLayout) }
	lostConnection := func() bool { return connectivityChanged && l.reduction.lacksConnection(s.plan.allReduceLayout) }
	if s.plan.needsAnnouncement || lostReducer() || lostConnection() {
		l.reviseAndAnnouncePlan()
	}
}

// isDrainingForPause reports whether the job is being paused, so that the
// leader must publish no new step. It is false while the leader recomputes
// committed steps whose state all replicas have lost.
func (l *leader) isDrainingForPause() bool {
	return l.machine.isPausePending() && !l.machine.cfg.mutations.ignorePause && l.machine.trainState.Step() >= int(l.machine.jobRecord.Committed)
}

// isCollecting reports whether the leader is waiting for workers' results for
// the current training state's step.
func (l *leader) isCollecting() bool {
	return l.results != nil && !l.phase.hasUnpublishedGradient() && l.results.step == l.machine.trainState.Step()
}

// advance runs after every event. It completes state recovery, applies the
// gradient that was just published, moves the current step forward, and
// proposes the next Raft entry.
func (l *leader) advance() {
	defer func() { l.workClock.advance(l.machine.out.Now, l.hasWorkInProgress()) }()
	if !l.recovery.done {
		if l.machine.jobPhaseAllowsSteps() {
			l.machine.applyReceivedGradients()
		}
		if !l.recoverState() {
			return
		}
		// Followers respond to a heartbeat with an ack, which tells the new
		// leader how many gradients they hold.
		l.sendHeartbeat()
		l.sendPlanToKnownWorkers()
	}
	if l.phase == phasePublished {
		g := l.gradient
		l.setPhase(phaseCollecting, nil)
		l.machine.applyGradient(g)
		l.machine.sendAck()
	}
	if l.machine.jobPhaseAllowsSteps() && !l.isDrainingForPause() && l.machine.hasNextStep() {
		l.advanceStep()
	}
	l.proposer.jobIsHeld = l.machine.isHeld()
	l.proposer.proposeNextEntry(l.machine.trainState, l.machine.jobRecord)
}

// advanceStep moves the current step through its phases as far as it can: it
// sums the results once all have arrived, and publishes the gradient once that
// is allowed.
func (l *leader) advanceStep() {
	ts := l.machine.trainState
	if l.results == nil || l.results.step != ts.Step() {
		l.beginStep()
	}
	if l.phase == phaseCollecting {
		l.adoptGradientIfAlreadyReceived()
	}
	if l.phase == phaseCollecting && l.proposer.failedOrSuspectEntry == nil {
		l.redundancy.advance(l)
	}
	// Comparing redundant results may just have ended the job, so look at the
	// terminal entry again.
	wantsGradient := l.phase == phaseCollecting && l.proposer.failedOrSuspectEntry == nil
	if wantsGradient && l.results.isComplete(l.results.rootBlock()) && l.redundancy.allChecksSettled() {
		l.reduceResults()
	}
	switch l.phase {
	case phaseCollecting:
		l.publishFinishedChunks()
	case phaseNeedsMetrics:
		l.requestMetrics()
	case phaseReady:
		if l.mayPublish() && !l.scheduler.delayPublishingForProbes() {
			l.publish()
		}
	}
}

// adoptGradientIfAlreadyReceived finishes the step without any results if its gradient has already arrived,
// from the previous leader or from a worker that had received it.
func (l *leader) adoptGradientIfAlreadyReceived() {
	g, err := l.machine.trainState.NextGradient()
	if err != nil {
		l.machine.out.Add(bus.Rejection{MessageKind: "gradient", Err: err})
	}
	if g != nil {
		l.setPhase(phaseReady, g)
		l.gradientWasAllReduced = false
	}
}

// beginStep discards the previous step's results, and prepares all components
// for the step of the current training state.
func (l *leader) beginStep() {
	ts, before := l.machine.trainState, l.results
	l.results = newStepResults(l.machine.stepSequence(), ts.Step(), ts.GradientLayout())
	l.results.mutations, l.results.usesAllReduce = l.machine.cfg.mutations, l.usesAllReduce()
	l.dropStaleAllReducedChunks()
	l.setPredictionRequirements()
	l.results.minBlockMicroBatches, l.results.roundToBFloat16 = l.machine.job.Recipe.Unit(), l.machine.job.Recipe.BFloat16()
	if before != nil {
		l.results.incomingBytesPerSecond = before.incomingBytesPerSecond
		before.release()
	}
	l.setPhase(phaseCollecting, nil)
	l.lastProgressAt = l.machine.out.Now
	l.liveness.beginStep()
	l.scheduler.beginStep(l.results)
	l.redundancy.beginStep(l.results, l.scheduler.plan.assignment)
	if l.results.stepSequence.Stop > 0 {
		// The job stops early, but the workers have already begun the next
		// training step. The heartbeat tells them to compute the final test
		// instead.
		l.sendHeartbeat()
	}
}

// reduceResults turns the complete set of workers' results into the step's
// gradient and ledger row, and enters phaseReady. It stays in phaseCollecting
// if the all-reduce is unfinished, if a value is not finite, or if a recomputed
// step differs from the Raft log.
func (l *leader) reduceResults() {
	ts := l.machine.trainState
	total, shares := l.results.sumAcceptedResults()
	var g *state.Gradient
	if l.results.usesAllReduce {
		g = l.assembleAllReducedGradient(total, shares)
	} else {
		g = l.meanGradientIfFinite(total)
	}
	if g == nil {
		return
	}
	row := g.LedgerRow
	row.Chunks = uint32(state.ChunkCount(len(g.Data), l.machine.cfg.ChunkFloats))
	recordContributions(row, shares)
	row.Audited = l.redundancy.countAgreedBlocks()
	if want, ok := l.committedChainHashAfter(ts.Step()); ok && !bytes.Equal(want[:], row.ChainNext) {
		if l.redundancy.recomputeStep(true) {
			l.machine.out.Log(logs.Event("a step differs from the log", zap.Int("step", ts.Step())),
				"step %d, computed again by %s, differs from the log: other workers compute it too", ts.Step(), strings.Join(row.Workers, ", "))
		} else {
			l.endJobAsSuspect(fmt.Sprintf("two workers' results give chain %x, the log has %s", row.ChainNext, want))
		}
		return
	}
	l.scheduler.updateStatsAtStepEnd()
	l.recordGradientReady()
	l.setPhase(phaseReady, g)
	l.gradientWasAllReduced = l.results.usesAllReduce
	l.queuePredictionsForMetrics(total)
}

// meanGradientIfFinite returns the mean gradient for the sum of all workers' results.
// If a value is NaN or infinite, it starts the handling of that fault and
// returns nil.
func (l *leader) meanGradientIfFinite(total *blockResult) *state.Gradient {
	g, finite := meanGradient(l.machine.trainState, total)
	if !finite {
		l.handleNonFiniteResult()
		return nil
	}
	return g
}

// committedChainHashAfter returns the chain hash (the running hash of all
// gradients) that the Raft log records after step t. It returns false unless
// step t is committed, which happens only when the leader recomputes a step
// whose state was lost.
func (l *leader) committedChainHashAfter(t int) (digest.Sum, bool) {
	if t >= int(l.machine.jobRecord.Committed) || l.machine.cfg.CommittedChainHashAfter == nil {
		return digest.Sum{}, false
	}
	return l.machine.cfg.CommittedChainHashAfter(t)
}

// meanGradient divides root, the sum of all partial gradients, by the number of
// examples, and returns the gradient with its ledger row. finite reports
// whether the gradient and the loss are free of NaN and infinity.
func meanGradient(ts *state.TrainState, root *blockResult) (g *state.Gradient, finite bool) {
	length := ts.GradientLen(ts.Step())
	if length == 0 { // An evaluation step has a ledger row, but no gradient.
		return &state.Gradient{LedgerRow: ts.NewLedgerRow(nil, root.lossAndCounts)}, !isNaNOrInf(root.lossAndCounts.Loss)
	}
	buffer := floats.GetBuffer(length)
	g = &state.Gradient{Data: buffer.Floats, Buffer: buffer}
	g.LedgerRow, finite = ts.AverageGradient(g.Data, root.writeGradientRange, root.lossAndCounts)
	return g, finite && !isNaNOrInf(root.lossAndCounts.Loss)
}

// mayPublish reports whether the leader may broadcast the current step's
// gradient. It enforces the quorum-ack rule: gradient t is published only after
// a quorum has acknowledged holding gradient t-1 in memory. So a crash of the
// leader loses at most one step, as long as the other replicas keep their
// memory, and the rule needs no write to a disk.
//
// Publication also waits while the broadcast queue is full, while the job is
// ending or held, while the final test awaits the last checkpoint, and while
// Raft's commits lag too far behind (maxUncommittedSteps, maxCommitLag).
func (l *leader) mayPublish() bool {
	t, committed := l.machine.trainState.Step(), int(l.machine.jobRecord.Committed)
	quorumHoldsPrevious := l.acks.gradientsHeldByQuorum(t) >= t || l.machine.cfg.mutations.publishWithoutQuorumAck
	if !quorumHoldsPrevious || l.broadcast.isQueueFull() {
		return false
	}
	if l.proposer.failedOrSuspectEntry != nil || l.machine.finalTestAwaitsCheckpoint() || l.machine.isHeld() {
		return false
	}
	commitsKeepUp := t-committed < maxUncommittedSteps && l.proposer.commitLag() < maxCommitLag
	return t < committed || commitsKeepUp
}

// publish broadcasts the current step's gradient and ledger row. It first sends
// any new work plan, because workers must have the plan for the next step
// before the gradient lets them start that step.
func (l *leader) publish() {
	g, t := l.gradient, l.machine.trainState.Step()
	l.setPhase(phasePublished, g)
	l.recordStepTiming()
	// Workers that need only the ledger row get it before the plan, so that they
	// need not wait for the scheduler. At the end of a stage they get it after
	// the plan. A sole worker would otherwise begin the next stage's whole batch,
	// which may take many times as long as its share.
	inboxes, endsStage := l.scheduler.ledgerRowOnlyInboxes(), l.isLastStepOfStage(t)
	if !endsStage {
		l.sendLedgerRowTo(inboxes)
	}
	l.scheduler.rebalance(t + 1)
	if l.scheduler.plan.version > 0 {
		l.planReductionAndAnnounce(t + 1)
	}
	if endsStage {
		l.sendLedgerRowTo(inboxes)
	}
	if l.gradientWasAllReduced {
		l.broadcast.sendLedgerRowOnly(g.LedgerRow)
	} else {
		l.broadcast.enqueue(g, l)
	}
	l.proposer.recordPublication(t, int(l.machine.jobRecord.Committed), l.takeAndResetStepWorkTime())
	l.scheduler.updateMeanPublishInterval()
	l.machine.out.Add(Continue{})
}

// isLastStepOfStage reports whether another training stage begins after step t.
func (l *leader) isLastStepOfStage(t int) bool {
	layouts := l.scheduler.gradientLayouts()
	return t+1 < l.machine.job.StepSequence.Len() && layouts.ForStep(t+1) != layouts.ForStep(t)
}

// sendLedgerRowTo sends the current step's ledger row to the given inbox subjects.
func (l *leader) sendLedgerRowTo(inboxes []string) {
	for _, inbox := range inboxes {
		l.machine.out.SendLedgerRow(inbox, l.gradient.LedgerRow)
	}
}

// gradientReceivers returns the followers and workers that currently subscribe
// to the job's gradients.
func (l *leader) gradientReceivers() []gradientReceiver {
	return append(l.acks.activeFollowers(l.machine.out.Now), l.scheduler.subscribedWorkers()...)
}

// handlePartial adds one chunk of a worker's partial gradient to the step's
// results, and returns the reason if the chunk is rejected.
//
// A partial gradient that arrives twice is never added twice. A repeated chunk
// of the current step is rejected with bus.DuplicateOrUnneeded (see
// stepResults.addChunk), and a chunk of an earlier step with bus.WrongStep.
func (l *leader) handlePartial(msg bus.Message, p *api.Partial) error {
	worker := msg.From
	if err := l.validatePartial(worker, p, msg.Data); err != nil {
		return err
	}
	count, fresh, err := l.results.addChunk(l.machine.out.Now, worker, p, msg.Data)
	if err != nil {
		return err
	}
	l.results.retainBuffer(worker, tree.Node{Low: int(p.Low), High: int(p.High)}, msg.Buffer)
	if fresh {
		l.lastProgressAt = l.machine.out.Now
		l.liveness.recordChunkProgress(l.machine.workers[worker])
		l.scheduler.recordResultChunk(worker, wire.BlockFromProto(p), time.Duration(p.ComputeNanos))
		l.profiler.recordDataWait(worker, time.Duration(p.DataNanos))
	} else {
		err = bus.DuplicateOrUnneeded
	}
	// Send flow-control credit regularly, and for every duplicate: a worker
	// resends a chunk if its credit was lost.
	if !l.results.usesAllReduce && (!fresh || count%wire.ChunksPerCredit == 0) {
		l.sendCredit(worker, &api.Credit{Step: p.Step, Low: p.Low, High: p.High, Chunks: uint32(count)})
	}
	return err
}

func (l *leader) sendCredit(worker string, c *api.Credit) {
	l.machine.out.Send(bus.WorkerInboxSubject(l.machine.cfg.Cluster, worker), &api.Envelope{Body: &api.Envelope_Credit{Credit: c}})
}

// validatePartial returns the reason why a chunk of a worker's partial gradient
// does not belong to the current step, or nil if it does. The chunk must match
// the job's recipe, the step number and the chain hash, which together prove
// that the worker computed it from the leader's training state.
func (l *leader) validatePartial(worker string, p *api.Partial, data []float32) error {
	ts, w := l.machine.trainState, l.machine.workers[worker]
	chain := ts.ChainHash()
	_, quarantined := l.machine.cfg.Quarantined.Has(worker, w)
	acceptsResults := l.results != nil && l.phase != phasePublished && l.results.step == ts.Step()
	switch {
	case !bytes.Equal(p.RecipeHash, l.machine.job.RecipeHash[:]):
		return bus.WrongRecipe
	case !acceptsResults || p.Step != uint64(ts.Step()):
		return bus.WrongStep
	case l.results.stepSequence.Stop > 0 && !p.Answers && len(data)+len(p.Digest) > 0:
		// After an early stop, the final test takes the number of the next
		// training step. This result is from that training step.
		return bus.WrongStep
	case !bytes.Equal(p.Chain, chain[:]) && !l.machine.cfg.mutations.skipChainHashCheck:
		return bus.WrongChainHash
	case quarantined || w == nil || l.isExcludedFromSum(worker):
		return bus.WrongSender
	case l.results.usesAllReduce && !l.isBlockRequestedFrom(worker, tree.Node{Low: int(p.Low), High: int(p.High)}):
		// The leader has not requested these micro-batches from this worker.
		// That counts as a duplicate, even if it is the block's first result.
		return bus.DuplicateOrUnneeded
	}
	return nil
}

// isExcludedFromSum reports whether the current plan has no use for a worker's results: the all-reduce does
// not list the worker as a sender, or the leader limits its senders and the worker is on standby.
func (l *leader) isExcludedFromSum(worker string) bool {
	outsideAllReduce := l.results.usesAllReduce && !containsSorted(l.reduction.allReduceSenderIDs, worker)
	beyondSenderLimit := l.scheduler.maxLeaderSumWorkers > 0 && l.scheduler.isOnStandby(worker)
	return outsideAllReduce || beyondSenderLimit
}

// handleCredit handles a flow-control message in which a receiver reports how
// many chunks of the broadcast gradient it has.
func (l *leader) handleCredit(from string, c *api.Credit) {
	l.liveness.recordChunkProgress(l.machine.workers[from])
	l.broadcast.handleCredit(from, c, l)
}

// handleAck records how many gradients and which checkpoint a replica holds. If
// the replica has applied more steps than the leader, state recovery starts
// again.
func (l *leader) handleAck(a *api.Ack) {
	l.acks.add(l.machine.out.Now, a)
	l.proposer.recordReplicaCheckpoint(a)
	ts := l.machine.trainState
	stateIsSettled := l.recovery.done && ts != nil && l.phase != phasePublished
	if stateIsSettled && int(a.Applied) > ts.Step() && !l.machine.cfg.mutations.skipStateRecovery {
		// The replica was not part of the quorum that responded during state
		// recovery.
		l.recovery.restart(a)
	}
}

// handleWorkerHeartbeat feeds a worker's heartbeat to the failure detector, and
// sends the worker the current work plan if the heartbeat shows that the worker
// lacks it.
func (l *leader) handleWorkerHeartbeat(workerID string) {
	if w := l.machine.workers[workerID]; w != nil && w.HeartbeatAt == l.machine.out.Now {
		l.liveness.observeHeartbeat(w)
	}
	if l.machine.trainState == nil || !l.recovery.done || !l.machine.jobPhaseAllowsSteps() {
		return
	}
	switch {
	case !l.scheduler.workerHasNewerPlan(workerID) || l.machine.cfg.mutations.keepStalePlanVersion:
	case l.scheduler.plan.version == 0:
		l.scheduler.reserveNextPlanVersion()
	default:
		l.reviseAndAnnouncePlan()
	}
	l.scheduler.sendPlanIfMissing(workerID, l.machine.trainState.Step())
}

// sendPlanToKnownWorkers sends the job's plan to all known workers at once, so that a
// starting job need not wait for their next heartbeats.
func (l *leader) sendPlanToKnownWorkers() {
	for id := range sortedKeys(l.machine.workers) {
		l.handleWorkerHeartbeat(id)
	}
}

// sendHeartbeat broadcasts the leader's step, chain hash and plan version.
// Followers and workers compare them with their own to detect lost messages.
func (l *leader) sendHeartbeat() {
	l.heartbeatSentAt = l.machine.out.Now
	chain := l.machine.trainState.ChainHash()
	heartbeat := &api.Head{
		RecipeHash: l.machine.job.RecipeHash[:], Leader: l.machine.cfg.Self,
		Step: uint64(l.machine.trainState.Step()), Chain: chain[:], Unsent: uint32(l.broadcast.unsentGradientsBefore(l.machine.trainState.Step())), UpNanos: uint64(l.machine.out.Now),
		Plan: l.scheduler.plan.version, Committed: l.machine.jobRecord.Committed, Quarantined: l.machine.cfg.Quarantined.currentEntries(l.machine.workers),
		StopStep: uint64(l.machine.stepSequence().Stop),
	}
	for _, subject := range append(l.scheduler.ledgerRowOnlyInboxes(), bus.JobBroadcastSubject(l.machine.cfg.Cluster, l.machine.job.ID)) {
		l.machine.out.Send(subject, &api.Envelope{Body: &api.Envelope_Head{Head: heartbeat}})
	}
}
