package state

import (
	"fmt"
	"math"

	"convoy/data"
	"convoy/digest"
	"convoy/internal/floats"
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
// state of the job that it continues, or given weights.
func Start(r job.Recipe, pieces *data.Set, initial *optim.State) error {
	if r.Schedule.Start != (job.Start{}) {
		return join(r.Stored(), pieces, initial)
	}
	given := &optim.State{Params: make([]float32, len(initial.Params))}
	if err := join(r.Stored(), pieces, given); err != nil {
		return err
	}
	for i, v := range given.Params {
		if !math.IsNaN(float64(v)) {
			initial.Params[i] = v
		}
	}
	return nil
}

// join reads pieces into a state of the same shape.
func join(from job.Start, pieces *data.Set, into *optim.State) error {
	m, params, slots := pieces.Manifest, leaves{into.Params}, leaves(into.Slots)
	if m.Name != PiecesName || m.ImageBytes() != leafSide*leafSide || m.Train != params.Len() || m.Test != slots.Len() {
		return fmt.Errorf("state %s to start from does not have the %d parameters of this network and the optimizer's values for them: name a run of the same network", from.State, len(into.Params))
	}
	params.take(pieces.Train)
	slots.take(pieces.Test)
	if got := into.Digest().String(); got != from.State {
		return fmt.Errorf("state %s to start from: what is stored for it has the digest %s: hand the job in again from its run", from.State, got)
	}
	return nil
}

func (l leaves) take(from data.Split) {
	page := make([]byte, leafSide*leafSide)
	for i := range from.Len() {
		from.Example(i, page)
		copy(floats.Bytes(l.at(i)), page)
	}
}

// StoredStart is Start from a store.
func StoredStart(r job.Recipe, store *data.Store, initial *optim.State) error {
	from := r.Stored()
	sum, err := digest.Parse(from.Manifest)
	if err != nil {
		return err
	}
	m, err := store.Manifest(sum)
	if err != nil {
		return fmt.Errorf("state %s to start from: %w", from.State, err)
	}
	pieces, err := data.FromShards(m, store.Get)
	if err != nil {
		return fmt.Errorf("state %s to start from: %w", from.State, err)
	}
	return Start(r, pieces, initial)
}
