package nn

import (
	"fmt"
	"slices"

	"convoy/internal/numeric/floats"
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

// Cut returns the last Cut before the first layer that is trained or measures statistics. For training
// it also lies before the first dropout, or stochastic depth that drops examples.
func (n *Net) Cut(training bool) Cut { return n.planOps(forTraining).lastFrozenCut(training) }

func (c *opChain) lastFrozenCut(training bool) (cut Cut) {
	end := c.firstBackwardNode
	if i := slices.IndexFunc(c.nodes[:end], func(node *opNode) bool { return node.updatesRunningStats || training && node.usesRNG }); i >= 0 {
		end = i
	}
	if end > 0 && c.nodes[end-1].forwardOnlyOp != nil {
		end-- // evaluations compute the two as one
	}
	for _, node := range c.nodes[:end] {
		cut = Cut{cut.Operators + 1, node.outShape, cut.MACs + node.forwardMACs}
	}
	return cut
}

// shareFrozenBuffers lets the blocks before the first trained layer use the same buffers inside. No backward
// pass reads those, and the maps then stay in the cache.
func (c *opChain) shareFrozenBuffers() {
	var buffers []*[]float32
	for _, block := range c.nodes[:c.firstBackwardNode] {
		used := 0
		for _, inner := range block.innerChains {
			inner.walkChains(func(c *opChain) {
				for i, node := range c.nodes {
					if !c.hasOutputBuffer(i) {
						continue
					}
					if used == len(buffers) {
						buffers = append(buffers, node.outputBuffer)
					}
					node.outputBuffer, used = buffers[used], used+1
				}
			})
		}
	}
}

// frozenPrefixState is what the caller of a Pass has said about the frozen first layers.
type frozenPrefixState struct {
	startCut        Cut // see StartAt
	holdFrozenCalls int // calls of HoldFrozen
}

// HoldFrozen promises that the parameters of the frozen first layers stay the same until the next
// call. So p packs them once instead of in every pass. Training and evaluations may have
// different ones.
func (p *Pass) HoldFrozen() { p.frozenPrefix.holdFrozenCalls++ }

// StartAt makes p skip the layers before a cut, which must be no later than the network's own.
// From then on a Batch's Images are the features at the cut; for a Viewer, those of each of an
// example's views. The results do not change.
func (p *Pass) StartAt(c Cut) { p.frozenPrefix.startCut = c }

// inputShape is the shape of what p takes for an example.
func (p *Pass) inputShape() Shape {
	if p.frozenPrefix.startCut.Operators > 0 {
		return p.frozenPrefix.startCut.Shape
	}
	return p.net.inShape
}

// Features computes the features of each view of a batch's images, as training does or as an
// evaluation does. The cuts are in ascending order. For each of them, example and view it calls
// see, with values that are valid during the call. Once the pass is abandoned, it
// calls see no more. No backward pass follows, so it holds only as many examples as an evaluation.
// The blocks of EvaluateBlocks may call it while they are made.
func (v *Viewer) Features(params []float32, training bool, b Batch, cuts []Cut, see func(cut, example, view int, values []float32)) {
	p, r, size := v.pass, &v.pass.run, v.pass.net.inShape.Len()
	if len(params) != p.net.numParams || len(b.Images) != len(b.Labels)*size {
		panic(fmt.Sprintf("nn: features of %d values for %d labels with %d parameters, want %v each and %d", len(b.Images), len(b.Labels), len(params), p.net.inShape, p.net.numParams))
	}
	defer func(before []float32) { r.params = before }(r.params)
	r.params, r.training = params, training
	p.packNodeWeights(0, cuts[len(cuts)-1].Operators)
	teams, piece := p.planSubBatches(len(b.Labels))
	rounds, views := (len(b.Labels)+teams*piece-1)/(teams*piece), v.views.enumerate()
	for low, n := 0, 0; rounds > 0; low, rounds = low+n, rounds-1 {
		n = (len(b.Labels) - low + rounds - 1) / rounds
		values := p.computeFeatures(b.Slice(low, low+n), views, cuts)
		for k := range views {
			for c, cut := range cuts {
				if r.isCancelled() {
					return
				}
				for i := range n {
					see(c, low+i, k, sliceExample(values, i, cut.Shape))
				}
				values = values[n*cut.Shape.Len():]
			}
		}
	}
}

// computeFeatures returns those of a batch as [view][cut][example].
func (p *Pass) computeFeatures(b Batch, views []augmentedView, cuts []Cut) []float32 {
	n, each := len(b.Labels), 0
	for _, cut := range cuts {
		each += cut.Shape.Len()
	}
	p.featureBuffer = floats.Grown(p.featureBuffer, len(views)*n*each)
	p.forEachSubBatch(n, 0, cuts[len(cuts)-1].Operators, func(team *Pass, low, high int) {
		r, piece, to := &team.run, b.Slice(low, high), p.featureBuffer
		piece.waitForExamples(r.pool)
		r.numExamples, r.singleMicroBatchCuts[1], r.microBatchCuts = high-low, high-low, r.singleMicroBatchCuts[:]
		defer func() { r.microBatchCuts = nil }()
		for _, w := range views {
			x, first := team.toInputLayout(team.applyView(w, piece.Images, r.numExamples)), 0
			for _, cut := range cuts {
				x, _ = team.ops.forwardRange(first, cut.Operators, r, x, kernels.Maps{})
				if r.isCancelled() {
					return
				}
				s := cut.Shape
				kernels.CopyMaps(r.pool, r.numExamples*s.numPixels(), s.C, x, kernels.Maps{V: to[low*s.Len():], Pitch: s.C})
				first, to = cut.Operators, to[n*s.Len():]
			}
		}
	})
	return p.featureBuffer
}
