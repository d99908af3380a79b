package worker

import (
	"fmt"
	"math"
	"slices"

	"convoy/api"
	"convoy/cluster/bus"
	"convoy/cluster/state"
	"convoy/digest"
	"convoy/internal/numeric/floats"
	"convoy/internal/numeric/tree"
	"convoy/ps/wire"
)

// exchange is a worker's part in the sums of one step under one plan: a reduce-scatter and
// an all-gather. Under another plan it begins again, from the results that workers keep.
type exchange struct {
	attempt  attempt
	layout   *api.Exchange  // the layout of the all-reduce; nil if the leader sums the partials
	self     int            // among the plan's workers, or −1
	partials []ownPartial   // the nodes that this worker contributes
	adders   map[int]*adder // by wire.Level, once a chunk has arrived there
}

// attempt names an exchange. The chain names its step and state.
type attempt struct {
	term, plan uint64
	chain      digest.Sum
}

// ownPartial is a node of this worker that owners add.
type ownPartial struct {
	index    int // among the layout's sources
	node     tree.Node
	unsent   int // chunks at the beginning of its sums
	rowsSent bool
}

// maxWeight keeps the products of weights and sizes within 64 bits.
const maxWeight = 1 << 16

// checkExchange returns an error unless x fits a job with the given micro-batches and sums.
func checkExchange(x *api.Exchange, microBatches, sums int) error {
	if int(x.Owners) > len(x.Workers) || x.Chunks == 0 || int(x.Chunks) > min(sums, state.MaxChunks) {
		return fmt.Errorf("%d of %d workers own %d chunks of %d floats", x.Owners, len(x.Workers), x.Chunks, sums)
	}
	if w := x.Weights; len(w) > 0 && (len(w) != int(x.Owners) || x.Chunks%x.Owners != 0 || slices.Max(w) == 0 || slices.Max(w) > maxWeight) {
		return fmt.Errorf("%d owners of %d chunks have %d weights of up to %d", x.Owners, x.Chunks, len(w), slices.Max(w))
	}
	end := 0
	for _, g := range x.Groups {
		n := wire.NodeFromProto(g)
		if onlyReceives := (tree.Node{Low: microBatches, High: microBatches}); !n.Valid(microBatches) && n != onlyReceives || n.Low < end {
			return fmt.Errorf("%v is a group, after micro-batch %d", n, end)
		}
		end = n.High
	}
	end = 0
	for i, s := range x.Sources {
		n := wire.NodeFromProto(s)
		if len(x.Groups) > 0 && n == (tree.Node{}) {
			continue // see wire.ExchangeForWorker
		}
		if int(s.Worker) >= len(x.Workers) || !n.Valid(microBatches) || n.Low < end {
			return fmt.Errorf("worker %d of %d is the source of %v, after micro-batch %d", s.Worker, len(x.Workers), n, end)
		}
		if group := wire.Level(x, i); group != wire.Top && (s.Low < x.Groups[group].Low || s.High > x.Groups[group].High) {
			return fmt.Errorf("source %v is in no group", n)
		}
		end = n.High
	}
	return nil
}

// nextExchange begins another exchange if the state or the plan has changed.
func (m *Machine) nextExchange() {
	k, x := m.keeper, m.plan.exchange
	now := attempt{m.out.Term, m.plan.version, k.Chain()}
	if now == m.exchange.attempt {
		return
	}
	m.exchange = exchange{attempt: now}
	if t := k.Step(); x.GetOwners() > 0 && t >= m.plan.step && t < m.job.Sequence.Len() && k.GradientLen(t) > 0 {
		if err := checkExchange(x, m.job.Recipe.MicroBatches, k.Form().Sums); err != nil {
			m.out.Add(bus.Rejection{Kind: "plan", From: m.plan.leader, Err: err})
		} else {
			m.beginExchange(x)
		}
	}
	early := m.addends
	m.addends = nil
	for _, msg := range early {
		m.received(msg)
		msg.Buffer.Release()
	}
}

func (m *Machine) beginExchange(x *api.Exchange) {
	e := &m.exchange
	e.layout, e.self, e.adders = x, m.route().self, map[int]*adder{}
	for i, s := range x.Sources {
		if int(s.Worker) == e.self && s.High > 0 {
			e.partials = append(e.partials, ownPartial{index: i, node: wire.NodeFromProto(s), unsent: int(x.Chunks)})
		}
	}
}

// scatter is the sending half of the reduce-scatter. It sends the finished parts of this
// worker's partials: rows of factors to all processes, and each chunk of the sums to its adder.
func (m *Machine) scatter() {
	e, sums := &m.exchange, m.keeper.Form().Sums
	for i := range e.partials {
		s := &e.partials[i]
		d := m.results.result(s.node)
		if d == nil || d.From > sums {
			continue
		}
		if !s.rowsSent {
			s.rowsSent = true
			m.sendRows(s.index, d)
		}
		for ; s.unsent > 0; s.unsent-- {
			low, high := wire.Chunk(e.layout, sums, s.unsent-1)
			if low < d.From && !m.cfg.Mutations.SendEarly {
				break
			}
			if low < high {
				m.sendAddend(s.index, s.unsent-1, low, d.Data[low:high], d.Buffer)
			}
		}
	}
}

// sendRows sends a node's rows of factors, which are concatenated, not summed. A worker that is not
// an owner has no connections to all, so an owner passes its rows on.
func (m *Machine) sendRows(source int, d *result) {
	x, owner := m.exchange.layout, m.exchange.self
	via := owner
	if owner >= int(x.Owners) {
		owner = source % int(x.Owners)
		via = wire.Adder(x, wire.Level(x, source), owner)
	}
	form, before := m.keeper.Form(), 0
	if d.Node.Low > 0 {
		before = state.ExampleCount(m.job.Sequence, d.Step, 0, d.Node.Low)
	}
	first := form.Len(before)
	for part := range slices.Chunk(form.Rows(d.Data), state.DirectChunkFloats(m.cfg.ChunkFloats)) {
		m.sendPart(owner, via, first, part, d.Buffer)
		first += len(part)
	}
}

// sendAddend sends a chunk of an input to the worker that adds it.
func (m *Machine) sendAddend(input, chunk, first int, data []float32, buffer *floats.Buffer) {
	e, chain := &m.exchange, m.keeper.Chain()
	msg := m.out.Message(&api.Envelope{Body: &api.Envelope_Addend{Addend: &api.Addend{
		Step: uint64(m.keeper.Step()), Chain: chain[:], Plan: m.plan.version, Source: uint32(input), Chunk: uint32(chunk),
	}}}, first, data, buffer)
	if to := wire.Adder(e.layout, wire.Level(e.layout, input), chunk%int(e.layout.Owners)); to != e.self {
		m.out.Add(SendDirect{Step: m.keeper.Step(), To: []string{bus.WorkerInbox(m.cfg.Cluster, wire.Name(e.layout, to))}, Message: msg})
		return
	}
	m.received(msg)
	buffer.Release()
}

// sendPart gives elements of the step's gradient to all processes, including this one. They
// travel as passUp says.
func (m *Machine) sendPart(owner, via, first int, data []float32, buffer *floats.Buffer) {
	t, chain := m.keeper.Step(), m.keeper.Chain()
	p := &api.Part{RecipeHash: m.job.Hash[:], Step: uint64(t), Chain: chain[:], Plan: m.plan.version, First: uint64(first)}
	m.passUp(m.route(), m.out.Message(&api.Envelope{Body: &api.Envelope_Part{Part: p}}, first, data, buffer), owner, via)
	buffer.Release()
	_ = m.keeper.AddPart(p, data) // an earlier plan may have brought it
}

// newer compares a message's plan with the current one.
func (m *Machine) newer(term, plan uint64) int {
	return slices.Compare([]uint64{term, plan}, []uint64{m.out.Term, m.plan.version})
}

// postpone keeps a message until the next exchange begins.
func (m *Machine) postpone(msg bus.Message) {
	if len(m.addends) < maxEarly && !m.cfg.Mutations.DropAddends {
		msg.Buffer.Retain()
		m.addends = append(m.addends, msg)
	}
}

// addend takes a chunk that this worker adds. Once it has that chunk of all inputs, a relay sends
// the sum to the owner, and an owner sends the mean to all. An addend that has overtaken its plan
// or the gradient before it is kept.
func (m *Machine) addend(msg bus.Message, a *api.Addend) error {
	e, t := &m.exchange, uint64(m.keeper.Step())
	newer := m.newer(msg.Term, a.Plan)
	switch {
	case newer < 0 && !m.cfg.Mutations.AnyPlan:
		return bus.StaleTerm
	case a.Step < t || a.Step > t+state.MaxBufferedGradients:
		return bus.WrongStep
	case newer > 0 || a.Step > t:
		m.postpone(msg)
		return nil
	case string(a.Chain) != string(e.attempt.chain[:]):
		return bus.WrongChain
	case e.layout == nil:
		return bus.Unexpected
	}
	level, owner := wire.Level(e.layout, int(min(a.Source, math.MaxInt32))), int(a.Chunk%e.layout.Owners)
	if e.self < 0 || wire.Adder(e.layout, level, owner) != e.self {
		return bus.Unexpected
	}
	if e.adders[level] == nil {
		e.adders[level] = newAdder(m.keeper, e.layout, level, m.cfg.Mutations)
	}
	sum, first, err := e.adders[level].add(msg)
	if sum == nil {
		return err
	}
	defer sum.Release()
	if level == wire.Top {
		m.sendPart(owner, owner, first, sum.Floats, sum)
	} else {
		m.sendAddend(len(e.layout.Sources)+level, int(a.Chunk), first, sum.Floats, sum)
	}
	return nil
}

// updateAhead uses the time in which the worker only waits for the rest of the gradient.
func (m *Machine) updateAhead() {
	if m.mayUpdateAhead && m.exchange.layout != nil && len(m.computing) == 0 && !m.again && m.keeper.UpdateEarly() {
		m.again = true
		m.out.Add(Continue{})
	}
}
