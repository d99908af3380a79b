package worker

import (
	"math"
	"testing"

	"convoy/api"
	"convoy/internal/cluster/bus"
	"convoy/internal/cluster/state"
)

const (
	allReduceVersion = 7
	allReduceChunk   = testFloats / 4
)

func unchanged[T any](T) {}

// allReducePlan lets w1 and w2 compute one half each. w1 owns chunks 0 and 2.
func allReducePlan(change func(*api.Exchange)) MessageReceived {
	ev := planFor(1, allReduceVersion, 0, 2)
	ev.GetPlan().Exchange = &api.Exchange{
		Replicas: []string{"r1"}, Workers: []*api.Peer{{Id: "w1", Address: "w1:1"}, {Id: "w2", Address: "w2:1"}},
		Owners: 2, Chunks: 4, Sources: []*api.Share{{High: 2}, {Worker: 1, Low: 2, High: 4}},
	}
	change(ev.GetPlan().Exchange)
	return ev
}

// addendOf is w2's addend for chunk 0 under allReducePlan.
func addendOf(ts *state.TrainState, floats int, change func(*api.Addend)) MessageReceived {
	chain := ts.ChainHash()
	header := &api.Addend{Step: uint64(ts.Step()), Chain: chain[:], Plan: allReduceVersion, Source: 1}
	change(header)
	return from("w2", 1, &api.Envelope{Body: &api.Envelope_Addend{Addend: header}}, make([]float32, floats))
}

// partOf is w2's mean of chunk 1 under allReducePlan.
func partOf(ts *state.TrainState, floats int, change func(*api.Part)) MessageReceived {
	hash, chain := ts.Job().RecipeHash, ts.ChainHash()
	p := &api.Part{RecipeHash: hash[:], Step: uint64(ts.Step()), Chain: chain[:], Plan: allReduceVersion, First: allReduceChunk}
	change(p)
	return from("w2", 1, &api.Envelope{Body: &api.Envelope_Part{Part: p}}, make([]float32, floats))
}

// allReduceStory is a sequence of messages, of which a worker refuses at most one.
type allReduceStory struct {
	name     string
	messages []Event
	want     error
}

func allReduceStories(ts *state.TrainState) []allReduceStory {
	fine, goodAddend, goodPart := allReducePlan(unchanged), addendOf(ts, allReduceChunk, unchanged), partOf(ts, allReduceChunk, unchanged)
	plan := func(change func(*api.Exchange)) []Event { return []Event{allReducePlan(change)} }
	addend := func(change func(*api.Addend)) []Event { return []Event{fine, addendOf(ts, allReduceChunk, change)} }
	part := func(change func(*api.Part)) []Event { return []Event{fine, partOf(ts, allReduceChunk, change)} }
	onlyW2 := allReducePlan(func(layout *api.Exchange) { layout.Sources = []*api.Share{{Worker: 1, High: 4}} })
	whole := addendOf(ts, allReduceChunk, func(header *api.Addend) { header.Source = 0 })
	return []allReduceStory{
		{"fine", []Event{fine, goodAddend, goodPart}, nil},
		{"more owners than workers", plan(func(layout *api.Exchange) { layout.Owners = 3 }), bus.Malformed},
		{"more chunks than floats", plan(func(layout *api.Exchange) { layout.Chunks = testFloats + 1 }), bus.Malformed},
		{"a source without a worker", plan(func(layout *api.Exchange) { layout.Sources[1].Worker = 2 }), bus.Malformed},
		{"a source that is no node", plan(func(layout *api.Exchange) { layout.Sources[1].High = 5 }), bus.Malformed},
		{"sources that overlap", plan(func(layout *api.Exchange) { layout.Sources[1].Low = 0 }), bus.Malformed},
		{"a group that is no node", plan(func(layout *api.Exchange) { layout.Groups = []*api.Group{{High: 3}} }), bus.Malformed},
		{"a source in no group", plan(func(layout *api.Exchange) { layout.Groups = []*api.Group{{High: 2}} }), bus.Malformed},
		{"a part for an unknown owner to pass on", part(func(p *api.Part) { p.Pass, p.Owner = api.Pass_PASS_TO_OWNER, 9 }), nil},
		{"a burst that is too long", []Event{fine, from("r1", 1, &api.Envelope{Body: &api.Envelope_Gauge{Gauge: &api.Gauge{Last: true, Floats: 1 << 30, MessageFloats: 1}}}, nil)}, bus.Malformed},
		{"a burst of a stranger", []Event{fine, from("w2", 1, &api.Envelope{Body: &api.Envelope_Gauge{Gauge: &api.Gauge{Last: true, MessageFloats: 1}}}, nil)}, bus.WrongSender},
		{"an addend without an exchange", []Event{planFor(1, allReduceVersion, 0, 0), goodAddend}, bus.UnexpectedKind},
		{"an addend of a former plan", addend(func(header *api.Addend) { header.Plan-- }), bus.WrongTermOrPlan},
		{"an addend of a former step", addend(func(header *api.Addend) { header.Step-- }), bus.WrongStep},
		{"an addend of a far step", addend(func(header *api.Addend) { header.Step = math.MaxUint64 }), bus.WrongStep},
		{"an addend without a chain", addend(func(header *api.Addend) { header.Chain = nil }), bus.WrongChainHash},
		{"an addend for another owner", addend(func(header *api.Addend) { header.Chunk = 1 }), bus.UnexpectedKind},
		{"an addend beyond the chunks", addend(func(header *api.Addend) { header.Chunk = 4 }), bus.Malformed},
		{"an addend of another's source", addend(func(header *api.Addend) { header.Source = 0 }), bus.WrongSender},
		{"an addend of no source", addend(func(header *api.Addend) { header.Source = math.MaxUint32 }), bus.WrongSender},
		{"a short addend", []Event{fine, addendOf(ts, 1, unchanged)}, bus.Malformed},
		{"a short addend before its plan", []Event{addendOf(ts, 1, unchanged), fine}, bus.Malformed},
		{"an addend twice", []Event{fine, goodAddend, goodAddend}, bus.DuplicateOrUnneeded},
		{"an addend after its sum", []Event{onlyW2, whole, whole}, bus.DuplicateOrUnneeded},
		{"a part without a recipe", part(func(p *api.Part) { p.RecipeHash = nil }), bus.WrongRecipe},
		{"a part without a chain", part(func(p *api.Part) { p.Chain = nil }), bus.WrongChainHash},
		{"a part of a far step", part(func(p *api.Part) { p.Step = math.MaxUint64 }), bus.WrongStep},
		{"a part of an evaluation", part(func(p *api.Part) { p.Step, p.First = 4, 0 }), bus.Malformed},
		{"a part across the end", part(func(p *api.Part) { p.First = testFloats - allReduceChunk + 1 }), bus.Malformed},
		{"a part far beyond the end", part(func(p *api.Part) { p.First = math.MaxUint64 }), bus.Malformed},
		{"an empty part", []Event{fine, partOf(ts, 0, unchanged)}, bus.Malformed},
		{"a part twice", []Event{fine, goodPart, goodPart}, bus.DuplicateOrUnneeded},
	}
}

func TestRefusalsInExchanges(t *testing.T) {
	ts := leaderState(2)
	for _, s := range allReduceStories(ts) {
		checkRejection(t, s.name, joined(t, ts, 0, 0, 0).step(s.messages...), s.want)
	}
}
