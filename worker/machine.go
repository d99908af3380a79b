package worker

import (
	"cmp"
	"fmt"
	"time"

	"convoy/api"
	"convoy/internal/cluster/bus"
	"convoy/internal/cluster/bus/mesh"
	"convoy/internal/cluster/state"
	"convoy/internal/numeric/tree"
	"convoy/job"
	"convoy/optim"
	"convoy/ps/wire"
)

// These are the worker's protocol timings and buffer limits. Package wire has the values that workers and
// replicas must agree on.
const (
	// heartbeatInterval is the minimum time between periodic worker heartbeats. It must stay well below the
	// timeout of the leader's failure detector, while a shorter interval costs the leader more messages.
	heartbeatInterval = 75 * time.Millisecond
	// leaderSilenceTimeout is how long a worker may hear nothing from a leader
	// before it asks the coordinators which replica leads. It is also the
	// interval of those queries, so it bounds their load.
	leaderSilenceTimeout = time.Second
	// idleStatusQueryInterval is the time between the queries in which a worker
	// without a job asks a coordinator for the current leader. With 3.5 idle
	// tick intervals, the query falls on every fourth Tick despite timer
	// jitter.
	idleStatusQueryInterval = wire.IdleTickInterval * 7 / 2
	// unregisteredTickInterval is the time between Ticks while a worker has no job, and no coordinator has yet
	// confirmed that its heartbeats arrive. Each Tick sends a heartbeat, so the worker is noticed quickly.
	unregisteredTickInterval = 100 * time.Millisecond
	// minLastGradientSendInterval is the minimum time between two transfers of the
	// worker's last applied gradient to a new leader that lacks it. Without
	// this limit, each leader heartbeat would trigger another transfer.
	minLastGradientSendInterval = 250 * time.Millisecond
	// joinRetryDelay is the pause after a failed attempt to join a job. Each attempt may open the dataset
	// and fetch a snapshot, so a worker must not retry in a tight loop.
	joinRetryDelay = 2 * time.Second
	// maxPostponedMessages bounds the memory for gradient chunks that arrive
	// before the worker has the snapshot, step or plan that they need. Further
	// chunks are dropped, and the protocol recovers them like lost messages.
	maxPostponedMessages = 4096
	// maxPostponedRequests bounds the memory for the leader's requests to
	// compute micro-batches of future steps. It also limits the number of
	// quarantined workers that the state machine remembers.
	maxPostponedRequests = 1024
)

// MachineConfig holds the settings of a worker's state machine.
type MachineConfig struct {
	ClusterName string
	WorkerID    string
	// MachineName, FormerMachineName and HostIDs are as Machine, FormerMachine and HostIDs in Config.
	MachineName       string
	FormerMachineName string
	HostIDs           []string
	// Incarnation is the unique ID of this worker process. It is new at every
	// start.
	Incarnation string
	// AdvertiseAddress is the host:port at which other processes open direct TCP
	// connections to this worker, or "" if the worker accepts none.
	AdvertiseAddress string
	Threads          int
	// MemoryBytes is how much memory this worker process may use. Heartbeats
	// report it to the leader.
	MemoryBytes uint64
	// ChunkFloats is the number of gradient floats in one message. 0 selects
	// the default of package state.
	ChunkFloats int
	// CanKeepGradientIfSoleWorker tells the leader that this worker can keep a gradient that it has
	// computed alone. The leader then need not send that gradient back over the
	// network.
	CanKeepGradientIfSoleWorker bool
	// OptimizerThreadPool parallelises optimizer updates and digests of the training state. No other code may use it. If
	// it is nil, that work runs in the state machine's goroutine.
	OptimizerThreadPool optim.Runner
	Mutations           Mutations
}

// Mutations disables safety rules of the worker's protocol, one for each field. Only the mutation tests in
// ps/protocol set it, to show that the simulation fails without each rule.
type Mutations struct {
	// DiscardSentResults is a test mutation: the worker discards a partial gradient
	// once it is sent, and so cannot retransmit it.
	DiscardSentResults bool
	// WithholdGradientFromNewLeader is a test mutation: the worker does not send its last
	// applied gradient to a new leader that lacks it.
	WithholdGradientFromNewLeader bool
	// SendUnfinishedChunks is a test mutation: the worker sends gradient chunks before the
	// backward pass has finished them.
	SendUnfinishedChunks bool
	// ResendWithoutLossProbe is a test mutation: the worker retransmits a requested partial
	// gradient without first probing whether it was really lost.
	ResendWithoutLossProbe bool
	// AcceptForeignCluster is a test mutation: the worker accepts messages from other
	// clusters.
	AcceptForeignCluster bool
	// SumLeftToRight is a test mutation: an all-reduce sums the partial gradients
	// from left to right, instead of in the order of the fixed reduction tree.
	SumLeftToRight bool
	// SkipBF16Rounding is a test mutation: an all-reduce does not round its
	// intermediate sums to bfloat16.
	SkipBF16Rounding bool
	// AcceptStalePlanChunks is a test mutation: the worker accepts all-reduce chunks that
	// were sent under an outdated assignment of work (an earlier plan).
	AcceptStalePlanChunks bool
	// DropEarlyChunks is a test mutation: all-reduce chunks that arrive before
	// their plan or step are dropped instead of buffered.
	DropEarlyChunks bool
}

// Machine is the worker's side of the training protocol, as a pure state machine: it has no clock, goroutine,
// network or disk. protocol.Machine is the replica's side. A Machine is not safe for concurrent use; the
// Worker's event loop owns it.
//
// It keeps these invariants:
//   - At most one background computation runs, and the training state is not modified while it runs.
//   - The results of step t are kept until the training state leaves step t or is replaced.
//   - A plan never replaces a newer plan, unless the cluster's Raft terms have restarted.
type Machine struct {
	cfg MachineConfig
	// outbox collects the actions that the current call of Machine.Step
	// returns. It also holds the current time, the Raft term and the job's ID.
	outbox wire.Outbox

	// clusterUID is the unique ID of the cluster whose leader issued the
	// worker's current Raft term and plan.
	clusterUID string
	plan       workPlan
	// isOnStandby is set when the worker drops its training state because the
	// leader has put it on standby. It is cleared when the worker installs a
	// snapshot.
	isOnStandby bool
	// unsubscribedFromGradients is true while the worker has cancelled its bus
	// subscription to the job's gradients.
	unsubscribedFromGradients bool
	// joinInFlight is true while the worker loads the job, or fetches its first
	// snapshot of the training state.
	joinInFlight bool
	// retryJoinAt is the earliest time for the worker's next attempt to join
	// the job.
	retryJoinAt time.Duration
	// job is the definition of the worker's current job. It is nil until the
	// job's dataset and network are loaded.
	job *state.Job
	// maxBlockMicroBatches is the largest number of micro-batches that the
	// worker has memory to compute at once.
	maxBlockMicroBatches int
	memoryLimits         MemoryLimits
	// trainState holds the job's parameters and optimizer state. It is nil until
	// the first snapshot is installed, and while the worker is on standby.
	trainState *state.TrainState
	// joinedAtStep is the training step of the first snapshot that the worker
	// installed for this job.
	joinedAtStep int
	// messagesAwaitingSnapshot buffers the gradient messages that arrive while
	// the worker downloads its first snapshot.
	messagesAwaitingSnapshot []bus.Message
	// jobBlockedReason explains why the worker cannot work on its job, or is
	// "". Heartbeats report it to the leader.
	jobBlockedReason string
	// blockedByPanic is true if the worker cannot work on its job because the
	// job has panicked repeatedly.
	blockedByPanic bool
	// consecutivePanics counts the panics in this job since the worker last
	// completed a training step.
	consecutivePanics int
	// heartbeatWarning describes a non-fatal problem that the worker's heartbeats
	// report, or is "".
	heartbeatWarning string

	featureSharing featureSharingState
	bandwidthProbe bandwidthProbeState

	// allGatherRoutes says where the worker forwards reduced gradient chunks,
	// with one route for each plan of the leader. The current plan's route is
	// last. Earlier routes stay until they expire.
	allGatherRoutes []*allGatherRoute
	// wantedDirectPeers lists the processes to which the worker keeps direct TCP
	// connections, for all-reduces and bandwidth probes.
	wantedDirectPeers []mesh.Peer
	// lastTick is the most recent timer event. It carries the statistics of
	// direct connections and data loading that heartbeats report.
	lastTick  Tick
	allReduce allReduceState
	// postponedChunks buffers all-reduce chunks that arrived before the worker
	// reached their step or received their plan.
	postponedChunks []bus.Message
	// allowEarlyOptimizerUpdate lets the optimizer update parameters while the rest of
	// the gradient is still arriving.
	allowEarlyOptimizerUpdate bool
	// earlyOptimizerEventPending is true while the state machine waits for the
	// event that it has requested to run the next slice of an optimizer update.
	earlyOptimizerEventPending bool

	// blocksInProgress lists the blocks of micro-batches that are being
	// computed in the background. It is nil while the worker is idle, and has
	// one empty placeholder block during a feature extraction.
	blocksInProgress []tree.Node
	// computeStartedAt is when the worker's running background computation
	// began.
	computeStartedAt time.Duration
	// totalComputeTime is the total duration of the worker's finished
	// background computations.
	totalComputeTime time.Duration
	results          stepResults
	// postponedBlockRequests buffers the leader's requests to compute
	// micro-batches of steps that the worker has not reached yet.
	postponedBlockRequests []*api.Want
	// pendingSnapshot is a fetched snapshot that replaces the training state
	// once no computation reads that state. It is nil if no snapshot is
	// waiting.
	pendingSnapshot      *state.Snapshot
	catchUpFetchInFlight bool
	// stateDiverged is true if the worker's training state has diverged from the
	// leader's. Even a snapshot of an earlier step then replaces it.
	stateDiverged       bool
	messageLossDetector wire.MissingGradientDetector
	// leaderStep is the training step that the leader reported in its last
	// heartbeat.
	leaderStep int
	// leaderGradientsSent is the number of steps whose gradients the leader has
	// finished sending, according to its last heartbeat.
	leaderGradientsSent int
	// earlyStopStep is the step at which the leader ends the job by early
	// stopping, or 0.
	earlyStopStep int
	// busGradientBytesReceived counts the gradient bytes that the worker has received
	// over the message bus.
	busGradientBytesReceived  uint64
	gradientSentToNewLeaderAt time.Duration
	heartbeatSentAt           time.Duration
	// leaderHeardAt is when the worker last received a plan or a heartbeat from
	// the leader.
	leaderHeardAt time.Duration
	// statusQueriedAt is when the worker last asked a coordinator for the
	// current leader.
	statusQueriedAt time.Duration
	// isRegisteredWithoutJob is true if the worker has no job, and a
	// coordinator has confirmed that the worker's heartbeats arrive. The worker
	// then ticks less often.
	isRegisteredWithoutJob bool
	// fetchedGradientStepPlusOne is t+1 if the worker has fetched gradient t and
	// its ledger row from a replica, whose response is authoritative. It is
	// reset to 0 when a ledger row arrives over the bus.
	fetchedGradientStepPlusOne int
	// stateMismatchCount is how often in this job the worker's training state
	// has differed from the leader's.
	stateMismatchCount int
}

// NewMachine returns the state machine of a worker that has no job yet.
func NewMachine(cfg MachineConfig) *Machine {
	cfg.ChunkFloats = cmp.Or(cfg.ChunkFloats, state.DefaultChunkFloats)
	return &Machine{cfg: cfg, outbox: wire.Outbox{ClusterID: cfg.ClusterName, SenderID: cfg.WorkerID}, heartbeatSentAt: -heartbeatInterval}
}

// Step handles one event, and returns the actions that the driver must execute. now is the time since any
// fixed starting point.
func (m *Machine) Step(now time.Duration, ev Event) []Action {
	m.outbox.BeginEvent(now)
	switch ev := ev.(type) {
	case Tick:
		m.lastTick = ev
		m.handleTick()
	case ContinueEarlyOptimizerUpdate:
		m.earlyOptimizerEventPending = false
		m.maybeStartOptimizerEarly()
	case MessageReceived:
		m.handleMessage(ev.Message)
	case JobPrepared:
		m.handleJobPrepared(ev)
	case StateFetched:
		m.handleFetchedState(ev)
	case GradientFetched:
		m.handleFetchedGradient(ev)
	case BlockComputed:
		m.handleBlockComputed(ev)
	case FeaturesExtracted:
		m.handleFeaturesExtracted(ev)
	case ComputationFinished:
		m.blocksInProgress = nil
		m.totalComputeTime += m.outbox.Now - m.computeStartedAt
	case JobPanicked:
		m.handleJobPanicked(ev)
	case ReplicaStatusReceived:
		m.handleReplicaStatus(ev.Response)
		m.isRegisteredWithoutJob = m.outbox.JobID == "" && ev.Response.Heard
		if !m.isRegisteredWithoutJob {
			// No heartbeat leaves the worker until a coordinator has answered a
			// status query, so send one as soon as the answer arrives.
			m.sendHeartbeat(false)
		}
	case WarningChanged:
		m.heartbeatWarning = truncateProblemText(ev.Text)
	case ShutdownRequested:
		m.sendHeartbeat(true)
		return m.outbox.Actions()
	default:
		panic(fmt.Sprintf("worker: unknown event %T", ev))
	}
	m.runReadyJobWork()
	m.updateGradientSubscription()
	return m.outbox.Actions()
}

// TickInterval returns how often the driver must send Tick events. The interval may change with each Step.
func (m *Machine) TickInterval() time.Duration {
	switch {
	case m.outbox.JobID != "":
		return wire.TickInterval
	case m.isRegisteredWithoutJob:
		return wire.IdleTickInterval
	}
	return unregisteredTickInterval
}

func (m *Machine) handleTick() {
	m.expireOldestAllGatherRoute()
	m.expireProbePeers()
	queryInterval := leaderSilenceTimeout
	if m.isRegisteredWithoutJob {
		queryInterval = idleStatusQueryInterval
	}
	if m.outbox.Now-m.leaderHeardAt >= leaderSilenceTimeout && m.outbox.Now-m.statusQueriedAt >= queryInterval {
		m.statusQueriedAt = m.outbox.Now
		m.outbox.Add(QueryReplicaStatus{m.outbox.JobID})
	}
	if m.outbox.Now-m.heartbeatSentAt >= heartbeatInterval {
		m.sendHeartbeat(false)
	}
	if m.trainState != nil && len(m.blocksInProgress) == 0 {
		m.catchUpIfBehind()
		m.maybeStartOptimizerEarly()
	}
}

// sendHeartbeat publishes the worker's status. leaving marks the final heartbeat.
func (m *Machine) sendHeartbeat(leaving bool) {
	m.heartbeatSentAt = m.outbox.Now
	spent := m.totalComputeTime
	if len(m.blocksInProgress) > 0 {
		spent += m.outbox.Now - m.computeStartedAt
	}
	h := &api.Hello{
		Incarnation: m.cfg.Incarnation, ArithmeticVersion: job.ArithmeticVersion, Threads: uint32(m.cfg.Threads),
		Plan: m.plan.version, Leaving: leaving, Problem: m.jobBlockedReason, Panicked: m.blockedByPanic && m.jobBlockedReason != "", Warning: m.heartbeatWarning,
		UpNanos: uint64(m.outbox.Now), ComputeNanos: uint64(spent), Memory: m.cfg.MemoryBytes,
		Received: m.busGradientBytesReceived + m.lastTick.DirectBytesReceived, Widest: uint32(m.maxBlockMicroBatches),
		OwnSum: m.cfg.CanKeepGradientIfSoleWorker, Alone: m.computesEntireBatch(), Reserve: m.isOnStandby, Idle: m.isOnStandby && m.plan.isOnStandby,
		Address: m.cfg.AdvertiseAddress, Unreached: m.unreachablePeers(),
		Machine: m.cfg.MachineName, FormerMachine: m.cfg.FormerMachineName, HostIds: m.cfg.HostIDs, Release: api.Release,
		Answers: true, Ranges: true, Relays: true, TimesBursts: true, // for the coordinators of release 8
	}
	if l := m.lastTick.DataLoadingStats; l != nil && m.outbox.JobID != "" {
		h.Loading = &api.Loading{Bytes: l.Bytes, OfBytes: l.OfBytes, WaitedNanos: l.WaitedNanos, WaitingNanos: l.WaitingNanos, Trouble: truncateProblemText(l.Trouble)}
	}
	if m.trainState != nil {
		h.Extraction = m.featureSharing.progress
		h.Ready, h.Step, h.Idle = true, uint64(m.trainState.Step()), len(m.blocksInProgress) == 0
	}
	m.outbox.Send(bus.WorkerHeartbeatSubject(m.cfg.ClusterName, m.cfg.WorkerID), &api.Envelope{Body: &api.Envelope_Hello{Hello: h}})
}

func (m *Machine) handleMessage(msg bus.Message) {
	if err := m.dispatchMessage(msg); err != nil {
		m.outbox.Add(msg.NewRejection(err))
	}
}

// dispatchMessage passes a message to the handler for its type, or returns the reason to reject it.
func (m *Machine) dispatchMessage(msg bus.Message) error {
	if p := msg.GetPlan(); p != nil {
		return m.handlePlan(msg.Term, msg.Job, p)
	}
	if m.outbox.JobID == "" || msg.Job != m.outbox.JobID {
		return bus.WrongJob
	}
	if probe := msg.GetGauge(); probe != nil {
		return m.handleBandwidthProbe(msg, probe)
	}
	if p := msg.GetPart(); p.GetPass() != api.Pass_PASS_NONE && !m.relayChunk(msg, p) && m.trainState != nil {
		m.postponeChunk(msg)
		return nil
	}
	if m.trainState == nil {
		return m.bufferUntilFirstSnapshot(msg)
	}
	switch body := msg.Body.(type) {
	case *api.Envelope_Head:
		return m.handleLeaderHeartbeat(msg.Term, body.Head)
	case *api.Envelope_Gradient:
		return m.handleGradientChunk(msg, body.Gradient)
	case *api.Envelope_Row:
		m.fetchedGradientStepPlusOne = 0
		return m.trainState.AddLedgerRow(body.Row)
	case *api.Envelope_Part:
		return m.trainState.AddReducedChunk(body.Part, msg.Data)
	case *api.Envelope_Addend:
		return m.handleReduceScatterChunk(msg, body.Addend)
	case *api.Envelope_Want:
		return m.handleBlockRequest(body.Want)
	case *api.Envelope_Credit:
		return m.results.handleFlowControlCredit(body.Credit)
	}
	return bus.UnexpectedKind
}

// runReadyJobWork runs after each event, and does all work that has become possible: it joins the job,
// installs a fetched snapshot, applies gradients, sends results and starts the next computation. While a
// computation reads the training state, runReadyJobWork only sends results.
func (m *Machine) runReadyJobWork() {
	if len(m.blocksInProgress) > 0 {
		m.sendResults()
		return
	}
	if m.goOnStandbyIfPlanned() {
		return
	}
	needsState := m.outbox.JobID != "" && m.trainState == nil
	if needsState && !m.joinInFlight && m.outbox.Now >= m.retryJoinAt {
		m.joinInFlight = true
		if m.job == nil {
			m.outbox.Add(PrepareJob{m.outbox.JobID})
		} else {
			// Subscribe to the gradients before fetching the snapshot, so that no
			// later gradient is missed.
			m.updateGradientSubscription()
			m.outbox.Add(FetchState{m.outbox.JobID})
		}
	}
	if m.pendingSnapshot != nil {
		m.installSnapshot()
	}
	if m.trainState == nil {
		return
	}
	m.applyReadyGradients()
	// The worker has dropped its training state to rejoin the job, because
	// that state differed from the leader's.
	if m.trainState == nil {
		return
	}
	// Early stopping has replaced this training step with the final test
	// evaluation, so the step's results are discarded.
	if m.trainState.ApplyEarlyStop(m.earlyStopStep) {
		m.results.resetForStep(m.trainState.Step())
		m.allReduce = allReduceState{}
	}
	m.resetResultsIfStepChanged()
	m.sendResults()
	m.startComputation()
}

// startComputation starts to compute the assigned micro-batches of the current step that have no result yet.
// If the step needs features that have not been extracted, it starts the extraction instead.
func (m *Machine) startComputation() {
	t, seq := m.trainState.Step(), m.trainState.Job().StepSequence
	planApplies := m.plan.leaderID != "" && t >= m.plan.firstStep
	if t >= seq.Len() || !planApplies || m.jobBlockedReason != "" {
		return
	}
	if m.awaitsPlanOfNewStage(t) {
		return
	}
	blocks := m.results.blocksToCompute(seq, m.plan.microBatchRanges, m.job.Recipe.Unit(), m.maxBlockMicroBatches)
	if m.startExtractionIfNeeded(t, len(blocks) > 0) || len(blocks) == 0 {
		return
	}
	m.blocksInProgress, m.computeStartedAt = blocks, m.outbox.Now
	c := ComputeBlocks{Step: t, EarlyStopStep: seq.Stop, Blocks: blocks, AssignedMicroBatchRanges: m.plan.microBatchRanges, State: m.trainState.State(), ChunkFloats: m.cfg.ChunkFloats, FeatureCacheGeneration: m.featureCacheGeneration()}
	c.WantPredictions, c.EvenShareMicroBatches = m.plan.wantPredictions && seq.At(t).Evaluation && !seq.At(t).Blank, m.plan.evenShareMicroBatches
	m.outbox.Add(c)
}

func (m *Machine) handleBlockComputed(ev BlockComputed) {
	if m.trainState == nil || ev.Step != m.trainState.Step() {
		return
	}
	m.results.add(ev, m.outbox.Now-m.computeStartedAt)
	m.sendResults()
	m.useOwnGradientIfEntireBatch(ev)
}

// handleBlockRequest handles the leader's request to send or compute a range of
// micro-batches, or to recompute another worker's block of micro-batches as a
// redundant copy. A request for a future step is postponed, because it may
// overtake the gradient of the current step.
func (m *Machine) handleBlockRequest(request *api.Want) error {
	n := wire.BlockFromProto(request)
	t, all := m.trainState.Step(), m.job.Recipe.MicroBatches
	outOfRange := request.Low >= request.High || n.High > all
	switch {
	case outOfRange || request.Copy && !m.isValidMicroBatchBlock(n):
		return fmt.Errorf("%v of %d micro-batches are wanted", n, all)
	case request.Step > uint64(t) && request.Step <= uint64(t+state.MaxBufferedGradients) && len(m.postponedBlockRequests) < maxPostponedRequests:
		m.postponedBlockRequests = append(m.postponedBlockRequests, request)
	case request.Step != uint64(t):
		return bus.WrongStep
	case request.Copy:
		m.results.handleRedundantCopyRequest(n)
	default:
		m.results.handleMicroBatchRequest(n)
	}
	return nil
}

// isValidMicroBatchBlock reports whether the range of micro-batches n is a node of
// the job's fixed reduction tree, and is no smaller than the smallest range
// that the job computes at once.
func (m *Machine) isValidMicroBatchBlock(n tree.Node) bool {
	return n.Valid(m.job.Recipe.MicroBatches) && n.High-n.Low >= m.job.Recipe.Unit()
}

// resetResultsIfStepChanged discards the worker's stored partial gradients once the
// training state has moved to another step. It then replays the leader's
// requests that were postponed until that step.
func (m *Machine) resetResultsIfStepChanged() {
	if m.results.step == m.trainState.Step() {
		return
	}
	m.results.resetForStep(m.trainState.Step())
	requests := m.postponedBlockRequests
	m.postponedBlockRequests = nil
	for _, request := range requests {
		// The error is ignored, because the leader's request was already
		// validated when it first arrived.
		_ = m.handleBlockRequest(request)
	}
}
