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

// owner adds the chunks that belong to this worker. It adds element by element in the fixed
// tree, so the bits are those that the leader or any other owner would get.
type owner struct {
	keeper *state.Keeper
	layout *api.Exchange
	rules  Rules
	needed []int                 // the sources that have examples in this step, in order
	chunks map[int][]bus.Message // by the place of their source in needed; empty once added
}

func newOwner(k *state.Keeper, x *api.Exchange, rules Rules) owner {
	o := owner{keeper: k, layout: x, rules: rules, chunks: map[int][]bus.Message{}}
	for i, s := range x.Sources {
		if state.Examples(k.Job().Sequence, k.Step(), int(s.Low), int(s.High)) > 0 {
			o.needed = append(o.needed, i)
		}
	}
	return o
}

// add takes an addend. If it is the last one of its chunk, add returns the mean and its
// place in the gradient.
func (o *owner) add(msg bus.Message) (mean *floats.Buffer, first int, err error) {
	a := msg.GetAddend()
	at, needed := slices.BinarySearch(o.needed, int(a.Source))
	switch {
	case !needed || o.layout.Workers[o.layout.Sources[a.Source].Worker].Id != msg.From:
		return nil, 0, bus.OtherSender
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
	mean = floats.GetBuffer(end - first)
	root := tree.Node{Low: 0, High: o.keeper.Job().Recipe.MicroBatches}
	// The leader finds out whether the mean is finite.
	o.keeper.MeanPart(mean.Floats, first, func(dst []float32, first int) { o.sum(dst, first, root, addends) })
	for _, m := range addends {
		m.Buffer.Release()
	}
	o.chunks[int(a.Chunk)] = nil
	return mean, first, nil
}

// sum writes the sum of the addends below n to dst. A half without examples has none, and
// its sibling passes up unchanged.
func (o *owner) sum(dst []float32, first int, n tree.Node, addends []bus.Message) {
	if len(addends) == 1 {
		copy(dst, addends[0].Data)
		return
	}
	left, right := n.Children()
	cut := slices.IndexFunc(addends, func(m bus.Message) bool { return int(o.layout.Sources[m.GetAddend().Source].Low) >= right.Low })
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
	o.sum(dst, first, left, addends[:cut])
	if rest := addends[cut:]; len(rest) == 1 {
		tree.Add(dst, rest[0].Data)
	} else {
		other := floats.GetBuffer(len(dst))
		o.sum(other.Floats, first, right, rest)
		tree.Add(dst, other.Floats)
		other.Release()
	}
	if o.keeper.Job().Recipe.BFloat16() && !o.rules.NoRounding {
		o.keeper.Form().RoundBF16(dst, first)
	}
}
