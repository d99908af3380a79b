package protocol

import (
	"slices"

	"convoy/api"
	"convoy/internal/lists"
	"convoy/internal/numeric/tree"
	"convoy/ps/division"
	"convoy/ps/wire"
)

// groupSize is the default for the most sources in a group, and for the owners of an all-reduce in
// groups. It is the square root of the most micro-batches, so an owner has about as many inputs as
// a relay. Up to twice as many workers all connect to each other, which saves two hops.
const groupSize = 32

// group divides the sources and workers of an exchange into groups. The first relays of its workers
// may be relays.
func (o *owners) group(x *api.Exchange, relays int) {
	size, end := o.groupSize, uint32(o.job.Recipe.MicroBatches)
	x.Groups = nil
	for _, n := range division.Groups(tree.Node{High: int(end)}, lists.Map(x.Sources, func(s *api.Share) tree.Node { return wire.NodeFromProto(s) }), size) {
		g := &api.Group{Low: uint32(n.Low), High: uint32(n.High)}
		for range x.Owners { // the owners, which come first, get the last turn
			turn := int(x.Owners)*(1+len(x.Groups)) + len(g.Relays)
			g.Relays = append(g.Relays, uint32(turn%relays))
		}
		x.Groups = append(x.Groups, g)
	}
	served := make([]bool, len(x.Workers))
	for i, s := range x.Sources {
		if g := x.Groups[wire.Level(x, i)]; !served[s.Worker] {
			g.Receivers, served[s.Worker] = append(g.Receivers, s.Worker), true
		}
	}
	var rest []uint32
	for i, is := range served {
		if !is {
			rest = append(rest, uint32(i))
		}
	}
	// Workers that compute nothing serve each other, because those that compute may be few.
	for receivers := range slices.Chunk(rest, size) {
		g := &api.Group{Low: end, High: end, Receivers: receivers}
		able := lists.Where(receivers, func(i uint32) bool { return o.relays(x.Workers[i].Id) })
		for owner := range x.Owners {
			relay := owner
			if 2*len(able) > len(receivers) {
				relay = able[int(owner)%len(able)]
			}
			g.Relays = append(g.Relays, relay)
		}
		x.Groups = append(x.Groups, g)
	}
}

// relays reports whether a worker has the port and the link to add and pass on others' chunks.
func (o *owners) relays(id string) bool {
	return o.reach.port(id) == division.Dialable && !o.pool.hasSlowLink(id)
}

// addingPeers returns the workers that add chunks in an exchange. One may come several times.
func addingPeers(x *api.Exchange) (all []*api.Peer) {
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
