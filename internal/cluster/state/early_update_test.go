package state

import (
	"errors"
	"math/rand/v2"
	"slices"
	"testing"

	"convoy/digest"
	"convoy/gradient"
	"convoy/internal/cluster/bus"
	"convoy/optim"
)

// longFloats are enough for several tasks of an update.
const longFloats = 3*digest.LeafFloats + 5

// longTrainState has a rule that does not clip, so it can update ahead.
func longTrainState() *TrainState {
	recipe := testJob().Recipe
	recipe.Optimizer.ClipNorm = 0
	j := NewJob("job-1", recipe)
	s := optim.StateOf(j.UpdateRule, []gradient.Tensor{{Name: "w", Dims: []int{longFloats}}}, make([]float32, longFloats))
	return NewTrainState(j, s, 0, digest.Chain0(j.RecipeHash, s.Digest()))
}

// updateAllEarly updates all that it can, and reports whether the state has changed.
func updateAllEarly(ts *TrainState) bool {
	before := ts.state.Digest()
	for more := true; more; {
		more = ts.RunOptimizerOnArrivedChunks()
	}
	return ts.state.Digest() != before
}

// applyBoth applies g to the leader, and what has arrived of it to k. The states must agree.
func applyBoth(t *testing.T, leader, ts *TrainState, g *Gradient) {
	t.Helper()
	got, err := withRow(ts, g)
	if got == nil {
		t.Fatalf("no gradient %d: %v", ts.Step(), err)
	}
	ts.Apply(got)
	leader.Apply(g)
	if ts.State().Digest() != leader.State().Digest() || ts.StateDigest() != leader.StateDigest() {
		t.Fatalf("states %d differ", ts.Step())
	}
}

// Whenever parts arrive and the state is read, readers see state t, and Apply gives t+1.
func TestUpdateAheadChangesNoBit(t *testing.T) {
	const pieces = 5
	r, early := rand.New(rand.NewPCG(1, 2)), 0
	for range 4 {
		leader, ts := longTrainState(), longTrainState()
		for ts.Step() < ts.Job().StepSequence.Len() {
			g, want := nextGradient(leader), leader.State().Digest()
			for n, i := range r.Perm(min(pieces, len(g.Data))) {
				first, end := ChunkRange(longFloats, pieces, i)
				addPart(t, ts, g, first, end)
				if r.IntN(2) == 0 && updateAllEarly(ts) && n < pieces-1 {
					early++
				}
				if read := r.IntN(8); read == 0 && ts.State().Digest() != want || read == 1 && ts.Snapshot().State.Digest() != want {
					t.Fatalf("step %d: a reader sees the update", ts.Step())
				}
			}
			applyBoth(t, leader, ts, g)
		}
	}
	if early == 0 {
		t.Error("no update began before its gradient was whole")
	}
}

func TestUpdateAheadByWrongPartsIsUndone(t *testing.T) {
	for name, repair := range map[string]func(t *testing.T, leader, ts *TrainState, g *Gradient){
		"the row differs": func(t *testing.T, _, ts *TrainState, g *Gradient) {
			if _, err := withRow(ts, g); !errors.Is(err, bus.DigestMismatch) {
				t.Fatalf("error %v", err)
			}
			ts.AddGradient(g)
		},
		"the leader sends the gradient": func(t *testing.T, _, ts *TrainState, g *Gradient) { feed(t, ts, g) },
		"other parts arrive": func(t *testing.T, _, ts *TrainState, g *Gradient) {
			ts.DropReducedChunks()
			addPart(t, ts, g, 0, longFloats)
			updateAllEarly(ts)
		},
		"a state is fetched": func(_ *testing.T, leader, ts *TrainState, g *Gradient) {
			ts.Restore(leader.Snapshot().State, leader.Step(), leader.ChainHash(), nil)
			updateAllEarly(ts)
			ts.AddGradient(g)
		},
	} {
		t.Run(name, func(t *testing.T) {
			leader, ts := longTrainState(), longTrainState()
			g := nextGradient(leader)
			addPart(t, ts, &Gradient{LedgerRow: g.LedgerRow, Data: slices.Repeat([]float32{-7}, longFloats)}, 0, longFloats)
			if !updateAllEarly(ts) {
				t.Fatal("nothing was updated ahead")
			}
			repair(t, leader, ts, g)
			applyBoth(t, leader, ts, g)
		})
	}
}
