package gemm

import (
	"unsafe"

	"convoy/kernels/internal/isa"
	"convoy/kernels/internal/split"
)

// A TreeTile is the argument of a kernel that sums a block of weight gradients over the leaves
// of a tree. For each row r and column j of 16·groups or 32·groups, the kernel computes
//
//	sum     = Σ A[k][r] · B[k][j], one FMA chain from +0 for each leaf
//	C[r][j] = the leaves' sums, added as their additions say
//
// For each k, the rows of A and the columns of B are contiguous. k of A is AStep bytes after
// k−1, and k of B BStep bytes. The stack has room for as many tiles as wait for their sibling
// at a time. internal/gen depends on the layout.
type TreeTile struct {
	A      unsafe.Pointer
	AStep  uintptr
	B      unsafe.Pointer
	BStep  uintptr
	C      unsafe.Pointer
	CRow   uintptr
	groups uintptr        // at least 1
	Stream uintptr        // 1 for non-temporal stores, which need C and CRow to be aligned
	Leaves unsafe.Pointer // TreeLeaf, count of them
	Count  uintptr        // at least 1
	Stack  unsafe.Pointer
	// Ahead points to up to two matrices, at the elements in the place of C. They are used
	// next and may not be in the cache. Their rows are AheadRow bytes apart. The first nil
	// ends the list.
	Ahead    [2]unsafe.Pointer
	AheadRow uintptr
	// Tiles of 32 columns and more than 8 rows prefetch the B of a later call: from next
	// bytes behind B on, NextStep bytes for each k, unless that is 0.
	Next, NextStep uintptr
}

// A TreeLeaf is k products of one chain. After it, the kernel pops as many sums from the stack
// as additions says and adds them to the leaf's sum, one after another. It pushes the result.
// internal/gen depends on the layout.
type TreeLeaf struct {
	k, additions uintptr // k at least 1
}

// TreeStack returns the floats of a stack for the leaves of cuts.
func TreeStack(cuts []int, i *Kernels) int { return split.StackDepth(cuts) * i.Rows * i.Cols }

// TreeLeaves lists in dst the pieces of a sum over the examples of all micro-batches. The pieces of a
// micro-batch are added in order, the micro-batches as tree.Sum does.
func TreeLeaves(dst []TreeLeaf, cuts []int) []TreeLeaf {
	dst = dst[:0]
	for m, high := range cuts[1:] {
		for n := cuts[m]; n < high; n += split.Piece {
			dst = append(dst, TreeLeaf{k: uintptr(min(split.Piece, high-n)), additions: isa.Flag(n > cuts[m])})
		}
		if _, n := split.TreeStep(cuts, m); cuts[m] < high {
			dst[len(dst)-1].additions += uintptr(n)
		}
	}
	return dst
}

// TreeRows returns how many rows of a tile are summed at a time. With AVX-512, these tiles
// have half the columns of the largest tile. That leaves registers for the sums of a second
// leaf, which need no stack then.
func (i *Kernels) TreeRows() int { return min(i.Rows, 8) }

// Tree computes t for some rows and columns. columns is a multiple of 16. tree sets t.groups.
func (i *Kernels) Tree(t *TreeTile, rows, columns int) {
	wide := i.Cols / 16
	if rows > 4 && rows <= i.TreeRows() { // with fewer rows a sum would wait for its last product
		wide = 1
	}
	if t.groups = uintptr(columns / (16 * wide)); t.groups > 0 {
		i.trees[wide][rows](t)
	}
	if whole := columns / (16 * wide) * 16 * wide; whole < columns {
		t.B, t.C, t.groups = unsafe.Add(t.B, 4*whole), unsafe.Add(t.C, 4*whole), 1
		for j, p := range t.Ahead {
			if p != nil {
				t.Ahead[j] = unsafe.Add(p, 4*whole)
			}
		}
		i.trees[1][rows](t)
	}
}

func genericTree(t *TreeTile, rows, columns int) {
	leaves := unsafe.Slice((*TreeLeaf)(t.Leaves), t.Count)
	for r := range rows {
		for j := range columns * int(t.groups) {
			*isa.At(t.C, uintptr(r)*t.CRow, j) = t.sum(leaves, r, j)
		}
	}
}

// sum returns C[r][j]. It uses one column of t's stack.
func (t *TreeTile) sum(leaves []TreeLeaf, r, j int) (sum float32) {
	var k, depth uintptr
	for i, leaf := range leaves {
		if i > 0 {
			*isa.At(t.Stack, 4*depth, 0) = sum
			depth++
		}
		sum = 0
		for end := k + leaf.k; k < end; k++ {
			sum = isa.FMA(*isa.At(t.A, k*t.AStep, r), *isa.At(t.B, k*t.BStep, j), sum)
		}
		for range leaf.additions {
			depth--
			sum = *isa.At(t.Stack, 4*depth, 0) + sum
		}
	}
	return sum
}
