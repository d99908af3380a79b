package protocol

import (
	"errors"
	"slices"
	"testing"
	"time"

	"convoy/api"
	"convoy/digest"
	"convoy/internal/cluster/bus"
	"convoy/internal/cluster/state"
	"convoy/internal/numeric/tree"
	"convoy/ps/wire"
	"convoy/test/toyjob"
)

// sent is a message of a worker or replica for the job.
func sent(from string, e *api.Envelope, data []float32) bus.Message {
	e.From, e.Job, e.Term = from, toyjob.ID, 1
	return bus.Message{Envelope: e, Data: data}
}

// partialFrom is a worker's result of a node at the machine's step.
func partialFrom(id string, k *state.TrainState, n tree.Node) bus.Message {
	hash, chain := k.Job().RecipeHash, k.ChainHash()
	data, sums := toyjob.Partial(k.Job(), k.Step(), n, k.State().Params)
	return sent(id, &api.Envelope{Body: &api.Envelope_Partial{Partial: &api.Partial{
		RecipeHash: hash[:], Step: uint64(k.Step()), Chain: chain[:], Low: uint32(n.Low), High: uint32(n.High), Chunks: 1,
		LossSum: sums.Loss, Correct: uint32(sums.Correct), Top5: uint32(sums.Top5), Examples: uint32(sums.Examples),
	}}}, data)
}

// TestRefusals: a leader gives the reason why a message is of no use.
func TestRefusals(t *testing.T) {
	root := tree.Node{Low: 0, High: 4}
	partial := func(change func(m *bus.Message, p *api.Partial)) func(*state.TrainState) bus.Message {
		return func(k *state.TrainState) bus.Message {
			m := partialFrom("w1", k, root)
			change(&m, m.GetPartial())
			return m
		}
	}
	hello := func(h *api.Hello) func(*state.TrainState) bus.Message {
		return func(*state.TrainState) bus.Message {
			return sent("w9", &api.Envelope{Body: &api.Envelope_Hello{Hello: h}}, nil)
		}
	}
	ack := func(a *api.Ack) func(*state.TrainState) bus.Message {
		return func(*state.TrainState) bus.Message { return AckEvent(a).Message }
	}
	head := func(h *api.Head) func(*state.TrainState) bus.Message {
		return func(*state.TrainState) bus.Message {
			return sent(h.Leader, &api.Envelope{Body: &api.Envelope_Head{Head: h}}, nil)
		}
	}
	for name, c := range map[string]struct {
		message func(*state.TrainState) bus.Message
		want    error
	}{
		"fine":               {partial(func(*bus.Message, *api.Partial) {}), nil},
		"another job":        {partial(func(m *bus.Message, _ *api.Partial) { m.Job = "other" }), bus.WrongJob},
		"another recipe":     {partial(func(_ *bus.Message, p *api.Partial) { p.RecipeHash = nil }), bus.WrongRecipe},
		"an earlier step":    {partial(func(_ *bus.Message, p *api.Partial) { p.Step += 1 << 32 }), bus.WrongStep},
		"another state":      {partial(func(_ *bus.Message, p *api.Partial) { p.Chain = p.Chain[1:] }), bus.WrongChainHash},
		"no worker":          {partial(func(m *bus.Message, _ *api.Partial) { m.From = "w2" }), bus.WrongSender},
		"no node":            {partial(func(_ *bus.Message, p *api.Partial) { p.Low = 1 }), bus.Malformed},
		"too few floats":     {partial(func(m *bus.Message, _ *api.Partial) { m.Data = m.Data[1:] }), bus.Malformed},
		"a long hello":       {hello(&api.Hello{Problem: string(make([]byte, wire.MaxErrorTextBytes+1))}), bus.Malformed},
		"no coordinator":     {ack(&api.Ack{Job: toyjob.ID, Replica: "r4"}), bus.WrongSender},
		"a later term":       {ack(&api.Ack{Job: toyjob.ID, Replica: "r2", Term: 2}), bus.WrongTermOrPlan},
		"a step that is not": {ack(&api.Ack{Job: toyjob.ID, Replica: "r2", Received: 1 << 63}), bus.WrongStep},
		"a strange leader":   {head(&api.Head{Leader: "r4"}), bus.WrongSender},
		"a plan": {func(*state.TrainState) bus.Message {
			return sent("r2", &api.Envelope{Body: &api.Envelope_Plan{Plan: &api.Plan{}}}, nil)
		}, bus.UnexpectedKind},
	} {
		m := leading(t, 0)
		got := refusals(m.Step(wire.TickInterval, MessageReceived{c.message(m.TrainState())}))
		if (c.want == nil) != (len(got) == 0) || (len(got) > 0 && (len(got) > 1 || got[0].Reason() != c.want)) {
			t.Errorf("%s: refused as %v, want %v", name, got, c.want)
		}
	}
	m := leading(t, 0)
	twice := MessageReceived{partialFrom("w1", m.TrainState(), tree.Node{Low: 0, High: 2})}
	m.Step(wire.TickInterval, twice)
	if got := refusals(m.Step(wire.TickInterval, twice)); len(got) != 1 || !errors.Is(got[0].Err, bus.DuplicateOrUnneeded) {
		t.Errorf("the same again: refused as %v", got)
	}
}

func refusals(actions []Action) (all []bus.Rejection) {
	for _, a := range actions {
		if r, ok := a.(bus.Rejection); ok {
			all = append(all, r)
		}
	}
	return all
}

// FuzzMachine: no sequence of messages makes a leader or a follower panic, or use memory
// without bound.
func FuzzMachine(f *testing.F) {
	recipe := toyjob.Recipe(4)
	j := state.NewJob(toyjob.ID, recipe)
	k := state.NewTrainState(j, toyjob.Initial(j), 0, simTruth(recipe, 0)[0].chain)
	hash := j.RecipeHash
	whole := partialFrom("w1", k, tree.Node{Low: 0, High: 4})
	sums := whole.GetPartial()
	g := &state.Gradient{Data: slices.Clone(whole.Data)}
	g.LedgerRow, _ = k.AverageGradient(g.Data, nil, digest.Sums{Loss: sums.LossSum, Correct: int(sums.Correct), Top5: int(sums.Top5), Examples: int(sums.Examples)})
	g.LedgerRow.Chunks = 1
	gradient := []bus.Message{
		sent("r2", &api.Envelope{Body: &api.Envelope_Gradient{Gradient: &api.Gradient{RecipeHash: hash[:], Chunks: 1}}}, g.Data),
		sent("r2", &api.Envelope{Body: &api.Envelope_Row{Row: g.LedgerRow}}, nil),
	}
	others := []bus.Message{
		hello("w2", 0).Message,
		AckEvent(&api.Ack{Job: toyjob.ID, Replica: "r2", Term: 1, Received: 1, Applied: 1, CheckpointStep: 1, CheckpointSha256: hash[:]}).Message,
		sent("r2", &api.Envelope{Body: &api.Envelope_Head{Head: &api.Head{RecipeHash: hash[:], Leader: "r2", Step: 1, Quarantined: []*api.Quarantined{{Worker: "w1"}}}}}, nil),
		sent("r2", &api.Envelope{Body: &api.Envelope_Credit{Credit: &api.Credit{Chunks: 8}}}, nil),
	}
	f.Add(toyjob.EncodeMessages(whole), true)
	f.Add(toyjob.EncodeMessages(partialFrom("w1", k, tree.Node{Low: 0, High: 2}), partialFrom("w2", k, tree.Node{Low: 2, High: 4})), true)
	f.Add(toyjob.EncodeMessages(gradient...), false)
	f.Add(toyjob.EncodeMessages(gradient...), true)
	f.Add(toyjob.EncodeMessages(others...), true)
	f.Add(toyjob.EncodeMessages(others...), false)
	f.Fuzz(func(t *testing.T, stream []byte, leads bool) {
		m := leading(t, 16)
		if !leads {
			m.Step(wire.TickInterval, BecameFollower{Term: 1, Leader: "r2"})
		}
		now := time.Duration(0)
		for _, msg := range toyjob.DecodeMessages(stream) {
			now += 3 * wire.TickInterval
			settle(m, now, MessageReceived{msg})
			settle(m, now, Tick{})
		}
		checkBounds(t, m)
	})
}

// settle takes an event and those that the machine asks for.
func settle(m *Machine, now time.Duration, ev Event) {
	for ev != nil {
		actions := m.Step(now, ev)
		ev = nil
		for _, a := range actions {
			if _, again := a.(Continue); again {
				ev = a
			}
		}
	}
}

func checkBounds(t *testing.T, m *Machine) {
	t.Helper()
	if len(m.workers) > maxTrackedWorkers || len(m.cfg.Quarantined) > maxTrackedWorkers {
		t.Errorf("%d workers, %d quarantined", len(m.workers), len(m.cfg.Quarantined))
	}
	if m.leader == nil {
		return
	}
	if c := m.leader.results; c != nil {
		if most := (len(m.workers) + 1) * 2 * m.job.Recipe.MicroBatches; len(c.partlyReceived)+len(c.redundantCopies)+len(c.accepted) > most {
			t.Errorf("%d parts, %d copies and %d nodes of %d workers", len(c.partlyReceived), len(c.redundantCopies), len(c.accepted), len(m.workers))
		}
	}
	if n := len(m.leader.proposer.checkpointHashesByStep); n > m.job.StepSequence.Len() {
		t.Errorf("checkpoints of %d steps", n)
	}
}

// The number of quarantined workers that a follower learns of is bounded.
func TestQuarantinesAreBounded(t *testing.T) {
	m := leading(t, 0)
	m.Step(wire.TickInterval, BecameFollower{Term: 1, Leader: "r2"})
	var all []*api.Quarantined
	for i := range 2 * maxTrackedWorkers {
		all = append(all, &api.Quarantined{Worker: time.Duration(i).String()})
	}
	m.Step(wire.TickInterval, MessageReceived{sent("r2", &api.Envelope{Body: &api.Envelope_Head{Head: &api.Head{Leader: "r2", Quarantined: all}}}, nil)})
	checkBounds(t, m)
}
