// Package tree has the fixed binary reduction tree that makes sums over micro-batches
// deterministic. The additions and their order are the same whichever machine computes
// which part (Demmel and Nguyen, "Fast reproducible floating-point summation", 2013,
// give the reasons; a tree over fixed leaves is the simplest such scheme).
package tree

import (
	"fmt"

	"convoy/internal/numeric/floats"
)

// Node is an aligned block of micro-batches: [Low, High) with a power of two
// wide and Low a multiple of the width.
type Node struct{ Low, High int }

func (n Node) String() string { return fmt.Sprintf("[%d,%d)", n.Low, n.High) }

// Leaf reports whether n is a single micro-batch.
func (n Node) Leaf() bool { return n.High-n.Low == 1 }

// Overlaps reports whether n and o have a micro-batch in common.
func (n Node) Overlaps(o Node) bool { return n.Low < o.High && o.Low < n.High }

// Valid reports whether n is a node of the tree over m micro-batches, m being a
// power of two.
func (n Node) Valid(m int) bool {
	w := n.High - n.Low
	return n.Low >= 0 && n.High <= m && w > 0 && w&(w-1) == 0 && n.Low%w == 0
}

// Children returns the two halves of n, which is not a leaf.
func (n Node) Children() (left, right Node) {
	mid := (n.Low + n.High) / 2
	return Node{n.Low, mid}, Node{mid, n.High}
}

// Cuts returns the boundaries of m micro-batches that divide n examples evenly.
func Cuts(n, m int) []int {
	cuts := make([]int, m+1)
	for i := range cuts {
		cuts[i] = i * n / m
	}
	return cuts
}

// Cover returns the fewest nodes that make up [low, high), in order.
func Cover(low, high int) []Node {
	var nodes []Node
	for low < high {
		w := 1
		for low%(2*w) == 0 && low+2*w <= high {
			w *= 2
		}
		nodes = append(nodes, Node{low, low + w})
		low += w
	}
	return nodes
}

// CoverUpTo is Cover with nodes of at most widest micro-batches.
func CoverUpTo(low, high, widest int) (nodes []Node) {
	for _, n := range Cover(low, high) {
		for width := min(widest, n.High-n.Low); n.Low < n.High; n.Low += width {
			nodes = append(nodes, Node{Low: n.Low, High: n.Low + width})
		}
	}
	return nodes
}

// Sum is the reference for every sum over micro-batches. The kernels add in the same
// order tile by tile, and tests compare them with Sum.
//
// It adds the micro-batches of n into dst and reports whether any has examples. leaf
// writes micro-batch i into its dst and reports whether it has examples. If not, its
// sibling is passed up unchanged: adding a zero would turn −0 into +0. scratch has one
// slice as long as dst for each level below n.
func Sum(n Node, dst []float32, scratch [][]float32, leaf func(i int, dst []float32) bool) bool {
	if n.Leaf() {
		return leaf(n.Low, dst)
	}
	left, right := n.Children()
	if !Sum(left, dst, scratch[1:], leaf) {
		return Sum(right, dst, scratch[1:], leaf)
	}
	other := scratch[0][:len(dst)]
	if Sum(right, other, scratch[1:], leaf) {
		Add(dst, other)
	}
	return true
}

// Add does dst[i] += v[i].
func Add(dst, v []float32) {
	if len(dst) != len(v) {
		panic(fmt.Sprintf("tree: add %d floats to %d", len(v), len(dst)))
	}
	floats.Sum(dst, dst, v)
}
