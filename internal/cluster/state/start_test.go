package state

import (
	"errors"
	"strings"
	"testing"

	"convoy/digest"
	"convoy/gradient"
	"convoy/internal/data/core"
	"convoy/job"
	"convoy/optim"
)

// patterned is a state of n parameters with every bit pattern that floats may have.
func patterned(n int, o optim.SGD) *optim.State {
	s := optim.StateOf(o, []gradient.Tensor{{Name: "w", Dims: []int{n}}}, make([]float32, n))
	for i := range s.Params {
		s.Params[i] = float32(i%977) / 7
		for _, slot := range s.Slots {
			slot[i] = -float32(i%641) / 3
		}
	}
	return s
}

func TestStoredStatesLoad(t *testing.T) {
	store, err := core.OpenStore(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	plain, momentum := optim.SGD{}, optim.SGD{Momentum: 0.9}
	for _, n := range []int{1, digest.LeafFloats, digest.LeafFloats + 1, 70 * digest.LeafFloats} {
		for _, o := range []optim.SGD{plain, momentum} {
			s := patterned(n, o)
			blob, err := ToBlob(s)
			if err != nil {
				t.Fatal(err)
			}
			start := job.Recipe{Schedule: job.Schedule{Start: job.Start{Epochs: 1, State: s.Digest().String(), Manifest: blob.Manifest().Digest().String()}}}
			into := optim.StateOf(o, s.Layout, make([]float32, n))
			if _, err := OpenWarmStartBlob(store, start.Stored()); !errors.Is(err, core.ErrMissing) {
				t.Errorf("%d parameters before they are stored: %v", n, err)
			}
			if err := store.PutBlob(blob); err != nil {
				t.Fatal(err)
			}
			stored, err := OpenWarmStartBlob(store, start.Stored())
			if err != nil {
				t.Fatal(err)
			}
			if err := LoadWarmStartState(start, stored, into); err != nil || into.Digest() != s.Digest() {
				t.Errorf("%d parameters: %v, digest %s, want %s", n, err, into.Digest(), s.Digest())
			}
			start.Optimizer = job.Optimizer{Momentum: o.Momentum}
			if fits, longer := VerifyWarmStartBlob(start, stored, n), VerifyWarmStartBlob(start, stored, n+1); fits != nil || longer == nil {
				t.Errorf("check %d parameters: %v, and one more: %v", n, fits, longer)
			}
			other := start
			other.Schedule.Start.State = strings.Repeat("0a", 32)
			if err := LoadWarmStartState(other, stored, into); err == nil || !strings.Contains(err.Error(), "has the digest") {
				t.Errorf("another state's digest: %v", err)
			}
			if err := LoadWarmStartState(start, blob, patterned(n+digest.LeafFloats, o)); err == nil || !strings.Contains(err.Error(), "same network") {
				t.Errorf("a larger network: %v", err)
			}
		}
	}
}

// Recipes name these digests, so they never change.
func TestBlobDigestsAreAsReleased(t *testing.T) {
	for want, s := range map[string]*optim.State{
		"ca3afbfb81bedde07cb54120aef075f2b8b9b92affabd8327f5a4fac27eaefbe": patterned(3, optim.SGD{}),
		"d23da3d8e61370b8a57534f170a834a0270e487590affdc99168975f02f18bc9": patterned(62*digest.LeafFloats+5, optim.SGD{Momentum: 0.9}),
	} {
		blob, err := ToBlob(s)
		if err != nil {
			t.Fatal(err)
		}
		if got := blob.Manifest().Digest().String(); got != want {
			t.Errorf("%d parameters: manifest %s, want %s", len(s.Params), got, want)
		}
	}
}

func TestGivenWeightsReplaceInitialOnes(t *testing.T) {
	given := &optim.State{Params: []float32{0, NoPretrainedWeightNaN, -7}}
	blob, err := ToBlob(given)
	if err != nil {
		t.Fatal(err)
	}
	s := &optim.State{Params: []float32{1, 2, 3}}
	r := job.Recipe{Weights: job.Weights{Loaded: job.Loaded{Digest: given.Digest().String()}}}
	if err := LoadWarmStartState(r, blob, s); err != nil || [3]float32(s.Params) != [3]float32{0, 2, -7} {
		t.Error(s.Params, err)
	}
}
