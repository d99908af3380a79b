package protocol

import (
	"convoy/digest"
	"convoy/gradient"
	"convoy/internal/numeric/floats"
	"convoy/internal/numeric/tree"
)

// node is the sum of an aligned block of micro-batches: as a worker sent it, or as the sum of
// two halves. Such a sum is only computed when it is written somewhere, and only the part
// that is asked for.
type node struct {
	data   []float32 // a gradient, or an evaluation's answers, if any; nil for a sum of two halves; read only
	halves [2]*node  // nil unless it is a sum
	form   *gradient.Form
	bf16   bool // the sum is rounded to bfloat16
	buffer *floats.Buffer
	sums   digest.Sums
	worker string
	sum    digest.Gradient // valid if hashed
	hashed bool
}

// digest is equal for two results if all their floats, losses and counts are.
func (n *node) digest() digest.Gradient {
	if !n.hashed {
		n.sum, n.hashed = digest.OfGradient(n.data, n.sums), true
	}
	return n.sum
}

// results returns the results that make up n, in the order of their examples.
func (n *node) results() []*node {
	if n.halves[0] == nil {
		return []*node{n}
	}
	return append(n.halves[0].results(), n.halves[1].results()...)
}

// write writes the elements from first on to dst: first the sums, then the rows of the left
// half, then those of the right one.
func (n *node) write(dst []float32, first int) {
	left, right := n.halves[0], n.halves[1]
	if left == nil {
		copy(dst, n.data[first:])
		return
	}
	sums, end := n.form.Sums, n.form.Len(left.sums.Examples)
	if first < sums {
		some := min(len(dst), sums-first)
		n.add(dst[:some], first)
		dst, first = dst[some:], first+some
	}
	if len(dst) > 0 && first < end {
		some := min(len(dst), end-first)
		left.write(dst[:some], first)
		dst, first = dst[some:], first+some
	}
	if len(dst) > 0 {
		right.write(dst, first-end+sums)
	}
}

// add writes the sums from first on.
func (n *node) add(dst []float32, first int) {
	left, right := n.halves[0], n.halves[1]
	left.write(dst, first)
	if right.halves[0] == nil {
		tree.Add(dst, right.data[first:first+len(dst)])
	} else {
		other := make([]float32, len(dst))
		right.write(other, first)
		tree.Add(dst, other)
	}
	if n.bf16 {
		n.form.RoundBF16(dst, first)
	}
}
