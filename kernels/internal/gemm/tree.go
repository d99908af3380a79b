package gemm

import (
	"unsafe"

	"convoy/kernels/internal/isa"
	"convoy/kernels/internal/split"
)

// A TreeTile is the argument of a micro-kernel that computes a tile of a weight gradient, and adds the
// micro-batches in the fixed summation tree. The leaves of the tree are K blocks of examples. The
// micro-kernel loops over numColumnTiles tiles of 16 or 32 columns. For each row r and column j, it
// computes
//
//	sum     = Σ A[k][r] · B[k][j], one FMA chain from +0 for each leaf
//	C[r][j] = the leaves' sums, added as TreeLeaf describes
//
// For each k, the rows of A and the columns of B are contiguous. Successive k are AKStride bytes apart
// in A, and BKStride bytes apart in B. PartialSumStack must have room for all tiles of partial sums that
// wait for their sibling at the same time. internal/gen depends on the layout.
type TreeTile struct {
	A                     unsafe.Pointer
	AKStride              uintptr
	B                     unsafe.Pointer
	BKStride              uintptr
	C                     unsafe.Pointer
	CRowStride            uintptr
	numColumnTiles        uintptr        // number of adjacent tiles that one call computes, at least 1
	UsesNonTemporalStores uintptr        // 1 for non-temporal stores, which require C and CRowStride to be aligned
	Leaves                unsafe.Pointer // points to NumLeaves values of type TreeLeaf
	NumLeaves             uintptr        // number of leaves of the summation tree, at least 1
	PartialSumStack       unsafe.Pointer
	// MatricesToPrefetch points to up to two matrices to prefetch, at the elements that correspond to C.
	// The caller uses them next, for example as the parameters to update. Their rows are
	// PrefetchRowStride bytes apart. The first nil ends the list.
	MatricesToPrefetch [2]unsafe.Pointer
	PrefetchRowStride  uintptr
	// NextBPrefetchOffset and NextBPrefetchStride make tiles of 32 columns and more than 8 rows prefetch
	// the B of a later call. The prefetch starts NextBPrefetchOffset bytes after B, and advances by
	// NextBPrefetchStride bytes for each k. A NextBPrefetchStride of 0 disables it.
	NextBPrefetchOffset, NextBPrefetchStride uintptr
}

// A TreeLeaf is a leaf of the summation tree: one FMA chain of numProducts products. After the chain,
// the micro-kernel pops numPartialSumsToAdd partial sums from its stack, and adds them to the leaf's sum
// one after another. It then pushes the result. internal/gen depends on the layout.
type TreeLeaf struct {
	numProducts, numPartialSumsToAdd uintptr // the number of products, at least 1, and the number of partial sums to pop and add
}

// SummationStackFloats returns the size of TreeTile.PartialSumStack for micro-batches with the boundaries
// cuts.
func SummationStackFloats(cuts []int, ks *Kernels) int {
	return split.MaxTreeStackDepth(cuts) * ks.TileHeight * ks.TileWidth
}

// SummationTreeLeaves returns the leaves for a sum over the examples of all micro-batches, and reuses the memory
// of dst. Each leaf is a K block of examples. The K blocks of a micro-batch are added in order, and the
// micro-batches in the fixed tree of tree.Sum.
func SummationTreeLeaves(dst []TreeLeaf, cuts []int) []TreeLeaf {
	dst = dst[:0]
	for m, high := range cuts[1:] {
		for n := cuts[m]; n < high; n += split.MaxKBlockSize {
			dst = append(dst, TreeLeaf{numProducts: uintptr(min(split.MaxKBlockSize, high-n)), numPartialSumsToAdd: isa.BoolToUintptr(n > cuts[m])})
		}
		if _, n := split.TreeSumStackStep(cuts, m); cuts[m] < high {
			dst[len(dst)-1].numPartialSumsToAdd += uintptr(n)
		}
	}
	return dst
}

// PreferredTreeSumTileRows returns the preferred height of a TreeTile. With AVX-512, tiles of this height
// have half the columns of the largest tile. That leaves registers for the sums of a second leaf, which then
// need no stack.
func (ks *Kernels) PreferredTreeSumTileRows() int { return min(ks.TileHeight, 8) }

// RunTreeSumTile computes rows × columns elements of a weight gradient with the TreeTile micro-kernels.
// columns must be a multiple of 16. RunTreeSumTile modifies t.
func (ks *Kernels) RunTreeSumTile(t *TreeTile, rows, columns int) {
	wide := ks.TileWidth / 16
	if rows > 4 && rows <= ks.PreferredTreeSumTileRows() { // with fewer rows, a narrow tile would stall on the FMA latency
		wide = 1
	}
	if t.numColumnTiles = uintptr(columns / (16 * wide)); t.numColumnTiles > 0 {
		ks.treeReductionGEMM[wide][rows](t)
	}
	if whole := columns / (16 * wide) * 16 * wide; whole < columns {
		t.B, t.C, t.numColumnTiles = unsafe.Add(t.B, 4*whole), unsafe.Add(t.C, 4*whole), 1
		for j, p := range t.MatricesToPrefetch {
			if p != nil {
				t.MatricesToPrefetch[j] = unsafe.Add(p, 4*whole)
			}
		}
		ks.treeReductionGEMM[1][rows](t)
	}
}

func genericTreeSumMicroKernel(t *TreeTile, rows, columns int) {
	leaves := unsafe.Slice((*TreeLeaf)(t.Leaves), t.NumLeaves)
	for r := range rows {
		for j := range columns * int(t.numColumnTiles) {
			*isa.Float32At(t.C, uintptr(r)*t.CRowStride, j) = t.computeElement(leaves, r, j)
		}
	}
}

// computeElement returns C[r][j] of a TreeTile, computed in pure Go. It uses one float of
// t.PartialSumStack for each level of the summation tree.
func (t *TreeTile) computeElement(leaves []TreeLeaf, r, j int) (sum float32) {
	var k, depth uintptr
	for i, leaf := range leaves {
		if i > 0 {
			*isa.Float32At(t.PartialSumStack, 4*depth, 0) = sum
			depth++
		}
		sum = 0
		for end := k + leaf.numProducts; k < end; k++ {
			sum = isa.FMA(*isa.Float32At(t.A, k*t.AKStride, r), *isa.Float32At(t.B, k*t.BKStride, j), sum)
		}
		for range leaf.numPartialSumsToAdd {
			depth--
			sum = *isa.Float32At(t.PartialSumStack, 4*depth, 0) + sum
		}
	}
	return sum
}
