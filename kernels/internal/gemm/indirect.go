package gemm

import (
	"math/bits"
	"unsafe"

	"convoy/kernels/internal/isa"
)

// An IndirectTile is the argument of an indirect GEMM micro-kernel, which addresses A through two tables
// of offsets, like the indirect convolution of XNNPACK. An element of A has q floats, which repeat along
// the columns. q is a power of two, up to the length of a vector. So the tile computes q interleaved
// matrix products. For each row r and column j,
//
//	sum             = Σ A[rows[r].A + products[k]][j mod q] · B[k][j], one FMA chain
//	C[rows[r].C][j] = min(High, max(Low, init + sum))
//
// The chain starts at +0, or with Resume at the contents of C. With Add, init is the contents of C.
// Otherwise init is Init[j], unless Init is nil. Of the embedded Tile, the micro-kernel uses A, B,
// BStep, C, Init, Low, High and Fetch.
//
// internal/gen depends on the layout.
type IndirectTile struct {
	Tile
	Resume, Add uintptr // flags (0 or 1): start the FMA chain from C; add the finished sum to C

	rows     unsafe.Pointer // points to an IndirectRow for each row of the tiles
	products unsafe.Pointer // points to the byte offset in A for each step of k
	// wholeEnd is the address in the table products after the last complete unrolled iteration. end is
	// the address after the table's last entry.
	wholeEnd, end uintptr
}

// An IndirectRow holds the byte offsets of one GEMM row in the input A and in the output C. internal/gen
// depends on the layout.
type IndirectRow struct{ A, C uintptr }

// IndirectKernels holds the indirect GEMM micro-kernels (see IndirectTile) of one instruction set.
type IndirectKernels struct {
	Lanes         int // number of floats in a SIMD vector
	Rows, Vectors int // height of the largest tile, and its width in vectors
	// tiles holds the micro-kernels. The indices are log₂ of the floats in an element of A, the tile's
	// width in vectors, and 1 for a tile of half the height or else 0.
	tiles [5][4][2]func(t *IndirectTile)
}

// indirectUnrollFactor is the number of steps of k in one iteration of the indirect micro-kernels'
// unrolled loop. Each iteration prefetches once.
const indirectUnrollFactor = 4

var indirectLoops = isa.Table[IndirectKernels]{isa.Generic: genericIndirect()}

// ActiveIndirectKernels returns the indirect GEMM micro-kernels of the instruction set in use.
func ActiveIndirectKernels() *IndirectKernels { return indirectLoops.Active() }

// PadRowsToTiles appends copies of the last row until the rows fill complete tiles of full or half height.
func (ks *IndirectKernels) PadRowsToTiles(rows []IndirectRow) []IndirectRow {
	for len(rows)%(ks.Rows/2) != 0 {
		rows = append(rows, rows[len(rows)-1])
	}
	return rows
}

// PrefetchIterations returns about how many loop iterations, each of which can prefetch, IndirectKernels.Run
// makes for the given numbers of rows and of products in each sum.
func (ks *IndirectKernels) PrefetchIterations(rows, products int) int {
	return (rows + ks.Rows - 1) / ks.Rows * ((products + indirectUnrollFactor - 1) / indirectUnrollFactor)
}

// Run computes an indirect GEMM for all rows, and for as many columns as the
// given number of vectors holds. rows must come from
// IndirectKernels.PadRowsToTiles. floatsPerElement is the size of an element of
// A, which IndirectTile calls q.
func (ks *IndirectKernels) Run(t *IndirectTile, floatsPerElement, vectors int, rows []IndirectRow, productOffsets []uintptr, queue *PrefetchQueue) {
	const size = unsafe.Sizeof(productOffsets[0])
	t.products = unsafe.Pointer(&productOffsets[0])
	t.wholeEnd = uintptr(t.products) + size*uintptr(len(productOffsets)&^(indirectUnrollFactor-1))
	t.end = uintptr(t.products) + size*uintptr(len(productOffsets))
	f, iterations := &ks.tiles[bits.TrailingZeros(uint(floatsPerElement))][vectors], (len(productOffsets)+indirectUnrollFactor-1)/indirectUnrollFactor
	for tiles := int(uint32(len(rows)) / uint32(ks.Rows)); tiles > 0; {
		n := t.tilesUntilPrefetchRenewal(tiles, iterations, queue)
		t.rows, t.below = unsafe.Pointer(&rows[0]), uintptr(n-1)
		f[0](t)
		queue.AdvanceFinishedStreams(&t.Tile)
		rows, tiles = rows[n*ks.Rows:], tiles-n
	}
	if len(rows) > 0 {
		t.rows = unsafe.Pointer(&rows[0])
		f[1](t)
		queue.AdvanceFinishedStreams(&t.Tile)
	}
}

func genericIndirect() IndirectKernels {
	const lanes, rows = 4, 2 // half-height tiles then have one row, so padding never repeats a row
	g := IndirectKernels{Lanes: lanes, Rows: rows, Vectors: 3}
	for log := range g.tiles {
		for vectors := range g.tiles[log] {
			for half := range 2 {
				g.tiles[log][vectors][half] = func(t *IndirectTile) { t.computeIndirectGeneric(1<<log, rows>>half, lanes*vectors) }
			}
		}
	}
	return g
}

func (t *IndirectTile) computeIndirectGeneric(floatsPerElement, rows, columns int) {
	products := unsafe.Slice((*uintptr)(t.products), (t.end-uintptr(t.products))/unsafe.Sizeof(t.end))
	for _, row := range unsafe.Slice((*IndirectRow)(t.rows), rows*int(t.below+1)) {
		to := Tile{C: unsafe.Add(t.C, row.C), Init: t.Init, Low: t.Low, High: t.High}
		if t.Add != 0 {
			to.Init = to.C
		}
		for j := range columns {
			var sum float32
			if t.Resume != 0 {
				sum = *isa.Float32At(to.C, 0, j)
			}
			for k, offset := range products {
				sum = isa.FMA(*isa.Float32At(t.A, row.A+offset, j&(floatsPerElement-1)), *isa.Float32At(t.B, uintptr(k)*t.BStep, j), sum)
			}
			to.ApplyEpilogue(0, j, sum)
		}
	}
	t.below = 0
}
