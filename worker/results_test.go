package worker

import (
	"cmp"
	"slices"
	"testing"

	"convoy/api"
	"convoy/internal/cluster/bus"
	"convoy/internal/numeric/tree"
	"convoy/job"
	"convoy/ps/wire"
)

// due returns what is planned or wanted, is not done, and has examples.
func TestDue(t *testing.T) {
	seq := testJob().StepSequence
	const evaluation = 4 // 3 examples in 4 micro-batches: the first is absent
	for _, c := range []struct {
		name      string
		step      int
		done      []tree.Node
		extra     []tree.Node
		low, high int
		want      []tree.Node
		widest    int
	}{
		{"all", 0, nil, nil, 0, 4, []tree.Node{{Low: 0, High: 4}}, 0},
		{"nothing planned", 0, nil, nil, 0, 0, nil, 0},
		{"the rest", 0, []tree.Node{{Low: 0, High: 1}}, nil, 0, 4, []tree.Node{{Low: 1, High: 2}, {Low: 2, High: 4}}, 0},
		{"wanted too", 0, nil, []tree.Node{{Low: 3, High: 4}}, 0, 1, []tree.Node{{Low: 0, High: 1}, {Low: 3, High: 4}}, 0},
		{"wanted and done", 0, []tree.Node{{Low: 2, High: 4}}, []tree.Node{{Low: 2, High: 4}}, 0, 0, nil, 0},
		{"absent", evaluation, nil, nil, 0, 1, nil, 0},
		{"absent and more", evaluation, nil, nil, 0, 3, []tree.Node{{Low: 0, High: 2}, {Low: 2, High: 3}}, 0},
		{"with little memory", 0, nil, nil, 0, 4, []tree.Node{{Low: 0, High: 2}, {Low: 2, High: 4}}, 2},
		{"with less, and some done", 0, []tree.Node{{Low: 0, High: 1}}, nil, 0, 3, []tree.Node{{Low: 1, High: 2}, {Low: 2, High: 3}}, 1},
	} {
		widest := cmp.Or(c.widest, seq.MicroBatches)
		r := stepResults{step: c.step, requestedRanges: c.extra}
		for _, n := range c.done {
			r.add(BlockComputed{Step: c.step, Block: n}, 0)
		}
		if got := r.blocksToCompute(seq, []tree.Node{{Low: c.low, High: c.high}}, 1, widest); !slices.Equal(got, c.want) {
			t.Errorf("%s: %v, want %v", c.name, got, c.want)
		}
	}
}

// A copy is computed as a whole node, even if parts of it are done. It is sent before
// results that wait for credits, and again when it is wanted again.
func TestCopies(t *testing.T) {
	d := joined(t, leaderState(0), 1, 0, 2)
	copied := func(step uint64, low, high uint32) MessageReceived {
		return from("r1", 1, &api.Envelope{Body: &api.Envelope_Want{Want: &api.Want{Step: step, Low: low, High: high, Copy: true}}}, nil)
	}
	d.step(computed(0, 0, 2), ComputationFinished{}) // its chunks get no credit
	c := asked[ComputeBlocks](d.step(copied(0, 0, 4), copied(0, 0, 4)))
	if len(c) != 1 || !slices.Equal(c[0].Blocks, []tree.Node{{Low: 0, High: 4}}) {
		t.Fatalf("a copy of [0,4): %v", c)
	}
	if p := partials(d.step(computed(0, 0, 4))); len(p) != wire.FlowControlWindowChunks || p[0].High != 4 {
		t.Errorf("%d chunks of the copy, want %d of [0,4)", len(p), wire.FlowControlWindowChunks)
	}
	lost := from("r1", 1, &api.Envelope{Body: &api.Envelope_Credit{Credit: &api.Credit{High: 4, Lost: 1}}}, nil)
	if p := partials(d.step(ComputationFinished{}, copied(0, 0, 4), lost)); len(p) != wire.FlowControlWindowChunks || p[0].High != 4 {
		t.Errorf("%d chunks when it is wanted again and was lost", len(p))
	}
	for _, w := range []MessageReceived{copied(0, 1, 3), copied(0, 2, 2), copied(0, 0, 8)} {
		if got := d.step(w); len(asked[ComputeBlocks](got)) != 0 {
			t.Errorf("%v: %v", w.GetWant(), got)
		}
	}
}

// If sums are rounded, nodes smaller than a unit do not exist, and a request for one is
// refused.
func TestCopiesAreOfWholeUnits(t *testing.T) {
	ts := leaderState(0)
	ts.Job().Recipe.Wire, ts.Job().Recipe.WireUnit = job.WireBFloat16, 2
	d := joined(t, ts, 1, 0, 0)
	for high, want := range map[uint32]int{1: 0, 2: 1} {
		got := d.step(from("r1", 1, &api.Envelope{Body: &api.Envelope_Want{Want: &api.Want{High: high, Copy: true}}}, nil))
		if len(asked[ComputeBlocks](got)) != want || len(asked[bus.Rejection](got)) != 1-want {
			t.Errorf("a copy of [0,%d) with units of 2: %v", high, got)
		}
	}
}

// A request for the next steps is kept until then. One for another step is refused.
func TestWantsOvertakeTheGradient(t *testing.T) {
	ts := leaderState(0)
	d := joined(t, ts, 0, 0, 1)
	d.step(computed(0, 0, 1), ComputationFinished{})
	for _, step := range []uint64{1, 2, 1000} {
		d.step(from("r1", 1, &api.Envelope{Body: &api.Envelope_Want{Want: &api.Want{Step: step, Low: uint32(step) % 4, High: uint32(step)%4 + 1, Copy: true}}}, nil))
	}
	if len(d.m.postponedBlockRequests) != 2 {
		t.Errorf("%d wants are kept, want 2", len(d.m.postponedBlockRequests))
	}
	for step, want := range [][]tree.Node{1: {{Low: 0, High: 1}, {Low: 1, High: 2}}, 2: {{Low: 0, High: 1}, {Low: 2, High: 3}}} {
		if want == nil {
			continue
		}
		g := gradientOf(ts)
		ts.Apply(g)
		c := asked[ComputeBlocks](d.step(broadcast(g)...))
		if len(c) != 1 || !slices.Equal(c[0].Blocks, want) {
			t.Fatalf("step %d computes %v, want %v", step, c, want)
		}
		for _, n := range want {
			d.step(computed(step, n.Low, n.High))
		}
		d.step(ComputationFinished{})
	}
	if len(d.m.postponedBlockRequests) != 0 {
		t.Errorf("%d wants are left", len(d.m.postponedBlockRequests))
	}
}

// A plan that begins with the next step does not make the worker compute the current one
// again.
func TestPlansForTheNextStep(t *testing.T) {
	ts := leaderState(0)
	d := joined(t, ts, 0, 0, 2)
	d.step(computed(0, 0, 2), ComputationFinished{})
	next := planFor(1, 2, 0, 4)
	next.GetPlan().Step = 1
	if c := asked[ComputeBlocks](d.step(next, Tick{})); len(c) != 0 {
		t.Fatalf("it computes %v of a step whose gradient is out", c)
	}
	c := asked[ComputeBlocks](d.step(broadcast(gradientOf(ts))...))
	if len(c) != 1 || c[0].Step != 1 || !slices.Equal(c[0].Blocks, tree.Cover(0, 4)) {
		t.Errorf("it computes %v of step 1, want [0,4)", c)
	}
}

// The final part of a result is sent while the rest is computed, from its end to its
// beginning. A new leader gets all of it.
func TestPartialsUnderWay(t *testing.T) {
	d := joined(t, leaderState(0), 10, 0, 4)
	part := computed(0, 0, 4)
	chunks := func(want ...uint32) {
		t.Helper()
		var got []uint32
		for _, p := range partials(d.got) {
			got = append(got, p.Chunk)
		}
		if !slices.Equal(got, want) {
			t.Errorf("sent chunks %v, want %v", got, want)
		}
	}
	part.GradientFinalFromOffset = 31
	d.step(part)
	chunks()
	part.GradientFinalFromOffset = 20
	d.step(part, part)
	chunks(3, 2)
	d.step(planFor(2, 1, 0, 4))
	chunks(3, 2)
	part.GradientFinalFromOffset = 0
	d.step(part, ComputationFinished{}, Tick{})
	chunks(1, 0)
	if len(asked[ComputeBlocks](d.got)) != 0 {
		t.Error("computes the same again")
	}
}
