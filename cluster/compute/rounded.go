package compute

import (
	"slices"

	"convoy/digest"
	"convoy/internal/numeric/floats"
	"convoy/internal/numeric/tree"
	"convoy/nn"
)

// rounded does the work of Node if the recipe rounds gradients for the wire. It
// rounds the gradient of each unit of micro-batches, and each sum of two
// rounded gradients. So a node's bits do not depend on whether its halves
// travelled over the wire.
//
// The recipe says how many micro-batches a unit has. Rounding happens outside of
// the kernels, which costs one pass over the weights for each unit. Statistics of
// batch normalisation are not rounded: a chunk's head repeats them exactly.
func (c *Computer) rounded(pass trainingPass, params []float32, t int, n tree.Node, grad []float32, final func(from int)) digest.Sums {
	r := rounding{c: c, pass: pass, params: params, batch: c.batch(t, n), low: n.Low, grad: grad, final: final}
	r.cuts = append(r.cuts, r.batch.Cuts...)
	if r.empty(n) {
		return digest.Sums{}
	}
	c.toFeatures(params, &r.batch)
	return r.sum(n, grad, nil, 0)
}

// A trainingPass is nn.Pass.Gradient, or its simulation.
type trainingPass func(params []float32, b nn.Batch, grad []float32) nn.Sums

// rounding is the computation of one node.
type rounding struct {
	c      *Computer
	pass   trainingPass
	params []float32
	batch  nn.Batch // all of the node's examples
	low    int      // the node's first micro-batch
	cuts   []int    // boundaries of the batch's micro-batches
	grad   []float32
	final  func(from int) // may be nil
}

// examples returns the range of n's examples among those of the whole node.
func (r *rounding) examples(n tree.Node) (low, high int) {
	return r.cuts[n.Low-r.low], r.cuts[n.High-r.low]
}

func (r *rounding) empty(n tree.Node) bool {
	low, high := r.examples(n)
	return low == high
}

// sum computes the rounded sums of n, which has examples, in dst. lefts are the
// left halves that wait only for n, the largest first. The last unit of n adds
// them up, so that all levels of the tree take one pass over the memory. depth
// is the number of right halves in use.
func (r *rounding) sum(n tree.Node, dst []float32, lefts [][]float32, depth int) digest.Sums {
	if n.High-n.Low == r.c.job.Recipe.Unit() {
		return r.unit(n, dst, lefts)
	}
	left, right := n.Children()
	switch {
	case r.empty(left):
		return r.sum(right, dst, lefts, depth)
	case r.empty(right):
		return r.sum(left, dst, lefts, depth)
	}
	sums := r.sum(left, dst, nil, depth)
	low, high := r.examples(right)
	second := r.sum(right, r.c.halfOf(depth, r.c.form.Len(high-low)), append(lefts, dst), depth+1)
	return added(sums, second)
}

func added(a, b digest.Sums) digest.Sums {
	return digest.Sums{Loss: a.Loss + b.Loss, Correct: a.Correct + b.Correct, Top5: a.Top5 + b.Top5, Examples: a.Examples + b.Examples}
}

// unit computes the gradient of one unit, the smallest that is rounded, and
// joins it to those before it. The node's last unit does so layer by layer
// during its backward pass, and reports what is final.
func (r *rounding) unit(n tree.Node, dst []float32, lefts [][]float32) digest.Sums {
	low, high := r.examples(n)
	b := r.batch.Slice(low, high)
	b.Cuts = r.c.unitCuts[:0]
	for _, cut := range r.cuts[n.Low-r.low : n.High-r.low+1] {
		b.Cuts = append(b.Cuts, cut-low)
	}
	r.c.unitCuts = b.Cuts
	dst = dst[:r.c.form.Len(high-low)]
	joined := len(dst) // from here on
	if r.final != nil && high == len(r.batch.Labels) {
		b.Final = func(from int) {
			if from < joined {
				r.join(dst[:joined], from, lefts, low)
				joined = from
				r.final(from)
			}
		}
	}
	sums := r.pass(r.params, b, dst)
	r.join(dst[:joined], 0, lefts, low)
	return digest.Sums(sums)
}

// join rounds a unit's gradient v from an element on. It adds the sums to lefts,
// and moves the rows behind those of the examples before the unit. Rows become
// final all at once, so from is never among them.
func (r *rounding) join(v []float32, from int, lefts [][]float32, before int) {
	form := r.c.form
	sums := v[from:min(len(v), form.Sums)]
	r.c.leaves(len(sums), func(leaf int) {
		right, first := digest.LeafAt(sums, leaf), from+leaf*digest.LeafFloats
		form.RoundBF16(right, first)
		for _, left := range slices.Backward(lefts) {
			left = left[first:][:len(right)]
			tree.Add(left, right)
			form.RoundBF16(left, first)
			right = left
		}
	})
	rows := v[from+len(sums):]
	r.c.leaves(len(rows), func(leaf int) {
		part := digest.LeafAt(rows, leaf)
		floats.RoundBF16(part)
		copy(r.grad[form.Len(before)+leaf*digest.LeafFloats:], part)
	})
}

// halfOf returns memory for the sum of a right half, while depth others are in use.
func (c *Computer) halfOf(depth, n int) []float32 {
	for len(c.halves) <= depth {
		c.halves = append(c.halves, nil)
	}
	c.halves[depth] = floats.Grown(c.halves[depth], n)
	return c.halves[depth]
}

// leaves divides work on n floats among the pool's threads.
func (c *Computer) leaves(n int, f func(leaf int)) { c.feed.pool.Run(digest.Leaves(n), f) }
