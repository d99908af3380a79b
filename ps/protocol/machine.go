package protocol

import (
	"cmp"
	"fmt"
	"math"
	"net/netip"
	"time"

	"go.uber.org/zap"

	"convoy/api"
	"convoy/digest"
	"convoy/internal/cluster/bus"
	"convoy/internal/cluster/bus/mesh"
	"convoy/internal/cluster/state"
	"convoy/internal/system/logs"
	"convoy/ps/control"
	"convoy/ps/wire"
)

// These intervals and timeouts concern only the replicas. Package wire has
// those on which replicas and workers must agree.
const (
	// leaderHeartbeatInterval is the time between two heartbeats of the leader.
	// A heartbeat carries the leader's step, so the interval also bounds how
	// long a lost gradient goes unnoticed.
	leaderHeartbeatInterval = 100 * time.Millisecond
	// leaderSilenceTimeout is how long a follower may hear nothing from the
	// leader on the message bus before it polls the leader over gRPC. Five
	// missed heartbeats are unlikely to be chance losses.
	leaderSilenceTimeout = 500 * time.Millisecond
	// queryAndProposalRetryInterval is the pause before a replica repeats a status query or a
	// failed Raft proposal. It keeps a fail-over short without flooding an
	// unreachable peer.
	queryAndProposalRetryInterval = 200 * time.Millisecond
	// broadcastReceiverStallTimeout is how long the gradient broadcast waits for a
	// receiver that acknowledges nothing. After that the broadcast continues
	// without the receiver, so that one stuck process cannot stop the job.
	broadcastReceiverStallTimeout = time.Second
	// workerLagTimeout is how long a worker may stay behind the leader's step
	// before it gets no more micro-batches. It leaves the worker time to fetch
	// a lost gradient.
	workerLagTimeout = 2 * time.Second
)

// MachineConfig has the settings of a Machine, and the data that all jobs on
// one replica share.
type MachineConfig struct {
	// Cluster is the cluster's name, which prefixes all message bus subjects.
	Cluster string
	// Self is this replica's Raft server ID.
	Self string
	// Voters are the IDs of the replicas that count towards a quorum.
	Voters []string
	// Joining are the IDs of the non-voting replicas, which receive gradients
	// but do not count towards a quorum.
	Joining []string
	// ChunkFloats is the number of gradient values in one message. Zero means
	// state.DefaultChunkFloats.
	ChunkFloats int
	// AllReduceMinFloats is the number of floats, in all partial gradients of a
	// step together, from which the workers use all-reduce instead of sending
	// their gradients to the leader. Zero means 1.5 MB of floats.
	AllReduceMinFloats int
	// AllReduceGroupSize is the maximum number of partial gradients that one relay
	// worker sums in a hierarchical all-reduce. Zero means 32.
	AllReduceGroupSize int
	// WorkerTimeout is the shortest silence after which a worker can be declared
	// failed, and its micro-batches reassigned. Silence alone is not enough:
	// either no gradient chunk of the job has moved for as long, or the worker has
	// been silent since before the previous step began (livenessTracker.isFailed).
	// Queueing delay extends the timeout. Zero means 300 ms.
	WorkerTimeout time.Duration
	// Quarantined lists the workers that were caught computing wrong results.
	// All jobs of the replica share the list. Nil starts an empty list.
	Quarantined Quarantine
	// Profiles has the worker speeds and link bandwidths that any job on this
	// replica has measured. Nil starts without measurements.
	Profiles *WorkerProfiles
	// HostAddresses are the IP addresses of this replica's host. A worker with one
	// of these addresses runs on the same host, so no network link lies between
	// it and the replica.
	HostAddresses []netip.Addr
	// LastPlanVersion points to the highest version of any work plan that this
	// replica has issued. All jobs share the counter, because a worker replaces
	// its plan only with one of a higher version. Nil starts a new counter at
	// 0.
	LastPlanVersion *uint64
	// CommittedChainHashAfter returns the chain hash (the running hash of all gradients)
	// that the Raft log records after step t. The leader uses it to verify a
	// committed step that it must recompute because all replicas have lost the
	// resulting state.
	CommittedChainHashAfter func(t int) (digest.Sum, bool)
	// HoldsEpochEnd reports whether the job must wait at state t, which ends an
	// epoch. The machine saves that state, and asks again after every event. Nil
	// means that the job never waits.
	HoldsEpochEnd func(t int) bool

	mutations mutations
}

func (c *MachineConfig) setDefaults() {
	c.ChunkFloats = cmp.Or(c.ChunkFloats, state.DefaultChunkFloats)
	c.AllReduceMinFloats = cmp.Or(c.AllReduceMinFloats, defaultAllReduceMinFloats)
	c.AllReduceGroupSize = cmp.Or(c.AllReduceGroupSize, defaultAllReduceGroupSize)
	c.WorkerTimeout = cmp.Or(c.WorkerTimeout, 300*time.Millisecond)
	if c.Quarantined == nil {
		c.Quarantined = Quarantine{}
	}
	if c.Profiles == nil {
		c.Profiles = new(WorkerProfiles)
	}
	if c.LastPlanVersion == nil {
		c.LastPlanVersion = new(uint64)
	}
}

// Machine is the state machine of one job on one replica. It holds the job's
// training state and applies the leader's gradients to it. While its replica is
// the Raft leader, it also leads the job's training steps.
//
// A Machine does no I/O and is not safe for concurrent use. The event loop of
// package ps owns it, passes it every event through Step, and carries out the
// returned actions.
//
// Invariants: leader is non-nil exactly between the events BecameLeader and
// BecameFollower. The training state changes only by applying a verified
// gradient, or by restoring a snapshot from another replica.
type Machine struct {
	cfg MachineConfig
	job *state.Job
	// jobRecord is the job's current record in the Raft FSM.
	jobRecord *api.JobRecord
	// trainState holds the parameters and optimizer state. It is nil until the
	// event InitialStateLoaded.
	trainState *state.TrainState

	// out collects the actions of the current event. It also holds the current
	// time and Raft term.
	out     wire.Outbox
	members membership
	// leaderID is the replica ID of the current Raft leader, or "" if there is
	// none.
	leaderID string
	// previousLeaderID is the last other replica that was the Raft leader, or
	// "" if unknown. Only the job's log uses it.
	previousLeaderID string
	// leader holds all state of the leader role. It is nil on a follower.
	leader *leader

	// leaderHeardAt is when this follower last received a heartbeat or a
	// gradient chunk from the leader over the message bus.
	leaderHeardAt time.Duration
	// gradientsSentByLeader is the number of gradients that the leader's last
	// heartbeat reports as sent, or the leader's step if the follower has polled
	// the leader over gRPC since. A follower that has applied fewer has missed a
	// gradient.
	gradientsSentByLeader int
	// leaderQueueDelayMeter measures how long each of the leader's heartbeats has
	// waited in network queues.
	leaderQueueDelayMeter wire.QueueDelayMeter
	// leaderPeakQueueDelay is the highest recent queueing delay of the leader's
	// heartbeats. It extends leaderSilenceTimeout on a congested network.
	leaderPeakQueueDelay wire.PeakQueueDelay
	// leaderPolledAt is when this follower last asked the leader for its step
	// over gRPC.
	leaderPolledAt time.Duration
	catchUp        catchUpState
	checkpoints    checkpointQueue
	workers        Workers
	metrics        TrainingMetrics
	// directPeers are the workers to which this replica keeps direct TCP
	// connections.
	directPeers []mesh.Peer
	// directBytesReceived is the total number of bytes received over direct
	// connections, as of the last Tick.
	directBytesReceived uint64
}

// NewMachine returns the state machine for a job that the Raft log has
// admitted. The machine starts as a follower without a training state.
func NewMachine(cfg MachineConfig, j *state.Job, record *api.JobRecord) *Machine {
	cfg.setDefaults()
	return &Machine{
		cfg: cfg, job: j, jobRecord: record, workers: Workers{},
		members: membership{selfID: cfg.Self, voters: cfg.Voters, nonVoters: cfg.Joining},
		out:     wire.Outbox{ClusterID: cfg.Cluster, SenderID: cfg.Self, JobID: j.ID},
	}
}

// Step handles one event and returns the actions that the caller must carry
// out, in order. now is a monotonic time since any fixed start.
func (m *Machine) Step(now time.Duration, ev Event) []Action {
	m.out.BeginEvent(now)
	switch ev := ev.(type) {
	case Tick:
		m.tick(ev.DirectBytesReceived)
	case Continue:
	case MessageReceived:
		m.receiveMessage(ev.Message)
	case InitialStateLoaded:
		m.trainState = ev.TrainState
		m.trainState.EnableFactorProductCache()
		m.out.SetGradientPrecision(m.trainState)
		m.applyEarlyStopping()
		m.updateTrainingMetrics(nil)
		m.sendAck()
	case BecameLeader:
		// Forget any fetch that is in flight, because the former leader may
		// never respond.
		m.catchUp = catchUpState{stateDiverged: m.catchUp.stateDiverged}
		m.out.Term, m.leaderID = ev.Term, m.cfg.Self
		m.leader = newLeader(m)
		// The leader acknowledges to itself, so that its own checkpoint file
		// counts towards a quorum.
		m.sendAck()
	case BecameFollower:
		if ev.Leader != "" && ev.Leader != m.cfg.Self {
			m.previousLeaderID = ev.Leader
		}
		if ev.Term != m.out.Term || ev.Leader != m.leaderID {
			m.catchUp = catchUpState{stateDiverged: m.catchUp.stateDiverged}
			m.out.Term, m.leaderID, m.leader = ev.Term, ev.Leader, nil
			m.leaderHeardAt, m.gradientsSentByLeader, m.leaderQueueDelayMeter = m.out.Now, 0, wire.QueueDelayMeter{}
		}
	case MembersChanged:
		m.members.nonVoters = ev.Joining
		if !m.cfg.mutations.countRemovedVotersInQuorum {
			m.members.voters = ev.Voters
		}
		if m.leader != nil {
			m.leader.membersChanged()
		}
	case WorkerRevoked:
		delete(m.workers, ev.Worker)
		if m.leader != nil {
			m.leader.scheduler.forgetStall(ev.Worker)
		}
	case JobRecordChanged:
		m.handleJobRecordChange(ev.Job)
	case ProposalApplied:
		if m.leader != nil {
			m.leader.proposer.proposalInFlight = false
		}
	case ProposalFailed:
		if m.leader != nil {
			m.leader.proposer.handleProposalFailure(ev.Err)
		}
	case ReplicaStatusReceived:
		m.handleReplicaStatus(ev.Response)
	case GradientFetched, StateFetched:
		m.handleFetchResult(ev)
	case MetricsComputed:
		if m.leader != nil {
			m.leader.handleMetricsComputed(ev)
		}
	case CheckpointWritten:
		m.checkpoints.handleWritten(ev)
		m.sendAck()
	default:
		panic(fmt.Sprintf("protocol: unknown event %T", ev))
	}
	m.advance()
	if m.trainState != nil {
		// The factors of large fully connected layers arrive first. Multiply
		// them while the workers still compute the other layers.
		m.trainState.MultiplyArrivedGradientFactors()
	}
	committed := m.jobRecord.Committed
	if m.cfg.mutations.checkpointBeforeCommit {
		committed = math.MaxUint64
	}
	m.checkpoints.startNextWrite(&m.out, committed)
	return m.out.Actions()
}

// TrainingMetrics returns the job's latest loss, evaluation scores and state
// digest.
func (m *Machine) TrainingMetrics() TrainingMetrics { return m.metrics }

// jobPhaseAllowsSteps reports whether the job's phase allows training steps. That
// includes a job that is pausing, which still finishes its published steps.
func (m *Machine) jobPhaseAllowsSteps() bool { return m.jobRecord.Phase.Running() }

func (m *Machine) isPausePending() bool { return control.PausePending(m.jobRecord) }

// advance runs after every event, and does all work that the event has made
// possible in this replica's role.
func (m *Machine) advance() {
	switch {
	case m.trainState == nil:
	case m.leader != nil:
		m.leader.advance()
	case m.jobPhaseAllowsSteps():
		m.applyReceivedGradients()
	}
}

// tick does the periodic work of this replica's role. directBytesReceived is the total
// number of bytes received over direct connections.
func (m *Machine) tick(directBytesReceived uint64) {
	if m.leader != nil && directBytesReceived != m.directBytesReceived {
		m.leader.liveness.recordChunkProgress(nil)
	}
	m.directBytesReceived = directBytesReceived
	m.updateDirectConnections()
	switch {
	case m.leader != nil:
		m.leader.tick()
	case m.trainState != nil && m.leaderID != "":
		m.pollLeaderIfSilent()
		m.catchUpIfBehind()
	}
}

func (m *Machine) receiveMessage(msg bus.Message) {
	if err := m.handleMessage(msg); err != nil {
		m.out.Add(msg.NewRejection(err))
	}
}

// handleMessage routes a bus message to its handler. It returns the reason if
// the message is rejected. A follower rejects a message that is meant for the
// leader with bus.WrongTermOrPlan, whatever the message's Raft term.
func (m *Machine) handleMessage(msg bus.Message) error {
	if msg.GetHello() != nil {
		return m.handleWorkerHeartbeat(msg)
	}
	if msg.Job != m.job.ID {
		return bus.WrongJob
	}
	if m.trainState == nil {
		// The training state is still loading. Senders repeat what matters.
		return nil
	}
	switch body := msg.Body.(type) {
	case *api.Envelope_Head:
		return m.handleLeaderHeartbeat(msg.Term, body.Head)
	case *api.Envelope_Gradient:
		return m.handleGradientChunk(msg, body.Gradient)
	case *api.Envelope_Part:
		if m.leader != nil {
			return m.leader.handleReducedChunk(msg, body.Part)
		}
		return m.trainState.AddReducedChunk(body.Part, msg.Data)
	case *api.Envelope_Row:
		return m.trainState.AddLedgerRow(body.Row)
	case *api.Envelope_Ack:
		return m.handleAck(body.Ack)
	case *api.Envelope_Partial:
		if m.leader != nil {
			return m.leader.handlePartial(msg, body.Partial)
		}
		return bus.WrongTermOrPlan
	case *api.Envelope_Probe:
		if m.leader != nil {
			return m.leader.handleChunkLossProbe(msg.From, body.Probe)
		}
		return bus.WrongTermOrPlan
	case *api.Envelope_Gauge:
		if m.leader != nil {
			m.leader.scheduler.prober.probeRunner.handleProbeMessage(msg, body.Gauge)
			return nil
		}
		return bus.WrongTermOrPlan
	case *api.Envelope_Credit:
		if m.leader != nil {
			m.leader.handleCredit(msg.From, body.Credit)
			return nil
		}
		return bus.WrongTermOrPlan
	}
	return bus.UnexpectedKind
}

// handleWorkerHeartbeat records a worker's heartbeat. On the leader it also
// sends the worker the current plan if the worker lacks it.
func (m *Machine) handleWorkerHeartbeat(msg bus.Message) error {
	step := 0
	if m.trainState != nil {
		step = m.trainState.Step()
	}
	err := m.workers.recordHeartbeat(m.out.Now, msg, uint64(step))
	if err == nil && m.leader != nil {
		m.leader.handleWorkerHeartbeat(msg.From)
	}
	return err
}

// handleAck validates a replica's acknowledgement, which may have come over the
// bus or over gRPC, and passes it to the leader role. It returns bus.WrongTermOrPlan
// if this replica is not the leader, or if the acknowledgement is from a later
// Raft term.
func (m *Machine) handleAck(a *api.Ack) error {
	end := uint64(m.job.StepSequence.Len())
	switch {
	case !m.members.isMember(a.Replica):
		return bus.WrongSender
	case m.leader == nil || a.Term > m.out.Term:
		return bus.WrongTermOrPlan
	case max(a.Received, a.Applied, a.CheckpointStep) > end:
		return bus.WrongStep
	}
	m.leader.handleAck(a)
	return nil
}

// handleJobRecordChange takes the job's record after the Raft FSM has applied
// an entry that changes it.
func (m *Machine) handleJobRecordChange(r *api.JobRecord) {
	if m.leader != nil {
		m.logPhaseChange(r)
	}
	if m.leader != nil && r.Checkpoint.GetStep() > m.jobRecord.Checkpoint.GetStep() {
		where := "a majority's disks"
		if m.members.hasSingleVoter() {
			where = "the disk"
		}
		m.out.Log(logs.Event("checkpoint recorded", zap.Uint64("step", r.Checkpoint.Step)),
			"checkpoint at step %d is on %s", r.Checkpoint.Step, where)
	}
	begins := !m.jobPhaseAllowsSteps() && r.Phase.Running()
	m.jobRecord = r
	if m.trainState != nil {
		m.dropCommittedRows()
		m.applyEarlyStopping()
		if m.isPausePending() {
			// The new record may name the current step as the one at which the job
			// pauses.
			m.checkpointIfDue()
		}
	}
	if m.leader != nil {
		m.leader.scheduler.submission = r.Submit
		m.leader.proposer.dropCommittedSteps(int(r.Committed))
		if begins {
			m.leader.sendPlanToKnownWorkers()
		}
	}
}

// logPhaseChange writes a line to the job's log if the new record r starts,
// updates, pauses, resumes or ends the job.
func (m *Machine) logPhaseChange(r *api.JobRecord) {
	switch before := m.jobRecord.Phase; {
	case r.UpdateTurn != m.jobRecord.UpdateTurn:
		m.out.Log(logs.Event("job updated", zap.Uint64("step", r.Committed)), "updated: priority %d, workers.max %d", r.Submit.Priority, r.Submit.WorkersMax)
	case r.Ending != nil && m.jobRecord.Ending == nil:
		m.out.Log(logs.Event("job ending", zap.Uint64("step", r.Committed)), "saving the state before the job ends")
	case r.Yielding && !m.jobRecord.Yielding:
		m.out.Log(logs.Event("job yields", zap.Uint64("step", r.Committed)),
			"another job needs the coordinators' memory: saving the state and returning to the queue")
	case r.Phase == before:
	case r.Phase == api.Phase_PHASE_PAUSING:
		m.out.Log(logs.Event("job pausing", zap.Uint64("step", r.Committed)),
			"pausing after the %d committed steps and those already published", r.Committed)
	case r.Phase == api.Phase_PHASE_RUNNING && before.Running():
		m.out.Log(logs.Event("pause cancelled", zap.Uint64("step", r.Committed)), "the pause was cancelled: the job continues")
	case r.Phase == api.Phase_PHASE_RUNNING:
		m.out.Log(logs.Event("job started", zap.Stringer("recipe_hash", m.job.RecipeHash)),
			"started: recipe %s, initial state %x", m.job.RecipeHash, r.Start.StateDigest)
	}
}

func isNaNOrInf(x float64) bool { return math.IsNaN(x) || math.IsInf(x, 0) }
