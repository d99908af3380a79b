package protocol

import (
	"slices"
	"time"

	"go.uber.org/zap"
	"google.golang.org/protobuf/proto"

	"convoy/api"
	"convoy/cluster/bus"
	"convoy/cluster/bus/mesh"
	"convoy/cluster/state"
	"convoy/gradient"
	"convoy/internal/numeric/tree"
	"convoy/internal/system/logs"
	"convoy/optim"
	"convoy/ps/wire"
)

// In an all-reduce, the workers sum the partials among themselves (worker/exchange.go). The
// leader collects digests in place of results, so it schedules and compares as always. It
// receives the gradient like every other process, and publishes only the row.

// allReduces reports whether the keeper's step uses all-reduce under the current plan.
func (l *leader) allReduces() bool {
	return l.schedule.plan.exchange.GetOwners() > 0 && l.m.keeper.GradientLen(l.m.keeper.Step()) > 0
}

// arrange chooses the owners from a step on, and sends the plan if it has changed.
func (l *leader) arrange(step int) {
	x, summed := l.chooseExchange(step), 0
	if limit := int(l.m.record.Submit.Needs.GetSummed()); l.owners.why != "" && limit < len(l.m.workers) {
		summed = limit
	}
	if summed != l.schedule.summed {
		l.schedule.summed = summed
		l.schedule.replan(step, 0)
		x = l.chooseExchange(step)
	}
	if !proto.Equal(x, l.schedule.plan.exchange) {
		l.schedule.setExchange(x, step)
	}
	if now := l.owners.summary(l.schedule.plan.exchange); now != l.addedBy {
		l.addedBy = now
		l.m.out.Log(logs.Event("sums assigned", zap.Int("step", step)), "step %d: sums are %s", step, now)
	}
	l.schedule.announce()
}

// chooseExchange returns the layout of the all-reduce for the scheduler's plan from a step on, or nil if
// the leader sums the gradients. It also tells the scheduler whether all-reduce is possible at all.
func (l *leader) chooseExchange(step int) *api.Exchange {
	s, form := &l.schedule, l.m.keeper.Forms().ForStep(step)
	s.leaderSums = l.owners.policy.audited || !l.owners.policy.worthAllReduce(len(l.m.workers), form)
	return l.owners.exchange(reductionRequest{
		step: step, committed: int(l.m.record.Committed), form: form,
		assigned: s.plan.assigned, sampled: s.plan.sampled,
		workersLimited: s.summed > 0, preferLeader: s.roles.PrefersLeaderSums(),
	})
}

// rearrange chooses other owners within a step. The digests so far are dropped, because the
// floats behind them may be gone. Workers report again what they have.
func (l *leader) rearrange() {
	l.schedule.revise(l.m.keeper.Step())
	l.arrange(l.m.keeper.Step())
	if l.collecting() && (l.collect.allReduce || l.allReduces()) {
		l.collect.restart(l.allReduces())
		l.schedule.restart()
		l.dropParts()
	}
}

// dropParts discards the chunks that owners reduced under earlier plans. They may be sums
// of other results than the accepted ones.
func (l *leader) dropParts() {
	if !l.m.cfg.rules.keepParts {
		l.m.keeper.DropParts()
	}
}

// expects reports whether a worker was asked for any of a node. One whose new plan came after the
// gradient has computed its old block. If that result won, the exchange would begin again.
func (l *leader) expects(worker string, n tree.Node) bool {
	return slices.ContainsFunc(l.schedule.plan.assigned.BlocksOf(worker), n.Overlaps) || slices.Contains(l.checks.due(worker), n)
}

// part takes a part of the gradient, or returns why it is rejected.
func (l *leader) part(msg bus.Message, p *api.Part) error {
	switch {
	case !l.collecting() || p.Step != uint64(l.collect.step):
		return bus.WrongStep
	case msg.Term != l.m.out.Term || p.Plan != l.schedule.plan.version:
		return bus.StaleTerm
	case !l.schedule.plan.owns(msg.From):
		return bus.WrongSender
	}
	err := l.m.keeper.AddPart(p, msg.Data)
	if err == nil {
		l.live.moved(l.m.workers[msg.From])
	}
	return err
}

// gather returns the all-reduced gradient of the accepted results, or nil. If the owners are
// summing other results, such as that of a straggler that a helper has beaten, it restarts the
// all-reduce.
func (l *leader) gather(total *node, shares []share) *state.Gradient {
	k := l.m.keeper
	if !slices.Equal(shares, l.sources()) && !l.m.cfg.rules.keepSources {
		x := proto.CloneOf(l.schedule.plan.exchange)
		setSources(x, shares) // only senders' results were accepted
		if len(x.Groups) > 0 {
			l.owners.group(x, l.owners.able)
		}
		l.schedule.setExchange(x, k.Step())
		l.schedule.announce()
		l.dropParts()
		return nil
	}
	g := k.TakeParts()
	if g == nil {
		l.retryIfStalled()
		return nil
	}
	if !optim.Finite(k.Form(), g.Data) || nonFinite(total.sums.Loss) {
		l.owners.doubted = k.Step() + 1 // an owner may be to blame
		l.rearrange()
		return nil
	}
	l.owners.backOff = 0
	l.schedule.exchanged(l.m.out.Now - l.movedAt)
	g.Row = k.NewRow(g.Data, total.sums)
	return g
}

// sources are the results that owners add in this step.
func (l *leader) sources() (all []share) {
	x := l.schedule.plan.exchange
	for _, s := range x.Sources {
		if n := (tree.Node{Low: int(s.Low), High: int(s.High)}); l.collect.examples(n) > 0 {
			all = append(all, share{x.Workers[s.Worker].Id, n})
		}
	}
	return all
}

// retryIfStalled repeats the all-reduce if everything is computed and no data moves
// on any link: a connection has broken. After the second time the leader sums the
// partials itself for a while.
func (l *leader) retryIfStalled() {
	if !l.live.still(wire.StallTimeout) || !l.live.passed(l.schedule.plan.at, wire.StallTimeout) || l.m.cfg.rules.noRetry {
		return
	}
	if l.collect.stalled {
		l.owners.giveUp()
	}
	l.collect.stalled = true
	l.m.out.Log(logs.Event("chunks lost", zap.Int("step", l.collect.step)),
		"step %d: chunks between workers were lost, and are sent again", l.collect.step)
	l.rearrange()
}

// connectedFor is how long a replica keeps its connection to a silent worker.
const connectedFor = 30 * time.Second

// connect keeps a direct connection to each worker of a job that may use all-reduce.
// Replicas dial, so they need no port for it.
func (m *Machine) connect() {
	var peers []mesh.Peer
	policy := m.allReducePolicy()
	if m.keeper == nil || policy.audited {
		return
	}
	workers := 0
	for id := range sorted(m.workers) {
		w := m.workers[id]
		if w.Job != m.job.ID || w.standsBy() || m.out.Now-w.HeartbeatAt >= connectedFor {
			continue
		}
		workers++
		if w.Heartbeat.Address != "" {
			peers = append(peers, mesh.Peer{Name: bus.WorkerInbox(m.cfg.Cluster, id), Address: w.Heartbeat.Address})
		}
	}
	if !m.keeper.Forms().Any(func(f *gradient.Form) bool { return policy.worthAllReduce(workers, f) }) {
		peers = nil
	}
	if m.lead != nil {
		peers = append(peers, m.lead.schedule.prober.bursts.peers...)
	}
	if !slices.Equal(peers, m.peers) {
		m.peers = peers
		m.out.Add(Connect{Peers: peers})
	}
}
