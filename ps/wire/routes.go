package wire

import (
	"slices"

	"convoy/api"
	"convoy/internal/numeric/tree"
)

// The inputs of an exchange are its sources, followed by its groups. A source is added in its group,
// and a group at the top, by the owners. Without groups, the sources are added at the top.

// Top is the level of the owners. Other levels are indexes of groups.
const Top = -1

// Level returns where an input is added.
func Level(x *api.Exchange, input int) int {
	if len(x.Groups) == 0 || input >= len(x.Sources) {
		return Top
	}
	i, _ := slices.BinarySearchFunc(x.Groups, x.Sources[input].Low, func(g *api.Group, low uint32) int { return int(g.High) - 1 - int(low) })
	return min(i, len(x.Groups)-1)
}

// Adder returns the worker that adds an owner's chunks at a level, or −1 if x does not name it.
func Adder(x *api.Exchange, level, owner int) int {
	switch {
	case level == Top:
		return owner
	case owner >= len(x.Groups[level].Relays):
		return -1
	}
	return int(x.Groups[level].Relays[owner])
}

// Input returns the node of an input.
func Input(x *api.Exchange, input int) tree.Node {
	if input < len(x.Sources) {
		return NodeFromProto(x.Sources[input])
	}
	return NodeFromProto(x.Groups[input-len(x.Sources)])
}

// Sender returns the worker that sends an owner's chunks of an input.
func Sender(x *api.Exchange, input, owner int) int {
	if input < len(x.Sources) {
		return int(x.Sources[input].Worker)
	}
	return Adder(x, input-len(x.Sources), owner)
}

// Name returns the ID of a worker, or "" if x does not name it.
func Name(x *api.Exchange, worker int) string {
	if worker < 0 || worker >= len(x.Workers) {
		return ""
	}
	return x.Workers[worker].GetId()
}

// ExchangeForWorker returns what a worker must know of an exchange. It names only the workers to which that one
// needs a connection. Indexes stay as they are.
func ExchangeForWorker(x *api.Exchange, worker int) *api.Exchange {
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
		addGroupToView(v, x, g, uint32(worker), first, end)
		first = end
	}
	return v
}

// addGroupToView adds to the view v what a worker must know of the group g, which has the sources [first, end).
func addGroupToView(v, x *api.Exchange, g *api.Group, worker uint32, first, end int) {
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
