package gpu

import "convoy/kernels/internal/split"

// A gemm is a batch of matrix products C = A·B, in which A has m rows and B has n columns. For each plane
// and each sum of its K blocks, it computes
//
//	C[row][column] = start + Σ over the K blocks, in order, of (one FMA chain from +0 of A[row][k]·B[k][column])
//
// start is the bias, or the contents of C, or else nothing. The planes have different A and B. The results of
// all planes' sums are consecutive planes of C.
type gemm struct {
	m, n, planes     int
	a, b, c          matrix
	aLayout, bLayout layout
	// patches is needed by the layouts with patches. With patchPerRow, it also places the rows of C.
	patches patches
	blocks  kBlocks
	epilogue
	// rowsPerExample is the share of one example in m, or 0 if m does not depend on the batch.
	rowsPerExample int
	// allColumns is the layer's number of columns if the gemm computes only some of them, and else 0.
	allColumns int
}

// A matrix is an operand or the result of a gemm. Its strides count elements.
type matrix struct {
	values              []float32
	stride, planeStride int
}

func matrixOf(m Maps) matrix { return matrix{values: m.V, stride: m.Pitch} }

// A layout says where an operand has its element k of row i of A, or of column i of B.
type layout int

const (
	kInnermost  layout = iota // at i·stride + k
	kOutermost                // at k·stride + i
	patchPerRow               // the operand is feature maps: element k of the patch of pixel i
	patchPerK                 // the operand is feature maps: element i of the patch of pixel k
)

// An epilogue says what a gemm adds its sums to, and what follows.
type epilogue struct {
	// bias has one element for each column, or is nil.
	bias []float32
	// accumulates adds the sums to the contents of C. It needs float32, and an A of kInnermost or patchPerRow.
	accumulates, appliesReLU bool
	// If rowUnits is set, A and B hold int16, and these are the dequantisation scales of their vectors.
	rowUnits, columnUnits []float32
}

const (
	gemmGroupSize = 256
	// gemmKStep is the number of products that a work-group loads at a time. The last step of a K block is
	// padded, so longer steps would waste more work.
	gemmKStep = 8
	// gemmTilePadding lengthens the rows of the tiles in local memory, so that transposing stores reach
	// different banks.
	gemmTilePadding = 4
	// Tiles have one of these two sizes in each direction. Large tiles load less for each product.
	smallTile, largeTile = 64, 128
	// minRowsPerExampleForLargeTile keeps the small tiles for fully connected layers and tiny images, whose
	// batches would give too few large tiles to fill a GPU.
	minRowsPerExampleForLargeTile = 4
)

// tileSize chooses the size of the tiles, from the shape of one example.
func (g *gemm) tileSize() (rows, columns int) {
	fitsLarge := func(n int) bool { return 8*ceilDiv(n, largeTile)*largeTile <= 9*ceilDiv(n, smallTile)*smallTile }
	manyRows := g.rowsPerExample >= minRowsPerExampleForLargeTile
	if g.rowsPerExample == 0 {
		manyRows = fitsLarge(g.m)
	}
	switch {
	case !manyRows:
		return smallTile, smallTile
	case !fitsLarge(max(g.n, g.allColumns)):
		return largeTile, smallTile
	}
	return largeTile, largeTile
}

// numTiles returns the number of work-groups that compute one plane of C.
func (g *gemm) numTiles() int {
	rows, columns := g.tileSize()
	return ceilDiv(g.m, rows) * ceilDiv(g.n, columns)
}

func (g *gemm) run(s *Stream) {
	rows, columns := g.tileSize()
	integers := 0
	if g.rowUnits != nil {
		integers = 1
	}
	s.forEachGroup("gemm.multiply", max(g.planes, 1)*g.blocks.numSums*g.numTiles(), gemmGroupSize,
		define{"TILE_M", rows}, define{"TILE_N", columns}, define{"K_STEP", gemmKStep}, define{"TILE_PADDING", gemmTilePadding},
		define{"A_LAYOUT", int(g.aLayout)}, define{"B_LAYOUT", int(g.bLayout)}, define{"INTEGERS", integers},
		g.m, g.n, g.a, g.b, g.c, g.patches, g.blocks, g.epilogue,
		localFloats(2*gemmKStep*(rows+gemmTilePadding)), localFloats(2*gemmKStep*(columns+gemmTilePadding)))
}

// kBlocks divides the products of a gemm into K blocks, and the K blocks into sums. Both slices are device slices.
type kBlocks struct {
	// starts holds the first k of each K block, followed by the end of the last one.
	starts []int32
	// firstBlockBySum holds the first K block of each sum, followed by the number of K blocks. If it is nil,
	// each K block is a sum of its own.
	firstBlockBySum []int32
	numSums         int
}

// singleSum returns the K blocks of one sum of the given number of products. lengthAt returns the length of the
// K block with the given index and first product.
func singleSum(s *Stream, products int, lengthAt func(block, first int) int) kBlocks {
	starts := []int32{0}
	for k := 0; k < products; {
		k = min(k+lengthAt(len(starts)-1, k), products)
		starts = append(starts, int32(k))
	}
	return kBlocks{table(s, starts), table(s, []int32{0, int32(len(starts) - 1)}), 1}
}

// evenKBlocks cuts one sum evenly into the fewest K blocks of at most maxLength products.
func evenKBlocks(s *Stream, products, maxLength int) kBlocks {
	blocks := split.EvenPartition(products, maxLength)
	return singleSum(s, products, func(block, first int) int { return blocks.PartStart(block+1) - first })
}
