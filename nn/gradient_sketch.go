package nn

import (
	"convoy/gradient"
	"convoy/kernels"
	"convoy/kernels/lowrank"
)

// maxNarrowChannels is the largest number of input channels of a convolution
// whose gradient is never sketched. Such a layer has few weights, and the fused
// operators for a network's first layers compute only dense gradients.
const maxNarrowChannels = 16

// isSketchable reports whether the weight gradient of the convolution may be
// sent as a low-rank sketch.
func (l Conv) isSketchable(in Shape) bool {
	return l.Table == nil && l.Groups <= 1 && in.C > maxNarrowChannels
}

// markSketchable marks the tensor that was allocated last as a matrix of weights
// whose gradient may be sent as a low-rank sketch.
func (b *opBuilder) markSketchable() { b.tensors[len(b.tensors)-1].Sketchable = true }

// A weightSketcher computes the low-rank sketch of one layer's weight gradient.
// It plans its kernels when they are first needed, because only the gradient's
// layout says whether a layer is sketched, and at which rank.
type weightSketcher struct {
	plan *lowrank.Sketcher
	rank int
}

// A sketchedLayer holds what a weightSketcher needs to know about its layer.
type sketchedLayer struct {
	geometry      kernels.Conv
	onlyDirect    bool
	weights, bias paramRange
}

// isSketched reports whether the current pass sends the gradient of the weights
// w as a sketch.
func (r *runContext) isSketched(w paramRange) bool {
	if r.grad.layout == nil {
		return false
	}
	_, found := r.grad.layout.SketchAt(w.start)
	return found
}

// write stores the sketch of the layer's weight gradient, and the gradient of
// its bias, in the gradient vector. x is the layer's input, and gy the gradient
// of its output.
func (k *weightSketcher) write(r *runContext, l sketchedLayer, x kernels.Source, gy kernels.Maps) {
	index, _ := r.grad.layout.SketchAt(l.weights.start)
	k.planFor(l, r.grad.layout.Sketches[index])
	k.plan.Sketch(r.pool, lowrank.Operands{
		Input: x, OutputGradient: gy, Cuts: r.microBatchOffsets, Bases: r.sketchBases[index],
		Sketch: r.paramGrad(l.weights), BiasGradient: r.paramGrad(l.bias),
	}, &r.sketchScratch)
}

func (k *weightSketcher) planFor(l sketchedLayer, s gradient.Sketch) {
	if k.rank != s.Rank {
		k.plan, k.rank = lowrank.NewSketcher(l.geometry, s.Rank, l.onlyDirect), s.Rank
	}
}
