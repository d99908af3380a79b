package worker

import (
	"fmt"
	"slices"

	"convoy/api"
	"convoy/cluster/bus"
	"convoy/cluster/state"
	"convoy/internal/numeric/floats"
	"convoy/internal/numeric/tree"
	"convoy/ps/wire"
)

// adder adds chunks at one level of an exchange: as an owner, or as a group's relay. It adds element
// by element in the fixed tree, so the bits are those that the leader or any other worker would get.
type adder struct {
	keeper *state.TrainState
	layout *api.Exchange
	level  int
	rules  Mutations
	needed []int                 // the level's inputs that have examples in this step, in order
	chunks map[int][]bus.Message // by the place of their input in needed; empty once added
}

func newAdder(k *state.TrainState, x *api.Exchange, level int, rules Mutations) *adder {
	o := &adder{keeper: k, layout: x, level: level, rules: rules, chunks: map[int][]bus.Message{}}
	for i := range len(x.Sources) + len(x.Groups) {
		if n := wire.Input(x, i); n.Low < n.High && wire.Level(x, i) == level && state.ExampleCount(k.Job().Sequence, k.Step(), n.Low, n.High) > 0 {
			o.needed = append(o.needed, i)
		}
	}
	return o
}

// add takes an addend. If it is the last one of its chunk, add returns the chunk's sum and its place
// in the gradient. At the top the sum is divided by the number of examples.
func (o *adder) add(msg bus.Message) (total *floats.Buffer, first int, err error) {
	a := msg.GetAddend()
	at, needed := slices.BinarySearch(o.needed, int(a.Source))
	switch {
	case !needed || wire.Name(o.layout, wire.Sender(o.layout, int(a.Source), int(a.Chunk%o.layout.Owners))) != msg.From:
		return nil, 0, bus.WrongSender
	case a.Chunk >= o.layout.Chunks:
		return nil, 0, fmt.Errorf("chunk %d of %d", a.Chunk, o.layout.Chunks)
	}
	first, end := wire.Chunk(o.layout, o.keeper.Form().Sums, int(a.Chunk))
	addends, begun := o.chunks[int(a.Chunk)]
	switch {
	case len(msg.Data) != end-first || first == end:
		return nil, 0, fmt.Errorf("chunk %d has %d floats, want %d", a.Chunk, len(msg.Data), end-first)
	case !begun:
		addends = make([]bus.Message, len(o.needed))
		o.chunks[int(a.Chunk)] = addends
	case len(addends) == 0 || addends[at].Envelope != nil:
		return nil, 0, bus.Duplicate
	}
	msg.Buffer.Retain()
	addends[at] = msg
	if slices.ContainsFunc(addends, func(m bus.Message) bool { return m.Envelope == nil }) {
		return nil, 0, nil
	}
	total = floats.GetBuffer(end - first)
	root := tree.Node{Low: 0, High: o.keeper.Job().Recipe.MicroBatches}
	sum := func(dst []float32, first int) { o.sum(dst, first, root, addends) }
	if o.level == wire.Top {
		o.keeper.MeanPart(total.Floats, first, sum) // the leader finds out whether it is finite
	} else {
		sum(total.Floats, first)
	}
	for _, m := range addends {
		m.Buffer.Release()
	}
	o.chunks[int(a.Chunk)] = nil
	return total, first, nil
}

// sum writes the sum of the addends below n to dst. A half without examples has none, and
// its sibling passes up unchanged.
func (o *adder) sum(dst []float32, first int, n tree.Node, addends []bus.Message) {
	if len(addends) == 1 {
		copy(dst, addends[0].Data)
		return
	}
	left, right := n.Children()
	cut := slices.IndexFunc(addends, func(m bus.Message) bool { return wire.Input(o.layout, int(m.GetAddend().Source)).Low >= right.Low })
	switch {
	case o.rules.AddInTurn:
		cut, left = len(addends)-1, n
	case cut < 0:
		o.sum(dst, first, left, addends)
		return
	case cut == 0:
		o.sum(dst, first, right, addends)
		return
	}
	low, high := addends[0].Data, addends[cut].Data
	if cut > 1 {
		o.sum(dst, first, left, addends[:cut])
		low = dst
	}
	if rest := addends[cut:]; len(rest) > 1 {
		other := floats.GetBuffer(len(dst))
		defer other.Release()
		o.sum(other.Floats, first, right, rest)
		high = other.Floats
	}
	floats.Sum(dst, low, high)
	if o.keeper.Job().Recipe.BFloat16() && !o.rules.NoRounding {
		o.keeper.Form().RoundBF16(dst, first)
	}
}
