package worker

import (
	"bytes"
	"cmp"
	"errors"

	"go.uber.org/zap"

	"convoy/api"
	"convoy/cluster/bus"
	"convoy/cluster/lineage"
	"convoy/cluster/state"
	"convoy/internal/system/logs"
	"convoy/ps/wire"
)

func (m *Machine) fetchedGradient(ev FetchedGradient) {
	if ev.Job != m.out.Job {
		return
	}
	m.fetching = false
	if ev.Err != nil {
		m.fetchState() // the replicas no longer have it
	} else if m.keeper != nil {
		m.keeper.AddGradient(ev.Gradient)
		m.confirmed = ev.Gradient.Step() + 1
	}
}

// apply applies the gradients that are here.
func (m *Machine) apply() {
	for {
		g, err := m.keeper.NextGradient()
		if err != nil { // and fetched again
			m.out.Add(bus.Rejection{Kind: "gradient", Err: err})
		}
		switch {
		case errors.Is(err, state.ErrStateDiffers):
			m.stateDiffers(err)
			return
		case g == nil:
			return
		}
		m.keeper.Apply(g)
		m.keeper.DropRowsBefore(m.keeper.Step()) // a worker answers for no rows
		if len(m.results.done) > 0 && m.keeper.Step() > m.joinedAt+1 {
			m.panics = 0
		}
	}
}

// stateDiffers handles a row that does not fit the state here. Any process can put a row on the
// bus, so a replica is asked for the gradient first. The replica's answer is authoritative.
func (m *Machine) stateDiffers(err error) {
	t := m.keeper.Step()
	switch {
	case m.fetching:
		return // and the gradient comes again by repair
	case m.confirmed != t+1:
		m.fetching = true
		m.out.Add(FetchGradient{m.out.Job, t})
		return
	}
	m.differs++
	m.out.Add(logs.Event("fetching the state", zap.String("job", m.out.Job), zap.Int("step", t), zap.Error(err)))
	if m.differs > 1 {
		m.problem = "its state differed from the leader's twice: test this machine's memory, then start the worker again"
	}
	m.confirmed, m.refetch = 0, true
	m.fetchState()
}

func (m *Machine) gradientChunk(msg bus.Message, c *api.Gradient) error {
	if c.Row != nil {
		m.confirmed = 0
	}
	_, err := m.out.ReceiveChunk(m.keeper, &m.missing, msg, true)
	if err == nil && c.Row == nil { // more chunks follow
		m.bytesIn += uint64(4 * len(msg.Data))
	}
	return err
}

// located notes a new leader, and follows a cluster whose terms have started again. Its leader
// would look like an old one forever.
func (m *Machine) located(r *api.HeldResponse) {
	if r.Cluster == m.cfg.Cluster && r.Uid != "" {
		if lineage.Differ(m.uid, r.Uid) {
			m.forgetCluster()
		}
		m.uid = r.Uid
	}
	if r.Leader != "" && r.Term > m.out.Term { // a leader of an earlier release would never call this worker back
		m.plan.reserve, m.plan.alone = false, false
	}
	if r.Leader != "" && r.Term < m.out.Term && m.out.Now-m.heardAt >= locateAfter {
		m.out.Add(logs.Event("following a leader of an earlier term", zap.String("leader", r.Leader), zap.Uint64("term", r.Term)))
		m.out.Term, m.plan = r.Term, plan{}
	}
}

// forgetCluster leaves the job of a cluster that another one has replaced. After a restore, the terms
// and the versions of plans start again, and the leader may have the very term of the old one.
func (m *Machine) forgetCluster() {
	m.out.Add(logs.Event("following a cluster with a new identity"))
	m.drop()
	m.out.Term, m.plan = 0, plan{}
	m.routes = nil
	m.connect()
}

// headed handles the leader's head, and compares where the leader is with where this
// worker is.
func (m *Machine) headed(term uint64, h *api.Head) error {
	switch {
	case term < m.out.Term:
		return bus.StaleTerm
	case !bytes.Equal(h.RecipeHash, m.job.Hash[:]):
		return bus.WrongRecipe
	case h.Step > uint64(m.job.Sequence.Len()):
		return bus.WrongStep
	}
	m.heardAt, m.headStep, m.headSent = m.out.Now, int(h.Step), wire.GradientsSent(h)
	m.distrust(h.Quarantined)
	m.headStop = cmp.Or(int(min(h.StopStep, h.Step)), m.headStop)
	if chain := m.keeper.Chain(); m.headStep == m.keeper.Step() && !bytes.Equal(h.Chain, chain[:]) && len(m.computing) == 0 {
		m.out.Add(logs.Event("the leader has another state, fetching it", zap.String("job", m.out.Job), zap.Int("step", m.headStep)))
		m.refetch = true
		m.fetchState()
		return nil
	}
	if m.headStep < m.keeper.Step() && m.out.Now-m.offeredAt > offerEvery {
		m.offeredAt = m.out.Now
		m.offer(h.Leader)
	}
	return nil
}

// offer sends the gradient applied last to a new leader that lacks it, so that the step
// need not be computed again. Every process computes the same gradient.
func (m *Machine) offer(leader string) {
	g := m.keeper.LastGradient()
	if m.cfg.Mutations.DropGradient {
		g = nil
	}
	if g == nil || g.Step() != m.headStep || len(m.computing) > 0 {
		if len(m.computing) == 0 {
			m.refetch = true // too far ahead to help: go back to where the leader is
			m.fetchState()
		}
		return
	}
	to := bus.ReplicaInbox(m.cfg.Cluster, leader)
	for i := int(g.Row.Chunks) - 1; i >= 0; i-- {
		m.out.SendChunk(to, g, i)
	}
	if g.Row.Chunks == 0 {
		m.out.SendRow(to, g.Row)
	}
}

// repairIfBehind fetches what the leader has published and the bus has lost.
func (m *Machine) repairIfBehind() {
	t := m.keeper.Step()
	switch {
	case m.fetching || m.headSent <= t:
		m.missing.Reset()
	case !m.missing.ShouldFetch(m.out.Now, m.keeper, m.headSent, m.links.Received):
	case m.headStep == t+1:
		m.fetching = true
		m.out.Add(FetchGradient{m.out.Job, t})
	default:
		m.fetchState()
	}
}

func (m *Machine) fetchState() {
	switch {
	case m.keeper == nil || m.fetching:
	case m.limits.OneState && m.problem == "": // joining would clear a problem
		m.startOver()
	default:
		m.fetching = true
		m.out.Add(FetchState{m.out.Job})
	}
}
