package compute

import (
	"slices"

	"convoy/digest"
	"convoy/internal/numeric/floats"
	"convoy/internal/numeric/tree"
	"convoy/nn"
)

// computeBlockBF16 implements ComputeBlock for a job that sends gradients as bfloat16. It rounds the
// gradient of each unit, which is the smallest group of micro-batches that a worker may send
// (job.Recipe.Unit). It also rounds each sum of two rounded gradients. So a block's partial gradient has
// the same bits whether one worker computed both halves or the halves were sent over the network.
//
// Rounding happens outside the kernels, which costs one pass over the gradient for each unit. The
// statistics of batch normalisation are not rounded, because a chunk's header carries them exactly.
func (c *Computer) computeBlockBF16(pass gradientFunc, params []float32, t int, n tree.Node, grad []float32, onFinal func(from int)) digest.Sums {
	r := bf16Reduction{computer: c, computeGradient: pass, params: params, batch: c.takeTrainingBatch(t, n), firstMicroBatch: n.Low, grad: grad, onFinal: onFinal}
	r.microBatchBounds = append(r.microBatchBounds, r.batch.Cuts...)
	if r.isEmpty(n) {
		return digest.Sums{}
	}
	c.replaceImagesWithFeatures(params, &r.batch)
	return r.reduceBlock(n, grad, nil, 0)
}

// A gradientFunc computes the gradient of a batch. It is nn.Pass.Gradient, or a simulation that sleeps.
type gradientFunc func(params []float32, b nn.Batch, grad []float32) nn.Sums

// A bf16Reduction holds the state of one call of computeBlockBF16, which sums the gradients of a block's
// micro-batches along the summation tree and rounds each sum to bfloat16.
type bf16Reduction struct {
	computer         *Computer
	computeGradient  gradientFunc
	params           []float32
	batch            nn.Batch // all examples of the block
	firstMicroBatch  int      // the index of the block's first micro-batch
	microBatchBounds []int    // the offsets in batch at which the micro-batches begin and end
	grad             []float32
	onFinal          func(from int) // reports that grad[from:] is final; may be nil
}

// exampleRange returns the range [low, high) that the examples of sub-block n occupy in the complete block.
func (r *bf16Reduction) exampleRange(n tree.Node) (low, high int) {
	return r.microBatchBounds[n.Low-r.firstMicroBatch], r.microBatchBounds[n.High-r.firstMicroBatch]
}

func (r *bf16Reduction) isEmpty(n tree.Node) bool {
	low, high := r.exampleRange(n)
	return low == high
}

// reduceBlock computes the rounded partial gradient of sub-block n in dst. n must have examples.
//
// leftSiblings are the finished partial gradients that lack only n's contribution, the largest subtree
// first. The last unit of n accumulates into all of them, so that all levels of the tree take one pass over
// memory. depth is the number of rightChildBuffers in use.
func (r *bf16Reduction) reduceBlock(n tree.Node, dst []float32, leftSiblings [][]float32, depth int) digest.Sums {
	if n.High-n.Low == r.computer.job.Recipe.Unit() {
		return r.computeUnit(n, dst, leftSiblings)
	}
	left, right := n.Children()
	switch {
	case r.isEmpty(left):
		return r.reduceBlock(right, dst, leftSiblings, depth)
	case r.isEmpty(right):
		return r.reduceBlock(left, dst, leftSiblings, depth)
	}
	sums := r.reduceBlock(left, dst, nil, depth)
	low, high := r.exampleRange(right)
	second := r.reduceBlock(right, r.computer.rightChildBuffer(depth, r.computer.gradientForm.Len(high-low)), append(leftSiblings, dst), depth+1)
	return addSums(sums, second)
}

func addSums(a, b digest.Sums) digest.Sums {
	return digest.Sums{Loss: a.Loss + b.Loss, Correct: a.Correct + b.Correct, Top5: a.Top5 + b.Top5, Examples: a.Examples + b.Examples}
}

// computeUnit computes the gradient of one unit, the smallest group of micro-batches that is rounded, and
// accumulates it into leftSiblings. The block's last unit accumulates layer by layer during its backward
// pass, and reports through onFinal which part of the gradient is final.
func (r *bf16Reduction) computeUnit(n tree.Node, dst []float32, leftSiblings [][]float32) digest.Sums {
	low, high := r.exampleRange(n)
	b := r.batch.Slice(low, high)
	b.Cuts = r.computer.unitMicroBatchBounds[:0]
	for _, cut := range r.microBatchBounds[n.Low-r.firstMicroBatch : n.High-r.firstMicroBatch+1] {
		b.Cuts = append(b.Cuts, cut-low)
	}
	r.computer.unitMicroBatchBounds = b.Cuts
	dst = dst[:r.computer.gradientForm.Len(high-low)]
	reducedFrom := len(dst) // dst[reducedFrom:] has been rounded and accumulated
	if r.onFinal != nil && high == len(r.batch.Labels) {
		b.Final = func(from int) {
			if from < reducedFrom {
				r.roundAndAccumulate(dst[:reducedFrom], from, leftSiblings, low)
				reducedFrom = from
				r.onFinal(from)
			}
		}
	}
	sums := r.computeGradient(r.params, b, dst)
	r.roundAndAccumulate(dst[:reducedFrom], 0, leftSiblings, low)
	return digest.Sums(sums)
}

// roundAndAccumulate rounds v[from:], the gradient of one unit, to bfloat16. It adds the dense part to each
// of leftSiblings in turn, and rounds after each addition.
//
// The rest of v holds factors: the per-example inputs and output gradients of large linear layers. Factors
// are not summed, but copied into the block's gradient behind those of the earlier examples. They become
// final all at once, so from never lies inside them.
func (r *bf16Reduction) roundAndAccumulate(v []float32, from int, leftSiblings [][]float32, examplesBefore int) {
	form := r.computer.gradientForm
	sums := v[from:min(len(v), form.Sums)]
	r.computer.parallelForLeaves(len(sums), func(leaf int) {
		right, first := digest.LeafAt(sums, leaf), from+leaf*digest.LeafFloats
		form.RoundBF16(right, first)
		for _, left := range slices.Backward(leftSiblings) {
			left = left[first:][:len(right)]
			tree.Add(left, right)
			form.RoundBF16(left, first)
			right = left
		}
	})
	factors := v[from+len(sums):]
	r.computer.parallelForLeaves(len(factors), func(leaf int) {
		part := digest.LeafAt(factors, leaf)
		floats.RoundBF16(part)
		copy(r.grad[form.Len(examplesBefore)+leaf*digest.LeafFloats:], part)
	})
}

// rightChildBuffer returns a reused buffer of n floats for the partial gradient of a right child in the
// summation tree. depth is the number of such buffers that are already in use.
func (c *Computer) rightChildBuffer(depth, n int) []float32 {
	for len(c.rightChildBuffers) <= depth {
		c.rightChildBuffers = append(c.rightChildBuffers, nil)
	}
	c.rightChildBuffers[depth] = floats.Grown(c.rightChildBuffers[depth], n)
	return c.rightChildBuffers[depth]
}

// parallelForLeaves splits a vector of n floats into leaves of digest.LeafFloats floats, and calls f for each
// leaf on the thread pool.
func (c *Computer) parallelForLeaves(n int, f func(leaf int)) { c.loader.pool.Run(digest.Leaves(n), f) }
