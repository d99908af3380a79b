package protocol

import (
	"slices"

	"convoy/api"
	"convoy/internal/lists"
	"convoy/internal/numeric/tree"
	"convoy/ps/division"
	"convoy/ps/wire"
)

// defaultAllReduceGroupSize limits both the partial gradients in one group of a
// hierarchical all-reduce and the number of chunk owners. It is the square root
// of the maximum number of micro-batches, so that an owner sums about as many
// inputs as a group's relay. With up to twice as many workers, the all-reduce
// is flat, which saves two network hops.
const defaultAllReduceGroupSize = 32

// assignRelayGroups makes the all-reduce x hierarchical. It divides the partial
// gradients and workers into groups, and gives each group one relay worker for
// each chunk owner. A relay sums its group's chunks for that owner, and passes
// the result back. The first relayCount workers of x can be relays.
func (rp *reductionPlanner) assignRelayGroups(x *api.Exchange, relayCount int) {
	size, end := rp.groupSize, uint32(rp.job.Recipe.MicroBatches)
	x.Groups = nil
	for _, n := range division.PartitionIntoSubtrees(tree.Node{High: int(end)}, lists.Map(x.Sources, func(s *api.Share) tree.Node { return wire.BlockFromProto(s) }), size) {
		g := &api.Group{Low: uint32(n.Low), High: uint32(n.High)}
		// Assign relays round-robin. The chunk owners are first in the list and
		// already have work, so they are used last.
		for range x.Owners {
			turn := int(x.Owners)*(1+len(x.Groups)) + len(g.Relays)
			g.Relays = append(g.Relays, uint32(turn%relayCount))
		}
		x.Groups = append(x.Groups, g)
	}
	served := make([]bool, len(x.Workers))
	for i, s := range x.Sources {
		if g := x.Groups[wire.ReductionLevelOfInput(x, i)]; !served[s.Worker] {
			g.Receivers, served[s.Worker] = append(g.Receivers, s.Worker), true
		}
	}
	var rest []uint32
	for i, is := range served {
		if !is {
			rest = append(rest, uint32(i))
		}
	}
	// Workers without micro-batches form their own groups and forward the
	// gradient to each other, because the computing workers may be too few for
	// that.
	for receivers := range slices.Chunk(rest, size) {
		g := &api.Group{Low: end, High: end, Receivers: receivers}
		reducers := lists.Where(receivers, func(i uint32) bool { return rp.canRelay(x.Workers[i].Id) })
		for owner := range x.Owners {
			relay := owner
			if 2*len(reducers) > len(receivers) {
				relay = reducers[int(owner)%len(reducers)]
			}
			g.Relays = append(g.Relays, relay)
		}
		x.Groups = append(x.Groups, g)
	}
}

// canRelay reports whether a worker can sum and forward other workers' chunks:
// it must accept connections, and its link must not be slow.
func (rp *reductionPlanner) canRelay(workerID string) bool {
	return rp.connectivity.reachabilityOf(workerID) == division.Dialable && !rp.pool.hasSlowLink(workerID)
}

// reducingPeers returns the workers that sum chunks in the all-reduce x, as
// owners or as relays. A worker may appear more than once.
func reducingPeers(x *api.Exchange) (all []*api.Peer) {
	all = append(all, x.GetWorkers()[:x.GetOwners()]...)
	for _, g := range x.GetGroups() {
		for _, i := range g.Relays {
			if g.Low < g.High {
				all = append(all, x.Workers[i])
			}
		}
	}
	return all
}
