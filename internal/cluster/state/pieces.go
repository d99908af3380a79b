package state

import (
	"fmt"
	"math"

	"convoy/data"
	"convoy/digest"
	"convoy/internal/numeric/floats"
	"convoy/job"
	"convoy/optim"
)

// A state that a job starts from is stored and sent as a data set, so that the same code
// carries, checks and repairs both. Its images are the leaves of the state's digest, 64 KiB
// each. Zeros fill the last leaf of a vector. The training examples are the parameters. The
// test examples are the optimizer's slots, or one leaf of zeros if it has none.
const (
	PiecesName = "state" // of such a set
	leafSide   = 256     // bytes; a leaf is square
)

// Pieces returns a state as a data set. Equal states have equal manifests.
func Pieces(s *optim.State) (*data.Set, error) {
	about := data.Manifest{Name: PiecesName, Classes: 1, Channels: 1, Height: leafSide, Width: leafSide}
	set, err := data.Import(about, leaves{s.Params}, leaves(s.Slots))
	if err != nil {
		return nil, fmt.Errorf("cut state %s into shards: %w", s.Digest(), err)
	}
	return set, nil
}

// leaves are vectors as the images of a data set.
type leaves [][]float32

func (l leaves) Len() (n int) {
	for _, v := range l {
		n += digest.Leaves(len(v))
	}
	return max(n, 1)
}

func (l leaves) Example(i int, pixels []byte) int {
	clear(pixels)
	copy(pixels, floats.Bytes(l.at(i)))
	return 0
}

// at is leaf i, or empty.
func (l leaves) at(i int) []float32 {
	for _, v := range l {
		if n := digest.Leaves(len(v)); i >= n {
			i -= n
			continue
		}
		return digest.LeafAt(v, i)
	}
	return nil
}

// Absent marks the parameters that given weights do not set. Weights are finite, so it is a
// NaN.
var Absent = math.Float32frombits(0x7fc00000)

// Start changes the initial state of a recipe to its state 0. pieces are those of r.Stored: the
// state of the job that it continues, or given weights. It holds one shard at a time.
func Start(r job.Recipe, pieces *data.Set, initial *optim.State) error {
	return stored{r, pieces.Manifest, pieces.Shard}.layOver(initial)
}

// StoredStart is Start from a store.
func StoredStart(r job.Recipe, store *data.Store, initial *optim.State) error {
	s, err := inStore(r, store)
	if err != nil {
		return err
	}
	return s.layOver(initial)
}

// CheckStored returns the error that StoredStart would return for a network of so many
// parameters, without the memory for its state.
func CheckStored(r job.Recipe, store *data.Store, params int) error {
	s, err := inStore(r, store)
	if err != nil {
		return err
	}
	return s.read(params, optim.RuleOf(r.Optimizer).Slots(), func(int, int, []float32) {})
}

// stored is what a recipe starts from.
type stored struct {
	recipe   job.Recipe
	manifest data.Manifest
	shard    func(data.Shard) ([]byte, error)
}

func inStore(r job.Recipe, store *data.Store) (stored, error) {
	from := r.Stored()
	sum, err := digest.Parse(from.Manifest)
	if err != nil {
		return stored{}, err
	}
	m, err := store.Manifest(sum)
	if err != nil {
		return stored{}, fmt.Errorf("state %s to start from: %w", from.State, err)
	}
	return stored{r, m, func(s data.Shard) ([]byte, error) { return store.Get(s.Digest()) }}, nil
}

// weights reports whether these are given weights, and not a whole state.
func (s stored) weights() bool { return s.recipe.Schedule.Start == job.Start{} }

func (s stored) layOver(initial *optim.State) error {
	vectors := append([][]float32{initial.Params}, initial.Slots...)
	return s.read(len(initial.Params), initial.Names, func(vector, leaf int, values []float32) {
		into := digest.LeafAt(vectors[vector], leaf)
		if !s.weights() {
			copy(into, values)
			return
		}
		for i, v := range values {
			if !math.IsNaN(float64(v)) {
				into[i] = v
			}
		}
	})
}

// read gives take each leaf of the parameters, which are vector 0, and of the slots. Then it
// compares their digest.
func (s stored) read(params int, slots []string, take func(vector, leaf int, values []float32)) error {
	if s.weights() {
		slots = nil
	}
	m, from, each := s.manifest, s.recipe.Stored(), digest.Leaves(params)
	if m.Name != PiecesName || m.ImageBytes() != leafSide*leafSide || m.Train != max(1, each) || m.Test != max(1, each*len(slots)) {
		return fmt.Errorf("state %s to start from does not have the %d parameters of this network and the optimizer's values for them: name a run of the same network", from.State, params)
	}
	vectors := []digest.Hashed{{Name: "params", Len: params}}
	for _, name := range slots {
		vectors = append(vectors, digest.Hashed{Name: name, Len: params})
	}
	page, at := make([]float32, digest.LeafFloats), 0
	for _, shard := range m.Shards {
		b, err := s.shard(shard)
		if err == nil && len(b) != shard.Bytes {
			err = fmt.Errorf("shard %.8s has %d bytes, want %d", shard.SHA256, len(b), shard.Bytes)
		}
		if err != nil {
			return fmt.Errorf("state %s to start from: %w", from.State, err)
		}
		for i := 0; i < shard.Count && at < each*len(vectors); i, at = i+1, at+1 {
			vector, leaf := at/each, at%each
			values := page[:min(len(page), params-leaf*len(page))]
			copy(floats.Bytes(values), b[shard.Offset(i):])
			vectors[vector].Leaves = append(vectors[vector].Leaves, digest.LeafOf(values))
			take(vector, leaf, values)
		}
	}
	if got := digest.OfLeaves(optim.DigestTag, vectors...).String(); got != from.State {
		return fmt.Errorf("state %s to start from: what is stored for it has the digest %s: hand the job in again from its run", from.State, got)
	}
	return nil
}
