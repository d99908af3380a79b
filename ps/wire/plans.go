package wire

import (
	"convoy/api"
	"convoy/cluster/state"
	"convoy/internal/lists"
	"convoy/internal/numeric/tree"
)

// Chunk returns the elements [first, end) of the sums that make chunk i of an exchange. With
// weights it may be empty.
func Chunk(x *api.Exchange, denseLen, i int) (first, end int) {
	if len(x.Weights) == 0 {
		return state.ChunkRange(denseLen, int(x.Chunks), i)
	}
	owners := len(x.Weights)
	first, end = state.ChunkRange(denseLen, int(x.Chunks)/owners, i/owners) // one chunk of each owner
	var before, all int64
	for owner, w := range x.Weights {
		all += int64(w)
		if owner < i%owners {
			before = all
		}
	}
	at := func(weight int64) int { return first + int(int64(end-first)*weight/all) }
	return at(before), at(before + int64(x.Weights[i%owners]))
}

// BlocksToProto converts nodes for a message.
func BlocksToProto(nodes []tree.Node) []*api.Block {
	return lists.Map(nodes, func(n tree.Node) *api.Block { return &api.Block{Low: uint32(n.Low), High: uint32(n.High)} })
}

// microBatchRange is a part of a message that names micro-batches.
type microBatchRange interface {
	GetLow() uint32
	GetHigh() uint32
}

// NodeFromProto converts micro-batches from a message.
func NodeFromProto(s microBatchRange) tree.Node {
	return tree.Node{Low: int(s.GetLow()), High: int(s.GetHigh())}
}
