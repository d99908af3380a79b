package worker

import (
	"fmt"
	"slices"

	"convoy/api"
	"convoy/internal/cluster/bus"
	"convoy/internal/cluster/state"
	"convoy/internal/numeric/floats"
	"convoy/internal/numeric/tree"
	"convoy/ps/wire"
)

// A chunkReducer sums gradient chunks at one level of an all-reduce: at the top as a chunk owner, or as
// the relay of a group of workers. It adds in the order of the fixed summation tree, so the result is
// bit-identical to the sum that the leader or any other worker would compute.
//
// A chunkReducer belongs to the Machine, and lives for one step under one plan. It accepts each chunk of
// each input only once. An input is a block's partial gradient, or the sum of a group.
type chunkReducer struct {
	trainState *state.TrainState
	layout     *api.Exchange
	// workerGroupIndex is the index of the group of workers whose chunks this
	// reducer sums. It is wire.FinalReductionLevel if the reducer computes the
	// final sum of the all-reduce.
	workerGroupIndex int
	mutations        Mutations
	// expectedInputs lists, in ascending order, the inputs of the all-reduce
	// that this reducer must wait for. Inputs without examples in this step are
	// left out.
	expectedInputs []int
	// receivedByChunk holds, for each chunk index, the message that each
	// expected input has delivered, in the order of expectedInputs. An entry
	// becomes nil once the chunk has been summed.
	receivedByChunk map[int][]bus.Message
}

func newChunkReducer(ts *state.TrainState, layout *api.Exchange, workerGroupIndex int, mutations Mutations) *chunkReducer {
	r := &chunkReducer{trainState: ts, layout: layout, workerGroupIndex: workerGroupIndex, mutations: mutations, receivedByChunk: map[int][]bus.Message{}}
	for i := range len(layout.Sources) + len(layout.Groups) {
		if n := wire.InputMicroBatchRange(layout, i); n.Low < n.High && wire.ReductionLevelOfInput(layout, i) == workerGroupIndex && state.ExampleCount(ts.Job().StepSequence, ts.Step(), n.Low, n.High) > 0 {
			r.expectedInputs = append(r.expectedInputs, i)
		}
	}
	return r
}

// addChunk stores one input's copy of a chunk. Once all inputs have delivered that chunk, addChunk
// returns their sum and its offset in the gradient; until then total is nil. A chunk owner also divides
// the sum by the number of examples. A repeated chunk is rejected with bus.DuplicateOrUnneeded.
func (r *chunkReducer) addChunk(msg bus.Message) (total *floats.Buffer, offset int, err error) {
	header := msg.GetAddend()
	position, expected := slices.BinarySearch(r.expectedInputs, int(header.Source))
	switch {
	case !expected || wire.WorkerIDAtIndex(r.layout, wire.SendingWorkerIndex(r.layout, int(header.Source), int(header.Chunk%r.layout.Owners))) != msg.From:
		return nil, 0, bus.WrongSender
	case header.Chunk >= r.layout.Chunks:
		return nil, 0, fmt.Errorf("chunk %d of %d", header.Chunk, r.layout.Chunks)
	}
	offset, end := wire.AllReduceChunkRange(r.layout, r.trainState.GradientLayout().Sums, int(header.Chunk))
	addends, begun := r.receivedByChunk[int(header.Chunk)]
	switch {
	case len(msg.Data) != end-offset || offset == end:
		return nil, 0, fmt.Errorf("chunk %d has %d floats, want %d", header.Chunk, len(msg.Data), end-offset)
	case !begun:
		addends = make([]bus.Message, len(r.expectedInputs))
		r.receivedByChunk[int(header.Chunk)] = addends
	case len(addends) == 0 || addends[position].Envelope != nil:
		return nil, 0, bus.DuplicateOrUnneeded
	}
	msg.Buffer.Retain()
	addends[position] = msg
	if slices.ContainsFunc(addends, func(m bus.Message) bool { return m.Envelope == nil }) {
		return nil, 0, nil
	}
	total = floats.GetBuffer(end - offset)
	root := tree.Node{Low: 0, High: r.trainState.Job().Recipe.MicroBatches}
	sum := func(dst []float32, offset int) { r.sumSubtree(dst, offset, root, addends) }
	if r.workerGroupIndex == wire.FinalReductionLevel {
		// The worker ignores whether the mean is finite, because the leader
		// checks the gradient for NaN and Inf.
		r.trainState.AverageGradientRange(total.Floats, offset, sum)
	} else {
		sum(total.Floats, offset)
	}
	for _, m := range addends {
		m.Buffer.Release()
	}
	r.receivedByChunk[int(header.Chunk)] = nil
	return total, offset, nil
}

// sumSubtree writes to dst the sum of the gradient chunks whose micro-batches
// lie within node n of the fixed reduction tree. A child of n without examples
// has no chunk, so the sum of the other child is used unchanged.
func (r *chunkReducer) sumSubtree(dst []float32, offset int, n tree.Node, addends []bus.Message) {
	if len(addends) == 1 {
		copy(dst, addends[0].Data)
		return
	}
	left, right := n.Children()
	cut := slices.IndexFunc(addends, func(m bus.Message) bool {
		return wire.InputMicroBatchRange(r.layout, int(m.GetAddend().Source)).Low >= right.Low
	})
	switch {
	case r.mutations.SumLeftToRight:
		cut, left = len(addends)-1, n
	case cut < 0:
		r.sumSubtree(dst, offset, left, addends)
		return
	case cut == 0:
		r.sumSubtree(dst, offset, right, addends)
		return
	}
	low, high := addends[0].Data, addends[cut].Data
	if cut > 1 {
		r.sumSubtree(dst, offset, left, addends[:cut])
		low = dst
	}
	if rest := addends[cut:]; len(rest) > 1 {
		other := floats.GetBuffer(len(dst))
		defer other.Release()
		r.sumSubtree(other.Floats, offset, right, rest)
		high = other.Floats
	}
	floats.Sum(dst, low, high)
	if r.trainState.Job().Recipe.BFloat16() && !r.mutations.SkipBF16Rounding {
		r.trainState.GradientLayout().RoundBF16(dst, offset)
	}
}
