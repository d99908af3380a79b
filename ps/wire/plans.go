package wire

import (
	"convoy/api"
	"convoy/internal/cluster/state"
	"convoy/internal/lists"
	"convoy/internal/numeric/tree"
)

// AllReduceChunkRange returns the element range [first, end) of one chunk of the all-reduce
// x. denseLen is the length of the gradient's dense part, which the all-reduce
// sums. If the chunk owners have different weights, the range may be empty.
func AllReduceChunkRange(x *api.Exchange, denseLen, chunkIndex int) (first, end int) {
	if len(x.Weights) == 0 {
		return state.ChunkRange(denseLen, int(x.Chunks), chunkIndex)
	}
	owners := len(x.Weights)
	// This range spans one chunk of each chunk owner. The code below splits
	// the range in proportion to the owners' weights.
	first, end = state.ChunkRange(denseLen, int(x.Chunks)/owners, chunkIndex/owners)
	var before, all int64
	for owner, w := range x.Weights {
		all += int64(w)
		if owner < chunkIndex%owners {
			before = all
		}
	}
	at := func(weight int64) int { return first + int(int64(end-first)*weight/all) }
	return at(before), at(before + int64(x.Weights[chunkIndex%owners]))
}

// BlocksToProto converts ranges of micro-batches to their protobuf form.
func BlocksToProto(nodes []tree.Node) []*api.Block {
	return lists.Map(nodes, func(n tree.Node) *api.Block { return &api.Block{Low: uint32(n.Low), High: uint32(n.High)} })
}

// microBatchRange is any protobuf message that names a range [low, high) of
// micro-batches.
type microBatchRange interface {
	GetLow() uint32
	GetHigh() uint32
}

// BlockFromProto converts a protobuf range of micro-batches to a node of the
// gradient reduction tree.
func BlockFromProto(protoRange microBatchRange) tree.Node {
	return tree.Node{Low: int(protoRange.GetLow()), High: int(protoRange.GetHigh())}
}
