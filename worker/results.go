package worker

import (
	"slices"
	"time"

	"convoy/api"
	"convoy/cluster/bus"
	"convoy/cluster/state"
	"convoy/digest"
	"convoy/internal/lists"
	"convoy/internal/numeric/floats"
	"convoy/internal/numeric/tree"
	"convoy/job"
	"convoy/ps/wire"
)

// results are the nodes computed for one step. They are kept until the step's gradient has
// been applied, because the bus may lose them or the leader may change.
type results struct {
	step   int
	done   []*result
	wanted []tree.Node // ranges that the leader has requested in addition to the plan
	// copies are wanted as whole nodes, to be compared with another worker's result.
	copies []tree.Node
}

// result is one node. It is sent from its last chunk to its first, in the order in which
// they are computed.
type result struct {
	Computed
	term         uint64        // the Raft term of the leader that it was sent to; 0 makes sending start over
	sent         int           // chunks sent in this attempt
	acknowledged int           // chunks that the leader has acknowledged in this attempt
	attempt      uint32        // the number of transmissions begun
	reported     attempt       // the all-reduce in which its digest was sent to the leader
	leaves       []digest.Leaf // the digests of the last leaves of Data, from its end
	missed       bool          // the leader has asked for it again
	took         time.Duration // the time from the start of the Compute to this result
	dropped      bool          // see Mutations.DropResults
}

// begin forgets the results of other steps.
func (r *results) begin(step int) {
	for _, d := range r.done {
		d.Buffer.Release()
	}
	*r = results{step: step}
}

// add takes a node, or more of one.
func (r *results) add(c Computed, took time.Duration) {
	if d := r.result(c.Node); d != nil {
		if c.From > d.From || c.Buffer != d.Buffer { // it is computed again
			d.leaves = nil
		}
		d.Computed, d.took = c, took
		return
	}
	r.done = append(r.done, &result{Computed: c, took: took})
	if slices.Contains(r.copies, c.Node) {
		r.prioritise(func(d *result) bool { return d.Node == c.Node })
	}
}

// due returns the nodes to compute: those of the ranges and those that were wanted,
// without the ones that are done or have no examples. They are whole units of
// micro-batches, and none is wider than widest.
func (r *results) due(seq job.Sequence, ranges []tree.Node, unit, widest int) []tree.Node {
	var open []int // the first micro-batches of units
	for _, n := range slices.Concat(ranges, r.wanted) {
		for i := n.Low / unit * unit; n.Low < n.High && i < min(n.High, seq.MicroBatches); i += unit {
			if !slices.ContainsFunc(r.done, func(d *result) bool { return d.Node.Low <= i && i < d.Node.High }) {
				open = append(open, i)
			}
		}
	}
	slices.Sort(open)
	var nodes []tree.Node
	for open = slices.Compact(open); len(open) > 0; {
		run := 1
		for run < len(open) && open[run] == open[0]+run*unit {
			run++
		}
		for _, n := range tree.CoverUpTo(open[0], open[0]+run*unit, widest) {
			if state.ExampleCount(seq, r.step, n.Low, n.High) > 0 {
				nodes = append(nodes, n)
			}
		}
		open = open[run:]
	}
	for _, n := range r.copies {
		if n.High-n.Low <= widest && r.result(n) == nil && !slices.Contains(nodes, n) && state.ExampleCount(seq, r.step, n.Low, n.High) > 0 {
			nodes = append(nodes, n)
		}
	}
	return nodes
}

// result returns the result of exactly this node, or nil.
func (r *results) result(n tree.Node) *result {
	return lists.Find(r.done, func(d *result) bool { return d.Node == n })
}

// wantCopy schedules a node to be computed as a whole, or to be sent again if it is done.
func (r *results) wantCopy(n tree.Node) {
	if r.result(n) != nil {
		r.prioritise(func(d *result) bool { return d.Node == n })
	} else if !slices.Contains(r.copies, n) {
		r.copies = append(r.copies, n)
	}
}

// resend sends results that overlap with a range again. The rest of the range will be computed.
func (r *results) resend(n tree.Node) {
	r.prioritise(func(d *result) bool { return d.Node.Overlaps(n) })
	within := func(a, b tree.Node) bool { return b.Low <= a.Low && a.High <= b.High }
	if slices.ContainsFunc(r.wanted, func(e tree.Node) bool { return within(n, e) }) {
		return
	}
	// No range is kept twice, however often it is wanted.
	r.wanted = append(slices.DeleteFunc(r.wanted, func(e tree.Node) bool { return within(e, n) }), n)
}

// prioritise marks results as missed, and moves them before those that wait for credits.
func (r *results) prioritise(are func(*result) bool) {
	var first, rest []*result
	for _, d := range r.done {
		if are(d) {
			d.missed = true
			first = append(first, d)
		} else {
			rest = append(rest, d)
		}
	}
	r.done = append(first, rest...)
}

// credit notes how many chunks of a result the leader has.
func (r *results) credit(c *api.Credit) error {
	d := r.result(wire.NodeFromProto(c))
	if d == nil || uint64(d.Step) != c.Step {
		return bus.WrongStep
	}
	d.acknowledged = max(d.acknowledged, int(c.Chunks))
	if c.Lost == d.attempt {
		d.term = 0
	}
	return nil
}

// sendResults sends what is new of the results to the processes that add them.
func (m *Machine) sendResults() {
	if m.keeper == nil {
		return
	}
	m.nextExchange()
	switch t := m.keeper.Step(); {
	case m.plan.leader == "" || m.results.step != t || t < m.plan.step:
	case m.exchange.layout == nil:
		m.sendToLeader()
	default:
		m.scatter()
		m.report()
	}
}

// report tells the leader of the nodes that are done, with digests in place of their floats.
func (m *Machine) report() {
	for _, d := range m.results.done {
		d.term = 0 // the leader has dropped its chunks
		if d.hash(); d.From > 0 || d.dropped || d.reported == m.exchange.attempt && !d.missed {
			continue
		}
		d.reported, d.missed, d.dropped = m.exchange.attempt, false, m.cfg.Mutations.DropResults
		leaves := slices.Clone(d.leaves)
		slices.Reverse(leaves)
		sum := digest.OfGradientLeaves(leaves, d.Sums)
		m.sendPartial(d, &api.Partial{Chunks: 1, Digest: sum[:]}, 0, nil, nil)
	}
}

// hash digests the leaves that are final, so that little is left when the node is done.
func (d *result) hash() {
	for i := digest.Leaves(len(d.Data)) - 1 - len(d.leaves); i >= 0 && i*digest.LeafFloats >= d.From; i-- {
		d.leaves = append(d.leaves, digest.LeafOf(digest.LeafAt(d.Data, i)))
	}
}

// sendToLeader sends the leader the chunks that are final and not sent yet, one result after
// the other, a window of chunks ahead of its acknowledgements.
func (m *Machine) sendToLeader() {
	m.probe()
	for _, r := range m.results.done {
		if r.dropped {
			continue
		}
		if r.term != m.out.Term {
			r.term, r.sent, r.acknowledged = m.out.Term, 0, 0
			r.attempt++
		}
		chunks := max(1, state.ChunkCount(len(r.Data), m.cfg.ChunkFloats))
		for ; r.sent < chunks && (r.final(chunks) || m.cfg.Mutations.SendEarly); r.sent++ {
			if r.sent >= r.acknowledged+wire.WindowChunks {
				return
			}
			m.sendChunk(r, chunks)
		}
		r.dropped = m.cfg.Mutations.DropResults && r.sent == chunks
	}
}

// probe answers for the results that the leader misses. Their chunks may only wait in a
// queue, so a probe follows them, and they are sent again only if it finds some lost.
func (m *Machine) probe() {
	for _, d := range m.results.done {
		switch {
		case !d.missed || d.term != m.out.Term || d.sent == 0:
		case len(d.Data) == 0 || m.cfg.Mutations.NoProbe: // it is as short as a probe
			d.term = 0
		default:
			m.out.Send(bus.ReplicaInbox(m.cfg.Cluster, m.plan.leader), &api.Envelope{Body: &api.Envelope_Probe{Probe: &api.Probe{
				Step: uint64(d.Step), Low: uint32(d.Node.Low), High: uint32(d.Node.High), Sent: uint32(d.sent), Attempt: d.attempt,
			}}})
		}
		d.missed = false
	}
}

// final reports whether the next chunk is final.
func (d *result) final(chunks int) bool {
	return state.Begin(len(d.Data), chunks, chunks-1-d.sent) >= d.From
}

// sendChunk sends the next chunk. The last one has the first floats of the vector, and the
// loss and the counts.
func (m *Machine) sendChunk(d *result, chunks int) {
	i := chunks - 1 - d.sent
	low, high := state.ChunkRange(len(d.Data), chunks, i)
	m.sendPartial(d, &api.Partial{Chunk: uint32(i), Chunks: uint32(chunks)}, low, d.Data[low:high], d.Buffer)
}

// sendPartial completes p with what all messages of a result say, and sends it to the leader.
func (m *Machine) sendPartial(d *result, p *api.Partial, first int, data []float32, buffer *floats.Buffer) {
	chain := m.keeper.Chain()
	p.RecipeHash, p.Step, p.Chain = m.job.Hash[:], uint64(d.Step), chain[:]
	p.Low, p.High, p.ComputeNanos = uint32(d.Node.Low), uint32(d.Node.High), uint64(d.took)
	p.DataNanos = uint64(min(d.Waited, d.took))
	p.LossSum, p.Correct, p.Top5, p.Examples = d.Sums.Loss, uint32(d.Sums.Correct), uint32(d.Sums.Top5), uint32(d.Sums.Examples)
	p.Answers = len(data) > 0 && m.keeper.Job().Sequence.At(d.Step).Evaluation
	m.out.SendFloats(bus.ReplicaInbox(m.cfg.Cluster, m.plan.leader), &api.Envelope{Body: &api.Envelope_Partial{Partial: p}}, first, data, buffer)
}
