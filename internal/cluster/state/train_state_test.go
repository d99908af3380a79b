package state

import (
	"errors"
	"math"
	"slices"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"

	"convoy/api"
	"convoy/digest"
	"convoy/internal/cluster/bus"
)

// A TrainState that is fed by the stream ends where the one that made the gradients
// is, evaluations included.
func TestKeeperFollows(t *testing.T) {
	leader, ts := trainStateAt(t, 0), trainStateAt(t, 0)
	for leader.Step() < leader.Job().StepSequence.Len() {
		g := nextGradient(leader)
		leader.Apply(g)
		if early, err := ts.NextGradient(); early != nil || err != nil {
			t.Fatalf("step %d: Next before anything came: %v, %v", ts.Step(), early, err)
		}
		feed(t, ts, g)
		got, err := ts.NextGradient()
		if err != nil || got == nil {
			t.Fatalf("step %d: %v, %v", ts.Step(), got, err)
		}
		ts.Apply(got)
		if ts.ChainHash() != leader.ChainHash() || ts.State().Digest() != leader.State().Digest() || ts.StateDigest() != leader.StateDigest() {
			t.Fatalf("states %d differ", ts.Step())
		}
		if ts.LastGradient() != got || len(ts.UncommittedLedgerRows()) != ts.Step() {
			t.Fatalf("step %d: last %v, %d rows", ts.Step(), ts.LastGradient(), len(ts.UncommittedLedgerRows()))
		}
	}
	if ts.StateDigest().IsZero() {
		t.Error("the last state has no digest")
	}
}

// An evaluation is a step without a gradient: it leaves the state alone.
func TestEvaluationChangesNoState(t *testing.T) {
	ts := trainStateAt(t, 4)
	if !ts.Job().StepSequence.At(4).Evaluation || ts.GradientLen(4) != 0 || ts.GradientLen(3) != testFloats {
		t.Fatal("step 4 should be the evaluation")
	}
	before, chain, sum := ts.State().Digest(), ts.ChainHash(), ts.StateDigest()
	feed(t, ts, nextGradient(ts))
	g, err := ts.NextGradient()
	if err != nil || g == nil {
		t.Fatal(g, err)
	}
	ts.Apply(g)
	if ts.State().Digest() != before || ts.StateDigest() != sum || sum != before || ts.ChainHash() == chain {
		t.Error("the state or its digest changed, or the chain did not")
	}
}

func TestNextRefuses(t *testing.T) {
	for name, c := range map[string]struct {
		change func(g *Gradient)
		want   string
	}{
		"another chain":        {func(g *Gradient) { g.LedgerRow.Chain[0]++ }, "its chain is"},
		"no chain":             {func(g *Gradient) { g.LedgerRow.Chain = nil }, "its chain is"},
		"a flipped bit":        {func(g *Gradient) { g.Data[3] = math.Float32frombits(math.Float32bits(g.Data[3]) ^ 1) }, "its digest"},
		"another loss":         {func(g *Gradient) { g.LedgerRow.LossSum++ }, "its digest"},
		"another digest":       {func(g *Gradient) { g.LedgerRow.GradientDigest[0]++ }, "its digest"},
		"another next chain":   {func(g *Gradient) { g.LedgerRow.ChainNext[0]++ }, "next chain"},
		"a short next chain":   {func(g *Gradient) { g.LedgerRow.ChainNext = g.LedgerRow.ChainNext[:31] }, "next chain"},
		"another state digest": {func(g *Gradient) { g.LedgerRow.StateDigest[0]++ }, "differs from the leader's"},
		"another rate":         {func(g *Gradient) { g.LedgerRow.LearningRate *= 2 }, "learning rate"},
		"no clip factor":       {func(g *Gradient) { g.LedgerRow.ClipFactor = 0 }, "clip factor"},
		"not clipped":          {func(g *Gradient) { g.LedgerRow.ClipFactor = 1 }, "clip factor"},
		"no number":            {func(g *Gradient) { g.LedgerRow.ClipFactor = float32(math.NaN()) }, "clip factor"},
		"top 5 below correct":  {func(g *Gradient) { resum(g, 3, 2, 10) }, "within the top 5"},
		"top 5 above all":      {func(g *Gradient) { resum(g, 3, 11, 10) }, "within the top 5"},
		"too many chunks":      {func(g *Gradient) { g.LedgerRow.Chunks = testFloats + 1 }, "chunks"},
		"an unknown worker":    {func(g *Gradient) { g.LedgerRow.Shares = []*api.Share{{Worker: 1, High: 1}} }, "micro-batches"},
		"a share beyond M":     {func(g *Gradient) { g.LedgerRow.Workers, g.LedgerRow.Shares = []string{"w"}, []*api.Share{{High: 5}} }, "micro-batches"},
	} {
		t.Run(name, func(t *testing.T) {
			ts := trainStateAt(t, 1)
			good := nextGradient(ts)
			bad := &Gradient{LedgerRow: proto.CloneOf(good.LedgerRow), Data: slices.Clone(good.Data)}
			c.change(bad)
			before := ts.State().Digest()
			feed(t, ts, bad)
			if g, err := ts.NextGradient(); g != nil || err == nil || !strings.Contains(err.Error(), c.want) {
				t.Fatalf("got %v, %v, want an error with %q", g, err, c.want)
			} else if errors.Is(err, ErrStateDiffers) != slices.Contains([]string{"another state digest", "another chain", "no chain"}, name) {
				t.Errorf("ErrStateDiffers: %v", err)
			}
			if g, err := ts.NextGradient(); g != nil || err != nil || ts.State().Digest() != before {
				t.Errorf("the bad gradient has left traces: %v, %v", g, err)
			}
			feed(t, ts, good)
			if g, err := ts.NextGradient(); g == nil || err != nil {
				t.Errorf("the good one is refused afterwards: %v, %v", g, err)
			}
		})
	}
}

// resum gives a gradient of the second step other counts, and their digests.
func resum(g *Gradient, correct, top5, examples int) {
	sums := digest.Sums{Loss: g.LedgerRow.LossSum, Correct: correct, Top5: top5, Examples: examples}
	sum := digest.OfGradient(g.Data, sums)
	next := digest.Next(digest.Sum(g.LedgerRow.Chain), sum)
	g.LedgerRow.GradientDigest, g.LedgerRow.ChainNext = sum[:], next[:]
	g.LedgerRow.Correct, g.LedgerRow.Top5, g.LedgerRow.Examples = uint32(correct), uint32(top5), uint32(examples)
}

// Chunks of another run, of steps that are done or far away, repeated and malformed
// ones are refused, and it is said why.
func TestAddChunkDrops(t *testing.T) {
	ts := trainStateAt(t, 2)
	g := nextGradient(ts)
	add := func(change func(c *api.Gradient)) (int, error) {
		c, data := chunk(g, 0)
		change(c)
		return ts.AddChunk(c, data)
	}
	for name, c := range map[string]struct {
		change func(c *api.Gradient)
		want   bus.RejectReason
	}{
		"another run": {func(c *api.Gradient) { c.RecipeHash = make([]byte, 32) }, bus.WrongRecipe},
		"done":        {func(c *api.Gradient) { c.Step = 1 }, bus.WrongStep},
		"far ahead":   {func(c *api.Gradient) { c.Step = 2 + MaxBufferedGradients + 1 }, bus.WrongStep},
		"no such":     {func(c *api.Gradient) { c.Step = 10 }, bus.WrongStep},
		"overflowing": {func(c *api.Gradient) { c.Step = math.MaxUint64 }, bus.WrongStep},
	} {
		if n, err := add(c.change); n != 0 || !errors.Is(err, c.want) {
			t.Errorf("%s: %d, %v", name, n, err)
		}
	}
	for name, change := range map[string]func(c *api.Gradient){
		"no chunks":       func(c *api.Gradient) { c.Chunks = 0 },
		"too many chunks": func(c *api.Gradient) { c.Chunks = MaxChunks + 1 },
		"out of range":    func(c *api.Gradient) { c.Chunk = 3 },
		"misplaced":       func(c *api.Gradient) { c.Chunk = 2 },
		"for evaluation":  func(c *api.Gradient) { c.Step = 4 },
	} {
		if n, err := add(change); n != 0 || err == nil {
			t.Errorf("%s: %d, %v", name, n, err)
		}
	}
	same := func(*api.Gradient) {}
	for i, want := range []error{nil, bus.DuplicateOrUnneeded} {
		if n, err := add(same); n != 1 || !errors.Is(err, want) {
			t.Errorf("a good chunk for the %d. time: %d, %v", i+1, n, err)
		}
	}
	if len(ts.incomingByStep) > MaxBufferedGradients+1 {
		t.Errorf("%d steps are buffered", len(ts.incomingByStep))
	}
}

// Another leader may cut the gradient otherwise; what it sends counts anew.
func TestAnotherCutBeginsAnew(t *testing.T) {
	ts := trainStateAt(t, 0)
	g := nextGradient(ts)
	c, data := chunk(g, 0)
	if _, err := ts.AddChunk(c, data); err != nil {
		t.Fatal(err)
	}
	whole := &api.Gradient{RecipeHash: g.LedgerRow.RecipeHash, Chunks: 1}
	if n, err := ts.AddChunk(whole, g.Data); n != 1 || err != nil {
		t.Fatal(n, err)
	}
	if err := ts.AddLedgerRow(g.LedgerRow); err != nil {
		t.Fatal(err)
	}
	if got, err := ts.NextGradient(); got == nil || err != nil {
		t.Error(got, err)
	}
}

// A fetched gradient stands in for the stream's; one of the wrong length or step
// is dropped.
func TestAddGradient(t *testing.T) {
	ts := trainStateAt(t, 1)
	g := nextGradient(ts)
	ts.AddGradient(&Gradient{LedgerRow: g.LedgerRow, Data: g.Data[1:]})
	old := proto.CloneOf(g.LedgerRow)
	old.Step = 0
	ts.AddGradient(&Gradient{LedgerRow: old, Data: g.Data})
	if got, err := ts.NextGradient(); got != nil || err != nil {
		t.Fatalf("a short or old gradient is taken: %v, %v", got, err)
	}
	ts.AddGradient(g)
	if got, err := ts.NextGradient(); got == nil || err != nil {
		t.Error(got, err)
	}
}

// Adopt moves to a fetched state and keeps the gradients that came meanwhile.
func TestAdoptKeepsWhatArrived(t *testing.T) {
	leader, ts := trainStateAt(t, 2), trainStateAt(t, 0)
	leader.DropLedgerRowsBefore(1)
	fetched := leader.Snapshot()
	g := nextGradient(leader)
	feed(t, ts, g)
	ts.Restore(fetched.State, fetched.Step, fetched.ChainHash, fetched.UncommittedLedgerRows)
	if ts.Step() != 2 || ts.ChainHash() != leader.ChainHash() || ts.StateDigest() != leader.StateDigest() || ts.LastGradient() != nil || len(ts.UncommittedLedgerRows()) != 1 {
		t.Fatalf("adopted step %d, last %v, %d rows", ts.Step(), ts.LastGradient(), len(ts.UncommittedLedgerRows()))
	}
	got, err := ts.NextGradient()
	if got == nil || err != nil {
		t.Fatal(got, err)
	}
	ts.Apply(got)
	leader.Apply(g)
	if ts.State().Digest() != leader.State().Digest() || len(ts.UncommittedLedgerRows()) != 2 || ts.UncommittedLedgerRows()[0].Step != 1 {
		t.Errorf("after the gradient: rows %v", ts.UncommittedLedgerRows())
	}
}

// Committed lets go of rows from the front, however often it is told.
func TestCommitted(t *testing.T) {
	ts := trainStateAt(t, 4)
	for _, n := range []int{0, 1, 1, 3, 2, 9} {
		ts.DropLedgerRowsBefore(n)
		want := max(0, 4-n)
		if n == 2 {
			want = 1 // what is gone is gone
		}
		if len(ts.UncommittedLedgerRows()) != want || (want > 0 && int(ts.UncommittedLedgerRows()[0].Step) != 4-want) {
			t.Errorf("committed %d: rows %v", n, ts.UncommittedLedgerRows())
		}
	}
}

func TestApplyRefusesAnotherStep(t *testing.T) {
	ts := trainStateAt(t, 1)
	g := nextGradient(ts)
	ts.Apply(g)
	defer func() {
		if recover() == nil {
			t.Error("the same gradient is applied twice")
		}
	}()
	ts.Apply(g)
}

// FuzzAddChunk: whatever comes off the stream, the state is touched by the true
// gradient alone.
func FuzzAddChunk(f *testing.F) {
	f.Add(uint64(0), uint32(0), uint32(3), []byte{1, 2, 3})
	f.Add(uint64(4), uint32(0), uint32(1), []byte{})
	f.Add(uint64(1<<63), uint32(1<<31), uint32(1<<31), []byte{9})
	f.Fuzz(func(t *testing.T, step uint64, i, chunks uint32, data []byte) {
		ts := trainStateAt(t, 0)
		before := ts.State().Digest()
		floats := make([]float32, len(data))
		for i, b := range data {
			floats[i] = float32(b)
		}
		hash := ts.Job().RecipeHash
		_, _ = ts.AddChunk(&api.Gradient{RecipeHash: hash[:], Step: step, Chunk: i, Chunks: chunks}, floats)
		_ = ts.AddLedgerRow(&api.StepRow{RecipeHash: hash[:], Step: step, Chain: data, ChainNext: data, GradientDigest: data, StateDigest: data})
		if g, err := ts.NextGradient(); g != nil {
			t.Fatalf("taken for a gradient: %v, %v", g, err)
		}
		feed(t, ts, nextGradient(ts))
		g, err := ts.NextGradient()
		if g == nil || err != nil { // the bad chunk may have stood in for a good one: once more
			feed(t, ts, nextGradient(ts))
			g, err = ts.NextGradient()
		}
		if g == nil || err != nil || ts.State().Digest() != before {
			t.Fatalf("the true gradient is not taken: %v, %v", g, err)
		}
	})
}

func TestExamples(t *testing.T) {
	seq := testJob().StepSequence
	for step := range seq.Len() {
		sum := 0
		for m := range seq.MicroBatches {
			sum += ExampleCount(seq, step, m, m+1)
		}
		want := map[bool]int{true: 5, false: 10}[seq.At(step).Evaluation]
		if step%5 == 3 {
			want = 7 // the last, small batch
		}
		if all := ExampleCount(seq, step, 0, seq.MicroBatches); sum != want || all != want {
			t.Errorf("step %d: %d in micro-batches, %d in all, want %d", step, sum, all, want)
		}
	}
}

func TestNewRowNamesTheState(t *testing.T) {
	ts := trainStateAt(t, 0)
	data := make([]float32, ts.GradientLen(0))
	data[0] = 1
	row := ts.NewLedgerRow(data, digest.Sums{Loss: 2, Correct: 1, Top5: 2, Examples: 3})
	sum := digest.OfGradient(data, digest.Sums{Loss: 2, Correct: 1, Top5: 2, Examples: 3})
	next := digest.Next(ts.ChainHash(), sum)
	if string(row.GradientDigest) != string(sum[:]) || string(row.ChainNext) != string(next[:]) || len(row.StateDigest) != 32 {
		t.Errorf("row %v", row)
	}
	if row := trainStateAt(t, 6).NewLedgerRow(nil, digest.Sums{}); len(row.StateDigest) != 0 {
		t.Error("state 6 has a digest, which is not due")
	}
}
