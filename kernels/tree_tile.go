package kernels

import "unsafe"

// A treeTile is the argument of a kernel that sums a block of weight gradients over the leaves
// of a tree. For each row r and column j of 16·groups or 32·groups, the kernel computes
//
//	sum     = Σ A[k][r] · B[k][j], one FMA chain from +0 for each leaf
//	C[r][j] = the leaves' sums, added as their additions say
//
// For each k, the rows of A and the columns of B are contiguous. k of A is aStep bytes after
// k−1, and k of B bStep bytes. The stack has room for as many tiles as wait for their sibling
// at a time. internal/gen depends on the layout.
type treeTile struct {
	a      unsafe.Pointer
	aStep  uintptr
	b      unsafe.Pointer
	bStep  uintptr
	c      unsafe.Pointer
	cRow   uintptr
	groups uintptr        // at least 1
	stream uintptr        // 1 for non-temporal stores, which need C and cRow to be aligned
	leaves unsafe.Pointer // treeLeaf, count of them
	count  uintptr        // at least 1
	stack  unsafe.Pointer
	// ahead points to up to two matrices, at the elements in the place of C. They are used
	// next and may not be in the cache. Their rows are aheadRow bytes apart. The first nil
	// ends the list.
	ahead    [2]unsafe.Pointer
	aheadRow uintptr
	// Tiles of 32 columns and more than 8 rows prefetch the B of a later call: from next
	// bytes behind B on, nextStep bytes for each k, unless that is 0.
	next, nextStep uintptr
}

// A treeLeaf is k products of one chain. After it, the kernel pops as many sums from the stack
// as additions says and adds them to the leaf's sum, one after another. It pushes the result.
// internal/gen depends on the layout.
type treeLeaf struct {
	k, additions uintptr // k at least 1
}

// treeStack returns the floats of a stack for the leaves of cuts.
func treeStack(cuts []int, i *isa) int { return stackDepth(cuts) * i.rows * i.cols }

// leaves lists the pieces of all micro-batches in dst. The pieces of a micro-batch are added
// in order, the micro-batches as tree.Sum does.
func (q *pixelPieces) leaves(dst []treeLeaf, cuts []int) []treeLeaf {
	dst = dst[:0]
	area := q.lines.n * q.parts.n
	var order treeOrder
	for m := range len(cuts) - 1 {
		low, high := cuts[m]*area, cuts[m+1]*area
		for p := low; p < high; {
			leaf := treeLeaf{k: uintptr(q.next(p, high).pixels())}
			if p > low {
				leaf.additions = 1
			}
			dst = append(dst, leaf)
			p += int(leaf.k)
		}
		if n := order.after(low < high); n > 0 { // an empty micro-batch may complete a block
			dst[len(dst)-1].additions += uintptr(n)
		}
	}
	return dst
}

// treeRows returns how many rows of a tile are summed at a time. With AVX-512, these tiles
// have half the columns of the largest tile. That leaves registers for the sums of a second
// leaf, which need no stack then.
func (i *isa) treeRows() int { return min(i.rows, 8) }

// tree computes t for some rows and columns. columns is a multiple of 16. tree sets t.groups.
func (i *isa) tree(t *treeTile, rows, columns int) {
	wide := i.cols / 16
	if rows > 4 && rows <= i.treeRows() { // with fewer rows a sum would wait for its last product
		wide = 1
	}
	if t.groups = uintptr(columns / (16 * wide)); t.groups > 0 {
		i.trees[wide][rows](t)
	}
	if whole := columns / (16 * wide) * 16 * wide; whole < columns {
		t.b, t.c, t.groups = unsafe.Add(t.b, 4*whole), unsafe.Add(t.c, 4*whole), 1
		for j, p := range t.ahead {
			if p != nil {
				t.ahead[j] = unsafe.Add(p, 4*whole)
			}
		}
		i.trees[1][rows](t)
	}
}

func genericTree(t *treeTile, rows, columns int) {
	leaves := unsafe.Slice((*treeLeaf)(t.leaves), t.count)
	for r := range rows {
		for j := range columns * int(t.groups) {
			*element(t.c, uintptr(r)*t.cRow, j) = t.sum(leaves, r, j)
		}
	}
}

// sum returns C[r][j]. It uses one column of t's stack.
func (t *treeTile) sum(leaves []treeLeaf, r, j int) (sum float32) {
	var k, depth uintptr
	for i, leaf := range leaves {
		if i > 0 {
			*element(t.stack, 4*depth, 0) = sum
			depth++
		}
		sum = 0
		for end := k + leaf.k; k < end; k++ {
			sum = fma(*element(t.a, k*t.aStep, r), *element(t.b, k*t.bStep, j), sum)
		}
		for range leaf.additions {
			depth--
			sum = *element(t.stack, 4*depth, 0) + sum
		}
	}
	return sum
}
