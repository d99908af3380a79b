package wire

import (
	"slices"

	"convoy/api"
	"convoy/internal/numeric/tree"
)

// An api.Exchange is the layout of an all-reduce, which has one or two levels.
// Its sources are the workers' partial gradients. Without groups, the chunk
// owners sum the sources directly. With groups, the relay workers of each group
// first sum that group's sources, and the chunk owners then sum the groups'
// results. The functions in this file number the inputs of these sums: first
// the sources, and then the groups.

// FinalReductionLevel is the final level of an all-reduce, at which the chunk owners sum. Every
// other level is the index of a group whose relay workers sum first.
const FinalReductionLevel = -1

// ReductionLevelOfInput returns the level of the all-reduce x at which the given input is
// summed: the index of the input's group, or [FinalReductionLevel] if the chunk owners sum the
// input directly.
func ReductionLevelOfInput(x *api.Exchange, input int) int {
	if len(x.Groups) == 0 || input >= len(x.Sources) {
		return FinalReductionLevel
	}
	i, _ := slices.BinarySearchFunc(x.Groups, x.Sources[input].Low, func(g *api.Group, low uint32) int { return int(g.High) - 1 - int(low) })
	return min(i, len(x.Groups)-1)
}

// ReducingWorkerIndex returns the index of the worker that sums the chunks of the given chunk
// owner at one level of the all-reduce x. That worker is the owner itself at
// the final level, and a relay within a group. The result is −1 if x omits that
// relay.
func ReducingWorkerIndex(x *api.Exchange, level, owner int) int {
	switch {
	case level == FinalReductionLevel:
		return owner
	case owner >= len(x.Groups[level].Relays):
		return -1
	}
	return int(x.Groups[level].Relays[owner])
}

// InputMicroBatchRange returns the range of micro-batches that an input of the all-reduce x
// covers. An input is a worker's partial gradient, or the sum of a group of
// partial gradients.
func InputMicroBatchRange(x *api.Exchange, input int) tree.Node {
	if input < len(x.Sources) {
		return BlockFromProto(x.Sources[input])
	}
	return BlockFromProto(x.Groups[input-len(x.Sources)])
}

// SendingWorkerIndex returns the index of the worker that sends an input of the all-reduce
// x, for the chunks of the given chunk owner. That worker has computed the
// partial gradient, or is the relay that has summed the group.
func SendingWorkerIndex(x *api.Exchange, input, owner int) int {
	if input < len(x.Sources) {
		return int(x.Sources[input].Worker)
	}
	return ReducingWorkerIndex(x, input-len(x.Sources), owner)
}

// WorkerIDAtIndex returns the ID of the worker with the given index in the all-reduce x,
// or "" if x omits that worker.
func WorkerIDAtIndex(x *api.Exchange, worker int) string {
	if worker < 0 || worker >= len(x.Workers) {
		return ""
	}
	return x.Workers[worker].GetId()
}

// AllReduceLayoutForWorker returns the part of the all-reduce layout x that one
// worker needs. The result names only the peers to which that worker must
// connect. Other entries are blanked rather than removed, so all indexes stay
// valid.
func AllReduceLayoutForWorker(x *api.Exchange, worker int) *api.Exchange {
	if x.Owners == 0 || len(x.Groups) == 0 && worker < int(x.Owners) {
		return x
	}
	v := &api.Exchange{
		Workers: slices.Repeat([]*api.Peer{{}}, len(x.Workers)), Sources: x.Sources,
		Replicas: x.Replicas, Owners: x.Owners, Chunks: x.Chunks, Weights: x.Weights,
	}
	v.Workers[worker] = x.Workers[worker]
	if len(x.Groups) == 0 {
		copy(v.Workers, x.Workers[:x.Owners])
		return v
	}
	v.Sources = slices.Repeat([]*api.Share{{}}, len(x.Sources))
	first := 0
	for _, g := range x.Groups {
		end := first
		for end < len(x.Sources) && x.Sources[end].High <= g.High {
			end++
		}
		copyGroupIntoWorkerLayout(v, x, g, uint32(worker), first, end)
		first = end
	}
	return v
}

// copyGroupIntoWorkerLayout copies the part of the relay group g that the given worker
// needs from the full all-reduce layout x into v, the worker's view of that
// layout. The group sums the partial gradients x.Sources[first:end].
func copyGroupIntoWorkerLayout(v, x *api.Exchange, g *api.Group, worker uint32, first, end int) {
	show := func(workers ...uint32) {
		for _, w := range workers {
			v.Workers[w] = x.Workers[w]
		}
	}
	isRelay, takesPart := slices.Contains(g.Relays, worker), slices.Contains(g.Receivers, worker)
	for i := first; i < end; i++ {
		if s := x.Sources[i]; isRelay || s.Worker == worker {
			v.Sources[i], takesPart = s, true
			show(s.Worker)
		}
	}
	visible := &api.Group{Low: g.Low, High: g.High}
	v.Groups = append(v.Groups, visible)
	if takesPart {
		visible.Relays = g.Relays
		show(g.Relays...)
	}
	if worker < x.Owners {
		visible.Relays = g.Relays
		show(g.Relays[worker])
	}
	for owner, relay := range g.Relays {
		if relay == worker {
			visible.Receivers = g.Receivers
			show(uint32(owner))
			show(g.Receivers...)
		}
	}
}
