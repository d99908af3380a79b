package worker

import (
	"fmt"
	"slices"

	"convoy/api"
	"convoy/cluster/bus"
	"convoy/cluster/bus/mesh"
	"convoy/cluster/state"
	"convoy/digest"
	"convoy/internal/numeric/floats"
	"convoy/internal/numeric/tree"
	"convoy/ps/wire"
)

// exchange is a worker's part in the sums of one step under one plan: a reduce-scatter and
// an all-gather. Under another plan it begins again, from the results that workers keep.
type exchange struct {
	attempt   attempt
	layout    *api.Exchange // the layout of the all-reduce; nil if the leader sums the partials
	self      int           // among the plan's workers, or −1
	receivers []string      // inboxes of all other processes
	partials  []ownPartial  // the nodes that this worker contributes
	owner     owner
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

// peers returns the processes to which a plan's workers connect.
func peers(cluster string, x *api.Exchange) (all []mesh.Peer) {
	for _, id := range x.GetReplicas() {
		all = append(all, mesh.Peer{Name: bus.ReplicaIn(cluster, id)})
	}
	for _, w := range x.GetWorkers() {
		all = append(all, mesh.Peer{Name: bus.WorkerIn(cluster, w.Id), Address: w.Address})
	}
	return all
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
	for _, s := range x.Sources {
		n := wire.Node(s)
		if int(s.Worker) >= len(x.Workers) || !n.Valid(microBatches) || n.Low < end {
			return fmt.Errorf("worker %d of %d is the source of %v, after micro-batch %d", s.Worker, len(x.Workers), n, end)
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
			m.out.Do(bus.Refused{Kind: "plan", From: m.plan.leader, Err: err})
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
	e.layout, e.owner = x, newOwner(m.keeper, x, m.cfg.Rules)
	e.self = slices.IndexFunc(x.Workers, func(p *api.Peer) bool { return p.Id == m.cfg.Self })
	own := bus.WorkerIn(m.cfg.Cluster, m.cfg.Self)
	for _, p := range m.peers {
		if p.Name != own {
			e.receivers = append(e.receivers, p.Name)
		}
	}
	for i, s := range x.Sources {
		if int(s.Worker) == e.self {
			e.partials = append(e.partials, ownPartial{index: i, node: wire.Node(s), unsent: int(x.Chunks)})
		}
	}
}

// scatter is the sending half of the reduce-scatter. It sends the finished parts of this
// worker's partials: rows of factors to all peers, and each chunk of the sums to its owner.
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
			m.sendRows(d)
		}
		for ; s.unsent > 0; s.unsent-- {
			low, high := wire.Chunk(e.layout, sums, s.unsent-1)
			if low < d.From && !m.cfg.Rules.SendEarly {
				break
			}
			if low < high {
				m.sendAddend(s.index, s.unsent-1, low, d.Data[low:high], d.Buffer)
			}
		}
	}
}

// sendRows sends a node's rows of factors, which are concatenated, not summed.
func (m *Machine) sendRows(d *result) {
	form, before := m.keeper.Form(), 0
	if d.Node.Low > 0 {
		before = state.Examples(m.job.Sequence, d.Step, 0, d.Node.Low)
	}
	first := form.Len(before)
	for part := range slices.Chunk(form.Rows(d.Data), state.DirectChunkFloats(m.cfg.ChunkFloats)) {
		m.sendPart(first, part, d.Buffer)
		first += len(part)
	}
}

func (m *Machine) sendAddend(source, chunk, first int, data []float32, buffer *floats.Buffer) {
	e, chain := &m.exchange, m.keeper.Chain()
	msg := m.out.Message(&api.Envelope{Body: &api.Envelope_Addend{Addend: &api.Addend{
		Step: uint64(m.keeper.Step()), Chain: chain[:], Plan: m.plan.version, Source: uint32(source), Chunk: uint32(chunk),
	}}}, first, data, buffer)
	if to := chunk % int(e.layout.Owners); to != e.self {
		m.out.Do(SendDirect{m.keeper.Step(), []string{bus.WorkerIn(m.cfg.Cluster, e.layout.Workers[to].Id)}, msg})
		return
	}
	m.received(msg)
	buffer.Release()
}

// sendPart gives elements of the step's gradient to all processes, including this one.
func (m *Machine) sendPart(first int, data []float32, buffer *floats.Buffer) {
	t, chain := m.keeper.Step(), m.keeper.Chain()
	p := &api.Part{RecipeHash: m.job.Hash[:], Step: uint64(t), Chain: chain[:], Plan: m.plan.version, First: uint64(first)}
	m.out.Do(SendDirect{t, m.exchange.receivers, m.out.Message(&api.Envelope{Body: &api.Envelope_Part{Part: p}}, first, data, buffer)})
	_ = m.keeper.AddPart(p, data) // an earlier plan may have brought it
}

// addend takes a chunk that this worker owns, and sends the mean once all sources have sent
// theirs. An addend that has overtaken its plan or the gradient before it is kept.
func (m *Machine) addend(msg bus.Message, a *api.Addend) error {
	e, t := &m.exchange, uint64(m.keeper.Step())
	newer := slices.Compare([]uint64{msg.Term, a.Plan}, []uint64{m.out.Term, m.plan.version})
	switch {
	case newer < 0 && !m.cfg.Rules.AnyPlan:
		return bus.OldTerm
	case a.Step < t || a.Step > t+state.MaxAhead:
		return bus.OtherStep
	case newer > 0 || a.Step > t:
		if len(m.addends) < maxEarly && !m.cfg.Rules.DropAddends {
			msg.Buffer.Retain()
			m.addends = append(m.addends, msg)
		}
		return nil
	case string(a.Chain) != string(e.attempt.chain[:]):
		return bus.OtherChain
	case e.layout == nil || int(a.Chunk%e.layout.Owners) != e.self:
		return bus.Unexpected
	}
	mean, first, err := e.owner.add(msg)
	if mean != nil {
		m.sendPart(first, mean.Floats, mean)
		mean.Release()
	}
	return err
}

// updateAhead uses the time in which the worker only waits for the rest of the gradient.
func (m *Machine) updateAhead() {
	if m.mayUpdateAhead && m.exchange.layout != nil && len(m.computing) == 0 && !m.again && m.keeper.UpdateAhead() {
		m.again = true
		m.out.Do(Again{})
	}
}
