package state

import (
	"slices"
	"testing"

	"convoy/api"
	"convoy/gradient"
	"convoy/optim"
)

func TestPiecesMakeTheState(t *testing.T) {
	const params = 100_003 // so that pieces lie in two vectors
	newEmptyState := func() *optim.State {
		return optim.StateOf(optim.SGD{Momentum: 1}, []gradient.Tensor{{Dims: []int{params}}}, make([]float32, params))
	}
	from := &Snapshot{State: newEmptyState(), Step: 7}
	for i := range params {
		from.State.Params[i], from.State.Slots[0][i] = float32(i), float32(-i-1)
	}
	head := &api.SwarmHead{Step: 7, Chain: from.ChainHash[:], Bytes: uint64(from.State.Bytes())}
	into := &snapshotPieceStore{newEmptyState: newEmptyState, resetIdleTimer: func() {}}
	if err := into.Prepare(head); err != nil {
		t.Fatal(err)
	}
	for piece := from.PieceCount() - 1; piece >= 0; piece-- {
		data := from.AppendPiece(nil, piece)
		if into.PutPiece(piece, data[1:]) == nil || into.PutPiece(piece, append(slices.Clone(data), 0)) == nil || into.PutPiece(from.PieceCount(), data) == nil {
			t.Errorf("piece %d is taken with another size or number", piece)
		}
		if err := into.PutPiece(piece, data); err != nil {
			t.Fatal(err)
		}
	}
	if into.missingBytes != 0 || into.State.Digest() != from.State.Digest() || into.SwarmName("job-1") != from.SwarmName("job-1") {
		t.Errorf("another state has arrived, with %d bytes missing", into.missingBytes)
	}
	for _, other := range []*api.SwarmHead{{Chain: head.Chain, Bytes: head.Bytes + 4}, {Bytes: head.Bytes}, {Chain: head.Chain, Bytes: head.Bytes, Step: 1 << 63}} {
		if into.Prepare(other) == nil {
			t.Errorf("%v is taken", other)
		}
	}
}
