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
func (c *Computer) computeBlockBF16(computeGradient gradientFunc, params []float32, t int, block tree.Node, grad []float32, onFinal func(from int)) digest.Sums {
	r := bf16Reduction{computer: c, computeGradient: computeGradient, params: params, batch: c.takeTrainingBatch(t, block), firstMicroBatch: block.Low, grad: grad, onGradientFinal: onFinal}
	r.microBatchBounds = append(r.microBatchBounds, r.batch.Cuts...)
	if r.isEmpty(block) {
		return digest.Sums{}
	}
	c.replaceImagesWithFeatures(params, &r.batch)
	return r.computeBlockGradient(block, grad, nil, 0)
}

// A gradientFunc computes the gradient of a batch. It is nn.Pass.Gradient, or a simulation that sleeps.
type gradientFunc func(params []float32, b nn.Batch, grad []float32) nn.Sums

// A bf16Reduction holds the state of one call of computeBlockBF16, which sums the gradients of a block's
// micro-batches along the reduction tree and rounds each sum to bfloat16.
type bf16Reduction struct {
	computer        *Computer
	computeGradient gradientFunc
	params          []float32
	// batch holds all examples of the block of micro-batches whose gradient is
	// being computed.
	batch nn.Batch
	// firstMicroBatch is the index, within the step, of the block's first
	// micro-batch.
	firstMicroBatch int
	// microBatchBounds holds the offsets, in examples, at which the block's
	// micro-batches begin and end.
	microBatchBounds []int
	grad             []float32
	// onGradientFinal tells the caller that grad[from:] is final and can be sent. It
	// may be nil.
	onGradientFinal func(from int)
}

// exampleRange returns the range [low, high) that the examples of a subtree of
// the reduction tree occupy in r.batch.
func (r *bf16Reduction) exampleRange(block tree.Node) (low, high int) {
	return r.microBatchBounds[block.Low-r.firstMicroBatch], r.microBatchBounds[block.High-r.firstMicroBatch]
}

func (r *bf16Reduction) isEmpty(block tree.Node) bool {
	low, high := r.exampleRange(block)
	return low == high
}

// computeBlockGradient computes the partial gradient of a block of micro-batches in dst,
// rounded to bfloat16. The block must have examples.
//
// leftSiblings are the finished partial gradients that lack only this block's
// contribution, the largest subtree first. The block's last unit of
// micro-batches accumulates into all of them, so that all levels of the
// reduction tree take one pass over memory. depth is the number of
// rightSubtreeGradientBuffers in use.
func (r *bf16Reduction) computeBlockGradient(block tree.Node, dst []float32, leftSiblings [][]float32, depth int) digest.Sums {
	if block.High-block.Low == r.computer.job.Recipe.Unit() {
		return r.computeSmallestRoundedBlock(block, dst, leftSiblings)
	}
	left, right := block.Children()
	switch {
	case r.isEmpty(left):
		return r.computeBlockGradient(right, dst, leftSiblings, depth)
	case r.isEmpty(right):
		return r.computeBlockGradient(left, dst, leftSiblings, depth)
	}
	sums := r.computeBlockGradient(left, dst, nil, depth)
	low, high := r.exampleRange(right)
	second := r.computeBlockGradient(right, r.computer.rightSubtreeGradientBuffer(depth, r.computer.gradientLayout.Len(high-low)), append(leftSiblings, dst), depth+1)
	return addLossAndCounts(sums, second)
}

func addLossAndCounts(a, b digest.Sums) digest.Sums {
	return digest.Sums{Loss: a.Loss + b.Loss, Correct: a.Correct + b.Correct, Top5: a.Top5 + b.Top5, Examples: a.Examples + b.Examples}
}

// computeSmallestRoundedBlock computes the gradient of one unit, the smallest group of micro-batches that is
// rounded, and accumulates it into leftSiblings. The block's last unit accumulates layer by layer during its
// backward pass, and reports through onGradientFinal which part of the gradient is final.
func (r *bf16Reduction) computeSmallestRoundedBlock(block tree.Node, dst []float32, leftSiblings [][]float32) digest.Sums {
	low, high := r.exampleRange(block)
	b := r.batch.Slice(low, high)
	b.Cuts = r.computer.bf16MicroBatchBoundsScratch[:0]
	for _, cut := range r.microBatchBounds[block.Low-r.firstMicroBatch : block.High-r.firstMicroBatch+1] {
		b.Cuts = append(b.Cuts, cut-low)
	}
	r.computer.bf16MicroBatchBoundsScratch = b.Cuts
	dst = dst[:r.computer.gradientLayout.Len(high-low)]
	// the gradient in dst[reducedFrom:] has been rounded to bfloat16 and
	// added to leftSiblings
	reducedFrom := len(dst)
	if r.onGradientFinal != nil && high == len(r.batch.Labels) {
		b.Final = func(from int) {
			if from < reducedFrom {
				r.roundAndAccumulate(dst[:reducedFrom], from, leftSiblings, low)
				reducedFrom = from
				r.onGradientFinal(from)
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
	form := r.computer.gradientLayout
	sums := v[from:min(len(v), form.Sums)]
	r.computer.parallelForVectorSegments(len(sums), func(leaf int) {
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
	r.computer.parallelForVectorSegments(len(factors), func(leaf int) {
		part := digest.LeafAt(factors, leaf)
		floats.RoundBF16(part)
		copy(r.grad[form.Len(examplesBefore)+leaf*digest.LeafFloats:], part)
	})
}

// rightSubtreeGradientBuffer returns a reused buffer of numFloats floats for
// the partial gradient of a right subtree in the reduction tree. depth is the
// number of such buffers that are already in use.
func (c *Computer) rightSubtreeGradientBuffer(depth, numFloats int) []float32 {
	for len(c.rightSubtreeGradientBuffers) <= depth {
		c.rightSubtreeGradientBuffers = append(c.rightSubtreeGradientBuffers, nil)
	}
	c.rightSubtreeGradientBuffers[depth] = floats.Grown(c.rightSubtreeGradientBuffers[depth], numFloats)
	return c.rightSubtreeGradientBuffers[depth]
}

// parallelForVectorSegments splits a vector of numFloats floats into segments
// of digest.LeafFloats floats, and calls f with each segment's index on the
// thread pool.
func (c *Computer) parallelForVectorSegments(numFloats int, f func(segment int)) {
	c.loader.pool.Run(digest.Leaves(numFloats), f)
}
