package optim

import (
	"convoy/digest"
	"convoy/gradient"
	"convoy/internal/numeric/floats"
)

// incrementalGradientDigest holds the hashes and sums of squares that Optimizer.Arrived has
// computed for the received parts of an incomplete gradient. The next call of
// Optimizer.Gradient reuses them for the gradient's digest and norm.
type incrementalGradientDigest struct {
	// gradientAddr identifies the gradient that the precomputed hashes belong
	// to, by the address of its first element. It is nil if nothing has been
	// precomputed.
	gradientAddr *float32
	// isLeafHashed says, for each 64 KiB leaf of the gradient vector, whether
	// leafDigests holds the leaf's hash.
	isLeafHashed []bool
	// hasSquareSumByLeaf says, for each 64 KiB leaf of the parameter vector,
	// whether squareSumByLeaf holds the sum of the squares of that leaf's
	// gradient.
	hasSquareSumByLeaf []bool
	leafDigests        []digest.Leaf
	squareSumByLeaf    []float64
}

// Arrived hashes the received parts of a gradient, and sums their squares for
// the gradient norm, while the rest is still arriving over the network. At that
// time the data is in the CPU cache, and the work is off the step's critical
// path. The next call of Gradient reuses the results, so received elements must
// not change before that call. hasArrived reports whether elements [first, end)
// of g.Data have been received.
func (o *Optimizer) Arrived(g gradient.Vector, hasArrived func(first, end int) bool) {
	d := &o.incrementalGradientDigest
	if !d.isForGradient(g) {
		hashed, squared := digest.Leaves(len(g.Data)), digest.Leaves(g.Params)
		d.gradientAddr, d.isLeafHashed, d.hasSquareSumByLeaf = &g.Data[0], make([]bool, hashed), make([]bool, squared)
		d.leafDigests, d.squareSumByLeaf = floats.Grown(d.leafDigests, hashed), floats.Grown(d.squareSumByLeaf, squared)
	}
	for i, done := range d.isLeafHashed {
		if first := i * digest.LeafFloats; !done && hasArrived(first, min(first+digest.LeafFloats, len(g.Data))) {
			d.isLeafHashed[i], d.leafDigests[i] = true, digest.LeafOf(digest.LeafAt(g.Data, i))
		}
	}
	// The gradient norm is needed only for clipping. If a layer's gradient
	// is factored, accumulateNormOfArrivedParts precomputes the norm instead.
	// A gradient with sketches is short, so its norm can wait.
	if o.rule.MaxNorm() == 0 || len(g.Products) > 0 || len(g.Sketches) > 0 {
		return
	}
	o.grad = g
	defer o.clearCallState()
	o.factoredGradientLayers.rebuildForGradientLayout(g.Form)
	for i, done := range d.hasSquareSumByLeaf {
		if done {
			continue
		}
		if _, whole := o.taskCostIfGradientArrived(i, hasArrived, false); whole {
			o.sumTaskGradSquares(i, d.squareSumByLeaf, false)
			d.hasSquareSumByLeaf[i] = true
		}
	}
}

// isForGradient reports whether the precomputed hashes belong to the gradient
// g, judging by g's address and length.
func (d *incrementalGradientDigest) isForGradient(g gradient.Vector) bool {
	return len(g.Data) > 0 && d.gradientAddr == &g.Data[0] && len(d.isLeafHashed) == digest.Leaves(len(g.Data))
}
