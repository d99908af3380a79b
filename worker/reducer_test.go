package worker

import (
	"bytes"
	"math"
	"math/rand/v2"
	"testing"

	"convoy/api"
	"convoy/internal/cluster/state"
	"convoy/internal/numeric/floats"
	"convoy/internal/numeric/tree"
	"convoy/ps/wire"
)

// randomCover divides n into nodes.
func randomCover(r *rand.Rand, n tree.Node) []*api.Share {
	if n.Leaf() || r.IntN(5) == 0 {
		return []*api.Share{{Low: uint32(n.Low), High: uint32(n.High)}}
	}
	left, right := n.Children()
	return append(randomCover(r, left), randomCover(r, right)...)
}

// treeSum returns the sum of a node's random micro-batches, or nil if it has no examples.
func treeSum(ts *state.TrainState, seed uint64, n tree.Node) []float32 {
	vectors := make([][]float32, 5)
	for i := range vectors {
		vectors[i] = make([]float32, testFloats)
	}
	if !tree.Sum(n, vectors[0], vectors[1:], func(leaf int, dst []float32) bool {
		r := rand.New(rand.NewPCG(seed, uint64(leaf)))
		for i := range dst {
			dst[i] = r.Float32() - 0.5
			dst[i] /= float32(1 + r.IntN(99)) // so that the order of additions matters
		}
		dst[0] = math.Float32frombits(1 << 31) // adding a zero would lose the sign of −0
		return state.ExampleCount(ts.Job().StepSequence, ts.Step(), leaf, leaf+1) > 0
	}) {
		return nil
	}
	return vectors[0]
}

// An owner gets the bits of tree.Sum for any sources, chunks and order of arrival. The last
// batch of the epoch leaves micro-batches empty.
func TestOwnerAddsInTheTree(t *testing.T) {
	defer floats.Keep()() // a buffer that is released too early gets overwritten
	recipe, root := testJob().Recipe, tree.Node{High: 16}
	recipe.Batch, recipe.MicroBatches = 32, root.High
	j, start := state.NewJob(testID, recipe), leaderState(0)
	for seed := range uint64(200) {
		r := rand.New(rand.NewPCG(seed, 99))
		ts := state.NewTrainState(j, start.State(), r.IntN(2), start.ChainHash())
		layout := &api.Exchange{Workers: []*api.Peer{{Id: "w2"}}, Owners: 1, Chunks: 1 + r.Uint32N(5), Sources: randomCover(r, root)}
		o, chunks, got := newChunkReducer(ts, layout, wire.FinalReductionLevel, Mutations{}), int(layout.Chunks), make([]float32, testFloats)
		for _, i := range r.Perm(len(layout.Sources) * chunks) {
			sum := treeSum(ts, seed, wire.BlockFromProto(layout.Sources[i/chunks]))
			if sum == nil {
				continue
			}
			low, high := state.ChunkRange(testFloats, chunks, i%chunks)
			msg := addendOf(ts, 0, func(header *api.Addend) { header.Source, header.Chunk = uint32(i/chunks), uint32(i%chunks) }).Message
			msg.Buffer = floats.GetBuffer(high - low)
			msg.Data = append(msg.Buffer.Floats[:0], sum[low:high]...)
			mean, first, err := o.addChunk(msg)
			if err != nil {
				t.Fatalf("seed %d: %v", seed, err)
			}
			msg.Buffer.Release()
			if mean != nil {
				copy(got[first:], mean.Floats)
			}
		}
		want := treeSum(ts, seed, root)
		for i := range want {
			want[i] /= float32(j.StepSequence.At(ts.Step()).Examples)
		}
		if !bytes.Equal(floats.Bytes(got), floats.Bytes(want)) {
			t.Fatalf("seed %d, sources %v:\n got %v\nwant %v", seed, layout.Sources, got, want)
		}
	}
}
