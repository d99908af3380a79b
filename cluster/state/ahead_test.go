package state

import (
	"errors"
	"math/rand/v2"
	"slices"
	"testing"

	"convoy/cluster/bus"
	"convoy/digest"
	"convoy/optim"
)

// longFloats are enough for several tasks of an update.
const longFloats = 3*digest.LeafFloats + 5

// longKeeper has a rule that does not clip, so it can update ahead.
func longKeeper() *TrainState {
	recipe := testJob().Recipe
	recipe.Optimizer.ClipNorm = 0
	j := NewJob("job-1", recipe)
	s := optim.StateOf(j.Rule, []optim.Tensor{{Name: "w", Dims: []int{longFloats}}}, make([]float32, longFloats))
	return NewTrainState(j, s, 0, digest.Chain0(j.Hash, s.Digest()))
}

// updateAhead updates all that it can, and reports whether the state has changed.
func updateAhead(k *TrainState) bool {
	before := k.state.Digest()
	for more := true; more; {
		more = k.UpdateEarly()
	}
	return k.state.Digest() != before
}

// applyBoth applies g to the leader, and what has arrived of it to k. The states must agree.
func applyBoth(t *testing.T, leader, k *TrainState, g *Gradient) {
	t.Helper()
	got, err := withRow(k, g)
	if got == nil {
		t.Fatalf("no gradient %d: %v", k.Step(), err)
	}
	k.Apply(got)
	leader.Apply(g)
	if k.State().Digest() != leader.State().Digest() || k.Digest() != leader.Digest() {
		t.Fatalf("states %d differ", k.Step())
	}
}

// Whenever parts arrive and the state is read, readers see state t, and Apply gives t+1.
func TestUpdateAheadChangesNoBit(t *testing.T) {
	const pieces = 5
	r, early := rand.New(rand.NewPCG(1, 2)), 0
	for range 4 {
		leader, k := longKeeper(), longKeeper()
		for k.Step() < k.Job().Sequence.Len() {
			g, want := nextGradient(leader), leader.State().Digest()
			for n, i := range r.Perm(min(pieces, len(g.Data))) {
				first, end := ChunkRange(longFloats, pieces, i)
				addPart(t, k, g, first, end)
				if r.IntN(2) == 0 && updateAhead(k) && n < pieces-1 {
					early++
				}
				if read := r.IntN(8); read == 0 && k.State().Digest() != want || read == 1 && k.Snapshot().State.Digest() != want {
					t.Fatalf("step %d: a reader sees the update", k.Step())
				}
			}
			applyBoth(t, leader, k, g)
		}
	}
	if early == 0 {
		t.Error("no update began before its gradient was whole")
	}
}

func TestUpdateAheadByWrongPartsIsUndone(t *testing.T) {
	for name, repair := range map[string]func(t *testing.T, leader, k *TrainState, g *Gradient){
		"the row differs": func(t *testing.T, _, k *TrainState, g *Gradient) {
			if _, err := withRow(k, g); !errors.Is(err, bus.DigestMismatch) {
				t.Fatalf("error %v", err)
			}
			k.AddGradient(g)
		},
		"the leader sends the gradient": func(t *testing.T, _, k *TrainState, g *Gradient) { feed(t, k, g) },
		"other parts arrive": func(t *testing.T, _, k *TrainState, g *Gradient) {
			k.DropParts()
			addPart(t, k, g, 0, longFloats)
			updateAhead(k)
		},
		"a state is fetched": func(_ *testing.T, leader, k *TrainState, g *Gradient) {
			k.Restore(leader.Snapshot().State, leader.Step(), leader.Chain(), nil)
			updateAhead(k)
			k.AddGradient(g)
		},
	} {
		t.Run(name, func(t *testing.T) {
			leader, k := longKeeper(), longKeeper()
			g := nextGradient(leader)
			addPart(t, k, &Gradient{Row: g.Row, Data: slices.Repeat([]float32{-7}, longFloats)}, 0, longFloats)
			if !updateAhead(k) {
				t.Fatal("nothing was updated ahead")
			}
			repair(t, leader, k, g)
			applyBoth(t, leader, k, g)
		})
	}
}
