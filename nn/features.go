package nn

import (
	"fmt"
	"slices"

	"convoy/internal/numeric/floats"
	"convoy/kernels"
)

// A Cut is a position in a network, after some frozen first layers, where
// exactly one tensor flows to the remaining layers. The feature cache stores
// that tensor, so that training need not recompute the frozen layers. An
// example's features at the Cut depend only on the example, on the frozen
// layers' parameters, and on whether the pass trains or evaluates. The zero Cut
// is the network's input.
//
// Networks that are built from the same model have the same operators, even if
// they freeze different layers. So one network's Cut is valid for another
// network, and gives the same features, unless that network's own Cut lies
// earlier.
type Cut struct {
	// Operators is the number of frozen operators before the cut, whose output
	// is cached. Fused layers count as one operator.
	Operators int
	// Shape is the shape of one example's cached features. The features are
	// stored in the order [H][W][C].
	Shape Shape
	// MACs is the number of multiply-adds per example in the frozen layers
	// before the cut, which the feature cache saves.
	MACs int
}

// Cut returns the latest position at which the network's features can be
// cached: before the first layer that is trained or updates running statistics.
// If training is true, the position also lies before the first layer that drops
// values at random, such as dropout or stochastic depth.
func (n *Net) Cut(training bool) Cut {
	return n.buildOptimisedOps(forTraining).latestFeatureCacheCut(training)
}

func (c *opChain) latestFeatureCacheCut(training bool) (cut Cut) {
	end := c.lowestBackwardNodeIndex
	if i := slices.IndexFunc(c.nodes[:end], func(node *opNode) bool { return node.updatesRunningStats || training && node.usesRNG }); i >= 0 {
		end = i
	}
	if end > 0 && c.nodes[end-1].forwardOnlyOp != nil {
		// Evaluations fuse this node with the next node, so the cut must not
		// lie between the two.
		end--
	}
	for _, node := range c.nodes[:end] {
		cut = Cut{cut.Operators + 1, node.outShape, cut.MACs + node.forwardMACs}
	}
	return cut
}

// shareFrozenActivationBuffers makes the frozen blocks before the first trained layer
// share their internal activation buffers. No backward pass reads those
// buffers, and reusing them keeps the feature maps in the CPU cache.
func (c *opChain) shareFrozenActivationBuffers() {
	var buffers []*[]float32
	for _, block := range c.nodes[:c.lowestBackwardNodeIndex] {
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

// frozenPrefixState holds the settings with which a Pass avoids repeated work
// in the network's frozen first layers. Pass.StartAt and Pass.HoldFrozen change
// it, and all thread teams share it.
type frozenPrefixState struct {
	// cachedFeatureCut is the position after the frozen layers at which forward passes
	// start, from cached features. The zero value is the network's input.
	// Pass.StartAt sets it.
	cachedFeatureCut Cut
	// frozenParamsVersion counts the calls of Pass.HoldFrozen, and serves as a
	// version number of the frozen layers' parameters. While it is 0, every
	// pass packs the frozen weights again.
	frozenParamsVersion int
}

// HoldFrozen promises that the parameters of the frozen first layers stay the
// same until HoldFrozen is called again. The Pass then packs those weights
// once, instead of in every pass. Training passes and evaluations may use
// different frozen parameters.
func (p *Pass) HoldFrozen() { p.frozenPrefix.frozenParamsVersion++ }

// StartAt makes the Pass skip the frozen layers before c, which must lie no
// later than the result of Net.Cut. From then on, Batch.Images holds the cached
// features at c instead of images. For a Viewer, it holds the features of every
// augmented view of each example. The results do not change.
func (p *Pass) StartAt(c Cut) { p.frozenPrefix.cachedFeatureCut = c }

// inputShape returns the shape of one example that the Pass takes as input: the
// cached features if StartAt has set a cut, and otherwise the image.
func (p *Pass) inputShape() Shape {
	if p.frozenPrefix.cachedFeatureCut.Operators > 0 {
		return p.frozenPrefix.cachedFeatureCut.Shape
	}
	return p.net.inShape
}

// Features runs the frozen first layers on every augmented view of a batch's
// images, in training or evaluation mode, to fill a feature cache. cuts lists
// the positions in the network to capture, in ascending order. Features calls
// visit for each cut, example and view, with values that are valid only during
// that call. It stops calling visit once the pass is cancelled.
//
// No backward pass follows, so Features holds only as many examples in memory
// as an evaluation does. The iterator that is passed to EvaluateBlocks may call
// Features while it produces a batch.
func (v *Viewer) Features(params []float32, training bool, b Batch, cuts []Cut, visit func(cut, example, view int, values []float32)) {
	p, r, size := v.pass, &v.pass.run, v.pass.net.inShape.Len()
	if len(params) != p.net.numParams || len(b.Images) != len(b.Labels)*size {
		panic(fmt.Sprintf("nn: features of %d values for %d labels with %d parameters, want %v each and %d", len(b.Images), len(b.Labels), len(params), p.net.inShape, p.net.numParams))
	}
	defer func(before []float32) { r.params = before }(r.params)
	r.params, r.training = params, training
	p.packNodeWeights(0, cuts[len(cuts)-1].Operators)
	teams, subBatchSize := p.planSubBatches(len(b.Labels))
	if p.net.Device() != nil {
		teams, subBatchSize = 1, p.Piece()
	}
	rounds, views := (len(b.Labels)+teams*subBatchSize-1)/(teams*subBatchSize), v.testTimeAugmentations.enumerate()
	for low, n := 0, 0; rounds > 0; low, rounds = low+n, rounds-1 {
		n = (len(b.Labels) - low + rounds - 1) / rounds
		values := p.computeFrozenPrefixFeatures(b.Slice(low, low+n), views, cuts)
		for k := range views {
			for c, cut := range cuts {
				if r.isCancelled() {
					return
				}
				for i := range n {
					visit(c, low+i, k, sliceForExample(values, i, cut.Shape))
				}
				values = values[n*cut.Shape.Len():]
			}
		}
	}
}

// computeFrozenPrefixFeatures runs the frozen first layers on each augmented view of batch
// b. It returns the feature maps at each of the given cuts, in the order
// [view][cut][example].
func (p *Pass) computeFrozenPrefixFeatures(b Batch, views []augmentedView, cuts []Cut) []float32 {
	n, each := len(b.Labels), 0
	for _, cut := range cuts {
		each += cut.Shape.Len()
	}
	p.frozenPrefixOutputs = floats.Grown(p.frozenPrefixOutputs, len(views)*n*each)
	p.forEachSubBatch(n, 0, cuts[len(cuts)-1].Operators, func(team *Pass, low, high int) {
		r, subBatch, to := &team.run, b.Slice(low, high), p.frozenPrefixOutputs
		subBatch.waitUntilExamplesLoaded(r.pool)
		r.numExamples, r.singleMicroBatchOffsets[1], r.microBatchOffsets = high-low, high-low, r.singleMicroBatchOffsets[:]
		defer func() { r.microBatchOffsets = nil }()
		for _, view := range views {
			x, first := team.toInputLayout(team.applyTestTimeAugmentation(view, subBatch.Images, r.numExamples)), 0
			for _, cut := range cuts {
				x, _ = team.ops.forwardRange(first, cut.Operators, r, x, kernels.Maps{})
				if r.isCancelled() {
					return
				}
				s := cut.Shape
				features := kernels.Maps{V: r.toCPUMemory(x.V[:r.numExamples*s.Len()]), Pitch: s.C}
				kernels.CopyMaps(r.pool, r.numExamples*s.numPixels(), s.C, features, kernels.Maps{V: to[low*s.Len():], Pitch: s.C})
				first, to = cut.Operators, to[n*s.Len():]
			}
		}
	})
	return p.frozenPrefixOutputs
}
