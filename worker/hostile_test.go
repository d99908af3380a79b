package worker

import (
	"errors"
	"strings"
	"testing"
	"unicode/utf8"

	"convoy/api"
	"convoy/digest"
	"convoy/internal/cluster/bus"
	"convoy/internal/cluster/state"
	"convoy/internal/numeric/tree"
	"convoy/ps/wire"
	"convoy/test/toyjob"
)

// TestRefusals: a worker gives the reason why a message is of no use.
func TestRefusals(t *testing.T) {
	ts := leaderState(2)
	hash := ts.Job().RecipeHash
	other := func(job string, ev MessageReceived) MessageReceived { ev.Job = job; return ev }
	want := func(request *api.Want) MessageReceived {
		return from("r1", 1, &api.Envelope{Body: &api.Envelope_Want{Want: request}}, nil)
	}
	far := leaderHeartbeat(ts)
	far.GetHead().Step = 1 << 63
	short := broadcast(gradientOf(ts))[0].(MessageReceived)
	short.Data = short.Data[1:]
	for name, c := range map[string]struct {
		message MessageReceived
		want    error
	}{
		"fine":                   {leaderHeartbeat(ts), nil},
		"a former leader's plan": {planFor(0, 9, 0, 4), bus.WrongTermOrPlan},
		"a former plan":          {planFor(1, 6, 0, 4), bus.WrongTermOrPlan},
		"another job's":          {other("job-0", planFor(1, 6, 0, 4)), bus.WrongTermOrPlan},
		"another job":            {other("job-0", leaderHeartbeat(ts)), bus.WrongJob},
		"another recipe":         {from("r1", 1, &api.Envelope{Body: &api.Envelope_Row{Row: &api.StepRow{Step: 2}}}, nil), bus.WrongRecipe},
		"a step that is done": {
			from("r1", 1, &api.Envelope{Body: &api.Envelope_Row{Row: &api.StepRow{RecipeHash: hash[:], Step: 1}}}, nil), bus.WrongStep,
		},
		"a step that is not": {far, bus.WrongStep},
		"too few floats":     {short, bus.Malformed},
		"no micro-batches":   {want(&api.Want{Step: 2, Low: 3, High: 3}), bus.Malformed},
		"of an earlier step": {want(&api.Want{Step: 1, High: 4}), bus.WrongStep},
		"a receipt":          {from("r1", 1, &api.Envelope{Body: &api.Envelope_Ack{Ack: &api.Ack{}}}, nil), bus.UnexpectedKind},
	} {
		d := joined(t, ts, 0, 0, 0)
		d.step(planFor(1, 7, 0, 0))
		checkRejection(t, name, d.step(c.message), c.want)
	}
}

// checkRejection requires exactly one refusal with that reason, or none for nil.
func checkRejection(t *testing.T, name string, actions []Action, want error) {
	t.Helper()
	got := asked[bus.Rejection](actions)
	if (want == nil) != (len(got) == 0) || (len(got) > 0 && (len(got) > 1 || got[0].Reason() != want)) {
		t.Errorf("%s: refused as %v, want %v", name, got, want)
	}
}

// TestProblemsAreCut: a problem is cut to what a hello may hold.
func TestProblemsAreCut(t *testing.T) {
	d := newDriver(t, 0)
	d.step(planFor(1, 1, 0, 2), JobPrepared{JobID: testID, Err: errors.New(strings.Repeat("ä", wire.MaxErrorTextBytes))})
	d.now += heartbeatInterval
	sent := asked[Send](d.step(Tick{}))
	if len(sent) == 0 {
		t.Fatal("no hello")
	}
	if n := len(sent[0].Message.GetHello().GetProblem()); n < wire.MaxErrorTextBytes-1 || n > wire.MaxErrorTextBytes || !utf8.ValidString(d.m.jobBlockedReason) {
		t.Errorf("a problem of %d bytes", n)
	}
}

// TestWantsAreBounded: no range is kept twice, however often it is wanted.
func TestWantsAreBounded(t *testing.T) {
	var r stepResults
	for range 3 {
		for width := 1; width <= 8; width++ {
			for low := 0; low+width <= 8; low++ {
				r.handleMicroBatchRequest(tree.Node{Low: low, High: low + width})
			}
		}
	}
	if len(r.requestedRanges) != 1 || r.requestedRanges[0] != (tree.Node{Low: 0, High: 8}) {
		t.Errorf("%v are kept", r.requestedRanges)
	}
}

// FuzzMachine: no sequence of messages makes a worker panic or use memory without bound,
// before it has joined a job or after.
func FuzzMachine(f *testing.F) {
	ts := leaderState(2)
	hash := ts.Job().RecipeHash
	messages := func(events ...Event) (all []bus.Message) {
		for _, ev := range events {
			all = append(all, ev.(MessageReceived).Message)
		}
		return all
	}
	for _, late := range []bool{false, true} {
		for _, s := range allReduceStories(ts) {
			f.Add(toyjob.EncodeMessages(messages(s.messages...)...), late)
		}
		f.Add(toyjob.EncodeMessages(messages(broadcast(gradientOf(ts))...)...), late)
		f.Add(toyjob.EncodeMessages(messages(planFor(1, 2, 0, 4), leaderHeartbeat(ts), planFor(1, 3, 2, 3), other(planFor(2, 1, 0, 1)))...), late)
		f.Add(toyjob.EncodeMessages(messages(
			from("r1", 1, &api.Envelope{Body: &api.Envelope_Want{Want: &api.Want{Step: 2, High: 2, Copy: true}}}, nil),
			from("r1", 1, &api.Envelope{Body: &api.Envelope_Want{Want: &api.Want{Step: 3, High: 3}}}, nil),
			from("r1", 1, &api.Envelope{Body: &api.Envelope_Credit{Credit: &api.Credit{Step: 2, High: 2, Chunks: 1}}}, nil),
			from("r1", 1, &api.Envelope{Body: &api.Envelope_Gradient{Gradient: &api.Gradient{RecipeHash: hash[:], Step: 3, Chunks: 8}}}, make([]float32, 5)),
		)...), late)
	}
	f.Fuzz(func(t *testing.T, stream []byte, late bool) {
		d := newDriver(t, 16)
		d.step(planFor(1, 1, 0, 3), JobPrepared{JobID: testID, Job: ts.Job()})
		fetched := StateFetched{JobID: testID, Snapshot: ts.Snapshot()}
		if !late {
			d.settle(fetched)
		}
		for _, m := range toyjob.DecodeMessages(stream) {
			d.now += wire.TickInterval
			d.settle(MessageReceived{m})
			d.settle(Tick{})
		}
		if late {
			d.settle(fetched)
		}
		m := ts.Job().Recipe.MicroBatches
		if r := &d.m.results; len(d.m.messagesAwaitingSnapshot) > maxPostponedMessages || len(d.m.postponedBlockRequests) > maxPostponedRequests || len(r.requestedRanges) > m || len(r.redundantCopyBlocks) > 2*m || len(r.computed) > 4*m {
			t.Errorf("%d early messages, %d wants, %d ranges, %d copies, %d results", len(d.m.messagesAwaitingSnapshot), len(d.m.postponedBlockRequests), len(r.requestedRanges), len(r.redundantCopyBlocks), len(r.computed))
		}
	})
}

func other(ev MessageReceived) MessageReceived { ev.Job = "job-2"; return ev }

// settle takes an event, and computes at once what the machine asks for.
func (d *driver) settle(ev Event) {
	for events := []Event{ev}; len(events) > 0; events = events[1:] {
		for _, c := range asked[ComputeBlocks](d.step(events[0])) {
			for _, n := range c.Blocks {
				done := computed(c.Step, n.Low, n.High)
				if d.m.job.StepSequence.At(c.Step).Evaluation {
					done.GradientOrPredictions = nil
				}
				done.LossAndCounts = digest.Sums{Examples: state.ExampleCount(d.m.job.StepSequence, c.Step, n.Low, n.High)}
				events = append(events, done)
			}
			events = append(events, ComputationFinished{})
		}
	}
}
