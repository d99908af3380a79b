package protocol

import (
	"fmt"
	"maps"
	"reflect"
	"strings"
	"time"

	"convoy/api"
	"convoy/internal/cluster/bus"
	"convoy/ps/allocator"
	"convoy/ps/control"
	"convoy/ps/health"
	"convoy/ps/wire"
)

const (
	// workerAllocationInterval is how often the dispatcher reconsiders which job each
	// worker belongs to. It also does so whenever a job or a worker comes or
	// goes, so the interval only needs to follow slow changes such as measured
	// speeds.
	workerAllocationInterval = 200 * time.Millisecond
	// workerReplacementTimeout is how long a worker must be silent before the
	// allocator gives its job a replacement. It is longer than a job's own
	// worker timeout, because the replacement may be taken from another job.
	workerReplacementTimeout = time.Second
	// workerExpiryTimeout is how long a worker must be silent before the
	// dispatcher forgets it entirely. Until then a worker that returns finds
	// its job unchanged.
	workerExpiryTimeout = time.Minute
	// reproposeInterval is how long the dispatcher waits for a Raft proposal to
	// take effect before it proposes the entry again. Repeating is safe,
	// because the FSM ignores an entry that no longer applies.
	reproposeInterval = 500 * time.Millisecond
	// unlimitedMemoryBytes stands for the replicas' memory limit while the real
	// limit is unknown. Any job fits into it.
	unlimitedMemoryBytes = 1 << 50
)

// These events are for a Dispatcher only. It also accepts Tick, BecameLeader,
// BecameFollower, and worker heartbeats as Received.
type (
	// RunningJobsChanged tells the dispatcher that the replica has started or stopped
	// the state machine of a job.
	RunningJobsChanged struct{}
	// ReplicaMemoryLimitChanged tells the dispatcher how many bytes of memory each
	// replica has for active jobs. Zero means unknown.
	ReplicaMemoryLimitChanged struct{ Bytes int64 }
	// BusDisconnected tells the dispatcher that this replica has no connection
	// to the message bus, so that silent workers must not count as lost. The
	// driver sends it before each Tick during the outage.
	BusDisconnected struct{}
)

// DeliverToJob is an action of the Dispatcher that asks the driver to pass an
// event to one job's Machine. The Dispatcher's other actions are Send,
// LogWorkerEvent and Propose, and it needs no response to Propose.
type DeliverToJob struct {
	Job   string
	Event Event
}

// DispatcherConfig has the settings of a Dispatcher. Quarantined, Profiles and
// LastPlanVersion must be the same objects as in the MachineConfig of each job.
type DispatcherConfig struct {
	Cluster         string
	Self            string
	Quarantined     Quarantine
	Profiles        *WorkerProfiles
	LastPlanVersion *uint64
	FSM             *control.FSM
	// JobMachineOf returns a job's state machine, or nil if the job is not running
	// on this replica.
	JobMachineOf func(job string) *Machine

	mutations mutations
}

// Dispatcher assigns a replica's workers to its jobs, and routes each worker's
// heartbeats to the Machine of that worker's job. So a Machine knows only its
// own workers, and plans only with them.
//
// On the Raft leader, package allocator decides the assignments. The leader's
// dispatcher also admits queued jobs, keeps faulty and drained machines out of
// them (availability.go), and fails jobs that crash their workers. On a follower,
// the dispatcher copies the assignments from the workers' heartbeats, so that a
// new leader leaves the workers where they are.
//
// Like Machine, Dispatcher is a pure state machine that the replica's event
// loop owns. Invariant: a worker is assigned to at most one job.
type Dispatcher struct {
	cfg  DispatcherConfig
	out  wire.Outbox
	role raftRole
	// replicaMemoryLimitBytes is the memory that each replica has for all active
	// jobs together.
	replicaMemoryLimitBytes int64

	workers Workers
	// jobMachineByWorker maps each assigned worker's ID to the state machine of
	// the worker's job.
	jobMachineByWorker map[string]*Machine
	refusals           jobRefusals
	health             health.Tracker
	// crashLoopWatchByJob has the worker panics and deaths at each job's current
	// step.
	crashLoopWatchByJob map[string]*crashLoopWatch
	// observationTimeLeftByWorker has the workers that must stay up without a job for
	// a while, to show whether their machine or a job has caused their crashes.
	observationTimeLeftByWorker map[string]time.Duration
	// lastStepByDrainingWorker has the drained workers that are finishing their share
	// of a step, each with the number of that step.
	lastStepByDrainingWorker map[string]int
	// drainTurnByMachine has, for each known machine, how many drain and undrain commands
	// had applied to it at the last allocation.
	drainTurnByMachine map[string]uint64
	// busDisconnectedAt is when this replica last had no connection to the message
	// bus. Workers that were silent then may not be lost.
	busDisconnectedAt time.Duration
	// shutdownTimerByJob has the time that each cancelled or failed job has
	// left to write its last checkpoint.
	shutdownTimerByJob map[string]*shutdownTimer
	lastTickAt         time.Duration
	queue              jobQueue

	lastAllocationAt time.Duration
	// lastAllocatorInput is the input from which the allocator computed the
	// current allocation. The allocator runs again only if its input has
	// changed.
	lastAllocatorInput     allocator.ClusterSnapshot
	allocation             allocator.Decision
	admitOrYieldProposedAt map[admitOrYieldKey]time.Duration
}

// raftRole is a replica's position in the Raft group, as far as the replica knows it.
type raftRole int

const (
	// roleLeaderless means that this replica knows of no Raft leader, as during
	// an election.
	roleLeaderless raftRole = iota
	// roleFollower means that another replica is the Raft leader.
	roleFollower
	// roleLeader means that this replica is the Raft leader.
	roleLeader
)

// admitOrYieldKey identifies a proposed Raft entry that admits a queued job, or
// that makes an active job yield its memory. It keeps the dispatcher from
// proposing the same entry twice in a row.
type admitOrYieldKey struct {
	job                 string
	priorAdmissionCount uint64
	isYield             bool
}

// NewDispatcher returns a dispatcher that knows no workers and no Raft leader
// yet.
func NewDispatcher(cfg DispatcherConfig) *Dispatcher {
	return &Dispatcher{
		cfg: cfg, out: wire.Outbox{ClusterID: cfg.Cluster, SenderID: cfg.Self}, replicaMemoryLimitBytes: unlimitedMemoryBytes, workers: Workers{},
		jobMachineByWorker: map[string]*Machine{}, refusals: jobRefusals{}, admitOrYieldProposedAt: map[admitOrYieldKey]time.Duration{},
		crashLoopWatchByJob: map[string]*crashLoopWatch{}, observationTimeLeftByWorker: map[string]time.Duration{}, shutdownTimerByJob: map[string]*shutdownTimer{},
		queue: jobQueue{requeuePositionByOwner: map[string]allocator.QueuePosition{}, skipFairQueueing: cfg.mutations.skipFairQueueing},
	}
}

// Step handles one event and returns the actions that the caller must carry
// out. now must come from the same clock as the times passed to the jobs'
// Machines.
func (d *Dispatcher) Step(now time.Duration, ev Event) []Action {
	d.out.BeginEvent(now)
	switch ev := ev.(type) {
	case Tick:
		d.tick()
	case MessageReceived:
		d.handleWorkerHeartbeat(ev.Message)
	case RunningJobsChanged:
		d.allocateWorkers()
	case BecameLeader:
		d.role, d.out.Term = roleLeader, ev.Term
		d.allocateWorkers()
	case BecameFollower:
		d.lastAllocatorInput, d.allocation = allocator.ClusterSnapshot{}, allocator.Decision{}
		d.role = roleFollower
		if ev.Leader == "" {
			d.role = roleLeaderless
		}
		for _, w := range d.crashLoopWatchByJob {
			w.allPanickedSince, w.failureReason = 0, ""
		}
	case BusDisconnected:
		if !d.cfg.mutations.ignoreBusOutage {
			d.busDisconnectedAt = now
			for _, w := range d.crashLoopWatchByJob {
				w.allPanickedSince = 0
			}
		}
	case ReplicaMemoryLimitChanged:
		if d.replicaMemoryLimitBytes = ev.Bytes; d.replicaMemoryLimitBytes <= 0 || d.replicaMemoryLimitBytes > unlimitedMemoryBytes {
			d.replicaMemoryLimitBytes = unlimitedMemoryBytes
		}
	default:
		panic(fmt.Sprintf("protocol: unknown event %T", ev))
	}
	return d.out.Actions()
}

// tick does the dispatcher's periodic work.
func (d *Dispatcher) tick() {
	active := d.cfg.FSM.ActiveJobs()
	d.enforceShutdownDeadlines(active)
	d.watchJobProgress(active)
	d.lastTickAt = d.out.Now
	workersChanged := d.health.IdentifyNewProcesses(d.out.Now) || d.hasDrainingWorkerFinished()
	queueChanged := d.role == roleLeader && d.queue.isStale(d.cfg.FSM, d.hasStepsToCompute)
	if workersChanged || queueChanged || d.out.Now-d.lastAllocationAt >= workerAllocationInterval {
		d.expireWorkersAndProposals()
		d.allocateWorkers()
	}
	d.failCrashLoopingJobs()
}

// JobOf returns the ID of the job to which a worker is assigned, or "" if it
// has none.
func (d *Dispatcher) JobOf(worker string) string {
	if m := d.jobMachineByWorker[worker]; m != nil {
		return m.job.ID
	}
	return ""
}

// NextWaitingJobIDs returns the IDs of the first jobs that wait for workers, in queue
// order. Callers must not change the slice.
func (d *Dispatcher) NextWaitingJobIDs() []string { return d.allocation.NextWaitingJobIDs }

// WaitReasonByJobID returns, by job ID, a text for users that says why the job has no
// workers. It omits jobs that are far back in the queue.
func (d *Dispatcher) WaitReasonByJobID() map[string]string {
	waits := maps.Clone(d.allocation.WaitReasonByJobID)
	for job, why := range waits {
		switch refusing := d.refusals.refusingWorkers(job, d.out.Now); {
		case why == "":
		case len(refusing) > 0:
			waits[job] += fmt.Sprintf("; %s cannot work on it: %s", refusing[0], d.refusals[job][refusing[0]].problem)
		case strings.HasPrefix(why, allocator.WaitingForWorkers):
			waits[job] += d.OutOfServiceNote(job)
		}
	}
	return waits
}

// handleWorkerHeartbeat records a worker's heartbeat, updates the worker's
// assignment, and forwards the heartbeat to the state machine of the worker's
// job.
func (d *Dispatcher) handleWorkerHeartbeat(msg bus.Message) {
	id, h, before := msg.From, msg.GetHello(), d.workers[msg.From]
	if d.workers.recordHeartbeat(d.out.Now, msg, 0) != nil {
		// The replica's worker registry has rejected this heartbeat too, and
		// reports the rejection.
		return
	}
	isExcused := h.Reserve && h.Idle || h.Problem != ""
	d.health.ObserveHeartbeat(d.out.Now, id, h, health.Work{Job: msg.Job, CanBlameJob: d.needsWorkers(msg.Job) && !isExcused})
	if h.Leaving {
		d.assignWorker(id, nil)
		d.allocateWorkers()
		return
	}
	d.updateRefusals(id, msg.Job, h, before)
	assigned := d.jobMachineByWorker[id]
	if (d.role != roleLeader || before == nil) && !d.cfg.mutations.forgetWorkerAssignments {
		d.assignWorker(id, d.cfg.JobMachineOf(msg.Job))
	}
	// A restart may have revealed a crash, after which the worker must not get its
	// former job back.
	if before == nil || before.Heartbeat.Incarnation != h.Incarnation {
		d.allocateWorkers()
	}
	switch current := d.jobMachineByWorker[id]; {
	case current != nil && current == assigned:
		d.out.Add(DeliverToJob{current.job.ID, MessageReceived{msg}})
	case current == nil && d.role == roleLeader && msg.Job != "":
		d.tellWorkerToUnloadJob(id, h)
	}
}

// tellWorkerToUnloadJob sends a worker a plan without a job, which makes the worker
// unload its current job.
func (d *Dispatcher) tellWorkerToUnloadJob(workerID string, heartbeat *api.Hello) {
	*d.cfg.LastPlanVersion++
	d.out.Send(bus.WorkerInboxSubject(d.cfg.Cluster, workerID), &api.Envelope{Body: &api.Envelope_Plan{
		Plan: &api.Plan{Version: *d.cfg.LastPlanVersion, Leader: d.cfg.Self, Incarnation: heartbeat.Incarnation},
	}})
}

// assignWorker moves a worker to the job whose state machine is to, or to no
// job if to is nil. It notifies both the former and the new job.
func (d *Dispatcher) assignWorker(workerID string, to *Machine) {
	from := d.jobMachineByWorker[workerID]
	if from == to {
		return
	}
	delete(d.jobMachineByWorker, workerID)
	if from != nil && !d.cfg.mutations.skipWorkerRevocation {
		d.out.Add(DeliverToJob{from.job.ID, WorkerRevoked{workerID}})
	}
	if w := d.workers[workerID]; to != nil {
		d.jobMachineByWorker[workerID] = to
		d.out.Add(DeliverToJob{to.job.ID, MessageReceived{bus.Message{Envelope: &api.Envelope{
			From: workerID, Job: w.Job, Term: w.Term, Body: &api.Envelope_Hello{Hello: w.Heartbeat},
		}}}})
	}
}

// expireWorkersAndProposals forgets workers that have been silent for long, refusals
// that no longer apply, and proposals that may be repeated.
func (d *Dispatcher) expireWorkersAndProposals() {
	for id := range sortedKeys(d.workers) {
		if d.isWorkerSilentFor(id, workerExpiryTimeout) {
			d.assignWorker(id, nil)
			delete(d.workers, id)
		}
	}
	d.health.Expire(d.out.Now)
	d.refusals.dropStale(d.cfg.FSM, d.workers, d.out.Now)
	maps.DeleteFunc(d.admitOrYieldProposedAt, func(_ admitOrYieldKey, at time.Duration) bool { return d.out.Now-at > reproposeInterval })
}

// isWorkerSilentFor reports whether a worker has sent no heartbeat for longer
// than limit, and its job's failure detector does not consider it alive. The
// job knows whether the heartbeats are only queued behind gradient chunks.
func (d *Dispatcher) isWorkerSilentFor(workerID string, limit time.Duration) bool {
	return d.out.Now-d.workers[workerID].HeartbeatAt > limit && !d.jobMachineByWorker[workerID].considersWorkerAlive(workerID)
}

// allocateWorkers runs the allocator on the leader, reassigns workers
// accordingly, and proposes the admissions and yields that the allocator asks
// for.
func (d *Dispatcher) allocateWorkers() {
	d.lastAllocationAt = d.out.Now
	d.recordHangs()
	d.logNewBackoffs()
	maps.DeleteFunc(d.jobMachineByWorker, func(_ string, m *Machine) bool { return d.cfg.JobMachineOf(m.job.ID) != m })
	d.updateDrainingWorkers()
	d.clearRecordsAfterMaintenance()
	d.weighDeaths()
	if d.role != roleLeader {
		return
	}
	for id := range sortedKeys(d.jobMachineByWorker) {
		if d.availabilityOf(id) == withheld {
			d.logDrainedWorker(id)
			d.assignWorker(id, nil)
		}
	}
	records := d.queue.schedulableJobs(d.cfg.FSM, len(d.workers), d.hasStepsToCompute)
	if input := d.allocatorInput(records); !reflect.DeepEqual(input, d.lastAllocatorInput) {
		d.lastAllocatorInput, d.allocation = input, allocator.Decide(input)
	}
	for i, w := range d.lastAllocatorInput.Workers {
		to := d.cfg.JobMachineOf(d.allocation.JobIDByWorkerIndex[i])
		if _, isDraining := d.lastStepByDrainingWorker[w.ID]; !isDraining {
			d.assignWorker(w.ID, to)
		}
	}
	d.retrySlowWorkers()
	for _, id := range d.allocation.JobsToEvict {
		d.proposeAdmitOrYield(records[id])
	}
	for _, id := range d.allocation.JobsToAdmit {
		d.proposeAdmitOrYield(records[id])
	}
}

// proposeAdmitOrYield proposes a Raft entry that admits a queued job. For an
// active job, the entry makes the job yield: save its state, free its memory
// and return to the queue.
func (d *Dispatcher) proposeAdmitOrYield(r *api.JobRecord) {
	key := admitOrYieldKey{r.Submit.Job, r.Admissions, r.Active}
	if _, is := d.admitOrYieldProposedAt[key]; is {
		return
	}
	d.admitOrYieldProposedAt[key] = d.out.Now
	if r.Active {
		d.out.Add(Propose{&api.Entry{Body: &api.Entry_JobYield{JobYield: &api.JobYield{Job: key.job, Admissions: key.priorAdmissionCount}}}})
		return
	}
	admit := &api.JobAdmit{Job: key.job, Admissions: key.priorAdmissionCount, Room: uint64(d.replicaMemoryLimitBytes)}
	if d.cfg.mutations.admitWithoutMemoryCheck {
		admit.Room = unlimitedMemoryBytes
	}
	d.out.Add(Propose{&api.Entry{Body: &api.Entry_JobAdmit{JobAdmit: admit}}})
}
