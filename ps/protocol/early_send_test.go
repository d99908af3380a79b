package protocol

import (
	"testing"

	"convoy/api"
	"convoy/internal/cluster/bus"
	"convoy/internal/cluster/state"
	"convoy/internal/numeric/tree"
	"convoy/test/toyjob"
)

// underWay is a worker's result in chunks of 10 floats, in the order of backward.
func underWay(m *Machine, id string, n tree.Node) (events []MessageReceived) {
	k := m.trainState
	data, sums := toyjob.Partial(m.job, k.Step(), n, k.State().Params)
	chain, chunks := k.ChainHash(), state.ChunkCount(len(data), 10)
	for i := chunks - 1; i >= 0; i-- {
		low, high := state.ChunkRange(len(data), chunks, i)
		p := &api.Partial{
			RecipeHash: m.job.RecipeHash[:], Step: uint64(k.Step()), Chain: chain[:],
			Low: uint32(n.Low), High: uint32(n.High), Chunk: uint32(i), Chunks: uint32(chunks),
		}
		if i == 0 {
			p.LossSum, p.Correct, p.Top5, p.Examples = sums.Loss, uint32(sums.Correct), uint32(sums.Top5), uint32(sums.Examples)
		}
		e := &api.Envelope{From: id, Job: toyjob.ID, Term: 1, Body: &api.Envelope_Partial{Partial: p}}
		events = append(events, MessageReceived{bus.Message{Envelope: e, Data: data[low:high]}})
	}
	return events
}

// A gradient is sent while workers still compute its beginning, and fits the row that
// closes it.
func TestPublishPart(t *testing.T) {
	m := leadingOn(t, toyjob.Recipe(4), 10)
	c := m.trainState.Snapshot()
	follower := state.NewTrainState(m.job, c.State, c.Step, c.ChainHash)
	for i, ev := range underWay(m, "w1", tree.Node{Low: 0, High: 4}) {
		rows := 0
		for _, a := range m.Step(m.out.Now, ev) {
			s, ok := a.(Send)
			if g := s.Message.GetGradient(); ok && g != nil {
				if _, err := follower.AddChunk(g, s.Message.Data); err != nil || int(g.Chunk) != 3-i {
					t.Errorf("chunk %d after %d of the worker's: %v", g.Chunk, i+1, err)
				}
				if g.Row != nil {
					rows++
				}
			}
		}
		if (rows == 1) != (i == 3) {
			t.Errorf("%d rows after %d chunks of 4", rows, i+1)
		}
	}
	if g, err := follower.NextGradient(); g == nil || err != nil {
		t.Errorf("the parts are no gradient: %v", err)
	}
}

// Part of a gradient is dropped if the leader gets past its step in another way.
func TestPartIsGivenUp(t *testing.T) {
	m := leadingOn(t, toyjob.Recipe(4), 10)
	events := underWay(m, "w1", tree.Node{Low: 0, High: 4})
	m.Step(m.out.Now, events[0])
	if f := m.leader.broadcast; len(f.queue) != 1 || f.uncomputedChunkCount != 3 || f.sentChunkCount != 1 {
		t.Fatalf("%d chunks of %d gradients are out, %d are open", f.sentChunkCount, len(f.queue), f.uncomputedChunkCount)
	}
	m.trainState.Apply(toyGradient(m, 4))
	next := toyGradient(m, 4)
	m.leader.broadcast.enqueue(next, m.leader)
	if f := m.leader.broadcast; len(f.queue) != 0 || f.uncomputedChunkCount != 0 {
		t.Errorf("%d gradients are on their way, %d chunks open", len(f.queue), f.uncomputedChunkCount)
	}
}
