package optim

import (
	"convoy/digest"
	"convoy/gradient"
	"convoy/internal/numeric/floats"
)

// The gradient of a large fully connected layer is sent as factors: each
// example's input and output gradient. Multiplying the factors expands them to
// the weight gradient. With clipping by norm, the Optimizer needs the expanded
// gradient twice: for the norm, and then for the update. The cost of expanding
// grows with the batch size, and so with the cluster. If memory allows, the
// Optimizer therefore expands the gradient once and caches it. It can then also
// begin while the rest of the gradient is still arriving.

// minBatchToCacheDenseGradient is the smallest batch size for which the Optimizer
// caches the weight gradients that it computes from per-example inputs and
// output gradients. For smaller batches, recomputing the weight gradients takes
// about as long as writing and reading the cache.
const minBatchToCacheDenseGradient = 256

// expandedGradientCache holds the weight gradients that the Optimizer computed
// from one step's per-example inputs and output gradients (the factors) to find
// the gradient norm. The update of the same step reuses them. The cache belongs
// to one Optimizer, and holds at most one gradient.
type expandedGradientCache struct {
	enabled bool
	// sourceGradFactorsAddr identifies the gradient that is cached, by the address
	// of its first per-example factor. It is nil if the cache is empty.
	sourceGradFactorsAddr *float32
	// isComplete is true once the whole gradient has been expanded into the
	// cache and its norm computed. The next norm computation then starts afresh
	// even if its gradient has the same address, because gradient buffers are
	// reused.
	isComplete bool
	// doneByTask says, for each parallel task, whether the task has cached its
	// range of the weight gradient and summed the range's squares.
	doneByTask []bool
	// firstParam is the index, in the parameter vector, of the parameter whose
	// gradient is cached in values[0].
	firstParam int
	// values holds the cached gradient, with one element for each parameter
	// from the start of the first factored fully connected layer to the end of
	// the last one.
	values []float32
}

// KeepProducts lets the Optimizer cache the weight gradients that it computes
// from per-example factors (see package gradient) for the gradient norm, and
// reuse them in the update. The cache saves time, takes KeptFloats floats of
// memory, and does not change results. After KeepProducts, each call of Apply
// must follow a call of Gradient or Mean with the same gradient.
func (o *Optimizer) KeepProducts() { o.expandedGradientCache.enabled = true }

// KeptFloats returns the size, in floats, of the weight-gradient cache that
// Optimizer.KeepProducts enables. The size is 0 if the rule does not clip by
// norm, if no layer's gradient is factored, or if the batch is too small for
// caching to pay.
func KeptFloats(r Rule, f *gradient.Form, batchSize int) int {
	if r.MaxNorm() == 0 || len(f.Products) == 0 || batchSize < minBatchToCacheDenseGradient {
		return 0
	}
	last := f.Products[len(f.Products)-1]
	return last.First + last.Len() - f.Products[0].First
}

// shouldCacheExpandedGradient reports whether the Optimizer should cache the
// weight gradients that it computes from g's per-example factors: KeepProducts
// must have been called, and caching must pay for this gradient.
func (o *Optimizer) shouldCacheExpandedGradient(g gradient.Vector) bool {
	return o.expandedGradientCache.enabled && KeptFloats(o.rule, g.Form, g.Examples()) > 0
}

// isForGradient reports whether the cached weight gradients were computed from
// g, judging by g's address.
func (c *expandedGradientCache) isForGradient(g gradient.Vector) bool {
	return len(g.Data) > g.Sums && c.sourceGradFactorsAddr == &g.Data[g.Sums]
}

// gradientRange returns the part of the cache that holds the gradient of
// parameters [low, high).
func (c *expandedGradientCache) gradientRange(low, high int) []float32 {
	return c.values[low-c.firstParam : high-c.firstParam]
}

// prepareGradientNormBuffers sets up the buffers for the parallel tasks that compute
// the norm of the gradient g. It does nothing if accumulateNormOfArrivedParts has
// already begun that computation for g.
func (o *Optimizer) prepareGradientNormBuffers(g gradient.Vector) {
	c := &o.expandedGradientCache
	if c.isForGradient(g) && !c.isComplete {
		return
	}
	o.factoredGradientLayers.loadFactors(g)
	o.gradSquareSumByLeaf = floats.Grown(o.gradSquareSumByLeaf, digest.Leaves(g.Params))
	c.sourceGradFactorsAddr, c.isComplete = nil, false
	if !o.shouldCacheExpandedGradient(g) {
		return
	}
	if n := KeptFloats(o.rule, g.Form, g.Examples()); len(c.values) < n {
		c.values = floats.Make(n)
	}
	c.sourceGradFactorsAddr, c.firstParam, c.doneByTask = &g.Data[g.Sums], g.Products[0].First, o.resetTaskDoneFlags(c.doneByTask)
}

// accumulateNormOfArrivedParts implements Ahead for update rules that clip by norm,
// which cannot update any parameter before the whole gradient is known. It does
// a bounded amount of work on the norm of the partly received gradient g,
// caches the weight gradients that it expands, and reports whether more work is
// ready. It does not modify s.
func (o *Optimizer) accumulateNormOfArrivedParts(s *State, g gradient.Vector, hasArrived func(first, end int) bool) (hasMoreWork bool) {
	if !o.shouldCacheExpandedGradient(g) || !hasArrived(g.Sums, len(g.Data)) {
		return false
	}
	o.state, o.grad = s, g
	defer o.clearCallState()
	o.prepareGradientNormBuffers(g)
	hasMoreWork = o.selectTasksWithArrivedGradient(o.expandedGradientCache.doneByTask, hasArrived, true)
	o.runTasksOverDigestLeaves(len(o.speculativeUpdate.readyTasksToRun)*o.factoredGradientLayers.digestLeavesPerTask(), o.factoredGradientLayers.digestLeavesPerTask(), func(i int) { o.sumTaskGradSquaresIfNeeded(o.speculativeUpdate.readyTasksToRun[i]) })
	return hasMoreWork
}
