package worker

import (
	"math"
	"testing"

	"convoy/api"
	"convoy/cluster/bus"
	"convoy/cluster/state"
)

const (
	allReduceVersion = 7
	allReduceChunk   = testFloats / 4
)

func unchanged[T any](T) {}

// allReducePlan lets w1 and w2 compute one half each. w1 owns chunks 0 and 2.
func allReducePlan(change func(*api.Exchange)) Received {
	ev := planFor(1, allReduceVersion, 0, 2)
	ev.GetPlan().Exchange = &api.Exchange{
		Replicas: []string{"r1"}, Workers: []*api.Peer{{Id: "w1", Address: "w1:1"}, {Id: "w2", Address: "w2:1"}},
		Owners: 2, Chunks: 4, Sources: []*api.Share{{High: 2}, {Worker: 1, Low: 2, High: 4}},
	}
	change(ev.GetPlan().Exchange)
	return ev
}

// addendOf is w2's addend for chunk 0 under allReducePlan.
func addendOf(k *state.TrainState, floats int, change func(*api.Addend)) Received {
	chain := k.Chain()
	a := &api.Addend{Step: uint64(k.Step()), Chain: chain[:], Plan: allReduceVersion, Source: 1}
	change(a)
	return from("w2", 1, &api.Envelope{Body: &api.Envelope_Addend{Addend: a}}, make([]float32, floats))
}

// partOf is w2's mean of chunk 1 under allReducePlan.
func partOf(k *state.TrainState, floats int, change func(*api.Part)) Received {
	hash, chain := k.Job().Hash, k.Chain()
	p := &api.Part{RecipeHash: hash[:], Step: uint64(k.Step()), Chain: chain[:], Plan: allReduceVersion, First: allReduceChunk}
	change(p)
	return from("w2", 1, &api.Envelope{Body: &api.Envelope_Part{Part: p}}, make([]float32, floats))
}

// exchangeStory is a sequence of messages, of which a worker refuses at most one.
type exchangeStory struct {
	name     string
	messages []Event
	want     error
}

func exchangeStories(k *state.TrainState) []exchangeStory {
	fine, goodAddend, goodPart := allReducePlan(unchanged), addendOf(k, allReduceChunk, unchanged), partOf(k, allReduceChunk, unchanged)
	plan := func(change func(*api.Exchange)) []Event { return []Event{allReducePlan(change)} }
	addend := func(change func(*api.Addend)) []Event { return []Event{fine, addendOf(k, allReduceChunk, change)} }
	part := func(change func(*api.Part)) []Event { return []Event{fine, partOf(k, allReduceChunk, change)} }
	onlyW2 := allReducePlan(func(x *api.Exchange) { x.Sources = []*api.Share{{Worker: 1, High: 4}} })
	whole := addendOf(k, allReduceChunk, func(a *api.Addend) { a.Source = 0 })
	return []exchangeStory{
		{"fine", []Event{fine, goodAddend, goodPart}, nil},
		{"more owners than workers", plan(func(x *api.Exchange) { x.Owners = 3 }), bus.Malformed},
		{"more chunks than floats", plan(func(x *api.Exchange) { x.Chunks = testFloats + 1 }), bus.Malformed},
		{"a source without a worker", plan(func(x *api.Exchange) { x.Sources[1].Worker = 2 }), bus.Malformed},
		{"a source that is no node", plan(func(x *api.Exchange) { x.Sources[1].High = 5 }), bus.Malformed},
		{"sources that overlap", plan(func(x *api.Exchange) { x.Sources[1].Low = 0 }), bus.Malformed},
		{"a group that is no node", plan(func(x *api.Exchange) { x.Groups = []*api.Group{{High: 3}} }), bus.Malformed},
		{"a source in no group", plan(func(x *api.Exchange) { x.Groups = []*api.Group{{High: 2}} }), bus.Malformed},
		{"a part for an unknown owner to pass on", part(func(p *api.Part) { p.Pass, p.Owner = api.Pass_PASS_TO_OWNER, 9 }), nil},
		{"a burst that is too long", []Event{fine, from("r1", 1, &api.Envelope{Body: &api.Envelope_Gauge{Gauge: &api.Gauge{Last: true, Floats: 1 << 30, MessageFloats: 1}}}, nil)}, bus.Malformed},
		{"a burst of a stranger", []Event{fine, from("w2", 1, &api.Envelope{Body: &api.Envelope_Gauge{Gauge: &api.Gauge{Last: true, MessageFloats: 1}}}, nil)}, bus.WrongSender},
		{"an addend without an exchange", []Event{planFor(1, allReduceVersion, 0, 0), goodAddend}, bus.Unexpected},
		{"an addend of a former plan", addend(func(a *api.Addend) { a.Plan-- }), bus.StaleTerm},
		{"an addend of a former step", addend(func(a *api.Addend) { a.Step-- }), bus.WrongStep},
		{"an addend of a far step", addend(func(a *api.Addend) { a.Step = math.MaxUint64 }), bus.WrongStep},
		{"an addend without a chain", addend(func(a *api.Addend) { a.Chain = nil }), bus.WrongChain},
		{"an addend for another owner", addend(func(a *api.Addend) { a.Chunk = 1 }), bus.Unexpected},
		{"an addend beyond the chunks", addend(func(a *api.Addend) { a.Chunk = 4 }), bus.Malformed},
		{"an addend of another's source", addend(func(a *api.Addend) { a.Source = 0 }), bus.WrongSender},
		{"an addend of no source", addend(func(a *api.Addend) { a.Source = math.MaxUint32 }), bus.WrongSender},
		{"a short addend", []Event{fine, addendOf(k, 1, unchanged)}, bus.Malformed},
		{"a short addend before its plan", []Event{addendOf(k, 1, unchanged), fine}, bus.Malformed},
		{"an addend twice", []Event{fine, goodAddend, goodAddend}, bus.Duplicate},
		{"an addend after its sum", []Event{onlyW2, whole, whole}, bus.Duplicate},
		{"a part without a recipe", part(func(p *api.Part) { p.RecipeHash = nil }), bus.WrongRecipe},
		{"a part without a chain", part(func(p *api.Part) { p.Chain = nil }), bus.WrongChain},
		{"a part of a far step", part(func(p *api.Part) { p.Step = math.MaxUint64 }), bus.WrongStep},
		{"a part of an evaluation", part(func(p *api.Part) { p.Step, p.First = 4, 0 }), bus.Malformed},
		{"a part across the end", part(func(p *api.Part) { p.First = testFloats - allReduceChunk + 1 }), bus.Malformed},
		{"a part far beyond the end", part(func(p *api.Part) { p.First = math.MaxUint64 }), bus.Malformed},
		{"an empty part", []Event{fine, partOf(k, 0, unchanged)}, bus.Malformed},
		{"a part twice", []Event{fine, goodPart, goodPart}, bus.Duplicate},
	}
}

func TestRefusalsInExchanges(t *testing.T) {
	k := leaderKeeper(2)
	for _, s := range exchangeStories(k) {
		checkRefusal(t, s.name, joined(t, k, 0, 0, 0).step(s.messages...), s.want)
	}
}
