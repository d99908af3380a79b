package nn

import (
	"fmt"
	"slices"

	"convoy/kernels"
)

// A Cut is a boundary after frozen first layers that exactly one tensor crosses. The feature cache
// stores that tensor. An example's values there, its features, depend only on the example, on
// those layers' parameters, and on whether the pass trains or evaluates. The zero value is the
// network's input.
//
// Networks of one model that freeze different layers have the same operators. So a Cut of one
// network is valid for another, with the same features, unless the other's own Cut lies earlier.
type Cut struct {
	Operators int   // the number of operators before the cut; fused layers count as one
	Shape     Shape // the shape of the features, which are in the order [H][W][C]
	MACs      int   // multiply-adds before it, for one example
}

// Cut returns the last Cut before the first layer that is trained. For training it also lies
// before the first dropout, or stochastic depth that drops examples.
func (n *Net) Cut(training bool) Cut { return n.plan(forTraining).cut(training) }

func (c *chain) cut(training bool) (cut Cut) {
	end := c.first
	if i := slices.IndexFunc(c.links[:end], func(l *link) bool { return l.random }); training && i >= 0 {
		end = i
	}
	if end > 0 && c.links[end-1].standIn != nil {
		end-- // evaluations compute the two as one
	}
	for _, l := range c.links[:end] {
		cut = Cut{cut.Operators + 1, l.out, cut.MACs + l.macs}
	}
	return cut
}

// front is what the caller of a Pass has said about the frozen first layers.
type front struct {
	start Cut // see StartAt
	holds int // calls of HoldFrozen
}

// A packing says when and for what weights were packed.
type packing struct {
	holds    int
	training bool
}

// HoldFrozen promises that the parameters of the frozen first layers stay the same until the next
// call. So p packs them once instead of in every pass. Training and evaluations may have
// different ones.
func (p *Pass) HoldFrozen() { p.front.holds++ }

// pack packs the weights of links [first, end), except those that are held.
func (p *Pass) pack(first, end int) {
	now := packing{p.front.holds, p.run.training}
	for i := first; i < end; i++ {
		frozen := i < len(p.packed)
		if frozen && now.holds > 0 && p.packed[i] == now {
			continue
		}
		p.op.packLink(i, &p.run)
		if frozen {
			p.packed[i] = now
		}
	}
}

// StartAt makes p skip the layers before a cut, which must be no later than the network's own.
// From then on a Batch's Images are the features at the cut; for a Viewer, those of each of an
// example's views. The results do not change.
func (p *Pass) StartAt(c Cut) { p.front.start = c }

// in is the shape of what p takes for an example.
func (p *Pass) in() Shape {
	if p.front.start.Operators > 0 {
		return p.front.start.Shape
	}
	return p.net.in
}

// Features computes the features of each view of a batch's images, as training does or as an
// evaluation does. The cuts are in ascending order. For each of them, example and view it calls
// see, with values that are valid during the call. Once the pass is abandoned, it calls see no
// more. No backward pass follows, so it holds only Piece examples at a time. The blocks of
// EvaluateBlocks may call it while they are made.
func (v *Viewer) Features(params []float32, training bool, b Batch, cuts []Cut, see func(cut, example, view int, values []float32)) {
	p, r, size := v.pass, &v.pass.run, v.pass.net.in.Len()
	if len(params) != p.net.params || len(b.Images) != len(b.Labels)*size {
		panic(fmt.Sprintf("nn: features of %d values for %d labels with %d parameters, want %v each and %d", len(b.Images), len(b.Labels), len(params), p.net.in, p.net.params))
	}
	defer func(before []float32) { r.params, r.cuts = before, nil }(r.params)
	r.params, r.training, r.cuts = params, training, r.whole[:]
	p.pack(0, cuts[len(cuts)-1].Operators)
	b.share(r.pool)
	for low := 0; low < len(b.Labels); low += p.piece {
		r.n = min(p.piece, len(b.Labels)-low)
		r.whole[1] = r.n
		for k, w := range v.views.list() {
			x, first := p.reorder(v.draw(w, b.Images[low*size:][:r.n*size], r.n)), 0
			for c, cut := range cuts {
				x, _ = p.op.forwardPart(first, cut.Operators, r, x, kernels.Maps{})
				if r.abandoned() {
					return
				}
				for i := range r.n {
					see(c, low+i, k, example(x.V, i, cut.Shape))
				}
				first = cut.Operators
			}
		}
	}
}
