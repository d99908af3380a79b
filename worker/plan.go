package worker

import (
	"convoy/api"
	"convoy/internal/numeric/tree"
	"convoy/ps/wire"
)

// plan is what the leader has given this worker to compute in every step, until the next
// plan.
type plan struct {
	version        uint64
	leader         string      // replica id
	ranges         []tree.Node // the assigned ranges of micro-batches
	step           int         // the first step to which it applies; all earlier gradients have been sent
	exchange       *api.Exchange
	answers        bool // results of evaluations include each example's answer
	reserve, alone bool // see api.Plan
	evenShare      int
}

func planOf(p *api.Plan) plan {
	own := plan{
		version: p.Version, leader: p.Leader, step: int(p.Step), exchange: p.Exchange, answers: p.Answers,
		reserve: p.Reserve, alone: p.Alone, evenShare: int(p.EvenShare),
	}
	for _, r := range p.Ranges {
		own.ranges = append(own.ranges, wire.NodeFromProto(r))
	}
	if len(own.ranges) == 0 {
		own.ranges = []tree.Node{wire.NodeFromProto(p)}
	}
	return own
}

// standBy gives up the state while the plan keeps this worker in reserve, and reports whether it
// does. The job stays loaded. Later the worker fetches the state as one does that joins.
func (m *Machine) standBy() bool {
	if !m.plan.reserve || m.job == nil || m.problem != "" {
		return false
	}
	if m.fetched != nil {
		m.joining = false
	}
	held := m.keeper != nil
	m.dropState()
	m.reserved = true
	if held {
		m.hello(false)
	}
	return true
}

// alone reports whether this worker computes all of the keeper's step, and so needs only its row.
// In a plan's first step it may have begun with other nodes.
func (m *Machine) alone() bool {
	return m.plan.alone && m.keeper != nil && m.keeper.Step() > m.plan.step
}

// listen subscribes to the job's gradients only while they are needed.
func (m *Machine) listen() {
	if deaf := m.reserved && m.plan.reserve || m.alone(); deaf != m.deaf {
		m.deaf = deaf
		m.out.Add(Listen{!deaf})
	}
}

// takeOwnSum makes the gradient of a step that this worker has computed alone.
func (m *Machine) takeOwnSum(c Computed) {
	if m.alone() && c.From == 0 && c.Node == (tree.Node{High: m.job.Recipe.MicroBatches}) && !m.keeper.Job().Sequence.At(c.Step).Evaluation {
		m.keeper.AddSum(c.Data)
	}
}
