package gemm

import (
	"unsafe"

	"convoy/kernels/internal/isa"
	"convoy/kernels/internal/split"
)

// A TreeTile is the argument of a micro-kernel that computes a tile of a weight gradient, and adds the
// micro-batches in the fixed summation tree. The leaves of the tree are K blocks of examples. The
// micro-kernel loops over groups tiles of 16 or 32 columns. For each row r and column j, it computes
//
//	sum     = Σ A[k][r] · B[k][j], one FMA chain from +0 for each leaf
//	C[r][j] = the leaves' sums, added as TreeLeaf describes
//
// For each k, the rows of A and the columns of B are contiguous. Successive k are AStep bytes apart in
// A, and BStep bytes apart in B. Stack must have room for all tiles of partial sums that wait for their
// sibling at the same time. internal/gen depends on the layout.
type TreeTile struct {
	A      unsafe.Pointer
	AStep  uintptr
	B      unsafe.Pointer
	BStep  uintptr
	C      unsafe.Pointer
	CRow   uintptr
	groups uintptr        // number of adjacent tiles that one call computes, at least 1
	Stream uintptr        // 1 for non-temporal stores, which require C and CRow to be aligned
	Leaves unsafe.Pointer // points to Count values of type TreeLeaf
	Count  uintptr        // number of leaves of the summation tree, at least 1
	Stack  unsafe.Pointer
	// Ahead points to up to two matrices to prefetch, at the elements that correspond to C. The caller
	// uses them next, for example as the parameters to update. Their rows are AheadRow bytes apart. The
	// first nil ends the list.
	Ahead    [2]unsafe.Pointer
	AheadRow uintptr
	// Next and NextStep make tiles of 32 columns and more than 8 rows prefetch the B of a later call. The
	// prefetch starts Next bytes after B, and advances by NextStep bytes for each k. A NextStep of 0
	// disables it.
	Next, NextStep uintptr
}

// A TreeLeaf is a leaf of the summation tree: one FMA chain of k products. After the chain, the
// micro-kernel pops additions partial sums from its stack, and adds them to the leaf's sum one after
// another. It then pushes the result. internal/gen depends on the layout.
type TreeLeaf struct {
	k, additions uintptr // the number of products, at least 1, and the number of partial sums to pop and add
}

// TreeStackFloats returns the size of TreeTile.Stack for micro-batches with the boundaries cuts.
func TreeStackFloats(cuts []int, ks *Kernels) int {
	return split.MaxTreeStackDepth(cuts) * ks.TileHeight * ks.TileWidth
}

// SummationTreeLeaves returns the leaves for a sum over the examples of all micro-batches, and reuses the memory
// of dst. Each leaf is a K block of examples. The K blocks of a micro-batch are added in order, and the
// micro-batches in the fixed tree of tree.Sum.
func SummationTreeLeaves(dst []TreeLeaf, cuts []int) []TreeLeaf {
	dst = dst[:0]
	for m, high := range cuts[1:] {
		for n := cuts[m]; n < high; n += split.MaxKBlockSize {
			dst = append(dst, TreeLeaf{k: uintptr(min(split.MaxKBlockSize, high-n)), additions: isa.BoolToUintptr(n > cuts[m])})
		}
		if _, n := split.TreeSumStackStep(cuts, m); cuts[m] < high {
			dst[len(dst)-1].additions += uintptr(n)
		}
	}
	return dst
}

// TreeTileRows returns the preferred height of a TreeTile. With AVX-512, tiles of this height have half
// the columns of the largest tile. That leaves registers for the sums of a second leaf, which then need
// no stack.
func (ks *Kernels) TreeTileRows() int { return min(ks.TileHeight, 8) }

// RunTreeTile computes rows × columns elements of a weight gradient with the TreeTile micro-kernels.
// columns must be a multiple of 16. RunTreeTile modifies t.
func (ks *Kernels) RunTreeTile(t *TreeTile, rows, columns int) {
	wide := ks.TileWidth / 16
	if rows > 4 && rows <= ks.TreeTileRows() { // with fewer rows, a narrow tile would stall on the FMA latency
		wide = 1
	}
	if t.groups = uintptr(columns / (16 * wide)); t.groups > 0 {
		ks.trees[wide][rows](t)
	}
	if whole := columns / (16 * wide) * 16 * wide; whole < columns {
		t.B, t.C, t.groups = unsafe.Add(t.B, 4*whole), unsafe.Add(t.C, 4*whole), 1
		for j, p := range t.Ahead {
			if p != nil {
				t.Ahead[j] = unsafe.Add(p, 4*whole)
			}
		}
		ks.trees[1][rows](t)
	}
}

func genericTree(t *TreeTile, rows, columns int) {
	leaves := unsafe.Slice((*TreeLeaf)(t.Leaves), t.Count)
	for r := range rows {
		for j := range columns * int(t.groups) {
			*isa.Float32At(t.C, uintptr(r)*t.CRow, j) = t.computeElement(leaves, r, j)
		}
	}
}

// computeElement returns C[r][j] of a TreeTile, computed in pure Go. It uses one float of t.Stack for
// each level of the summation tree.
func (t *TreeTile) computeElement(leaves []TreeLeaf, r, j int) (sum float32) {
	var k, depth uintptr
	for i, leaf := range leaves {
		if i > 0 {
			*isa.Float32At(t.Stack, 4*depth, 0) = sum
			depth++
		}
		sum = 0
		for end := k + leaf.k; k < end; k++ {
			sum = isa.FMA(*isa.Float32At(t.A, k*t.AStep, r), *isa.Float32At(t.B, k*t.BStep, j), sum)
		}
		for range leaf.additions {
			depth--
			sum = *isa.Float32At(t.Stack, 4*depth, 0) + sum
		}
	}
	return sum
}
