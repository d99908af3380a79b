package protocol

import (
	"errors"

	"go.uber.org/zap"

	"convoy/api"
	"convoy/cluster/bus"
	"convoy/cluster/state"
	"convoy/internal/system/logs"
	"convoy/ps/wire"
)

// follow applies the gradients that have arrived. Each is acknowledged as soon as it is in
// memory, before it is applied.
func (m *Machine) follow() {
	for {
		g, err := m.keeper.NextGradient()
		if err != nil {
			m.out.Add(bus.Rejection{Kind: "gradient", Err: err})
			m.repair.missing.Reset()
			if errors.Is(err, state.ErrStateDiffers) {
				m.out.Log(logs.Event("fetching the state", zap.Int("step", m.keeper.Step()), zap.Error(err)),
					"step %d: %v; fetching the state", m.keeper.Step(), err)
				m.repair.differs = true
			}
			return
		}
		if g == nil {
			return
		}
		m.acknowledgeReceived(m.keeper.Step() + 1)
		m.apply(g)
	}
}

// headed handles a head: the leader's heartbeat, which carries its current step.
func (m *Machine) headed(term uint64, h *api.Head) error {
	switch {
	case h.Leader == m.cfg.Self:
		return nil // the bus brings back this replica's own
	case term < m.out.Term && !m.cfg.rules.noTerms:
		return bus.StaleTerm
	case !m.members.has(h.Leader):
		return bus.WrongSender
	case h.Step > uint64(m.job.Sequence.Len()):
		return bus.WrongStep
	}
	m.headAt, m.headStep = m.out.Now, wire.GradientsSent(h)
	if h.Leader == m.leader {
		m.headDelay.Add(m.out.Now, m.headClock.Measure(&m.out, h.UpNanos))
	}
	m.cfg.Quarantined.learn(h.Quarantined)
	m.acknowledge()
	return nil
}

func (m *Machine) gradientChunk(msg bus.Message, c *api.Gradient) error {
	count, err := m.out.ReceiveChunk(m.keeper, &m.repair.missing, msg, m.lead == nil)
	if count > 0 && msg.From == m.leader {
		m.headAt = m.out.Now // heads wait behind chunks
	}
	if f := m.cfg.rules.chunk; f != nil && m.lead == nil && count > 0 {
		f(m, c, msg.Data)
	}
	return err
}

// apply moves to the next state and takes the checkpoint that may be due.
func (m *Machine) apply(g *state.Gradient) {
	m.keeper.Apply(g)
	m.forgetRows()
	m.noteStop()
	m.noteFigures(g.Row)
	m.checkpoint()
}

// forgetRows drops the rows that the log has. A follower keeps the others too, because it
// proposes them if it leads next.
func (m *Machine) forgetRows() {
	if m.cfg.rules.dropRows && m.lead == nil {
		m.keeper.DropRowsBefore(m.keeper.Step())
	}
	m.keeper.DropRowsBefore(int(m.record.Committed))
}

func (m *Machine) acknowledge() {
	if m.keeper != nil {
		m.acknowledgeReceived(m.keeper.Step())
	}
}

// acknowledgeReceived tells the leader that this replica holds the first received gradients,
// and which state and checkpoint.
func (m *Machine) acknowledgeReceived(received int) {
	a := &api.Ack{
		Job: m.job.ID, Replica: m.cfg.Self, Term: m.out.Term,
		Received: uint64(received), Applied: uint64(m.keeper.Step()),
		CheckpointStep: m.saves.newest.CheckpointStep, CheckpointSha256: m.saves.newest.CheckpointSha256,
		Best: m.saves.best(m.record),
	}
	if m.keeper.Step() == 0 {
		d := m.keeper.Digest()
		a.Digest = d[:]
	}
	switch {
	case m.lead != nil:
		m.lead.acknowledged(a)
	case m.leader == "":
	case m.quiet():
		m.out.Add(SendAckOverGRPC{To: m.leader, Ack: a})
	default:
		m.out.Send(bus.ReplicaInbox(m.cfg.Cluster, m.leader), &api.Envelope{Body: &api.Envelope_Ack{Ack: a}})
	}
}

// quiet reports whether the bus brings nothing from the leader.
func (m *Machine) quiet() bool {
	return m.out.Now-m.headAt > quietAfter+m.headDelay.TimeoutMargin(m.out.Now)
}
