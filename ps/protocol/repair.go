package protocol

import (
	"go.uber.org/zap"

	"convoy/api"
	"convoy/cluster/state"
	"convoy/internal/system/logs"
	"convoy/ps/wire"
)

// repair is what a replica fetches because the bus has lost it.
type repair struct {
	inFlight bool
	missing  wire.LossDetector
	gone     bool // the gradient is not available any more, so the state is needed
	differs  bool // the state held is wrong: any fetched one replaces it
}

// askIfQuiet asks the leader over gRPC where it is if the bus is silent. So a replica without
// NATS still follows, though slowly.
func (m *Machine) askIfQuiet() {
	if m.quiet() && m.out.Now-m.askedAt > retryAfter {
		m.askedAt = m.out.Now
		m.out.Add(QueryReplicaStatus{Replicas: []string{m.leader}})
	}
}

func (m *Machine) held(r *api.HeldResponse) {
	if m.lead != nil {
		m.lead.held(r)
		return
	}
	if r.Replica == m.leader && r.Ready && m.keeper != nil {
		m.headStep = int(r.Step)
		m.acknowledge()
	}
}

// repairIfBehind fetches what the bus has lost: the gradient if only one is missing, else the
// state.
func (m *Machine) repairIfBehind() {
	r, t := &m.repair, m.keeper.Step()
	switch {
	case r.inFlight || !m.running() || (m.headStep <= t && !r.differs):
		r.missing.Reset()
	case r.missing.ShouldFetch(m.out.Now, m.keeper, m.headStep, m.bytesIn):
		m.fetch(m.leader, m.headStep)
	}
}

// fetch gets what is missing up to state target from a replica that holds it.
func (m *Machine) fetch(from string, target int) {
	r := &m.repair
	r.inFlight = true
	r.missing.Reset()
	if r.gone || r.differs || target != m.keeper.Step()+1 {
		m.out.Add(FetchState{From: from})
	} else {
		m.out.Add(FetchGradient{From: from, Step: m.keeper.Step()})
	}
}

func (m *Machine) fetched(ev Event) {
	m.repair.inFlight = false
	switch ev := ev.(type) {
	case FetchedGradient:
		m.repair.gone = ev.Err != nil
		if ev.Err == nil {
			g := ev.Gradient
			if f := m.cfg.rules.fetched; f != nil {
				g = f(m, g)
			}
			m.keeper.AddGradient(g)
		}
	case FetchedState:
		if ev.Err != nil {
			m.out.Log(logs.Event("state not fetched, trying again", zap.Error(ev.Err)), "cannot fetch the state, trying again: %v", ev.Err)
			return
		}
		m.repair.gone = false
		if ev.Step > m.keeper.Step() || m.repair.differs {
			m.adopt(ev)
		}
	}
}

func (m *Machine) adopt(ev FetchedState) {
	m.out.Log(logs.Event("state fetched", zap.Int("step", ev.Step)), "joined at step %d with a fetched state", ev.Step)
	m.keeper.Restore(ev.State, ev.Step, ev.Chain, ev.Rows)
	m.forgetRows()
	m.noteStop()
	m.repair.differs = false
	m.checkpoint()
	m.noteFigures(lastRow(ev.Rows))
	m.acknowledge()
}

func lastRow(rows []*api.StepRow) *api.StepRow {
	if len(rows) == 0 {
		return nil
	}
	return rows[len(rows)-1]
}

// Gradient returns the gradient of step t if this replica still has it, else nil. The
// caller releases its buffer.
func (m *Machine) Gradient(t int) *state.Gradient {
	if m.keeper == nil || m.cfg.rules.dropGradient {
		return nil
	}
	if g := m.keeper.LastGradient(); g != nil && g.Step() == t {
		g.Buffer.Retain()
		return g
	}
	return nil
}
