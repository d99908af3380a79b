package protocol

import (
	"cmp"
	"fmt"
	"math"
	"net/netip"
	"time"

	"go.uber.org/zap"

	"convoy/api"
	"convoy/cluster/bus"
	"convoy/cluster/bus/mesh"
	"convoy/cluster/state"
	"convoy/digest"
	"convoy/internal/system/logs"
	"convoy/ps/control"
	"convoy/ps/wire"
)

// Timing of the protocol. Package wire has what workers must agree on.
const (
	headEvery    = 100 * time.Millisecond
	quietAfter   = 500 * time.Millisecond // without a head, a follower asks over gRPC
	retryAfter   = 200 * time.Millisecond
	stalledAfter = time.Second     // the fan-out no longer waits for a receiver without progress
	behindAfter  = 2 * time.Second // a worker that does not catch up gets no blocks
)

// MachineConfig sets up a Machine.
type MachineConfig struct {
	Cluster     string
	Self        string   // replica id
	Voters      []string // replica ids that count towards the quorum
	Joining     []string // replica ids that follow, and do not count yet
	ChunkFloats int      // floats per chunk on the wire; 0 means state.ChunkFloats
	// AllReduceMinFloats is the threshold for all-reduce, as the number of floats in a step's
	// partials; 0 means 1.5 MB of them.
	AllReduceMinFloats int
	// GroupSize is the most partials that one relay of a large all-reduce adds; 0 means 32.
	GroupSize int
	// WorkerTimeout is how long a worker may be silent before others get its blocks; 0 means
	// 300 ms.
	WorkerTimeout time.Duration
	// Quarantined are the workers that compute wrongly. The replica keeps them from one job
	// to the next. Nil begins with none.
	Quarantined Quarantine
	// Profiles has what the replica has measured of workers, for any job. Nil begins with nothing.
	Profiles *Profiles
	// Addresses are those of the replica's machine. Workers at them need no link.
	Addresses []netip.Addr
	// LastPlanVersion is the version of the newest plan that this replica has made, for any job: a plan
	// is replaced by one with a higher version. Nil begins at 0.
	LastPlanVersion *uint64
	// CommittedChain returns c(t+1) as the log has it. It is for steps that were committed and whose
	// state was then lost.
	CommittedChain func(t int) (digest.Sum, bool)

	rules rules
}

func (c *MachineConfig) setDefaults() {
	c.ChunkFloats = cmp.Or(c.ChunkFloats, state.ChunkFloats)
	c.AllReduceMinFloats = cmp.Or(c.AllReduceMinFloats, allReduceFrom)
	c.GroupSize = cmp.Or(c.GroupSize, groupSize)
	c.WorkerTimeout = cmp.Or(c.WorkerTimeout, 300*time.Millisecond)
	if c.Quarantined == nil {
		c.Quarantined = Quarantine{}
	}
	if c.Profiles == nil {
		c.Profiles = new(Profiles)
	}
	if c.LastPlanVersion == nil {
		c.LastPlanVersion = new(uint64)
	}
}

// Machine is a replica's part in one job. It keeps the state, and leads the steps while its
// replica leads the Raft group.
type Machine struct {
	cfg    MachineConfig
	job    *state.Job
	record *api.JobRecord
	keeper *state.TrainState // nil until Prepared

	out     wire.Outbox
	members members
	leader  string  // the current leader's replica id, "" if there is none
	before  string  // the other replica that led last, "" if unknown
	lead    *leader // nil unless this replica leads

	headAt    time.Duration // when the leader was last heard of on the bus
	headStep  int           // the number of gradients that the leader reports as sent
	headClock wire.QueueDelayMeter
	headDelay wire.PeakDelay
	askedAt   time.Duration
	repair    repair
	saves     saves
	workers   Workers
	figures   TrainingMetrics
	peers     []mesh.Peer // workers with direct connections
	bytesIn   uint64      // bytes received over direct connections, as of the last Tick
}

// NewMachine returns the machine of a job whose record is in the log.
func NewMachine(cfg MachineConfig, j *state.Job, record *api.JobRecord) *Machine {
	cfg.setDefaults()
	return &Machine{
		cfg: cfg, job: j, record: record, workers: Workers{},
		members: members{self: cfg.Self, voters: cfg.Voters, joining: cfg.Joining},
		out:     wire.Outbox{Cluster: cfg.Cluster, From: cfg.Self, Job: j.ID},
	}
}

// Step takes one event. now is the time since any fixed start.
func (m *Machine) Step(now time.Duration, ev Event) []Action {
	m.out.Begin(now)
	switch ev := ev.(type) {
	case Tick:
		m.tick(ev.Received)
	case Continue:
	case Received:
		m.received(ev.Message)
	case StatePrepared:
		m.keeper = ev.TrainState
		m.keeper.CacheFactorProducts()
		m.out.SetVectorFormat(m.keeper)
		m.noteStop()
		m.noteFigures(nil)
		m.acknowledge()
	case BecameLeader:
		m.repair = repair{differs: m.repair.differs} // the former leader may never answer
		m.out.Term, m.leader = ev.Term, m.cfg.Self
		m.lead = newLeader(m)
		m.acknowledge() // this replica's checkpoint counts too
	case BecameFollower:
		if ev.Leader != "" && ev.Leader != m.cfg.Self {
			m.before = ev.Leader
		}
		if ev.Term != m.out.Term || ev.Leader != m.leader {
			m.repair = repair{differs: m.repair.differs}
			m.out.Term, m.leader, m.lead = ev.Term, ev.Leader, nil
			m.headAt, m.headStep, m.headClock = m.out.Now, 0, wire.QueueDelayMeter{}
		}
	case MembersChanged:
		m.members.joining = ev.Joining
		if !m.cfg.rules.keepVoters {
			m.members.voters = ev.Voters
		}
		if m.lead != nil {
			m.lead.membersChanged()
		}
	case WorkerRevoked:
		delete(m.workers, ev.Worker)
	case JobRecordChanged:
		m.recorded(ev.Job)
	case ProposalApplied:
		if m.lead != nil {
			m.lead.log.inFlight = false
		}
	case ProposalFailed:
		if m.lead != nil {
			m.lead.log.failed(ev.Err)
		}
	case ReplicaStatusReceived:
		m.held(ev.Response)
	case FetchedGradient, FetchedState:
		m.fetched(ev)
	case MetricsComputed:
		if m.lead != nil {
			m.lead.measured(ev)
		}
	case CheckpointWritten:
		m.saves.written(ev)
		m.acknowledge()
	default:
		panic(fmt.Sprintf("protocol: unknown event %T", ev))
	}
	m.advance()
	if m.keeper != nil {
		m.keeper.MultiplyFactorsEarly() // the factors come first, while workers compute the other layers
	}
	committed := m.record.Committed
	if m.cfg.rules.eagerSaves {
		committed = math.MaxUint64
	}
	m.saves.write(&m.out, committed)
	return m.out.Actions()
}

// TrainingMetrics are the newest figures of the run.
func (m *Machine) TrainingMetrics() TrainingMetrics { return m.figures }

// running reports whether steps are under way. Those of a pausing job are.
func (m *Machine) running() bool { return m.record.Phase.Running() }

func (m *Machine) pausing() bool { return control.PausePending(m.record) }

func (m *Machine) advance() {
	switch {
	case m.keeper == nil:
	case m.lead != nil:
		m.lead.advance()
	case m.running():
		m.follow()
	}
}

func (m *Machine) tick(bytesIn uint64) {
	if m.lead != nil && bytesIn != m.bytesIn {
		m.lead.live.moved(nil)
	}
	m.bytesIn = bytesIn
	m.connect()
	switch {
	case m.lead != nil:
		m.lead.tick()
	case m.keeper != nil && m.leader != "":
		m.askIfQuiet()
		m.repairIfBehind()
	}
}

func (m *Machine) received(msg bus.Message) {
	if err := m.take(msg); err != nil {
		m.out.Add(msg.Reject(err))
	}
}

// take handles a message, or returns why it is rejected.
func (m *Machine) take(msg bus.Message) error {
	if msg.GetHello() != nil {
		return m.hello(msg)
	}
	if msg.Job != m.job.ID {
		return bus.WrongJob
	}
	if m.keeper == nil {
		return nil // it comes too early
	}
	switch body := msg.Body.(type) {
	case *api.Envelope_Head:
		return m.headed(msg.Term, body.Head)
	case *api.Envelope_Gradient:
		return m.gradientChunk(msg, body.Gradient)
	case *api.Envelope_Part:
		if m.lead != nil {
			return m.lead.part(msg, body.Part)
		}
		return m.keeper.AddPart(body.Part, msg.Data)
	case *api.Envelope_Row:
		return m.keeper.AddRow(body.Row)
	case *api.Envelope_Ack:
		return m.acknowledged(body.Ack)
	case *api.Envelope_Partial:
		if m.lead != nil {
			return m.lead.partial(msg, body.Partial)
		}
		return bus.StaleTerm
	case *api.Envelope_Probe:
		if m.lead != nil {
			return m.lead.probed(msg.From, body.Probe)
		}
		return bus.StaleTerm
	case *api.Envelope_Gauge:
		if m.lead != nil {
			m.lead.schedule.prober.bursts.take(msg, body.Gauge)
			return nil
		}
		return bus.StaleTerm
	case *api.Envelope_Credit:
		if m.lead != nil {
			m.lead.credit(msg.From, body.Credit)
			return nil
		}
		return bus.StaleTerm
	}
	return bus.Unexpected
}

// hello handles a worker's hello.
func (m *Machine) hello(msg bus.Message) error {
	step := 0
	if m.keeper != nil {
		step = m.keeper.Step()
	}
	err := m.workers.hello(m.out.Now, msg, uint64(step))
	if err == nil && m.lead != nil {
		m.lead.hello(msg.From)
	}
	return err
}

// acknowledged handles a receipt, from the bus or over gRPC.
func (m *Machine) acknowledged(a *api.Ack) error {
	end := uint64(m.job.Sequence.Len())
	switch {
	case !m.members.has(a.Replica):
		return bus.WrongSender
	case m.lead == nil || a.Term > m.out.Term:
		return bus.StaleTerm
	case max(a.Received, a.Applied, a.CheckpointStep) > end:
		return bus.WrongStep
	}
	m.lead.acknowledged(a)
	return nil
}

// recorded handles a change of the job's record.
func (m *Machine) recorded(r *api.JobRecord) {
	if m.lead != nil {
		m.notePhase(r)
	}
	if m.lead != nil && r.Checkpoint.GetStep() > m.record.Checkpoint.GetStep() {
		where := "a majority's disks"
		if m.members.alone() {
			where = "the disk"
		}
		m.out.Log(logs.Event("checkpoint recorded", zap.Uint64("step", r.Checkpoint.Step)),
			"checkpoint at step %d is on %s", r.Checkpoint.Step, where)
	}
	begins := !m.running() && r.Phase.Running()
	m.record = r
	if m.keeper != nil {
		m.forgetRows()
		m.noteStop()
		if m.pausing() {
			m.checkpoint() // the record may say that the job rests here
		}
	}
	if m.lead != nil {
		m.lead.log.trim(int(r.Committed))
		if begins {
			m.lead.invite()
		}
	}
}

// notePhase logs a change of the job's phase.
func (m *Machine) notePhase(r *api.JobRecord) {
	switch before := m.record.Phase; {
	case r.Ending != nil && m.record.Ending == nil:
		m.out.Log(logs.Event("job ending", zap.Uint64("step", r.Committed)), "saving the state before the job ends")
	case r.Yielding && !m.record.Yielding:
		m.out.Log(logs.Event("job yields", zap.Uint64("step", r.Committed)),
			"another job needs the coordinators' memory: saving the state and returning to the queue")
	case r.Phase == before:
	case r.Phase == api.Phase_PHASE_PAUSING:
		m.out.Log(logs.Event("job pausing", zap.Uint64("step", r.Committed)),
			"pausing after the %d committed steps and those already published", r.Committed)
	case r.Phase == api.Phase_PHASE_RUNNING && before.Running():
		m.out.Log(logs.Event("pause cancelled", zap.Uint64("step", r.Committed)), "the pause was cancelled: the job continues")
	case r.Phase == api.Phase_PHASE_RUNNING:
		m.out.Log(logs.Event("job started", zap.Stringer("recipe_hash", m.job.Hash)),
			"started: recipe %s, initial state %x", m.job.Hash, r.Start.StateDigest)
	}
}

func nonFinite(x float64) bool { return math.IsNaN(x) || math.IsInf(x, 0) }
