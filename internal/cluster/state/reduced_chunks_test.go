package state

import (
	"errors"
	"math/rand/v2"
	"slices"
	"testing"

	"convoy/api"
	"convoy/internal/cluster/bus"
)

// addPart gives a TrainState elements [first, end) of a gradient.
func addPart(t *testing.T, ts *TrainState, g *Gradient, first, end int) {
	t.Helper()
	p := &api.Part{RecipeHash: g.LedgerRow.RecipeHash, Step: g.LedgerRow.Step, Chain: g.LedgerRow.Chain, First: uint64(first)}
	if err := ts.AddReducedChunk(p, g.Data[first:end]); err != nil {
		t.Fatal(err)
	}
}

// Of ranges that overlap in any way, each element keeps the value that came first.
func TestPartsKeepFirstValues(t *testing.T) {
	for seed := range uint64(300) {
		r := rand.New(rand.NewPCG(seed, 0))
		n := 1 + r.IntN(40)
		span := func() (first, end int) {
			first = r.IntN(n)
			return first, first + 1 + r.IntN(min(n-first, 9))
		}
		p, want := newRangeAssembler(n), make([]float32, n) // 0: missing
		for value := float32(1); slices.Contains(want, 0); value++ {
			first, end := span()
			data, isNew := make([]float32, end-first), false
			for i := range data {
				data[i] = 100*value + float32(i)
				if want[first+i] == 0 {
					want[first+i], isNew = data[i], true
				}
			}
			if got := p.addRange(first, data); got != isNew {
				t.Fatalf("seed %d: [%d,%d) is fresh: %v, want %v", seed, first, end, got, isNew)
			}
			if first, end = span(); p.hasRange(first, end) == slices.Contains(want[first:end], 0) {
				t.Fatalf("seed %d: has(%d, %d) is wrong for %v", seed, first, end, want)
			}
		}
		if len(p.missingRanges) > 0 || !slices.Equal(p.buffer.Floats, want) {
			t.Fatalf("seed %d: %v without %v, want %v", seed, p.buffer.Floats, p.missingRanges, want)
		}
	}
}

func TestTakePartsNeedsAll(t *testing.T) {
	ts := trainStateAt(t, 1)
	g := nextGradient(ts)
	addPart(t, ts, g, 0, 4)
	ts.DropReducedChunks()
	addPart(t, ts, g, 4, testFloats)
	if ts.TakeReducedGradient() != nil {
		t.Fatal("a dropped part still counts")
	}
	addPart(t, ts, g, 0, 6)
	if got := ts.TakeReducedGradient(); got == nil || !slices.Equal(got.Data, g.Data) || ts.HasReducedChunks() {
		t.Errorf("took %v, want %v; parts are left: %v", got, g.Data, ts.HasReducedChunks())
	}
}

// Parts may overtake the gradient before them, and their row may overtake them.
func TestPartsInAnyOrder(t *testing.T) {
	leader, ts := trainStateAt(t, 1), trainStateAt(t, 0)
	g := nextGradient(leader)
	addPart(t, ts, g, 5, testFloats)
	ts.Apply(nextGradient(ts))
	if early, err := withRow(ts, g); early != nil || err != nil {
		t.Fatalf("with half of the parts: %v, %v", early, err)
	}
	addPart(t, ts, g, 0, 5)
	if got, err := ts.NextGradient(); got == nil || !slices.Equal(got.Data, g.Data) {
		t.Errorf("with all parts: %v, %v", got, err)
	}
}

func TestWrongPartIsNotApplied(t *testing.T) {
	ts := trainStateAt(t, 1)
	g := nextGradient(ts)
	g.Data[3]++
	addPart(t, ts, g, 0, testFloats)
	if _, err := withRow(ts, g); !errors.Is(err, bus.DigestMismatch) || ts.HasReducedChunks() {
		t.Errorf("error %v; parts are left: %v", err, ts.HasReducedChunks())
	}
}

// withRow is Next after the row of g has arrived.
func withRow(ts *TrainState, g *Gradient) (*Gradient, error) {
	if err := ts.AddLedgerRow(g.LedgerRow); err != nil {
		return nil, err
	}
	return ts.NextGradient()
}
