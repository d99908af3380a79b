package protocol

import (
	"convoy/digest"
	"convoy/gradient"
	"convoy/internal/numeric/floats"
	"convoy/internal/numeric/tree"
)

// blockResult is the gradient, loss and counts of one block of micro-batches.
// It is either a result that a worker has sent, or the sum of the results of
// the block's two halves. Such a sum is lazy: writeGradientRange computes only the range
// of the gradient that is asked for.
type blockResult struct {
	// data is the partial gradient that a worker has sent, or in an evaluation
	// its per-example predictions. It is nil for a lazy sum, and must not be
	// modified.
	data []float32
	// children are the results of the block's two halves if this is a lazy sum,
	// and nil otherwise.
	children       [2]*blockResult
	gradientLayout *gradient.Form
	// roundToBFloat16 is true if the sum of the two children is rounded to
	// bfloat16.
	roundToBFloat16 bool
	buffer          *floats.Buffer
	lossAndCounts   digest.Sums
	worker          string
	// cachedDigest is the hash of the result's floats, loss and counts. It is
	// valid only if hasDigest is set.
	cachedDigest digest.Gradient
	hasDigest    bool
}

// digest returns a hash that is equal for two results exactly if their floats,
// losses and counts are.
func (n *blockResult) digest() digest.Gradient {
	if !n.hasDigest {
		n.cachedDigest, n.hasDigest = digest.OfGradient(n.data, n.lossAndCounts), true
	}
	return n.cachedDigest
}

// leaves returns the workers' results from which this sum is built, in the
// order of their examples.
func (n *blockResult) leaves() []*blockResult {
	if n.children[0] == nil {
		return []*blockResult{n}
	}
	return append(n.children[0].leaves(), n.children[1].leaves()...)
}

// writeGradientRange fills dst with the block's gradient from element index first on. A
// gradient begins with the elements that are summed over examples. Per-example
// factors of large fully connected layers follow, and are concatenated instead:
// those of the left half, then those of the right half.
func (n *blockResult) writeGradientRange(dst []float32, first int) {
	left, right := n.children[0], n.children[1]
	if left == nil {
		copy(dst, n.data[first:])
		return
	}
	sums, end := n.gradientLayout.Sums, n.gradientLayout.Len(left.lossAndCounts.Examples)
	if first < sums {
		count := min(len(dst), sums-first)
		n.writeSummedElements(dst[:count], first)
		dst, first = dst[count:], first+count
	}
	if len(dst) > 0 && first < end {
		count := min(len(dst), end-first)
		left.writeGradientRange(dst[:count], first)
		dst, first = dst[count:], first+count
	}
	if len(dst) > 0 {
		right.writeGradientRange(dst, first-end+sums)
	}
}

// writeSummedElements fills dst with the element-wise sum of the two children's
// gradients, from element index first on.
func (n *blockResult) writeSummedElements(dst []float32, first int) {
	left, right := n.children[0], n.children[1]
	left.writeGradientRange(dst, first)
	if right.children[0] == nil {
		tree.Add(dst, right.data[first:first+len(dst)])
	} else {
		other := make([]float32, len(dst))
		right.writeGradientRange(other, first)
		tree.Add(dst, other)
	}
	if n.roundToBFloat16 {
		n.gradientLayout.RoundBF16(dst, first)
	}
}
