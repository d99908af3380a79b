package state

import (
	"errors"
	"math/rand/v2"
	"slices"
	"testing"

	"convoy/api"
	"convoy/cluster/bus"
)

// addPart gives a keeper elements [first, end) of a gradient.
func addPart(t *testing.T, k *TrainState, g *Gradient, first, end int) {
	t.Helper()
	p := &api.Part{RecipeHash: g.Row.RecipeHash, Step: g.Row.Step, Chain: g.Row.Chain, First: uint64(first)}
	if err := k.AddPart(p, g.Data[first:end]); err != nil {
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
		p, want := newParts(n), make([]float32, n) // 0: missing
		for value := float32(1); slices.Contains(want, 0); value++ {
			first, end := span()
			data, fresh := make([]float32, end-first), false
			for i := range data {
				data[i] = 100*value + float32(i)
				if want[first+i] == 0 {
					want[first+i], fresh = data[i], true
				}
			}
			if got := p.add(first, data); got != fresh {
				t.Fatalf("seed %d: [%d,%d) is fresh: %v, want %v", seed, first, end, got, fresh)
			}
			if first, end = span(); p.has(first, end) == slices.Contains(want[first:end], 0) {
				t.Fatalf("seed %d: has(%d, %d) is wrong for %v", seed, first, end, want)
			}
		}
		if len(p.missing) > 0 || !slices.Equal(p.buffer.Floats, want) {
			t.Fatalf("seed %d: %v without %v, want %v", seed, p.buffer.Floats, p.missing, want)
		}
	}
}

func TestTakePartsNeedsAll(t *testing.T) {
	k := keeperAt(t, 1)
	g := nextGradient(k)
	addPart(t, k, g, 0, 4)
	k.DropParts()
	addPart(t, k, g, 4, testFloats)
	if k.TakeParts() != nil {
		t.Fatal("a dropped part still counts")
	}
	addPart(t, k, g, 0, 6)
	if got := k.TakeParts(); got == nil || !slices.Equal(got.Data, g.Data) || k.HasParts() {
		t.Errorf("took %v, want %v; parts are left: %v", got, g.Data, k.HasParts())
	}
}

// Parts may overtake the gradient before them, and their row may overtake them.
func TestPartsInAnyOrder(t *testing.T) {
	leader, k := keeperAt(t, 1), keeperAt(t, 0)
	g := nextGradient(leader)
	addPart(t, k, g, 5, testFloats)
	k.Apply(nextGradient(k))
	if early, err := withRow(k, g); early != nil || err != nil {
		t.Fatalf("with half of the parts: %v, %v", early, err)
	}
	addPart(t, k, g, 0, 5)
	if got, err := k.NextGradient(); got == nil || !slices.Equal(got.Data, g.Data) {
		t.Errorf("with all parts: %v, %v", got, err)
	}
}

func TestWrongPartIsNotApplied(t *testing.T) {
	k := keeperAt(t, 1)
	g := nextGradient(k)
	g.Data[3]++
	addPart(t, k, g, 0, testFloats)
	if _, err := withRow(k, g); !errors.Is(err, bus.DigestMismatch) || k.HasParts() {
		t.Errorf("error %v; parts are left: %v", err, k.HasParts())
	}
}

// withRow is Next after the row of g has arrived.
func withRow(k *TrainState, g *Gradient) (*Gradient, error) {
	if err := k.AddRow(g.Row); err != nil {
		return nil, err
	}
	return k.NextGradient()
}
