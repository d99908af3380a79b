package optim

import (
	"sync"

	"convoy/digest"
	"convoy/gradient"
	"convoy/internal/numeric/floats"
	"convoy/kernels"
)

// factoredGradientLayers holds the fully connected layers whose gradient is sent in
// factored form: as each example's input and output gradient (the factors),
// instead of their summed outer product. The Optimizer multiplies the factors
// on demand, for one range of weights at a time, so the full weight gradient
// need not be stored.
type factoredGradientLayers struct {
	// gradientLayout is the gradient layout for which the list of factored layers was
	// built.
	gradientLayout *gradient.Form
	layers         []factoredGradientLayer
}

// A factoredGradientLayer is a fully connected layer whose weight gradient is computed
// on demand from each example's input and output gradient.
type factoredGradientLayer struct {
	*kernels.LinearFactors
	// firstParam and endParam give the layer's weights and bias as the range
	// [firstParam, endParam) of the network's parameter vector.
	firstParam, endParam int
}

// digestLeavesPerFactoredTask is the size of one parallel task, in 64 KiB leaves of
// the parameter vector, when weight gradients must be computed from per-example
// inputs and output gradients. Smaller tasks would re-read the layer's inputs
// too often.
const digestLeavesPerFactoredTask = 16

// rebuildForGradientLayout rebuilds the list of factored fully connected layers for the gradient
// layout form. It does nothing if the layout has not changed.
func (f *factoredGradientLayers) rebuildForGradientLayout(form *gradient.Form) {
	if f.gradientLayout != form {
		f.gradientLayout, f.layers = form, nil
		for _, p := range form.Products {
			layer := kernels.NewLinearFactors(kernels.Linear{I: p.In, O: p.Out})
			f.layers = append(f.layers, factoredGradientLayer{layer, p.First, p.First + p.Len()})
		}
	}
}

// loadFactors gives each factored fully connected layer its per-example inputs
// and output gradients from g, so that the layer can compute its weight
// gradient.
func (f *factoredGradientLayers) loadFactors(g gradient.Vector) {
	f.rebuildForGradientLayout(g.Form)
	for i, p := range g.Products {
		f.layers[i].Set(g.Rows(g.Data)[p.At:], g.Row, g.Cuts)
	}
}

// digestLeavesPerTask returns the size of one parallel task, in 64 KiB leaves of the
// parameter vector: 1 for a dense gradient, and digestLeavesPerFactoredTask if any
// layer's gradient is factored.
func (f *factoredGradientLayers) digestLeavesPerTask() int {
	if len(f.layers) == 0 {
		return 1
	}
	return digestLeavesPerFactoredTask
}

// taskParamRange returns the range [low, high) of the parameter vector that a
// parallel task processes. numParams is the length of the vector.
func (f *factoredGradientLayers) taskParamRange(task, numParams int) (low, high int) {
	size := f.digestLeavesPerTask() * digest.LeafFloats
	return task * size, min((task+1)*size, numParams)
}

// nextFactoredOrDenseSegment returns the longest prefix [low, end) of the parameter range
// [low, high) that lies either within one layer with a factored gradient, or
// outside all such layers. p is that layer, or nil if the prefix has a dense
// gradient.
func (f *factoredGradientLayers) nextFactoredOrDenseSegment(low, high int) (end int, p *factoredGradientLayer) {
	for i := range f.layers {
		p := &f.layers[i]
		switch {
		case low < p.firstParam:
			return min(high, p.firstParam), nil
		case low < p.endParam:
			return min(high, p.endParam), p
		}
	}
	return high, nil
}

// gradientScratchPool recycles temporary buffers that hold a range of a dense
// gradient, such as a weight gradient computed from its factors or a clamped
// copy.
var gradientScratchPool = sync.Pool{New: func() any { return new([]float32) }}

// sumTaskGradSquaresIfNeeded computes one task's contribution to the gradient norm: the
// sums of squared gradient elements in the task's parameter range. It skips the
// work if Arrived or Ahead did it while the gradient was being received.
func (o *Optimizer) sumTaskGradSquaresIfNeeded(task int) {
	if d := &o.incrementalGradientDigest; d.isForGradient(o.grad) && d.hasSquareSumByLeaf[task] {
		o.gradSquareSumByLeaf[task] = d.squareSumByLeaf[task]
		return
	}
	cacheGradient := o.expandedGradientCache.sourceGradFactorsAddr != nil
	if cacheGradient {
		if o.expandedGradientCache.doneByTask[task] {
			return
		}
		o.expandedGradientCache.doneByTask[task] = true
	}
	o.sumTaskGradSquares(task, o.gradSquareSumByLeaf, cacheGradient)
}

// sumTaskGradSquares sums the squared gradient elements of each 64 KiB leaf in a
// task's parameter range, and stores the sums in squareSumByLeaf. It must
// compute the weight gradients of factored layers for that. If cacheGradient is
// true, it saves those weight gradients for the update.
func (o *Optimizer) sumTaskGradSquares(task int, squareSumByLeaf []float64, cacheGradient bool) {
	low, high := o.factoredGradientLayers.taskParamRange(task, o.grad.Params)
	if o.grad.Unfrozen(low) == o.grad.Unfrozen(high) {
		clear(squareSumByLeaf[low/digest.LeafFloats : digest.Leaves(high)])
		return
	}
	v := gradientScratchPool.Get().(*[]float32)
	*v = floats.Grown(*v, high-low)
	for at := low; at < high; {
		end, p := o.factoredGradientLayers.nextFactoredOrDenseSegment(at, high)
		dst := (*v)[at-low : end-low]
		if p == nil {
			o.copyDenseGradient(dst, at)
		} else {
			p.Write(dst, at-p.firstParam)
		}
		if p != nil && cacheGradient {
			copy(o.expandedGradientCache.gradientRange(at, end), dst)
		}
		at = end
	}
	for i := range digest.Leaves(high - low) {
		squareSumByLeaf[low/digest.LeafFloats+i] = kernels.SumOfSquares(digest.LeafAt(*v, i))
	}
	gradientScratchPool.Put(v)
}

// copyDenseGradient copies the gradient of len(dst) parameters, starting at
// parameter low, to dst. It writes zeros for frozen parameters and for running
// means and variances. The range must not include a layer whose gradient is
// factored.
func (o *Optimizer) copyDenseGradient(dst []float32, low int) {
	for len(dst) > 0 {
		frozen := o.grad.Frozen(low, low+len(dst))
		first, last := o.grad.Window(low, frozen.First)
		copy(dst, o.grad.Data[first:last])
		for s := o.grad.Statistic(first, last); s.First < last; s = o.grad.Statistic(s.End, last) {
			clear(dst[s.First-first : s.End-first])
		}
		clear(dst[frozen.First-low : frozen.End-low])
		dst, low = dst[frozen.End-low:], frozen.End
	}
}
