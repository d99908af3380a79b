package protocol

import (
	"testing"
	"time"

	"convoy/api"
	"convoy/internal/cluster/bus"
	"convoy/internal/cluster/state"
	"convoy/ps/wire"
	"convoy/test/toyjob"
)

// A gradient that the bus is bringing is not fetched, however slow it is. A lost one is.
func TestNoRepairOfWhatArrives(t *testing.T) {
	m := leading(t, 1)
	now := wire.TickInterval
	m.Step(now, BecameFollower{Term: 2, Leader: "r2"})
	from := func(e *api.Envelope, data []float32) []Action {
		e.Term, e.Job, e.From = 2, toyjob.ID, "r2"
		return m.Step(now, MessageReceived{bus.Message{Envelope: e, Data: data}})
	}
	const chunks = 8
	g := toyGradient(m, chunks)
	head := func() {
		from(&api.Envelope{Body: &api.Envelope_Head{Head: &api.Head{RecipeHash: g.LedgerRow.RecipeHash, Leader: "r2", Step: g.LedgerRow.Step + 1}}}, nil)
	}
	for i := range chunks - 1 {
		head()
		low, high := state.ChunkRange(len(g.Data), chunks, i)
		from(&api.Envelope{Body: &api.Envelope_Gradient{Gradient: &api.Gradient{
			RecipeHash: g.LedgerRow.RecipeHash, Step: g.LedgerRow.Step, Chunk: uint32(i), Chunks: chunks,
		}}}, g.Data[low:high])
		for range wire.MissingGradientFetchDelay / wire.TickInterval {
			now += wire.TickInterval
			if fetches := asked[FetchGradient](m.Step(now, Tick{})); len(fetches) != 0 {
				t.Fatalf("fetches the gradient after chunk %d", i)
			}
		}
	}
	head()
	var fetches []FetchGradient
	for end := now + time.Second; now < end; now += wire.TickInterval {
		fetches = append(fetches, asked[FetchGradient](m.Step(now, Tick{}))...)
	}
	if len(fetches) != 1 || fetches[0].From != "r2" {
		t.Errorf("fetches %v, want the gradient of which a chunk is missing, from r2", fetches)
	}
}

// asked returns the actions of one type.
func asked[T Action](actions []Action) (all []T) {
	for _, a := range actions {
		if a, ok := a.(T); ok {
			all = append(all, a)
		}
	}
	return all
}
