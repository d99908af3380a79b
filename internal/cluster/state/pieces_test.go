package state

import (
	"strings"
	"testing"

	"convoy/data"
	"convoy/digest"
	"convoy/job"
	"convoy/optim"
)

// patterned is a state of n parameters with every bit pattern that floats may have.
func patterned(n int, o optim.SGD) *optim.State {
	s := optim.StateOf(o, []optim.Tensor{{Name: "w", Dims: []int{n}}}, make([]float32, n))
	for i := range s.Params {
		s.Params[i] = float32(i%977) / 7
		for _, slot := range s.Slots {
			slot[i] = -float32(i%641) / 3
		}
	}
	return s
}

// TestPieces stores states as the shards of data sets and reads them back.
func TestPieces(t *testing.T) {
	store, err := data.OpenStore(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	plain, momentum := optim.SGD{}, optim.SGD{Momentum: 0.9}
	for _, n := range []int{1, digest.LeafFloats, digest.LeafFloats + 1, 70 * digest.LeafFloats} {
		for _, o := range []optim.SGD{plain, momentum} {
			s := patterned(n, o)
			pieces, err := Pieces(s)
			if err != nil {
				t.Fatal(err)
			}
			start := job.Recipe{Schedule: job.Schedule{Start: job.Start{Epochs: 1, State: s.Digest().String(), Manifest: pieces.Manifest.Digest().String()}}}
			into := optim.StateOf(o, s.Layout, make([]float32, n))
			if err := StoredStart(start, store, into); err == nil || !strings.Contains(err.Error(), "not in the store") {
				t.Errorf("%d parameters before they are stored: %v", n, err)
			}
			for _, shard := range pieces.Manifest.Shards {
				b, err := pieces.Shard(shard)
				if err == nil {
					err = store.Put(shard.Digest(), b)
				}
				if err != nil {
					t.Fatal(err)
				}
			}
			if err := store.PutManifest(pieces.Manifest); err != nil {
				t.Fatal(err)
			}
			if err := StoredStart(start, store, into); err != nil || into.Digest() != s.Digest() {
				t.Errorf("%d parameters: %v, digest %s, want %s", n, err, into.Digest(), s.Digest())
			}
			start.Optimizer = job.Optimizer{Momentum: o.Momentum}
			if fits, longer := CheckStored(start, store, n), CheckStored(start, store, n+1); fits != nil || longer == nil {
				t.Errorf("check %d parameters: %v, and one more: %v", n, fits, longer)
			}
			other := start
			other.Schedule.Start.State = strings.Repeat("0a", 32)
			if err := StoredStart(other, store, into); err == nil || !strings.Contains(err.Error(), "has the digest") {
				t.Errorf("another state's digest: %v", err)
			}
			if err := Start(start, pieces, patterned(n+digest.LeafFloats, o)); err == nil || !strings.Contains(err.Error(), "same network") {
				t.Errorf("a larger network: %v", err)
			}
		}
	}
}

func TestGivenWeightsReplaceInitialOnes(t *testing.T) {
	given := &optim.State{Params: []float32{0, Absent, -7}}
	pieces, err := Pieces(given)
	if err != nil {
		t.Fatal(err)
	}
	s := &optim.State{Params: []float32{1, 2, 3}}
	r := job.Recipe{Weights: job.Weights{Loaded: job.Loaded{Digest: given.Digest().String()}}}
	if err := Start(r, pieces, s); err != nil || [3]float32(s.Params) != [3]float32{0, 2, -7} {
		t.Error(s.Params, err)
	}
}
